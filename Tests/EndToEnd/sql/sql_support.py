"""Runs `millrace sql` against a one-node cluster, for the SQL tests."""
import json
import os
import subprocess
from collections import Counter
from decimal import Decimal

from confluent_kafka import Producer
from confluent_kafka.admin import NewTopic

from harness.cluster import Cluster


class SQLClient:
    """Runs scripts in `directory`."""

    def __init__(self, cluster, directory):
        self.cluster, self.program, self.dir = cluster, cluster.program, directory
        self.bootstrap = self.cluster.description["bootstrap"]["plaintext"]

    def topic(self, name, records, partitions=1, batch=1000, **config):
        """Create a topic with (key, value) pairs. Values that are not bytes or None are written as JSON."""
        self.cluster.admin.create_topics([NewTopic(name, partitions, 1, config=config)])[name].result(30)
        producer = Producer({"bootstrap.servers": self.bootstrap, "batch.num.messages": batch, "enable.idempotence": True})
        for number, (key, value) in enumerate(records):
            payload = value if value is None or isinstance(value, bytes) else json.dumps(value).encode()
            producer.produce(name, payload, key, **({} if key else {"partition": number % partitions}))
        assert producer.flush(60) == 0

    def run(self, script, *flags, env=None, timeout=120):
        command = [self.program, "sql", "-b", self.bootstrap, *flags]
        return subprocess.run(command, input=script, text=True, capture_output=True, timeout=timeout, cwd=self.dir,
                              env={**os.environ, **(env or {})}, check=False)

    def rows(self, script, *flags, env=None):
        """The final rows of a bounded query, as dictionaries."""
        result = self.run(script, "--bounded", "-o", "json", *flags, env=env)
        assert result.returncode == 0, f"exit status {result.returncode}: {result.stderr[-2000:]}"
        return [json.loads(line, parse_float=Decimal) for line in result.stdout.splitlines()]


class SQL(SQLClient):
    """Starts its own cluster, for a script with `--millrace` and `--dir`. Tests use the fixture `sql`."""

    def __init__(self, options, **cluster):
        super().__init__(Cluster(options.millrace, os.path.join(options.dir, "cluster"), 1, **cluster), options.dir)


def comparable(value):
    """One form for the values of Millrace's JSON and of DuckDB."""
    if isinstance(value, (float, Decimal)):
        return float(f"{float(value) + 0.0:.10g}")
    if hasattr(value, "isoformat"):
        text = value.isoformat()
        return text[:-3] if "." in text and text.endswith("000") else text
    return value


def difference(found, expected, ordered=False):
    """Describe how two lists of rows differ; None if they are equal."""
    found, expected = ([tuple(map(comparable, row)) for row in rows] for rows in (found, expected))
    extra, missing = Counter(found) - Counter(expected), Counter(expected) - Counter(found)
    if extra or missing:
        return f"{len(found)} rows instead of {len(expected)}; extra: {list(extra)[:4]}; missing: {list(missing)[:4]}"
    return "the order differs" if ordered and found != expected else None
