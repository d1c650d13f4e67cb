"""Follows docs/cluster/deploy.md on three empty hosts: deploy, a job with a compiled dependency, a drill, a power cut, a
replacement and an upgrade. A producer runs throughout, and each of its records must reach the job's output once.

    unshare --net deploy_guide.py --millrace PATH --dir DIR
"""
import argparse
import base64
import collections
import json
import pathlib
import re
import sys
import threading
import time

import pages
from harness.wheels import native_wheel
from hosts import ROOT, Browser, HostedCluster, Hosts
from kafka import KafkaProducer

JOB = '''
from pyspark.sql import SparkSession, functions as F
import native

spark = SparkSession.builder.getOrCreate()
triple = F.udf(lambda number: native.triple(number), "long")
(spark.readStream.format("kafka").option("subscribe", "numbers").option("startingOffsets", "earliest").load()
    .select(triple(F.col("value").cast("string").cast("long")).cast("string").alias("value"))
    .writeStream.format("kafka").option("topic", "tripled").option("checkpointLocation", "checkpoint")
    .trigger(processingTime="500 milliseconds").start().awaitTermination())
'''

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True, type=pathlib.Path)
options = parser.parse_args()
hosts = Hosts(options.millrace, options.dir, pages.NODES, timeout=900, whole_package=True)
admin, begin = options.dir / "admin", time.monotonic()


def note(what):
    print(f"{time.monotonic() - begin:.0f} s: {what}", flush=True)


class Numbers(threading.Thread):
    """Sends 0, 1, 2 and so on until `finish`."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.producer = KafkaProducer(**cluster.kafka_python(acks="all", request_timeout_ms=3000))
        self.futures, self.stopped = [], threading.Event()
        self.start()

    def run(self):
        while not self.stopped.wait(0.05):
            self.futures.append(self.producer.send("numbers", str(len(self.futures)).encode()))

    def await_output(self):
        """Waits until the job has written as many records as have been sent by now."""
        count = len(self.futures) + 1
        hosts.run("timeout", "300", "millrace", "consume", "tripled", "--offset", "earliest", "--committed", "-c", str(count))

    def finish(self):
        self.stopped.set()
        self.join()
        for future in self.futures:
            future.get(120)
        hosts.run("millrace", "consume", "tripled", "--offset", "earliest", "--committed", "-c", str(len(self.futures)))
        time.sleep(2)
        found = hosts.run("millrace", "consume", "tripled", "--offset", "earliest", "--committed", "-e").split()
        counts = collections.Counter(map(int, found))
        counts.subtract(3 * number for number in range(len(self.futures)))
        assert not any(counts.values()), f"lost or duplicated: {[item for item in counts.items() if item[1]][:20]}"
        return len(found)


def check_web_services():
    browser = Browser(hosts)
    fetch, login = browser.fetch, base64.b64encode(f"{browser.user}:{browser.password}".encode()).decode()
    registry, console = (f"https://{pages.NODES['a']}:{port}" for port in (8081, 9646))
    assert fetch(f"{registry}/subjects") == fetch(f"{console}/api/topic/list") == 401
    assert fetch(f"{registry}/subjects", Authorization=f"Basic {login}") == []
    browser.sign_in(console)
    assert "flights" in json.dumps(fetch(f"{console}/api/topic/list"))
    assert "thread priority" not in hosts.log("a")


try:
    readme = (ROOT / "README.md").read_text(encoding="utf-8")
    (admin / "delays.py").write_text(re.search(r"`delays.py`.*?```python\n(.*?)```", readme, re.S)[1])
    [(_, commands)] = pages.blocks("Create a three-host cluster")
    assert len(commands.replace("\\\n", "").splitlines()) == 5
    output = pages.follow(hosts, "Create a three-host cluster")
    example = re.search(r"^from kafka import.*?^print\(.*?$", output, re.M | re.S)[0]
    assert "RecordMetadata(topic='hello'" in hosts.run(sys.executable, "-c", example)
    pages.follow(hosts, "Connect a producer")
    average = hosts.run("timeout", "120", "millrace", "consume", "delays", "--offset", "earliest", "--committed", "-c", "1")
    assert json.loads(average) == {"origin": "JFK", "delay": 75}, average
    hosts.run("millrace", "job", "cancel", "delays")
    check_web_services()
    note("deployed")

    native_wheel(options.dir / "lab/wheels")
    (admin / "tripler.py").write_text(JOB)
    (admin / "requirements.txt").write_text("native==1.0\n")
    hosts.run("millrace", "topic", "create", "numbers", "tripled", "-p", "3")
    hosts.run("millrace", "acl", "grant", "--job", "tripler", "--input", "numbers", "--output", "tripled")
    hosts.run("millrace", "job", "submit", "tripler.py", "--requirements", "requirements.txt")
    numbers = Numbers(HostedCluster(hosts))
    numbers.await_output()
    note("the job runs")

    print(hosts.run("millrace", "cluster", "drill", "cluster", "-y", "--user", "admin", "--only", "b", "--fault", "kill"))
    numbers.await_output()
    note("drilled")

    # This host has a node, and the worker that runs the job.
    job = json.loads(hosts.run("millrace", "job", "describe", "tripler", "-o", "json"))
    [worker] = [each["name"] for each in job["workers"] if each["running"]]
    [victim] = [name for name, address in pages.NODES.items() if address == pages.WORKERS[worker]]
    hosts.lab("kill", victim)
    numbers.await_output()
    note(f"{victim} has no power")
    hosts.replace(victim)
    pages.follow(hosts, "Replace a dead host")
    numbers.await_output()
    note("replaced")

    version = hosts.build_newer_package()
    output = pages.follow(hosts, "Rolling upgrade")
    assert output.count(f"(version {version})") == 3, output
    assert hosts.versions_in_use() == [version] * 7
    check_web_services()
    assert pages.follow(hosts, "Rolling upgrade").count(": nothing to change\n") == 5
    note("upgraded")

    # Only the final check notices a wrong address of the listener that jobs use.
    settings = admin / "cluster/c/server.properties"
    settings.write_text((correct := settings.read_text()).replace("3:9095", "3:9059"))
    assert "failed on the SASL_SSL listeners" in hosts.run("millrace", "cluster", "deploy", "cluster", status=2)
    settings.write_text(correct)
    hosts.run("millrace", "cluster", "deploy", "cluster")
    assert "1. kill node 2" in hosts.run("millrace", "cluster", "drill", "cluster", "--only", "b", "--dry-run")
    print(f"{numbers.finish()} records, each once: ok")
finally:
    hosts.lab("down")
