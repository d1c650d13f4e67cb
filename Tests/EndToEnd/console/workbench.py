"""The SQL page and its limits, and what the pages say about a job through a worker kill, dropped records and a cancel."""
import argparse
import collections
import csv
import json
import os
import re
import subprocess
import time
from pathlib import Path

from browser import Browser, Console, button, tab, tile
from confluent_kafka import Producer
from harness.cluster import Cluster
from harness.waiting import wait_for_value, wait_until
from playwright.sync_api import expect
from query_pages import check_large_job, check_program

MARKUP = "<img src=x onerror=alert(1)>"
CITIES = ["Oslo", "Lima", "Zürich", "Oslo", "Pune", "Lima", "Oslo"]
TOTALS = "SELECT city, COUNT(*) AS orders\nFROM orders\nGROUP BY city"
JOB = """SET 'pipeline.bad-records' = 'dead-letter';
CREATE TABLE latest (id BIGINT, `year` BIGINT, price DOUBLE) WITH ('connector' = 'dashboard', 'dashboard' = 'Sales');
CREATE TABLE cities (city STRING, orders BIGINT) WITH ('connector' = 'dashboard', 'dashboard' = 'Sales');
EXECUTE STATEMENT SET BEGIN
  INSERT INTO latest SELECT id, `year`, price * 3 FROM orders;
  INSERT INTO cities SELECT city, COUNT(*) FROM orders GROUP BY city;
END"""


class Shop:
    """Two nodes and two workers, with a topic of orders."""

    def __init__(self, millrace, directory):
        self.millrace, self.cities = millrace, collections.Counter()
        settings = ["millrace.reassignment.rate=1024", "remote.log.storage.system.enable=true",
                    f"millrace.remote.url=file://{directory}/store"]
        os.makedirs(f"{directory}/store")
        self.cluster = Cluster(millrace, f"{directory}/cluster", 2, workers=2, settings=settings)
        self.producer = Producer(self.cluster.librdkafka())
        self.run("topic", "create", "orders", "-p", "1", "-r", "1")
        self.send(200)

    def run(self, *words):
        done = subprocess.run([self.millrace, *words, "-b", self.cluster.bootstrap],
                              capture_output=True, text=True, timeout=120, check=False)
        assert done.returncode == 0, f"{words}: {done.stderr}"
        return done

    def produce(self, values):
        for value in values:
            self.producer.produce("orders", value)
        assert self.producer.flush(60) == 0

    def send(self, count):
        first = self.cities.total()
        orders = [{"id": 10_000 + n, "city": CITIES[n % 7], "year": 2013, "price": 0.1} for n in range(first, first + count)]
        self.cities.update(order["city"] for order in orders)
        self.produce(map(json.dumps, orders))

    def totals(self):
        return [str(cell) for row in sorted(self.cities.items()) for cell in row]


def children(console):
    done = subprocess.run(["ps", "-o", "pid=", "--ppid", str(console.process.pid)], capture_output=True, timeout=60, check=False)
    return done.stdout.split()


def enter(page, script):
    page.locator(".CodeMirror").evaluate("(element, text) => element.CodeMirror.setValue(text)", script)


def query(page, script, state):
    enter(page, script)
    button(page, "Run").click()
    expect(page.locator(".sql-result")).to_contain_text(re.compile(f"{state}(?! at)"))
    return page.locator(".sql-result")


def plotted(page):
    return page.evaluate("() => globalThis.Chart?.getChart(document.querySelector('canvas'))?.data.datasets[0]?.data ?? []")


def press_before_hints_refresh(page, key, code):
    """Type `FROM ord`, then `e` and the key within one frame. Returns the editor's text."""
    enter(page, "")
    page.keyboard.type("FROM ord")
    expect(page.locator(".CodeMirror-hint-active")).to_contain_text("orders")

    return page.locator(".CodeMirror").evaluate("""({ CodeMirror: editor }, [key, keyCode]) => {
        editor.replaceSelection("e");
        editor.getInputField().dispatchEvent(new KeyboardEvent("keydown", { key, keyCode, cancelable: true }));
        return editor.getValue();
    }""", [key, code])


