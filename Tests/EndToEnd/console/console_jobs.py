"""Jobs and dashboards: the console's API equals the CLI, and a stream rebuilds the dashboard."""
import argparse
import atexit
import json
import os
import random
import subprocess
import threading
import urllib.error
import urllib.request

from confluent_kafka import Producer
from confluent_kafka.admin import NewTopic

from harness.cluster import Cluster
from harness.waiting import wait_until

TIMEOUT = 90
HOSTILE = "<b>\x1b[2J\u009b\n"
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def wait(what, condition):
    return wait_until(what, condition, TIMEOUT, interval=0.1)


def rows_of(document):
    return {panel["name"]: {row["key"]: row["value"] for row in panel["rows"]} for panel in document["panels"]}


class Viewer(threading.Thread):
    """Applies a dashboard's events as a page does."""

    def __init__(self, url):
        super().__init__(daemon=True)
        self.response = HTTP.open(urllib.request.Request(url, headers={"Accept": "text/event-stream"}))
        self.events, self.panels = [], None
        self.start()

    def run(self):
        for line in self.response:
            field, _, value = line.decode().partition(":")
            if field == "event":
                name = value.strip()
            elif field == "data":
                self.apply(name, json.loads(value))

    def apply(self, name, data):
        if name == "snapshot":
            self.panels = rows_of(data)
        elif name == "update":
            rows = self.panels[data["panel"]] | {row["key"]: row["value"] for row in data["rows"]}
            self.panels = self.panels | {data["panel"]: {k: v for k, v in rows.items() if v is not None}}
        self.events.append(name)


