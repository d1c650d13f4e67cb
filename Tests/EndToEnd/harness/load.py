"""A load that goes on whatever happens to the cluster; at its end every record is judged."""
import random
import threading
import time

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import NewTopic
from kafka import KafkaProducer

from harness.judge import Judge

# Seconds between the bursts of a load that runs for minutes on the hosts of deploy/lab.
LAB_INTERVAL = 0.1


class KafkaPython:
    def __init__(self, load):
        self.load = load
        self.producer = KafkaProducer(**load.cluster.kafka_python(acks="all", request_timeout_ms=5000, linger_ms=2))

    def send(self, number, partition, value):
        future = self.producer.send(self.load.topic, value, str(number).encode(), partition=partition)
        future.add_callback(lambda found: self.load.acknowledge(number, found.partition, found.offset))
        future.add_errback(self.load.refused.append)

    def finish(self):
        self.producer.flush(120)


class Librdkafka:
    def __init__(self, load):
        self.load = load
        self.producer = Producer(load.cluster.librdkafka(enable_idempotence=True, acks="all", linger_ms=2,
                                                         message_timeout_ms=120_000))

    def send(self, number, partition, value):
        def delivered(error, found):
            if error:
                self.load.refused.append(error)
            else:
                self.load.acknowledge(number, found.partition(), found.offset())
        while True:
            try:
                self.producer.produce(self.load.topic, value, str(number).encode(), partition, on_delivery=delivered)
                break
            except BufferError:
                self.producer.poll(0.01)
        self.producer.poll(0)

    def finish(self):
        self.producer.flush(120)


class Java:
    def __init__(self, load):
        self.load, self.program = load, load.cluster.java("RecordSender.java", load.topic)
        self.listener = threading.Thread(target=self.listen, daemon=True)
        self.listener.start()

    def listen(self):
        for line in self.program.stdout:
            verb, *words = line.split()
            if verb == "acknowledged":
                self.load.acknowledge(*map(int, words))
            else:
                self.load.refused.append(line)

    def send(self, number, partition, value):
        self.program.stdin.write(f"{number} {partition} {len(value)}\n")
        self.program.stdin.flush()

    def finish(self):
        self.program.stdin.close()
        self.listener.join(120)


CLIENTS = {"kafka-python": KafkaPython, "librdkafka": Librdkafka, "java": Java}


class Load:
    """Makes the topic, sends to all its partitions from a thread of its own, and notes every answer."""

    def __init__(self, cluster, topic, client="librdkafka", partitions=4, seed=1, interval=0.01):
        self.interval = interval
        self.cluster, self.topic, self.partitions = cluster, topic, partitions
        self.chance = random.Random(seed)
        cluster.admin.create_topics([NewTopic(topic, partitions, 3)])[topic].result(30)
        cluster.wait_until_in_sync(topic, 3)
        self.judge, self.lock, self.stop = Judge(exactly_once=True), threading.Lock(), threading.Event()
        self.refused, self.last_acknowledged = [], {}
        self.client = CLIENTS[client](self)
        self.sender = threading.Thread(target=self.produce, daemon=True)
        self.sender.start()

    def acknowledge(self, number, partition, offset):
        with self.lock:
            self.judge.acknowledge(number, partition, offset)
            self.last_acknowledged[partition] = time.monotonic()

    def produce(self):
        number = 0
        while not self.stop.is_set():
            partition = number % self.partitions
            with self.lock:
                self.judge.send(number, partition)
            self.client.send(number, partition, b"x" * self.chance.randrange(20, 1000))
            number += 1
            if number % 10 == 0:
                time.sleep(self.interval)

    def progress(self, count=200, timeout=60):
        """Until so many more records are acknowledged, and some on each partition."""
        begin, end = time.monotonic(), time.monotonic() + timeout
        before = len(self.judge.acknowledged)
        while len(self.judge.acknowledged) < before + count or any(
                self.last_acknowledged.get(p, 0) < begin for p in range(self.partitions)):
            if time.monotonic() > end:
                self.stop.set()
                ages = {p: round(end - t, 1) for p, t in self.last_acknowledged.items()}
                raise SystemExit(f"nothing is acknowledged any more on some partition, "
                                 f"{len(self.judge.acknowledged)} so far: {ages}\n{self.cluster.logs()}")
            time.sleep(0.005)
        return time.monotonic() - begin

    def silence(self, partitions, seconds=1.0):
        """Nothing is acknowledged on these for so long, once what was on its way has come."""
        time.sleep(0.5)
        begin = time.monotonic()
        time.sleep(seconds)
        if (heard := [p for p in partitions if self.last_acknowledged.get(p, 0) > begin]):
            raise SystemExit(f"records are acknowledged where nothing may be: {heard}\n{self.cluster.logs()}")

    def finish(self):
        """Ends the load and reads it back.

        Returns how many records were acknowledged; ends the script if one of them is not where it was, or twice.
        """
        self.progress()
        self.stop.set()
        self.sender.join()
        self.client.finish()
        if self.refused:
            raise SystemExit(f"{len(self.refused)} records refused: {self.refused[:1]}\n{self.cluster.logs()}")
        self.read_back()
        problems = self.judge.verdict()
        if problems:
            raise SystemExit("\n".join(problems[:10]) + "\n" + self.cluster.logs())
        return len(self.judge.acknowledged)

    def read_back(self):
        consumer = Consumer(self.cluster.librdkafka(
            group_id="judge", enable_auto_commit=False, enable_partition_eof=True, auto_offset_reset="earliest",
            check_crcs=True))
        consumer.assign([TopicPartition(self.topic, p, 0) for p in range(self.partitions)])
        ended, end = set(), time.monotonic() + 60
        while len(ended) < self.partitions:
            if time.monotonic() > end:
                raise SystemExit(f"reading back takes more than 60 s\n{self.cluster.logs()}")
            for message in consumer.consume(1000, timeout=1.0):
                if not message.error():
                    self.judge.read(int(message.key()), message.partition(), message.offset())
                elif message.error().code() == KafkaError._PARTITION_EOF:
                    ended.add(message.partition())
                else:
                    raise SystemExit(f"reading back: {message.error()}")
        consumer.close()


class TimedLoad(Load):
    """Records the longest time between two acknowledgements of a partition."""
    gap = 0.0

    def acknowledge(self, number, partition, offset):
        now = time.monotonic()
        self.gap = max(self.gap, now - self.last_acknowledged.get(partition, now))
        super().acknowledge(number, partition, offset)
