"""Every page of the console works in Chromium, shows hostile data as text and survives an outage."""
import argparse
import csv
import io
import json
import os
import re
import subprocess
import time

from browser import DESKTOP, PHONE, Browser, Console, button, tile
from harness.cluster import Cluster
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import NewTopic
from playwright.sync_api import expect

TIMEOUT = 60
MARKUP = "<img src=x onerror=alert(1)><b>bold</b>"
HOSTILE_GROUP = f"-{MARKUP} it's &name=#\x1b" + "w" * 100
BIG_NUMBERS = '{"id":12345678901234567891,"price":0.10000000000000000001,"scale":1.50}'
ORDERS = 300


class Fixture:
    """A one-node cluster with topics, groups, a transaction and a job."""

    def __init__(self, millrace, directory):
        self.millrace, self.directory = millrace, directory
        self.cluster = Cluster(millrace, os.path.join(directory, "cluster"), 1, workers=1)
        self.producer = Producer(self.cluster.librdkafka(message_max_bytes=2_000_000, linger_ms=0))
        topics = [NewTopic("orders", 3, 1), NewTopic("hostile", 1, 1), NewTopic("flights", 1, 1)]
        topics += [NewTopic(f"many-{number:03}", 1, 1) for number in range(105)]
        for created in self.cluster.admin.create_topics(topics).values():
            created.result(TIMEOUT)
        self.run("job", "submit", os.path.join(os.path.dirname(millrace), "RoutesByWeek"), "--no-wait")
        self.send_records()
        for group in ("billing", HOSTILE_GROUP):
            consumer = Consumer(self.cluster.librdkafka(group_id=group))
            consumer.commit(offsets=[TopicPartition("orders", p, 90) for p in range(3)], asynchronous=False)
            consumer.close()
        self.transactional = Producer(self.cluster.librdkafka(transactional_id=MARKUP))
        self.transactional.init_transactions(TIMEOUT)
        self.wait_for_dashboard()

    def send_records(self):
        start = self.start_ms = (int(time.time()) // 60 - 50) * 60_000
        for number in range(ORDERS):
            self.producer.produce("orders", f"order {number:03}", f"key-{number}", number % 3,
                                  timestamp=start + number * 1000, headers={"source": "shop"})
        self.producer.produce("hostile", MARKUP, MARKUP, headers={MARKUP: MARKUP})
        self.producer.produce("hostile", "bell\x07 escape\x1b[31m reversed\u202e", "controls")
        self.producer.produce("hostile", BIG_NUMBERS, "numbers")
        self.producer.produce("hostile", "x" * 900_000, "k" * 5000)
        self.producer.produce("hostile", b"\xff\xfe", "binary")
        self.producer.produce("hostile", "=1+1", "formula")
        for text in ("+1", "-1", "@a", "\ta", "\r\na", "", None):
            self.producer.produce("hostile", text, text)
        self.producer.produce("flights", json.dumps({"origin": MARKUP, "dest": "LAX", "time": start}))
        self.flush()

    def flush(self):
        assert self.producer.flush(TIMEOUT) == 0

    def run(self, *words):
        command = [self.millrace, *words, "-b", self.cluster.bootstrap]
        done = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT, check=False)
        assert done.returncode == 0, f"{words}: {done.stderr}"
        return done.stdout

    def run_in_shell(self, command):
        """Runs a command that a page shows."""
        path = f"{os.path.dirname(os.path.abspath(self.millrace))}:{os.environ['PATH']}"
        done = subprocess.run(["bash", "-c", command], env={**os.environ, "PATH": path},
                              capture_output=True, text=True, timeout=TIMEOUT, check=False)
        assert done.returncode == 0, f"{command}: {done.stderr}"
        return done.stdout

    def wait_for_dashboard(self):
        deadline = time.monotonic() + TIMEOUT
        while "Routes" not in self.run("dashboard", "list"):
            assert time.monotonic() < deadline, self.run("job", "logs", "RoutesByWeek")
            time.sleep(0.1)


def csv_rows(data):
    csv.field_size_limit(len(data))
    rows = csv.DictReader(io.StringIO(data.decode(), newline=""))
    return [{**row, "headers": json.loads(row["headers"] or "[]")} for row in rows]