def check_editor(browser):
    page = browser.open("/topic?name=orders")
    page.get_by_role("link", name="Query with SQL").click()
    expect(page.locator(".cm-keyword")).to_have_text(["SELECT", "FROM", "LIMIT"])
    page.keyboard.press("Control+Enter")
    expect(page.locator(".sql-result")).to_contain_text("finished100 rows")
    enter(page, "")
    for typed, hint in (("SELECT * FROM ord", "orders"), (" WHERE cit", "city"), (" = uppe", "UPPER")):
        page.keyboard.type(typed)
        expect(page.locator(".CodeMirror-hint-active")).to_contain_text(hint)
        page.keyboard.press("Tab")
    expect(page.locator(".CodeMirror-line")).to_have_text("SELECT * FROM orders WHERE city = UPPER")

    assert press_before_hints_refresh(page, "Tab", 9) == "FROM orders"
    assert press_before_hints_refresh(page, "Enter", 13) == "FROM orde\n"

    expect(query(page, "SELECT id,\n  '😀', citty FROM orders", "failed")).to_contain_text("line 2, column 8")
    expect(page.locator(".sql-error")).to_have_text("citty")
    browser.review("sql-error")
    expect(query(page, f"EXPLAIN {TOTALS}", "finished").locator("pre")).to_contain_text("orders")

    result = query(page, f"SELECT '{MARKUP}' AS `<b>`, '=1+1' AS f, -9007199254740993 AS n, CAST(NULL AS INT) AS z", "finished")
    expect(result.locator("td")).to_have_text([MARKUP, "=1+1", "-9007199254740993", "NULL"])
    with page.expect_download() as download:
        button(page, "Export CSV").click()
    rows = list(csv.reader(download.value.path().read_text().splitlines()))
    assert rows == [["<b>", "f", "n", "z"], [MARKUP, "'=1+1", "-9007199254740993", ""]], rows
    browser.review("sql-text")


def check_live_query(browser, shop, console):
    page = browser.page
    cells = query(page, TOTALS, "running").locator("td")
    expect(cells).to_have_text(shop.totals())
    shop.send(10)
    expect(cells).to_have_text(shop.totals())
    button(page, "Show chart").click()
    wait_for_value("the bars", lambda: [str(point["y"]) for point in plotted(page)], lambda bars: bars == shop.totals()[1::2])
    browser.review("sql")
    query(page, "SELECT TO_TIMESTAMP_LTZ(id * 1000, 3) AS t, id, city FROM orders", "running")
    wait_for_value("a line over time", lambda: plotted(page)[:1], lambda first: first == [{"x": 10_000_000, "y": 10_000}])
    button(page, "Show table").click()
    assert children(console)
    button(page, "Cancel").click()
    wait_until("the cancelled query to end", lambda: not children(console))
    other = browser.context.new_page()
    other.goto(f"{browser.url}/sql")
    expect(query(other, "SELECT id FROM orders", "running").locator("td").first).to_have_text("10209")
    other.close()
    wait_until("the query of the closed tab to end", lambda: not children(console))


def check_limits(browser, shop, directory):
    page = browser.page
    page.get_by_label("Stop at the current end").check()
    pairs = "FROM orders a JOIN orders b ON a.`year` = b.`year`"
    expect(query(page, f"SELECT a.id {pairs}", "stopped")).to_contain_text("limit of 10000 rows")
    large = f"SELECT COUNT(DISTINCT REPEAT(CAST(a.id * 100000 + b.id AS STRING), 10000)) {pairs}"
    expect(query(page, large, "stopped")).to_contain_text("memory limit of 400 MiB")
    for script in (
        f"CREATE TABLE t (a STRING) WITH ('connector' = 'filesystem', 'path' = '{directory}', 'format' = 'raw'); SELECT * FROM t",
        f"SELECT * FROM orders /*+ OPTIONS('connector' = 'filesystem', 'path' = '{directory}') */",
        "CREATE TABLE t (a STRING) WITH ('connector' = 'socket')",
        "CREATE TABLE t (a STRING) WITH ('connector' = 'jdbc')",
        f"CREATE TABLE t (a STRING) WITH ('connector' = 'kafka', 'avro-confluent.url' = '{browser.url}')",
        "CREATE TABLE t (a STRING) WITH ('connector' = 'kafka', 'topic' = '${secret:name}')",
        "CREATE FUNCTION f AS 'module.f' LANGUAGE PYTHON",
        f"SET 'python.files' = '{directory}'",
    ):
        expect(query(page, script, "failed")).to_contain_text("only topics")
    expect(query(page, "INSERT INTO `__mine` SELECT 1 AS a", "failed")).to_contain_text("is internal")
    expect(query(page, "INSERT INTO copied SELECT id FROM orders", "finished")).to_contain_text("210 records written")
    with Console(shop.millrace, shop.cluster.bootstrap, "--sql-timeout", "1s") as short:
        events = page.request.post(f"{short.url}/api/sql/query", data={"sql": TOTALS}).text()
        assert "time limit of 1 s" in events and not children(short), events


