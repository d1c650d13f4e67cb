"""Follows docs/start/three-hosts.md on three hosts, and compares the job's output and dashboard with the producer's totals.

    unshare --net three_hosts_tutorial.py --millrace PATH --dir DIR

manual/test_three_hosts_page.py runs the blocks with the label `postgres`.
"""
import argparse
import json
import pathlib
import re
import signal
import subprocess
import sys

import pages
from harness.waiting import wait_for_value
from hosts import ROOT, Browser, HostedCluster, Hosts

PAGE = (ROOT / "docs/start/three-hosts.md").read_text(encoding="utf-8")
NODES = dict(re.findall(r"--host (\w+)=([\d.]+)", PAGE))
CONSOLE, QUERY = re.search(r"`(https://[^/]+)/dashboard\?(.*?)`", PAGE).groups()
PRODUCER_OUTPUT, QUERY_OUTPUT = re.findall(r"^```text\n(.*?)^```", PAGE, re.M | re.S)


def shape(output: str) -> str:
    """The output without its numbers and column widths."""
    return " ".join(re.sub(r"-+", "-", re.sub(r"\d+", "N", output)).split())


class Reader:
    """Does what the page asks of its reader, in two terminals and a browser."""

    def __init__(self, hosts: Hosts) -> None:
        self.hosts, self.followed = hosts, set()
        hosts.environment["PATH"] = f"{pathlib.Path(sys.executable).parent}:{hosts.environment['PATH']}"
        self.second_terminal = dict(hosts.environment)

    def follow(self, heading: str, edit=str) -> str:
        self.followed.update(pages.blocks(heading, PAGE))
        output = pages.follow(self.hosts, heading, edit, PAGE)
        print(f"--- {heading}\n{output}", flush=True)
        return output

    def start_producer(self) -> subprocess.Popen[str]:
        _, (_, command) = pages.blocks("Start the producer", PAGE)
        self.follow("Start the producer", lambda code: code.replace(command, ""))
        return subprocess.Popen(["sh", "-c", f"exec {command}"], cwd=f"{self.hosts.folder}/admin", env=self.second_terminal,
                                stdout=subprocess.PIPE, text=True)

    def open_dashboard(self) -> None:
        self.browser = Browser(self.hosts)
        self.browser.sign_in(CONSOLE)
        assert self.browser.open(f"{CONSOLE}/dashboard?{QUERY}").headers.get_content_type() == "text/html"

    def totals(self) -> tuple[int, int]:
        """The number of orders and the revenue on the dashboard."""
        found = self.browser.fetch(f"{CONSOLE}/api/dashboard/describe?{QUERY}")
        panels = found["panels"] if isinstance(found, dict) else []
        sums = {panel["name"]: sum(row["value"] for row in panel["rows"]) for panel in panels}
        return sums.get("orders", 0), sums.get("cities", 0)

    def watch(self, what: str, accept) -> tuple[int, int]:
        return wait_for_value(what, self.totals, accept, 120, interval=0.5, details=self.hosts.logs)

    def records(self, topic: str) -> list[dict]:
        lines = self.hosts.run("millrace", "consume", topic, "--offset", "earliest", "--committed", "-e").splitlines()
        return sorted(map(json.loads, lines), key=lambda record: record["id"])

    def fields_of_new_sales(self) -> set[tuple[str, ...]]:
        sent = self.records("orders")[-1]["id"]
        return wait_for_value("new sales", lambda: {tuple(sale) for sale in self.records("sales") if sale["id"] > sent}, bool,
                              120, interval=1, details=self.hosts.logs)

    def watch_new_orders(self) -> None:
        """Waits until the dashboard counts orders that have not been sent yet."""
        sent = len(self.records("orders"))
        self.watch(f"more than {sent} orders", lambda totals: totals[0] > sent + 100 and totals[1] > 0)

    def wait_for_workers(self, *names: str) -> None:
        def running() -> list[str]:
            job = json.loads(self.hosts.run("millrace", "job", "describe", "revenue", "-o", "json"))
            return sorted(worker["name"] for worker in job["workers"] if worker["running"])

        wait_for_value(f"the job runs on {names}", running, lambda found: found == list(names), 120, interval=1,
                       details=self.hosts.logs)


