"""The schema pages, and Avro records in the record browser and in SQL, also while the registry is down."""
import argparse
import json

from browser import Browser, Console, button
from confluent_kafka import Producer
from harness.cluster import Cluster
from playwright.sync_api import expect
from workbench import MARKUP, query

FIELDS = [{"name": "id", "type": "long"}, {"name": "note", "type": "string", "default": "", "doc": MARKUP}]

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
options = parser.parse_args()
cluster = Cluster(options.millrace, f"{options.dir}/cluster", 1, registry=True)
producer = Producer(cluster.librdkafka())


def register(page, fields):
    """Returns the prefix of the schema's records."""
    schema = json.dumps({"type": "record", "name": "Order", "fields": fields})
    response = page.request.post(f"{cluster.registry_url}/subjects/orders-value/versions", data={"schema": schema})
    return b"\0" + response.json()["id"].to_bytes(4, "big")


def send(value):
    producer.produce("orders", value, partition=0)
    assert producer.flush(60) == 0


def check_schema_pages(browser):
    page = browser.open("/schemas")
    page.get_by_role("link", name="orders-value").click()
    expect(page.locator("ins", has_text=MARKUP)).to_be_visible()
    browser.review("schema")
    page.get_by_label("Version", exact=True).select_option("1")
    expect(page.locator("del", has_text=MARKUP)).to_be_visible()


def check_records(browser, old, new):
    # Avro writes a number or a length N below 64 as the byte 2 * N.
    send(old + b"\x36")
    page = browser.open("/topic?name=orders")
    values, dialog = page.locator(".record-text.value"), page.locator("dialog")
    button(page, "Produce record").click()
    expect(dialog.locator("select")).to_have_value("orders-value:latest")
    dialog.get_by_role("textbox", name="Value", exact=True).fill('{"id": 3, "note": "hi"}')
    button(dialog, "Preview").click()
    button(dialog, "Produce record").click()
    expect(values).to_have_text(['{"id":3,"note":"hi"}', '{"id":27}'])
    values.first.click()
    dialog.get_by_label("Hex").check()
    expect(dialog).to_contain_text((new + b"\x06\x04hi").hex(" "))
    wrong = {"topic": "orders", "value": '{"id": "three"}', "schema": "orders-value"}
    assert page.request.post(f"{browser.url}/api/produce", data=wrong).status == 400
    browser.open("/topic?name=orders&contains=id&field=id>5")
    expect(values).to_have_text(['{"id":27}'])
    expect(query(browser.open("/sql?bounded=1"), "SELECT SUM(id) FROM orders", "finished").locator("td")).to_have_text(["30"])
    send(new + b"\x06\x10cut")
    expect(browser.open("/topic?name=orders").get_by_text("not decoded")).to_have_count(1)
    browser.check()


def check_outage(browser):
    cluster.local("kill", "registry")
    expect(browser.open("/topic?name=orders").get_by_text("not decoded")).to_have_count(3)
    for path in ("/topic?name=orders&field=id>5", "/schemas", "/schema?name=orders-value"):
        main = browser.open(path).locator("main")
        expect(main).to_contain_text("cannot reach the schema registry")
        expect(main).to_contain_text("check its address, and that it is running")
    browser.check(allow_failed_requests=True)


flags = ["--allow-writes", "--schema-registry", cluster.registry_url]
with Console(options.millrace, cluster.bootstrap, *flags) as console, Browser(console.url) as browser:
    prefixes = [register(browser.page, FIELDS[:count]) for count in (1, 2)]
    check_schema_pages(browser)
    check_records(browser, *prefixes)
    check_outage(browser)
print("schema pages: ok")