def submit(browser, name, script, sink=None):
    page = browser.open("/sql")
    enter(page, script)
    button(page, "Submit as a job…").click()
    page.get_by_label("Job name").fill(name)
    if sink:
        page.get_by_label("Output topic").fill(sink)
    button(page, "Preview").click()
    expect(page.locator("dialog")).to_contain_text("Dry run: nothing")
    button(page, "Submit job").click()
    expect(page.locator("h1")).to_have_text(name)
    return page


def check_job(browser, shop):
    page = submit(browser, "sales", JOB)
    expect(page.locator(".page-title .good")).to_have_text("running")
    expect(tab(page, "Settings")).to_contain_text("pipeline.bad-recordsdead-letter")
    expect(tab(page, "Program").locator("pre")).to_have_text(JOB)
    assert JOB in shop.run("job", "describe", "sales").stdout
    expect(tab(page, "Plan").locator(".graph")).to_contain_text("Group and aggregate")
    expect(tab(page, "Logs").get_by_role("region")).to_contain_text(re.compile(r":\d\d INFO +job sales started"))
    expect(page.locator(".tile").first).to_contain_text("210 records")

    workers = json.loads(shop.run("job", "list", "-o", "json").stdout)[0]["workers"]
    shop.cluster.local("kill", next(worker["name"] for worker in workers if worker["running"]))
    killed_at = time.time() * 1000
    shop.send(5)
    expect(page.locator(".tile").first).to_contain_text("215 records")
    expect(tab(page, "Plan").locator("[data-role=source]").first).to_contain_text("215 read")
    browser.open("/job?name=sales")
    wait_until("the chart to start before the kill", lambda: any(point["x"] < killed_at for point in plotted(page)))
    expect(page.locator(".verdict")).to_contain_text("Healthy for")
    assert json.loads(shop.run("job", "describe", "sales", "-o", "json").stdout)["health_since"] > killed_at
    browser.review("job-charts")

    # The killed worker's lines are found too.
    tab(page, "Logs").get_by_label("Filter logs").fill("SALES STARTED")
    expect(page.get_by_role("region", name="Logs").locator(".log-level")).to_have_count(2)
    browser.review("job")
    expect(browser.open("/job?name=sales&logs=no+such+line").get_by_role("tabpanel")).to_contain_text("Nothing matches")
    expect(browser.open("/workers").locator("tbody tr")).to_have_text([re.compile("salesrunning1 of 1")])
    browser.review("workers")


def check_topics(browser, shop):
    page = browser.open("/topics")
    expect(page.locator("tbody a")).to_have_text(["copied", "orders"])
    expect(page.locator("tr", has_text="orders").locator("td:nth-child(n+5)")).to_have_text(["215", re.compile("KiB"), "7 d"])
    page.get_by_label("Show internal topics").check()
    browser.review("topics")
    page.get_by_role("link", name="sales.state").click()
    button(page, "Delete topic").click()
    expect(page.locator("dialog")).to_contain_text("belongs to job sales")
    browser.check(allow_failed_requests=True)
    assert page.request.post(f"{browser.url}/api/topic/delete", data={"name": "sales.state"}).status == 400
    assert "belongs to job sales" in shop.run("topic", "delete", "sales.state", "--dry-run").stderr

    browser.open("/topic?name=orders&tab=settings")
    expect(page.locator("tr", has=page.get_by_text("retention.ms", exact=True))).to_contain_text("(7 d)default")
    page.get_by_role("tab", name="Consumers").click()
    expect(page.locator("tbody a")).to_have_text(["sales"])
    page.get_by_role("tab", name="Records").click()
    page.get_by_label("Search").fill("Zürich")
    page.get_by_label("Field filter").fill("id < 10010")
    page.keyboard.press("Enter")
    expect(page.locator("tbody .text-button")).to_have_text(["9", "2"])
    browser.review("topic")
    page.get_by_label("record at offset 2 ").click()
    browser.context.grant_permissions(["clipboard-read", "clipboard-write"])
    page.get_by_label("Copy value").click()
    expect(page.get_by_label("Copy value")).to_have_text("Copied")
    value = page.evaluate("() => navigator.clipboard.readText()")
    assert json.loads(value)["id"] == 10_002, value
    page.get_by_label("Hex").check()
    expect(page.locator("dialog pre")).to_contain_text(value.encode()[:16].hex(" "))
    browser.review("record")
    shop.run("topic", "create", "tiered", "-p", "1", "--config", "remote.storage.enable=true")
    browser.open("/topic?name=tiered&tab=partitions")
    # The remote size can be unknown.
    expect(page.locator("td:nth-child(n+9)")).to_have_text(["0", re.compile("^(0 B|–)$"), "0 B"])


