"""Evaluates calls on Millrace and on Apache Spark, with many calls in each query."""
import json
import subprocess
from collections import defaultdict
from pathlib import Path
from typing import NamedTuple

import grpc
import pyarrow
from pyspark.sql.connect.proto import ExecutePlanRequest
from spark.full_package import installed

# By ANSI mode. One zone is west of UTC and one is east, and both have daylight saving time.
ZONES = {True: "America/Los_Angeles", False: "Australia/Sydney"}
TIMEOUT = 60


class Outcome(NamedTuple):
    # "value", "error", or "invalid" for a call that Spark's analyzer refuses.
    kind: str
    # The type and the sorted values, or the message.
    text: str


def value(type_name, cells):
    texts = ["NULL" if cell is None else repr(bytes.fromhex(cell).decode(errors="backslashreplace")) for cell in cells]
    return Outcome("value", " ".join([type_name, *sorted(texts)]) if cells else "no rows")


def settings(is_ansi):
    return {"spark.sql.ansi.enabled": str(is_ansi).lower(), "spark.sql.session.timeZone": ZONES[is_ansi]}


def batches(calls, size=64):
    """DISTINCT has its own queries, because it changes the order of the rows for Spark's other aggregates."""
    groups = defaultdict(list)
    for call in calls:
        groups[call.source, " OVER " in call.expression, "DISTINCT" in call.expression].append(call)
    return [group[start:start + size] for group in groups.values() for start in range(0, len(group), size)]


def on_millrace(spark, batch):
    """The outcomes by call. A bare request has a deadline, and costs a fraction of `spark.sql(...).collect()`."""
    inner = ", ".join(f"{call.expression} AS c{index}" for index, call in enumerate(batch))
    outer = ", ".join(f"typeof(c{index}), hex(string(c{index}))" for index in range(len(batch)))
    client = spark._client
    request = ExecutePlanRequest(session_id=client._session_id, user_context={"user_id": client._user_id})
    request.plan.root.sql.query = f"SELECT array({outer}) AS cells FROM (SELECT {inner}{batch[0].source})"

    try:
        responses = list(client._stub.ExecutePlan(request, metadata=client._builder.metadata(), timeout=TIMEOUT))
    except grpc.RpcError as error:
        assert error.code() == grpc.StatusCode.INTERNAL, f"{error.code()} for SELECT {inner}{batch[0].source}"
        if len(batch) == 1:
            return {batch[0]: Outcome("error", error.details())}
        parts = batches(batch, size=(len(batch) + 3) // 4)
        return {call: outcome for part in parts for call, outcome in on_millrace(spark, part).items()}

    streams = [response.arrow_batch.data for response in responses if response.HasField("arrow_batch")]
    rows = [row for stream in streams for row in pyarrow.ipc.open_stream(stream).read_all()[0].to_pylist()]
    return {call: value(rows and rows[0][2 * index], [row[2 * index + 1] for row in rows]) for index, call in enumerate(batch)}


def on_spark(calls, is_ansi, directory):
    """The outcomes by call."""
    work = batches(calls)
    requests = [{"settings": settings(is_ansi), "source": batch[0].source, "expressions": [call.expression for call in batch]}
                for batch in work]
    (directory / "requests.json").write_text(json.dumps(requests))

    opens = [f"--add-opens=java.base/{name}=ALL-UNNAMED" for name in ("java.nio", "sun.nio.ch", "sun.util.calendar")]
    subprocess.run(["java", "-Xmx1g", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:ReservedCodeCacheSize=200m", *opens,
                    "-cp", f"{installed('jars')}/*", Path(__file__).with_name("Evaluator.java"), "requests.json", "results.json"],
                   cwd=directory, env={"SPARK_LOCAL_IP": "127.0.0.1", "LANG": "C.UTF-8"}, check=True)

    keys = [call for batch in work for call in batch]
    results = map(json.loads, (directory / "results.json").read_bytes().splitlines())
    return {key: value(text, cells) if kind == "value" else Outcome(kind, text)
            for key, (kind, text, *cells) in zip(keys, results, strict=True)}