class Scenario:
    def __init__(self, options):
        self.millrace = options.millrace
        self.cluster = Cluster(self.millrace, os.path.join(options.dir, "cluster"), 3, workers=1)
        self.create("fake.dashboard")
        # The console knows only the broker that is killed later.
        self.leader = self.cluster.partitions("fake.dashboard")[0].leader
        broker = self.cluster.admin.list_topics(timeout=30).brokers[self.leader]
        self.console = subprocess.Popen(
            [self.millrace, "console", "-b", f"{broker.host}:{broker.port}", "--listen", "127.0.0.1:0",
             "--allow-writes", "-o", "json"], stdout=subprocess.PIPE)
        atexit.register(self.console.kill)
        self.url = json.loads(self.console.stdout.readline())["url"].rstrip("/") + "/api/"

    def create(self, topic, partitions=1):
        self.cluster.admin.create_topics([NewTopic(topic, partitions, 3)])[topic].result(30)
        self.cluster.wait_until_in_sync(topic, 3)

    def cli(self, *words, status=0):
        done = subprocess.run([self.millrace, *words[:2], "-b", self.cluster.bootstrap, *words[2:]],
                              capture_output=True, text=True, timeout=TIMEOUT, check=False)
        assert done.returncode == status, f"{words}: {done.returncode}\n{done.stdout}{done.stderr}"
        return done.stdout

    def api(self, path, body=None, status=200):
        request = urllib.request.Request(
            self.url + path, body and json.dumps(body).encode(), {"Content-Type": "application/json"})
        try:
            response = HTTP.open(request, timeout=TIMEOUT)
        except urllib.error.HTTPError as error:
            response = error
        document = json.load(response)
        assert response.status == status, (path, response.status, document)
        return document

    def same(self, path, *words, body=None):
        document = self.api(path, body)
        assert document == json.loads(self.cli(*words, "-o", "json")), (path, document)
        return document

    def producer(self, **settings):
        return Producer(self.cluster.librdkafka(linger_ms=0, **settings))

    @staticmethod
    def write(producer, path, value):
        producer.produce("fake.dashboard", None if value is None else json.dumps(value), json.dumps(["D", *path]))

    def define(self, producer, panel, kind):
        self.write(producer, [panel], {"kind": kind, "title": HOSTILE, "position": 0, "limit": 3})

    def check_dashboards(self):
        path, plain = "dashboard/describe?job=fake&name=D", self.producer()
        self.api(path, status=404)
        self.create("other.dashboard", 2)
        plain.produce("other.dashboard", b"\xff", b"key", partition=0)
        self.define(plain, "all", "table")
        self.define(plain, "top", "top")
        self.write(plain, ["all", HOSTILE], 2**63 + 1)
        plain.produce("fake.dashboard", "{", json.dumps(["D", "all", "broken"]))
        plain.produce("fake.dashboard", "no key")
        assert plain.flush(TIMEOUT) == 0
        assert self.same("dashboard/list", "dashboard", "list") == [{"job": "fake", "name": "D"}]
        viewer = Viewer(self.url + path)
        counts, top = {HOSTILE: 2**63 + 1}, {}
        wait("the snapshot", lambda: viewer.panels == {"all": counts, "top": top})

        writer, keys = self.producer(transactional_id="fake"), random.Random(1)
        writer.init_transactions(TIMEOUT)
        for batch in range(8):
            writer.begin_transaction()
            if batch == 3:
                self.write(writer, ["all", "aborted"], 1)
                writer.flush(TIMEOUT)
                writer.abort_transaction(TIMEOUT)
                continue
            for key in keys.choices("abcdefgh", k=50):
                counts[key] = counts.get(key, 0) + 1
                self.write(writer, ["all", key], counts[key])
            before, top = top, dict(sorted(counts.items(), key=lambda row: (-row[1], row[0]))[1:4])
            for key in before | top:
                self.write(writer, ["top", key], top.get(key))
            writer.commit_transaction(TIMEOUT)
        wait("the updates", lambda: viewer.panels == {"all": counts, "top": top})
        assert "update" in viewer.events, viewer.events
        document = self.same(path, "dashboard", "describe", "fake", "D")
        assert rows_of(document) == viewer.panels
        assert [row["key"] for row in document["panels"][1]["rows"]] == list(top)
        table = self.cli("dashboard", "describe", "fake", "D")
        assert r"<b>\u001b[2J\u009b\n  9223372036854775809" in table and "\x1b" not in table, table
        self.cli("dashboard", "describe", "fake", "E", status=1)
        # The console's list continues from its last offset. This name looks like a row's key.
        name = 'a\\","b","c'
        for value, names in (('{"kind":"top","title":"","position":0,"limit":1}', ["D", name]), (None, ["D"])):
            plain.produce("fake.dashboard", value, json.dumps([name, "p"]))
            assert plain.flush(TIMEOUT) == 0
            assert [entry["name"] for entry in self.same("dashboard/list", "dashboard", "list")] == names
        return viewer

    def check_faults(self, viewer):
        self.cluster.local("kill", "--node", self.leader)
        plain = self.producer()
        self.write(plain, ["all", "after the kill"], 1)
        assert plain.flush(TIMEOUT) == 0
        wait("the row from the new leader", lambda: "after the kill" in viewer.panels["all"])
        assert rows_of(self.api("dashboard/describe?job=fake&name=D")) == viewer.panels

        self.cli("topic", "delete", "fake.dashboard", "--yes")
        self.cli("topic", "create", "fake.dashboard", "--partitions", "1", "--replication-factor", "2")
        plain = self.producer()
        self.define(plain, "new", "number")
        # The new topic grows past the reader's offset in the old one.
        for number in range(1000):
            self.write(plain, ["new", ""], number)
        assert plain.flush(TIMEOUT) == 0
        wait("the recreated topic", lambda: viewer.panels == {"new": {"": 999}})

        self.cluster.local("kill")
        wait("a stale event", lambda: viewer.events[-1] == "stale")
        self.cluster.local("start")
        wait("the recovery", lambda: viewer.events[-1] == "snapshot" and viewer.panels == {"new": {"": 999}})

    def check_jobs(self):
        path = "job/describe?name=routes"
        self.api(path, status=404)
        self.create("flights", 2)
        program = os.path.join(os.path.dirname(self.millrace), "RoutesByWeek")
        self.cli("job", "submit", program, "--name", "routes", "--", "--lanes", "2")
        producer = self.producer()
        for partition, day in enumerate((20, 10)):
            flight = {"origin": "JFK", "dest": "LAX", "time": day * 86_400_000}
            producer.produce("flights", json.dumps(flight), partition=partition)
        assert producer.flush(TIMEOUT) == 0

        def has_progressed():
            job = self.api(path)
            return job["watermark"]["input"] == "flights-1" and job["watermark"]["state"] == "set" \
                and job["progress"]["records_in"] == 2 and job["progress"]["input_rate"] is not None and job
        job = wait("the watermark", has_progressed)
        source, nodes = job["graph"]["nodes"][0], {node["id"]: node for node in job["graph"]["nodes"]}
        assert (source["role"], source["topic"], source["records_out"]) == ("source", "flights", 2), source
        assert {edge["to"] for edge in job["graph"]["edges"]} == set(nodes) - {0}, job["graph"]
        for edge in job["graph"]["edges"]:
            assert edge["shuffle"] == (nodes[edge["to"]]["stage"] > nodes[edge["from"]]["stage"]), edge
        assert job["errors"] == [] and job["watermark"]["lane"] == 1, job

        assert [(job["state"], job["trouble"]) for job in self.api("job/list")] == [("running", None)]

        scale = {"name": "routes", "processes": 0}
        self.same("job/scale", "job", "scale", "routes", "0", "--dry-run", body=scale | {"dry_run": True})
        self.same("job/cancel", "job", "cancel", "routes", "--dry-run", body={"name": "routes", "dry_run": True})
        self.api("job/scale", {"name": "routes"}, 400)
        self.api("job/scale", scale | {"name": "unknown"}, 404)
        assert self.api("job/scale", scale) == scale | {"previous_processes": 1, "dry_run": False}
        wait("the halt", lambda: self.api(path)["state"] == "halted")
        # The worker's last report may arrive between the two requests.
        for route, words in ((path, ["describe", "routes"]), ("job/list", ["list"]),
                             ("job/logs?name=routes", ["logs", "routes"])):
            wait(f"equal results of {route}",
                 lambda route=route, words=words: self.api(route) == json.loads(self.cli("job", *words, "-o", "json")))
        self.api("job/cancel", {"name": "routes"})
        assert self.api("job/list") == []


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--millrace", required=True)
    parser.add_argument("--dir", required=True)
    scenario = Scenario(parser.parse_args())
    viewer = scenario.check_dashboards()
    scenario.check_jobs()
    scenario.check_faults(viewer)
    print("console jobs: ok")


main()
