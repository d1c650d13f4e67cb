"""Check the connector runtime with custom connectors: backpressure, --until-end, upgrades and deleted topics."""
import argparse
import atexit
import json
import subprocess
from pathlib import Path

from confluent_kafka import TopicPartition
from confluent_kafka.admin import OffsetSpec
from kafka import KafkaConsumer

from harness.cluster import Cluster
from harness.kafka_python_workarounds import WITHOUT_GROUP
from harness.waiting import wait_until

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True, type=Path)
parser.add_argument("--job")
options = parser.parse_args()
program = options.job or str(Path(options.millrace).with_name("ConnectorTestJob"))
cluster = Cluster(options.millrace, str(options.dir / "cluster"), 1)


def start(name, count, *more, verb="run"):
    folder = options.dir / name
    folder.mkdir(exist_ok=True)
    command = [program, *verb.split(), "-b", cluster.bootstrap, "--name", name, "--lanes", "2", "--param", "case=runtime",
               "--param", f"count={count}", "--param", f"dir={folder}", *more]
    with open(folder / "log", "a") as log:
        process = subprocess.Popen(command, stderr=log)
    atexit.register(process.kill)
    return process


def create_outputs(name):
    (options.dir / name).mkdir(exist_ok=True)
    for file in ("all", "counts"):
        (options.dir / name / file).touch()


def lines(name, file):
    return (options.dir / name / file).read_text().splitlines()


def wait(name, what, condition):
    wait_until(what, condition, 90, interval=0.1, details=lambda: "\n".join(lines(name, "log")))


def end_offset(topic):
    wanted = {TopicPartition(topic, 0): OffsetSpec.latest()}
    return next(iter(cluster.admin.list_offsets(wanted).values())).result().offset


def backpressure():
    """A failing sink pauses the lanes, and they pause the source. All continue when the sink works."""
    job = start("slow", 10**9)
    wait("slow", "the job starts", lambda: any("job slow started" in line for line in lines("slow", "log")))
    consumer = KafkaConsumer("slow.status", **cluster.kafka_python(auto_offset_reset="earliest", **WITHOUT_GROUP))
    lane = {}

    def is_paused():
        for messages in consumer.poll(100).values():
            for message in messages:
                if message.key == b"0":
                    lane.clear()
                    lane.update(json.loads(message.value))
        return any(connector["isPaused"] for connector in lane.get("connectors", []))

    wait("slow", "the source pauses", lambda: is_paused() and "sink all" in lane.get("waitingFor", ""))

    def sink():
        return next(connector for connector in lane["connectors"] if connector["name"] == "all")

    # The lane and each connector report from their own threads, so the sink's part of a status can be one report older.
    wait("slow", "the sink reports its backlog", lambda: is_paused() and sink()["backlog"] > 1000)
    assert sink()["isFailing"] and "is missing" in sink()["lastError"], sink()
    end = end_offset("slow.in.numbers")
    create_outputs("slow")
    wait("slow", "the source continues", lambda: len(lines("slow", "all")) > end + 1000)
    job.terminate()
    assert job.wait(30) == 0
    numbers = [int(line) for line in lines("slow", "all")]
    assert numbers == list(range(len(numbers))), "numbers are missing, repeated or out of order"


def until_end():
    assert start("batch", 3000, "--until-end").wait(60) == 1, "a sink that needs action fails the run"
    assert "is missing" in lines("batch", "log")[-1], lines("batch", "log")
    create_outputs("batch")
    for count, processes in ((3000, 1), (9000, 2)):
        jobs = [start("batch", count, "--until-end") for _ in range(processes)]
        assert [job.wait(90) for job in jobs] == [0] * processes, lines("batch", "log")
        assert {int(line) for line in lines("batch", "all")} == set(range(count))
        counts = dict(line.split() for line in lines("batch", "counts"))
        assert counts == {str(digit): str(count // 10) for digit in range(10)}, counts


def upgrades():
    def run(name, count, verb, *more):
        return start(name, count, *more, verb=verb).wait(90), (lines(name, "log") or [""])[-1]

    # The sinks of this job cannot open, so its outboxes keep their records.
    job = start("edit", 500)
    wait("edit", "the lanes have results", lambda: any("job edit started" in line for line in lines("edit", "log"))
         and end_offset("edit.out.all") > 500)
    job.terminate()
    assert job.wait(30) == 0
    renamed = ("--param", "sink=other", "--param", "source=more")
    code, message = run("edit", 500, "upgrade", *renamed)
    assert code == 1 and "--drop-state edit.out.all" in message, message
    assert run("edit", 500, "upgrade", "--drop-state", "edit.out.all", *renamed)[0] == 0, lines("edit", "log")
    create_outputs("edit")
    assert run("edit", 20, "run", "--until-end", *renamed)[0] == 0, lines("edit", "log")
    assert lines("edit", "all") == [str(number) for number in range(20)]

    # The second run after the savepoint deletes the journal records of the first.
    assert run("edit", 20, "savepoint create old", *renamed)[0] == 0
    for count in (40, 60):
        assert run("edit", count, "run", "--until-end", *renamed)[0] == 0
    code, message = run("edit", 60, "savepoint restore old", *renamed)
    assert code == 1 and "needs records of edit.in.more" in message, message


def deleted_checkpoints():
    cluster.admin.delete_topics(["batch.connectors"])["batch.connectors"].result()
    assert start("batch", 9000, "--until-end").wait(60) == 1
    assert "batch.connectors with the checkpoints" in lines("batch", "log")[-1], lines("batch", "log")


for check in (backpressure, until_end, upgrades, deleted_checkpoints):
    check()
print("connector runtime: ok")
