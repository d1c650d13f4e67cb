"""A pipeline over many partitions: three processes share them, and are killed at any moment. Each record has its effect once.

    pipeline.py --millrace PATH --dir DIR [--records N] [--kills N] [--seed N]

The processes are pipeline_stage.py.
"""
import argparse
import atexit
import os
import random
import subprocess
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import NewTopic

from harness.cluster import Cluster
from harness.waiting import wait_until

PARTITIONS, STAGES = 20, 3
parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
parser.add_argument("--records", type=int, default=100_000)
parser.add_argument("--kills", type=int, default=5)
parser.add_argument("--seed", type=int, default=1)
options = parser.parse_args()
chance = random.Random(options.seed)
cluster = Cluster(options.millrace, os.path.join(options.dir, "cluster"), 3, settings=[
    "offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=500"])
for made in cluster.admin.create_topics([NewTopic(name, PARTITIONS, 3) for name in ("in", "out")]).values():
    made.result(30)
for name in ("in", "out"):
    cluster.wait_until_in_sync(name, 3)


class Stage:
    """A process that is there again whenever it has ended."""

    def __init__(self, name):
        self.name, self.done, self.isOver = name, 0, False
        threading.Thread(target=self.run, daemon=True).start()
        atexit.register(self.end)

    def run(self):
        script = os.path.join(os.path.dirname(os.path.abspath(__file__)), "pipeline_stage.py")
        while not self.isOver:
            self.process = subprocess.Popen([sys.executable, script, cluster.bootstrap, self.name],
                                            stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
            for line in self.process.stdout:
                self.done += int(line)
            self.process.wait()

    def end(self):
        self.isOver = True
        self.process.kill()


def wait(what, condition, seconds=90):
    wait_until(what, condition, seconds, interval=0.02,
               details=lambda: f"seed {options.seed}; done: {[stage.done for stage in stages]}\n{cluster.logs()}")


def write(numbers):
    for number in numbers:
        while True:
            try:
                producer.produce("in", b"%d" % number, partition=number % PARTITIONS)
                break
            except BufferError:
                producer.poll(0.1)
    if producer.flush(60):
        raise SystemExit(f"not all was written\n{cluster.logs()}")


def is_read():
    """Whether the group has committed all that was written."""
    try:
        places = committed.committed([TopicPartition("in", partition) for partition in range(PARTITIONS)], 10)
        return sum(max(0, place.offset) for place in places) == written
    except KafkaException:  # the coordinator is looked for
        return False


committed = Consumer(cluster.librdkafka(group_id="pipeline"))
producer = Producer(cluster.librdkafka(enable_idempotence=True, message_timeout_ms=60_000, linger_ms=5))
stages = [Stage(f"stage-{index}") for index in range(STAGES)]
begin = time.monotonic()
written = 0
for kill in range(options.kills + 1):
    until = options.records * (kill + 1) // (options.kills + 1)
    write(range(written, until))
    written = until
    if kill < options.kills:
        time.sleep(chance.random() * 0.5)
        chance.choice(stages).process.kill()
    wait("not all is read", is_read)
committed.close()
for stage in stages:
    stage.end()
seconds = time.monotonic() - begin

found, wrong = bytearray(options.records), 0
reader = Consumer(cluster.librdkafka(group_id="judge", isolation_level="read_committed", enable_partition_eof=True))
reader.assign([TopicPartition("out", partition, 0) for partition in range(PARTITIONS)])
ended = set()
while len(ended) < PARTITIONS:
    for message in reader.consume(10_000, 1):
        if message.error():
            ended.add(message.partition())
            continue
        number, rest = divmod(int(message.value()) - 1, 3)
        if rest or number % PARTITIONS != message.partition():
            wrong += 1
        else:
            found[number] = min(255, found[number] + 1)
reader.close()
lost, doubled = found.count(0), options.records - found.count(0) - found.count(1)
if lost or doubled or wrong:
    raise SystemExit(f"seed {options.seed}: of {options.records} records {lost} are lost, {doubled} there more than once, {wrong} wrong\n"
                     + cluster.logs())
print(f"{options.records} records, {options.kills} kills, {seconds:.0f} s: ok")
