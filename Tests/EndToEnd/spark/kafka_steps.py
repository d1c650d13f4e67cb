"""The steps of kafka_cases.txt."""
import json

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from confluent_kafka.admin import NewPartitions, NewTopic
from harness.waiting import wait_until

TIMEOUT = 120
PLACE = ("concat(topic, '-', partition, '@', offset)",)


def rows(frame):
    return sorted("|".join(map(str, row)) for row in frame.collect())


def finish(query):
    try:
        assert query.awaitTermination(TIMEOUT)
    finally:
        query.stop()


def field_of(message, name):
    if name == "size":
        return len(message)
    return message.timestamp()[1] < 1e6 if name == "old" else getattr(message, name)()


class Steps:
    def __init__(self, spark, node, checkpoint):
        self.spark = spark
        self.node = node
        self.checkpoint = checkpoint

    def _change(self, futures, topic, partitions):
        def count():
            found = self.node.admin.list_topics(timeout=TIMEOUT).topics.get(topic)
            return len(found.partitions) if found else 0

        futures[topic].result(TIMEOUT)
        wait_until(f"{topic} has {partitions} partitions", lambda: count() == partitions)

    def _kafka(self, builder, options):
        return builder.format("kafka").options(**{"kafka.bootstrap.servers": self.node.bootstrap, **options})

    def _producer(self, topic, config):
        producer = Producer(self.node.librdkafka() | config)
        producer.list_topics(topic, TIMEOUT)
        if "transactional.id" in config:
            producer.init_transactions(TIMEOUT)
            producer.begin_transaction()
        return producer

    def create(self, topic, counts, config=()):
        new = NewTopic(topic, len(counts), 1, config={"retention.ms": "-1", **dict(config)})
        self._change(self.node.admin.create_topics([new]), topic, len(counts))
        self.fill(topic, counts)

    def delete(self, topic):
        self._change(self.node.admin.delete_topics([topic]), topic, 0)

    def grow(self, topic, partitions):
        self._change(self.node.admin.create_partitions([NewPartitions(topic, partitions)]), topic, partitions)

    def truncate(self, topic, partition, offset):
        for future in self.node.admin.delete_records([TopicPartition(topic, partition, offset)]).values():
            future.result(TIMEOUT)

    def fill(self, topic, counts):
        self.send(topic, [{"partition": partition, "value": f"v{index}", "timestamp": 1000 * (index + 1)}
                          for partition, count in enumerate(counts) for index in range(count)])

    def send(self, topic, records, end=None, config=()):
        transaction = {"transactional.id": f"{topic}-{end}", "transaction.timeout.ms": 600_000} if end else {}
        producer = self._producer(topic, dict(config) | transaction)
        for record in records:
            producer.produce(topic, **record | {"headers": [*map(tuple, record.get("headers", []))]})
        assert producer.flush(TIMEOUT) == 0

        if end in ("commit", "abort"):
            getattr(producer, f"{end}_transaction")(TIMEOUT)
            self._producer(topic, transaction)  # This waits for the markers.

    def consume(self, topic, fields=("partition", "key", "value", "headers")):
        consumer = Consumer(self.node.librdkafka(group_id="check", enable_auto_commit=False, enable_partition_eof=True,
                                                 fetch_wait_max_ms=10))
        unread = len(consumer.list_topics(topic, TIMEOUT).topics[topic].partitions)
        consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in range(unread)])

        found = []
        while unread:
            message = consumer.poll(TIMEOUT)
            if message.error():
                unread -= 1
            else:
                found.append("|".join(str(field_of(message, name)) for name in fields))

        consumer.close()
        return sorted(found)

    def read(self, options, select=PLACE):
        return rows(self._kafka(self.spark.read, options).load().selectExpr(*select))

    def schema(self, options):
        return self._kafka(self.spark.read, options).load().schema.simpleString()

    def tasks(self, options):
        return self._kafka(self.spark.read, options).load().selectExpr("spark_partition_id()").distinct().count()

    def write(self, sql, options, mode="append"):
        self._kafka(self.spark.sql(sql).coalesce(1).write, options).mode(mode).save()
        return "ok"

    def relay(self, source, select, options):
        frame = self._kafka(self.spark.readStream, {"subscribe": source, "startingOffsets": "earliest"}).load()
        writer = self._kafka(frame.selectExpr(*select).writeStream, options)
        finish(writer.trigger(availableNow=True).start(checkpointLocation=self.checkpoint))
        return "ok"

    def stream(self, options, trigger="availableNow", progress=None, fail=False):
        batches = []

        def note(frame, number):
            batches.append(" ".join([f"{number}:", *rows(frame)]))
            if fail:
                raise RuntimeError("planned failure")

        writer = self._kafka(self.spark.readStream, options).load().selectExpr(*PLACE).writeStream.foreachBatch(note)
        if trigger != "default":
            writer = writer.trigger(**{trigger: True})

        query = writer.start(checkpointLocation=self.checkpoint)
        if trigger == "default":
            query.processAllAvailable()
            query.stop()
        finish(query)

        if not progress:
            return batches
        reports = [json.loads(report.json) for report in query.recentProgress]
        return [[report["sources"][0].get(key) for key in progress] for report in reports if report["numInputRows"]]