def check_every_page(browser):
    expected_text = {
        "/": "The cluster is healthy",
        "/topics": "flights",
        "/topic?name=orders": "order 299",
        "/topic?name=orders&tab=partitions": "End offset",
        "/topic?name=orders&tab=settings": "min.insync.replicas",
        "/topic?name=hostile": MARKUP,
        "/groups": MARKUP,
        "/group?name=billing": "No active members",
        "/transactions": MARKUP,
        "/jobs": "RoutesByWeek",
        "/job?name=RoutesByWeek": "running",
        "/dashboards": "Routes",
        "/dashboard?job=RoutesByWeek&name=Routes": MARKUP,
    }
    browser.resize(PHONE)
    for path, text in expected_text.items():
        main = browser.open(path).locator("main")
        expect(main).to_contain_text(text)
        assert main.locator("img, b").count() == 0, f"{path} interprets markup"
        browser.expect_no_overflow()
        browser.check()
    browser.resize(DESKTOP)


def check_lists(browser, fixture):
    page = browser.open("/topics")
    rows = page.locator("tbody tr")
    expect(rows).to_have_count(100)
    button(page, "Next").click()
    expect(page.get_by_role("link", name="orders")).to_be_visible()
    page.get_by_label("Filter topics").fill("many-10")
    expect(rows).to_have_count(5)
    expect(page).to_have_url(f"{browser.url}/topics?filter=many-10")
    page.reload()
    focused = page.get_by_role("link", name="many-104")
    focused.focus()
    fixture.run("topic", "create", "a-many-10")
    expect(rows).to_have_count(6)
    expect(focused).to_be_focused()

    page.get_by_role("link", name="Groups").click()
    expect(page.locator("tr", has_text="billing").locator("td").nth(2)).to_have_text("30")
    page.get_by_role("link", name=MARKUP).click()
    expect(page.locator("h1")).to_have_text(HOSTILE_GROUP.replace("\x1b", r"\x1b"))
    expect(tile(page, "Lag")).to_have_text("30")
    expect(tile(page, "Time behind")).to_contain_text("min")
    browser.resize(PHONE)
    expect(page.locator("canvas").first).to_be_visible()
    browser.expect_no_overflow()
    browser.resize(DESKTOP)

    page.get_by_role("link", name="Transactions").click()
    page.get_by_role("link", name=MARKUP).click()
    expect(page.locator("dialog h2")).to_have_text(MARKUP)
    expect(page.locator("dialog")).to_contain_text("Producer epoch")


def check_consumer_protocol_group(browser, fixture):
    consumer = Consumer(fixture.cluster.librdkafka(group_id="shipping", group_protocol="consumer", enable_auto_commit=False))
    consumer.subscribe(["orders", "^absent-<b>.*"])
    deadline = time.monotonic() + TIMEOUT
    while not consumer.assignment():
        assert time.monotonic() < deadline, "the consumer got no assignment"
        consumer.poll(0.05)
    main = browser.open("/group?name=shipping").locator("main")
    expect(main).to_contain_text(re.compile(r"Group epoch \d+, assignment epoch \d+"))
    expect(tile(browser.page, "Type")).to_have_text("consumer")
    expect(main).to_contain_text("Assignor: uniform")
    members = main.get_by_role("region", name="Members")
    expect(members.locator("th").nth(3)).to_have_text("Target partitions")
    expect(members.locator("td").nth(3)).to_have_text("orders 0, 1, 2")
    expect(members.locator("td").nth(4)).to_contain_text("absent-<b>.*")
    consumer.close()
    expect(main).to_contain_text("No active members")
    # The page of a deleted group would poll it and get status 404, which counts as a console error.
    browser.open("/groups")
    fixture.run("group", "delete", "shipping", "--yes")


def check_share_group(browser, fixture):
    fixture.run("group", "reset-offsets", "couriers", "--share", "--topic", "orders:0", "--to", "1", "--yes")
    main = browser.open("/group?name=couriers").locator("main")
    expect(tile(browser.page, "Type")).to_have_text("share")
    partitions = main.get_by_role("region", name="Partitions")
    expect(partitions.locator("th").nth(4)).to_contain_text("Start offset")
    expect(partitions.locator("td").nth(4)).to_have_text("1")
    expect(browser.open("/topic?name=orders&tab=consumers").get_by_role("link", name="couriers")).to_be_visible()
    fixture.run("group", "delete", "couriers", "--yes")