def change_versions(reader: Reader) -> None:
    first = ("id", "city", "total")
    second = ("id", "city", "quantity", "total")
    for heading, edit, message, fields in [
        ("Upgrade the job", str, "Upgraded revenue.", second),
        ("Try an incompatible upgrade", lambda code: f"{code.rstrip()} && exit 2; test $? = 1", "job revenue was not upgraded",
         second),
        ("Roll back", str, "Rolled back revenue.", first),
    ]:
        assert message in reader.follow(heading, edit) and f"`{message}`" in PAGE
        assert reader.fields_of_new_sales() == {fields}, heading
        reader.wait_for_workers("w1", "w2")
        reader.watch_new_orders()


def check_each_sale(reader: Reader) -> None:
    for order, sale in zip(reader.records("orders"), reader.records("sales"), strict=True):
        expected = order | {"total": order["quantity"] * order["price"]}
        assert sale.items() <= expected.items(), (order, sale)


def check_results(reader: Reader, producer: subprocess.Popen[str]) -> tuple[int, int]:
    assert producer.poll() is None, "the producer stopped early"
    producer.send_signal(signal.SIGINT)
    printed, _ = producer.communicate(timeout=150)
    assert producer.returncode == 0 and shape(printed) == shape(PRODUCER_OUTPUT), printed
    orders, revenue = map(int, re.findall(r"\d+", printed))
    reader.watch(printed, lambda totals: totals == (orders, revenue))
    # The query that writes the topic commits independently of the panels.
    reader.hosts.run("millrace", "consume", "sales", "--offset", "earliest", "--committed", "-c", str(orders))
    output = reader.follow("Check the results")
    assert shape(QUERY_OUTPUT) in shape(output) and re.search(rf"^ *{orders} +{orders} +{revenue}$", output, re.M), output
    return orders, revenue


def traces(hosts: Hosts, name: str) -> set[str]:
    search = "pgrep -l millrace; find /etc /opt /var/lib /usr/bin -maxdepth 3 -name '*millrace*'"
    return set(hosts.lab("on", name, search).splitlines())


def follow_page(hosts: Hosts) -> int:
    # The hosts' disks start with this machine's files.
    inherited = {name: traces(hosts, name) for name in NODES}
    reader = Reader(hosts)
    reader.follow("Deploy the cluster")
    reader.follow("Create the topics and permissions")
    cluster, producer = HostedCluster(hosts), reader.start_producer()
    try:
        reader.follow("Submit the job")
        reader.wait_for_workers("w1", "w2")
        reader.open_dashboard()
        reader.watch_new_orders()
        reader.follow("Open the dashboard")

        assert any(partition.leader == 3 for partition in cluster.partitions("orders").values())
        reader.follow("Kill a node")
        # A busy journal drops lines of systemd, so ask for the units' state.
        statuses = hosts.lab("on", "c", "systemctl show --value --property ExecMainStatus millrace millrace-worker")
        assert statuses.split() == ["9", "9"], statuses
        reader.watch_new_orders()
        reader.wait_for_workers("w1")
        reader.follow("Inspect the cluster", lambda code: code.replace("cluster health", "cluster health && exit 1; test $? = 2"))
        counts = hosts.run("millrace", "sql", "--bounded", "SELECT COUNT(*), COUNT(DISTINCT id) FROM sales")
        assert re.search(r"^ *([1-9]\d*) +\1$", counts, re.M), counts

        reader.follow("Bring the node back")
        reader.wait_for_workers("w1", "w2")
        change_versions(reader)
        totals = check_results(reader, producer)
    finally:
        producer.kill()

    check_each_sale(reader)
    assert reader.totals() == totals
    reader.follow("Clean up")
    for name in NODES:
        left = traces(hosts, name) - inherited[name]
        assert not left, f"{name} still has: {left}"
    assert len(reader.followed) == len(re.findall(r"^```(?:sh|python)$", PAGE, re.M)), "a block of the page was not run"
    return totals[0]


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--millrace", required=True)
    parser.add_argument("--dir", required=True)
    options = parser.parse_args()
    hosts = Hosts(options.millrace, options.dir, NODES, timeout=400, system="machine", whole_package=True)
    try:
        print(f"{follow_page(hosts)} orders, each once: ok")
    finally:
        hosts.lab("down")


if __name__ == "__main__":
    main()
