"""A checked load for Examples/WordCount."""

import collections
import random
import threading
import time

from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import NewTopic

PARTITIONS = 4


class Words:
    """Sends lines continuously and checks the job's committed counts. Each partition has its own words.

    `diagnose` returns the text to show after a failure.
    """

    def __init__(self, cluster, diagnose, replicas=3, interval=0.01):
        topics = [NewTopic("lines", PARTITIONS, replicas), NewTopic("words", 2, replicas)]
        for made in cluster.admin.create_topics(topics).values():
            made.result(30)
        self.sent, self.found, self.problems = collections.Counter(), {}, []
        self.diagnose, self.interval = diagnose, interval
        self.start(cluster)

    def start(self, cluster):
        self.producer = Producer(cluster.librdkafka(enable_idempotence=True, message_timeout_ms=60_000, linger_ms=5))
        self.consumer = Consumer(
            cluster.librdkafka(group_id="word-judge", isolation_level="read_committed", auto_offset_reset="earliest")
        )
        self.consumer.subscribe(["words"])
        self.stop = threading.Event()
        self.sender = threading.Thread(target=self.send, daemon=True)
        self.sender.start()

    def reconnect(self, cluster):
        """Continues with other credentials, from the committed offsets."""
        self.stop_sending()
        self.consumer.close()
        self.start(cluster)

    def stop_sending(self):
        self.stop.set()
        self.sender.join()
        self.producer.flush(60)

    def send(self):
        chance = random.Random(1)
        while not self.stop.wait(self.interval):
            for partition in range(PARTITIONS):
                line = [f"{partition}-{chance.randrange(50)}" for _ in range(10)]
                self.sent.update(line)
                self.producer.produce("lines", " ".join(line), partition=partition, on_delivery=self.delivered)
            self.producer.poll(0)

    def delivered(self, error, _):
        if error:
            self.problems.append(f"a line is not written: {error}")

    def read(self):
        for message in self.consumer.consume(10_000, 0.1):
            if message.error():
                continue
            word, count = message.key().decode(), int(message.value())
            if count <= self.found.get(word, 0):
                self.problems.append(f"{word}: {count} after {self.found[word]}")
            self.found[word] = count

    def counted(self, timeout=60):
        """Until all that was sent before is counted; returns how long it took."""
        start, goal = time.monotonic(), self.sent.copy()
        while missing := [word for word in goal if self.found.get(word, 0) < goal[word]]:
            self.read()
            if time.monotonic() > start + timeout:
                self.problems.append(f"{len(missing)} words are not counted after {timeout} s, as {missing[0]}")
            if self.problems:
                print("\n".join(self.problems[:5]), flush=True)
                raise SystemExit(self.diagnose())
        return time.monotonic() - start

    def finish(self):
        """Returns how many words there were; ends the script if one was not counted once."""
        self.stop_sending()
        self.counted()
        for _ in range(10):
            self.read()  # nothing more comes
        self.consumer.close()
        if self.problems or self.found != self.sent:
            raise SystemExit(f"{self.problems[:5]}\nsent: {self.sent}\nfound: {self.found}")
        return self.sent.total()
