"""Producers for transactions.py, one of each client: they write transactions until they are stopped, and note what they were
told of each."""
import asyncio
import contextlib
import threading
import time

from aiokafka import AIOKafkaProducer
from aiokafka.errors import KafkaError as AiokafkaError
from confluent_kafka import KafkaException, Producer
from kafka import KafkaProducer
from kafka.errors import KafkaError

from harness.kafka_python_workarounds import TRANSACTIONAL_TIMEOUTS, abandon


class Sender:
    """What became of each transaction, as its producer was told: committed, aborted, fenced, or unknown. The first is that of a
    producer which another of its name replaces before the commit."""

    loop = None

    def __init__(self, cluster, topic, partitions, stop):
        self.cluster, self.topic, self.partitions, self.stop = cluster, topic, partitions, stop
        self.outcomes, self.problems, self.last = {}, [], 0.0
        self.thread = threading.Thread(target=self.guarded, daemon=True)
        self.thread.start()

    def guarded(self):
        try:
            self.run()
        except (Exception, asyncio.CancelledError) as error:  # whatever it is, the client failed
            self.problems.append(repr(error))

    def told(self, number, outcome):
        self.outcomes[number] = outcome
        if outcome == "committed":
            self.last = time.monotonic()

    def value(self, number):
        return f"{self.name} {number}"

    def run(self):
        """For clients with calls that wait: `open`, `write`, which tells the outcome, and `is_fenced`."""
        former = self.open()
        self.begin(former, 0)
        producer, number = self.open(), 0
        if not self.is_fenced(former):
            raise RuntimeError("a producer commits that was replaced")
        self.discard(former)
        self.told(0, "fenced")
        while not self.stop.is_set():
            number += 1
            self.outcomes[number] = "unknown"
            outcome = self.write(producer, number)
            self.told(number, outcome)
            if outcome == "unknown":
                self.discard(producer)
                producer = self.open()
        self.discard(producer)

    def discard(self, producer):
        """It is of no more use."""


class Librdkafka(Sender):
    name = "librdkafka"

    def open(self):
        producer = Producer(self.cluster.librdkafka(
            transactional_id=self.name, transaction_timeout_ms=10_000, linger_ms=0))
        self.insist(producer.init_transactions)
        return producer

    def begin(self, producer, number):
        producer.begin_transaction()
        for partition in range(self.partitions):
            producer.produce(self.topic, self.value(number), partition=partition)
        producer.flush(30)

    def is_fenced(self, producer):
        try:
            self.insist(producer.commit_transaction)
            return False
        except KafkaException as error:
            return error.args[0].name() == "_FENCED"

    def write(self, producer, number):
        try:
            self.begin(producer, number)
            if number % 5 == 0:
                self.insist(producer.abort_transaction)
                return "aborted"
            self.insist(producer.commit_transaction)
            return "committed"
        except KafkaException as error:
            if error.args[0].txn_requires_abort():
                self.insist(producer.abort_transaction)
                return "aborted"
            if error.args[0].fatal():
                return "unknown"
            raise

    @staticmethod
    def insist(action):
        while True:
            try:
                return action(30)
            except KafkaException as error:
                if not error.args[0].retriable():
                    raise


class KafkaPython(Sender):
    name = "kafka-python"

    def open(self):
        while True:
            producer = KafkaProducer(**self.cluster.kafka_python(
                transactional_id=self.name, max_block_ms=5000, **TRANSACTIONAL_TIMEOUTS))
            try:
                producer.init_transactions()
                return producer
            except KafkaError:  # it may wait for the answer of a node that died
                self.discard(producer)

    def begin(self, producer, number):
        producer.begin_transaction()
        sent = [producer.send(self.topic, self.value(number).encode(), partition=partition)
                for partition in range(self.partitions)]
        for future in sent:
            future.get(30)

    def is_fenced(self, producer):
        try:
            producer.commit_transaction()
            return False
        except KafkaError as error:
            return "Fenced" in repr(error) or "InvalidProducerEpoch" in repr(error)

    def write(self, producer, number):
        """kafka-python may drop a request whose coordinator refuses the connection, and then waits forever for the response."""
        told = []
        thread = threading.Thread(target=lambda: told.append(self.end(producer, number)), daemon=True)
        thread.start()
        thread.join(5)
        return told[0] if told else "unknown"

    def discard(self, producer):
        abandon(producer)

    def end(self, producer, number):
        try:
            self.begin(producer, number)
            if number % 5 == 0:
                producer.abort_transaction()
                return "aborted"
            producer.commit_transaction()
            return "committed"
        except KafkaError:
            try:
                producer.abort_transaction()
                return "aborted"
            except KafkaError:
                return "unknown"


class Aiokafka(Sender):
    name = "aiokafka"

    def run(self):
        self.loop = asyncio.new_event_loop()
        super().run()
        self.loop.close()

    def wait(self, action):
        return self.loop.run_until_complete(action)

    def open(self):
        async def start():
            while True:
                producer = AIOKafkaProducer(**self.cluster.aiokafka(
                    transactional_id=self.name, transaction_timeout_ms=10_000, request_timeout_ms=5000))
                try:
                    await producer.start()
                    return producer
                except AiokafkaError:  # the node that it asked is the one that died
                    await self.end(producer)
        return self.wait(start())

    @staticmethod
    async def end(producer):
        """What it still has under way is cancelled, and stop() may fail with that."""
        with contextlib.suppress(asyncio.CancelledError):
            await producer.stop()

    async def send(self, producer, number):
        await producer.begin_transaction()
        sent = [await producer.send(self.topic, self.value(number).encode(), partition=partition)
                for partition in range(self.partitions)]
        await asyncio.gather(*sent)

    def begin(self, producer, number):
        self.wait(self.send(producer, number))

    def is_fenced(self, producer):
        try:
            self.wait(producer.commit_transaction())
            return False
        except AiokafkaError as error:
            return "Fenced" in repr(error)

    def write(self, producer, number):
        async def end():
            try:
                await self.send(producer, number)
                if number % 5 == 0:
                    await producer.abort_transaction()
                    return "aborted"
                await producer.commit_transaction()
                return "committed"
            except AiokafkaError:
                try:
                    await producer.abort_transaction()
                    return "aborted"
                except (AiokafkaError, AssertionError):  # it asserts that its state allows an abort
                    return "unknown"
        return self.wait(end())

    def discard(self, producer):
        self.wait(self.end(producer))


class Java(Sender):
    name = "java"

    def run(self):
        program = self.cluster.java("TransactionSender.java", self.topic, self.name, str(self.partitions))
        threading.Thread(target=lambda: (self.stop.wait(), program.stdin.close()), daemon=True).start()
        for line in program.stdout:
            number, outcome = line.split()
            self.told(int(number), outcome)
        if program.wait(60):
            raise RuntimeError("Java's producer failed")


SENDERS = {sender.name: sender for sender in (Librdkafka, KafkaPython, Aiokafka, Java)}