def check_dashboard_and_health(browser, shop):
    dashboard = "/dashboard?job=sales&name=Sales"
    page = browser.open(dashboard)
    title = page.locator(".page-title")
    expect(title).to_contain_text(re.compile("running Live.*Last update"))
    newest = page.locator("[data-panel]", has_text="price").locator("[data-key]").first
    expect(newest.locator("td:visible")).to_have_text(["10214", "2013", "0.3"])
    expect(page.locator("[data-panel]", has_text="city").locator("td:visible")).to_have_text(shop.totals())
    shop.produce([MARKUP])
    expect(title.locator(".badge:visible")).to_have_text(["running with warnings"])
    browser.review("dashboard")

    table = "CREATE TABLE t (a INT) WITH ('connector' = 'kafka', 'topic' = 'ordres', 'format' = 'json');"
    submit(browser, "typo", f"{table} -- {MARKUP};\nSELECT a FROM t", sink="never-written")
    expect(title.locator(".warning")).to_have_text("waiting")
    expect(tab(page, "Program")).to_contain_text(f"{MARKUP}; INSERT INTO `never-written` SELECT")
    for path in ("/jobs", "/workers", "/dashboards", "/job?name=sales", "/"):
        expect(browser.open(path).locator("main")).to_contain_text("running with warnings")
        expect(page.locator("main .good", has_not_text="serving")).to_have_count(0)
    expect(page.locator("main")).to_contain_text("2 jobs need attention")
    expect(tile(page, "Throughput")).to_have_text(re.compile(r"^[\d.]+/s$"))
    expect(tile(page, "Disk use")).to_contain_text("iB")
    browser.review("overview")

    shop.run("job", "cancel", "sales")
    browser.open(dashboard)
    expect(title.locator(".badge:visible")).to_have_text(["cancelled"])
    expect(browser.open("/jobs").locator("tbody .badge")).to_have_text(["waiting", "cancelled"])
    page.get_by_role("link", name="sales").click()
    expect(tab(page, "Program").locator("pre")).to_have_text(JOB)
    assert "cancelled" in shop.run("job", "list", "--all").stdout and "sales" not in shop.run("job", "list").stdout
    browser.check()


def check_brokers(browser, shop):
    page = browser.open("/brokers")
    expect(page.locator("main")).to_contain_text("No running reassignments")
    expect(page.locator(".meter")).to_have_count(2)
    shop.produce(["x" * 500_000] * 12)
    shop.run("topic", "alter", "orders", "-r", "2", "--yes", "--no-wait")
    expect(page.get_by_role("region", name="Reassignments")).to_contain_text("orders")
    browser.review("brokers")
    button(page, "Settings").first.click()
    expect(page.locator("dialog")).to_contain_text("log.dirs")
    browser.check()


def check_pages(browser, shop, console, directory):
    check_editor(browser)
    check_live_query(browser, shop, console)
    check_limits(browser, shop, directory)
    check_job(browser, shop)
    check_topics(browser, shop)
    check_dashboard_and_health(browser, shop)
    check_program(browser, shop, directory)
    check_brokers(browser, shop)
    expect(browser.open("/security").locator("main")).to_contain_text("no authorizer")
    expect(browser.open("/schemas").locator("main")).to_contain_text("No schema registry")
    browser.check()


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--millrace", required=True)
    parser.add_argument("--dir", required=True, type=Path)
    parser.add_argument("--large-job", action="store_true", help="check only the page of a job with many queries and lanes")
    options = parser.parse_args()
    shop = Shop(options.millrace, options.dir)
    flags = ["--allow-writes", "--sql-memory-mb", "400"]
    with Console(options.millrace, shop.cluster.bootstrap, *flags) as console, Browser(console.url) as browser:
        if options.large_job:
            check_large_job(browser, check_program(browser, shop, options.dir))
        else:
            check_pages(browser, shop, console, options.dir)
    print("workbench: ok")


if __name__ == "__main__":
    main()