def check_hostile_records(browser):
    page = browser.open("/topic?name=hostile")
    expect(page.locator("tbody")).to_contain_text(r"bell\x07 escape\x1b[31m reversed\u202e")
    tooltip = page.evaluate("async (title) => (await import('/assets/dom.js')).h('span', {title}).title", "a\u202eb")
    assert tooltip == r"a\u202eb", tooltip
    expect(page.locator("tr", has_text="binary")).to_contain_text("base64 //4=")
    assert len(page.locator("tbody").text_content()) < 2000, "a huge record is not shortened"
    dialog = page.locator("dialog")
    page.get_by_label("record at offset 2 ").press("Enter")
    expect(dialog).to_contain_text('"id": 12345678901234567891, "price": 0.10000000000000000001, "scale": 1.50')
    page.keyboard.press("Escape")
    page.get_by_label("record at offset 3 ").click()
    expect(dialog).to_contain_text("50,000 of 900,000 characters")
    page.keyboard.press("Escape")
    with page.expect_download() as download:
        button(page, "Export page as CSV").click()
    exported = csv_rows(download.value.path().read_bytes())[::-1]
    assert [exported[offset]["value"] for offset in (0, 2, 5)] == [MARKUP, BIG_NUMBERS, "'=1+1"]
    from_api = csv_rows(page.request.get(f"{browser.url}/api/consume?topic=hostile&format=csv").body())
    assert exported == from_api, "the page and the API export different CSV"

    document = '{"a":[9007199254740993,-1e400,0.5,"12345678901234567 \\"{"],"b":{"c":null,"d":[]}}'
    round_trip = """async (text) => {
        const { parseJSON, stringifyJSON } = await import("/assets/json.js");
        return stringifyJSON(parseJSON(text));
    }"""
    assert page.evaluate(round_trip, document) == document


