"""A job's state belongs to one build, whoever comes later; and a job whose state was deleted does not count anew unseen.

    job_state.py --millrace PATH --dir DIR

Examples/WordCount and Examples/RoutesByWeek run under the same name.
"""
import argparse
import json
import os
import subprocess
import time

from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import NewTopic

from harness.cluster import Cluster
from harness.waiting import wait_for_value

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
options = parser.parse_args()
cluster = Cluster(options.millrace, os.path.join(options.dir, "cluster"), 1)
producer = Producer(cluster.librdkafka(message_timeout_ms=60_000))


def run(build):
    command = [os.path.join(os.path.dirname(options.millrace), build), "--name", "shared", "--lanes", "4", "-b", cluster.bootstrap]
    return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def end_of(process, code, why=""):
    """It ends by itself, or was asked to, and says why."""
    try:
        text, _ = process.communicate(timeout=60)
    except subprocess.TimeoutExpired:
        process.kill()
        text, _ = process.communicate()
    if process.returncode != code or why not in text:
        raise SystemExit(f"{process.args} ends with {process.returncode}, not with {code} and '{why}':\n{text}")


def lanes():
    shown = subprocess.run([options.millrace, "job", "progress", "shared", "-o", "json", "-b", cluster.bootstrap],
                           capture_output=True, text=True, timeout=60, check=False)
    return json.loads(shown.stdout) if shown.returncode == 0 else []


def wait_for(process, what, holds):
    """Until the lanes tell this."""
    def output():
        process.kill()
        return process.communicate()[0]

    told = wait_for_value(what, lanes, lambda told: holds(told) or process.poll() is not None, 30, interval=0.2, details=output)
    assert holds(told), f"the job exited before {what}: {told}\n{output()}"


def count(process, words):
    """All go to one lane: the others' states stay empty."""
    producer.produce("lines", "word", partition=0)
    if producer.flush(60):
        raise SystemExit(f"not all was written\n{cluster.logs()}")
    wait_for(process, f"{words} words are read",
             lambda told: sum(source["position"] for lane in told for source in lane["sources"]) == words)


def says(why):
    return lambda told: any(why in (lane["stopped_by"] or "") for lane in told)


job = run("WordCount")
wait_for(job, "it is seen to wait", says("waiting for input topic lines, which does not exist"))
for made in cluster.admin.create_topics([NewTopic("lines", 4, 1), NewTopic("flights", 4, 1)]).values():
    made.result(30)
count(job, 1)
job.terminate()
end_of(job, 0)

for number in range(4):
    producer.produce("flights", json.dumps({"origin": "EWR", "dest": "SFO", "time": 0}), partition=number)
producer.flush(60)
end_of(run("RoutesByWeek"), 1, "belongs to plan")
job = run("WordCount")
count(job, 2)
consumer = Consumer(cluster.librdkafka(group_id="judge", isolation_level="read_committed", auto_offset_reset="earliest"))
consumer.subscribe(["words"])
found, end = [], time.monotonic() + 30
while found != [1, 2] and time.monotonic() < end:
    found += [int(message.value()) for message in consumer.consume(100, 0.1) if not message.error()]
consumer.close()
if found != [1, 2]:
    job.kill()
    raise SystemExit(f"counted are {found}\n{job.communicate()[0]}")

cluster.admin.delete_topics(["shared.state"])["shared.state"].result(30)
end_of(job, 1, "was deleted")
if not says("was deleted")(lanes()):
    raise SystemExit(f"the lanes do not say why they have ended: {lanes()}")
end_of(run("WordCount"), 1, "was deleted")
print("one build, one state: ok")
