"""What the tests of the database sinks share: input for FilesToDatabase, its expected tables, and waiting."""
import collections
import csv
import gzip
import io
import random

from kafka import KafkaConsumer, TopicPartition

from harness.kafka_python_workarounds import end_offsets
from harness.waiting import wait_until

TABLES = ["CREATE TABLE sales (id bigint, customer text, cents bigint CHECK (cents >= 0), note text)",
          "CREATE TABLE totals (customer text PRIMARY KEY, sales bigint, cents bigint)"]
HOSTILE_TEXT = ["'); DROP TABLE sales; --", 'a "quoted", comma', "tab\there", "line\nbreak\r\nand\rreturn", "\\N", "\\.",
                "\n\\.\n", "back\\slash\\", "NULL", "{a,b}", "$1 %s ?", " padded ", "žluťoučký 🐎 \u2028", "\x01\x1b\x7f"]


def wait(description, condition, timeout=90):
    wait_until(description, condition, timeout)


def read_topics(cluster, names, isolation="read_committed"):
    """All records of some topics."""
    settings = cluster.kafka_python(isolation_level=isolation, auto_offset_reset="earliest", fetch_max_wait_ms=20)
    partitions = [TopicPartition(name, index) for name in names for index in cluster.partitions(name)]
    ends, records = end_offsets(settings, partitions, 30), []
    consumer = KafkaConsumer(**settings)
    consumer.assign(partitions)

    def is_at_end():
        records.extend(record for part in consumer.poll(50, max_records=100_000).values() for record in part)
        return all(consumer.position(partition) >= end for partition, end in ends.items())

    wait(f"the end of {names}", is_at_end)
    consumer.close()
    return records


class Sales:
    """Writes CSV files for FilesToDatabase. Each has one row with negative cents, which the table `sales` rejects."""

    def __init__(self, directory, seed=1):
        self.directory, self.chance, self.rows, self.files = directory, random.Random(seed), [], 0
        directory.mkdir()

    def add_file(self, count=500):
        rows = [(len(self.rows) + index, f"c{self.chance.randrange(40)}", -1 if index == 7 else self.chance.randrange(10_000),
                 self.chance.choice([None, *HOSTILE_TEXT])) for index in range(count)]
        text = io.StringIO()
        csv.writer(text).writerows([("id", "customer", "cents", "note"), *rows])
        self.rows += rows
        self.files += 1
        data, is_compressed = text.getvalue().encode(), self.files % 3 == 0
        (self.directory / ".new").write_bytes(gzip.compress(data) if is_compressed else data)
        (self.directory / ".new").rename(self.directory / f"{self.files:06}.csv{'.gz' * is_compressed}")

    def wait_until_stored(self, execute):
        """Wait for enough rows, then require both tables to be exact."""
        accepted = [row for row in self.rows if row[2] >= 0]
        wait("all rows", lambda: execute("SELECT count(*) FROM sales")[0][0] >= len(accepted)
             and execute("SELECT coalesce(sum(sales), 0) FROM totals")[0][0] >= len(self.rows))
        stored, expected = collections.Counter(execute("SELECT * FROM sales")), collections.Counter(accepted)
        assert stored == expected, f"missing: {list(expected - stored)[:3]}; unexpected: {list(stored - expected)[:3]}"
        totals = collections.defaultdict(lambda: (0, 0))
        for _, customer, cents, _ in self.rows:
            totals[customer] = (totals[customer][0] + 1, totals[customer][1] + cents)
        assert {row[0]: row[1:] for row in execute("SELECT * FROM totals")} == totals, "the totals differ"

    def check_dead_letters(self, cluster, job):
        letters = read_topics(cluster, [f"{job}.errors"])
        assert len(letters) == self.files == len({letter.value for letter in letters}), \
            f"{len(letters)} dead letters for {self.files} bad rows"
