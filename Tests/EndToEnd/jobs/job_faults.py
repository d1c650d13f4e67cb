"""A job goes on and counts right while its wall clock is ten days ahead, ten behind and right again, and after its node's disk was full.

usage: job_faults.py --millrace PROGRAM --dir FOLDER
"""
import errno
import json
import os
import subprocess
import time

from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import AdminClient, NewTopic

from harness.faulty import FaultyNode, arguments

DAY = 86_400


class Job:
    """Examples/WordCount, run by hand: the clock of its process alone is another one."""

    def __init__(self, node, options):
        self.node, self.millrace, self.count = node, options.millrace, 0
        self.settings = {"bootstrap.servers": node.bootstrap, "reconnect.backoff.max.ms": 200}
        admin = AdminClient(self.settings)
        # Else brokers refuse results from a clock that is more than an hour ahead.
        output = NewTopic("words", 1, 1, config={"message.timestamp.type": "LogAppendTime"})
        for made in admin.create_topics([NewTopic("lines", 2, 1), output]).values():
            made.result(30)
        self.log = os.path.join(options.dir, "job.log")
        program = os.path.join(os.path.dirname(options.millrace), "WordCount")
        with open(self.log, "w", encoding="utf-8") as log:
            self.process = subprocess.Popen([program, "-b", node.bootstrap], stdout=log, stderr=log, env=node.environment)
        self.producer = Producer({**self.settings, "message.timeout.ms": 60_000})
        self.consumer = Consumer({**self.settings, "group.id": "judge", "isolation.level": "read_committed",
                                  "auto.offset.reset": "earliest"})
        self.consumer.subscribe(["words"])

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        self.process.terminate()
        if self.process.wait(30) or kind:
            with open(self.log, encoding="utf-8") as log:
                print("".join(log.readlines()[-20:]))
        self.consumer.close()

    def send(self):
        for partition in (0, 1):
            self.producer.produce("lines", "word", partition=partition)
        self.count += 2

    def check(self, what):
        """Until all that was sent is counted, and never more."""
        assert self.producer.flush(60) == 0, f"{what}: not all is written"
        found, end = 0, time.monotonic() + 60
        while found < self.count:
            assert time.monotonic() < end, f"{what}: {found} of {self.count} are counted"
            for message in self.consumer.consume(100, 0.1):
                found = found if message.error() else int(message.value())
        assert found == self.count, f"{what}: {found} are counted, {self.count} were sent"

    def clock(self):
        """What the job's lanes say the time is."""
        told = subprocess.run([self.millrace, "job", "progress", "WordCount", "-b", self.node.bootstrap, "-o", "json"],
                              stdout=subprocess.PIPE, timeout=60, check=True).stdout
        return min(lane["at"] for lane in json.loads(told)) / 1000


def main():
    options = arguments(__doc__)
    with FaultyNode(options.millrace, options.dir) as node, Job(node, options) as job:
        job.send()
        job.check("at first")
        for days in (10, -10, 0):
            node.set(f"clock {days * DAY} WordCount")
            end = time.monotonic() + 30
            while abs(job.clock() - time.time() - days * DAY) > 600:
                assert time.monotonic() < end, f"{days} days: the job's clock did not jump"
                time.sleep(0.2)
            job.send()
            job.check(f"{days} days ahead")
        node.set(f"pwrite /data/ fail {errno.ENOSPC}")
        job.send()
        end = time.monotonic() + 30
        while not node.log_lines("storage.offline"):
            assert time.monotonic() < end, "the node does not say that its disk is full"
            time.sleep(0.1)
        time.sleep(2)
        node.set()
        node.local("stop", status=1)  # a directory that is offline is not closed well
        node.local("start")
        job.check("after the disk was full")
    print("a job with faults: ok")


main()