def check_seek_search_and_tail(browser, fixture):
    page = browser.open("/topic?name=orders")
    values = page.locator(".record-text.value")
    expect(values).to_have_text([f"order {number}" for number in range(299, 249, -1)])
    button(page, "Older").click()
    expect(values.first).to_have_text("order 249")

    page.get_by_label("Search").fill("order 0")
    page.keyboard.press("Enter")
    expect(values.first).to_have_text("order 099")
    expect(page.locator(".records")).to_contain_text(re.compile(r"50 found, \d+ records scanned so far"))
    button(page, "Continue search").click()
    expect(values.last).to_have_text("order 000")

    page = browser.open("/topic?name=orders&partition=1")
    page.get_by_label("Start from").select_option("offset")
    page.get_by_role("textbox", name="Offset").fill("98")
    page.keyboard.press("Enter")
    expect(values).to_have_text(["order 295", "order 298"])

    page = browser.open("/topic?name=orders")
    page.get_by_label("Start from").select_option("time")
    expect(page).to_have_url(re.compile("offset=%40"))
    minute = time.gmtime(fixture.start_ms // 1000 + 120)
    page.locator("[type=datetime-local]").fill(time.strftime("%Y-%m-%dT%H:%M", minute))
    button(page, "Search").click()
    expect(values.first).to_have_text("order 120")

    button(page, "Live tail").click()
    expect(page.locator(".records .badge")).to_have_text("live")
    expect(values.first).to_have_text("order 299")
    for number in range(250):
        fixture.producer.produce("orders", f"new {number}", partition=0)
    fixture.flush()
    expect(values).to_have_text([f"new {number}" for number in range(249, 49, -1)])


def preview(page):
    """Runs the dry run of the open dialog and returns the command that it shows."""
    button(page, "Preview").click()
    expect(page.locator("dialog")).to_contain_text("Equivalent command")
    return page.locator("dialog pre").last.text_content()


def check_writes(browser, fixture):
    page = browser.open("/topics")
    dialog = page.locator("dialog")
    button(page, "Create topic").click()
    dialog.get_by_label("Name").fill("created")
    dialog.get_by_label("Partitions").fill("2")
    assert preview(page) == f"millrace topic create created --partitions 2 -b {fixture.cluster.bootstrap}"
    assert "created" not in fixture.run("topic", "list"), "the dry run created the topic"
    button(dialog, "Create topic").click()
    expect(tile(page, "Partitions")).to_have_text("2")

    value = "it's $HOME\n`two` lines"
    button(page, "Produce record").click()
    dialog.get_by_label("Key", exact=True).fill("-a key")
    dialog.get_by_role("textbox", name="Value", exact=True).fill(value)
    command = preview(page)
    button(dialog, "Produce record").click()
    expect(page.locator(".record-text.key")).to_have_text(["-a key"])
    fixture.run_in_shell(command)
    assert fixture.run("consume", "created", "-e", "-f", "%k=%v;") == f"-a key={value};" * 2

    page.get_by_role("tab", name="Records").press("ArrowLeft")
    button(page, "Change settings").click()
    dialog.get_by_label("Settings").fill("retention.ms=86400000")
    preview(page)
    button(dialog, "Apply settings").click()
    expect(page.locator("tr", has=page.get_by_text("retention.ms", exact=True))).to_contain_text("86400000 (1 d)")

    button(page, "Delete topic").click()
    expect(dialog).to_contain_text("millrace topic delete created")
    button(dialog, "Delete topic").click()
    expect(page.locator("h1")).to_have_text("Topics")
    assert "created" not in fixture.run("topic", "list")

    page = browser.open("/topic?name=__millrace_jobs&tab=partitions")
    assert button(page, "Delete topic").count() == 0

    page.get_by_role("link", name="Groups").click()
    page.get_by_role("link", name=MARKUP).click()
    button(page, "Reset offsets").click()
    dialog.get_by_label("Position").fill("-1")
    command = preview(page)
    changes = fixture.run_in_shell(command.replace(" -- ", " --dry-run -o json -- "))
    assert [change["to_offset"] for change in json.loads(changes)] == [349, 99, 99], changes
    expect(dialog.locator("td:last-child")).to_have_text(["349", "99", "99"])
    button(dialog, "Reset offsets").click()
    expect(tile(page, "Lag")).to_have_text("3")


def check_errors_and_outages(browser, fixture, console):
    page = browser.open("/topic?name=missing")
    expect(page.locator("main [role=alert]")).to_contain_text("Not found")
    page = browser.open("/topics?filter=after")
    banner = page.locator("#banner")
    console.stop()
    expect(banner).to_contain_text("The console is unreachable")
    fixture.cluster.local("kill")
    console.start()
    expect(banner).to_contain_text("The cluster is unreachable")
    fixture.cluster.local("start")
    fixture.run("topic", "create", "after-outage")
    expect(page.get_by_role("link", name="after-outage")).to_be_visible()
    expect(banner).to_be_hidden()


def check_login(browser, fixture):
    password_file = os.path.join(fixture.directory, "password")
    with open(os.open(password_file, os.O_CREAT | os.O_WRONLY, 0o600), "w", encoding="utf-8") as file:
        file.write("correct horse\n")
    with Console(fixture.millrace, fixture.cluster.bootstrap, "--password-file", password_file) as console:
        browser.page.goto("about:blank")
        browser.url = console.url
        page = browser.open("/topic?name=hostile")
        page.get_by_label("User name").fill("ada")
        page.get_by_label("Password").fill("wrong")
        page.keyboard.press("Enter")
        expect(page.locator("form")).to_contain_text("Sign-in failed")
        page.get_by_label("Password").fill("correct horse")
        page.keyboard.press("Enter")
        expect(page.locator("tbody")).to_contain_text("formula")
        expect(page.locator("#session")).to_contain_text("Read-only")
        assert button(page, "Delete topic").count() == 0
        button(page, "Sign out").click()
        expect(page.get_by_label("Password")).to_be_visible()


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--millrace", required=True)
    parser.add_argument("--dir", required=True)
    options = parser.parse_args()
    fixture = Fixture(options.millrace, options.dir)
    with Console(options.millrace, fixture.cluster.bootstrap, "--allow-writes") as console, Browser(console.url) as browser:
        check_every_page(browser)
        check_lists(browser, fixture)
        check_consumer_protocol_group(browser, fixture)
        check_share_group(browser, fixture)
        check_hostile_records(browser)
        check_seek_search_and_tail(browser, fixture)
        browser.check()
        # From here on, requests can fail: a topic is deleted and processes are killed.
        check_writes(browser, fixture)
        check_errors_and_outages(browser, fixture, console)
        check_login(browser, fixture)
        browser.check(allow_failed_requests=True)
    print("console pages: ok")


if __name__ == "__main__":
    main()
