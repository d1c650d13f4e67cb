"""The Kafka source and sink against Spark's recorded results.

Each section of kafka_cases.txt has one checkpoint. A step is a method of `Steps` with its arguments. `~` starts a topic of the
section, and `%` one of the section `setup`. Any two errors are equal.
"""
import json
from pathlib import Path

import pytest
from harness.recorded import Recording
from pyspark.errors import PySparkException

from spark.kafka_steps import Steps

ERROR = "error: "
COMMON = "all_"


def outline(lines):
    return [ERROR if line.startswith(ERROR) else json.loads(line) for line in lines]


CASES = Recording(Path(__file__).with_name("kafka_cases.txt"), lambda _, recorded, found: outline(recorded) == outline(found))
SECTIONS = list(dict.fromkeys(case.section for case in CASES.cases))


def check(spark, node, section):
    prefix = f"case{SECTIONS.index(section)}_"
    steps = Steps(spark, node, prefix)

    def perform(case):
        name, arguments = case.source.replace("~", prefix).replace("%", COMMON).split(" ", 1)
        try:
            result = getattr(steps, name)(**json.loads(arguments))
        except PySparkException as error:
            return [ERROR + str(error)]
        return [] if result is None else [json.dumps(result).replace(prefix, "~").replace(COMMON, "%")]

    cases = CASES.section(section)
    CASES.compare(cases, map(perform, cases))


@pytest.fixture(scope="module")
def node(spark, shared_node):
    check(spark, shared_node, "setup")
    return shared_node


@pytest.fixture
def steps(request, spark, node):
    return Steps(spark, node, request.node.name)


@pytest.mark.parametrize("section", SECTIONS[1:])
def test_case(spark, node, section):
    check(spark, node, section)


def test_a_pattern_skips_the_topics_of_a_job(steps):
    for topic in ("orders", "orders.eu", "orders.job-log", "orders.status", "orders.state", "reorders.status"):
        steps.create(topic, [1])

    assert steps.read({"subscribePattern": "orders"}, ["topic"]) == ["orders", "orders.eu", "reorders.status"]
    assert steps.read({"subscribePattern": "orders[.]status"}, ["topic"]) == ["orders.status", "reorders.status"]
    assert steps.read({"subscribePattern": r"\Qorders.status"}, ["topic"]) == ["orders.status", "reorders.status"]
    with pytest.raises(Exception, match="not a valid regular expression in Java's syntax"):
        steps.spark.read.format("kafka").load(subscribePattern="orders|x{").collect()


def test_a_checkpoint_of_an_earlier_version_keeps_matching_whole_names(steps, spark_server):
    options = {"subscribePattern": "visits", "startingOffsets": "earliest"}
    steps.create("visits", [1])
    steps.stream(options)

    file = json.loads(Path(steps.checkpoint, "millrace-checkpoint.json").read_text())
    triggers = f"{file['name']}.{file['query']}.triggers"
    records = steps.spark.read.format("kafka").load(subscribe=triggers).where("string(key) = 'trigger'")
    log = json.loads(records.orderBy("offset").collect()[-1].value)
    assert log["sources"][0].pop("searchesNames") is True
    steps.send(triggers, [{"key": "trigger", "value": json.dumps(log)}])

    steps.create("visits-out", [1])
    for batch in (1, 2):
        steps.fill("visits", [1])
        assert steps.stream(options) == [f"{batch}: visits-0@{batch}"]
    assert "skips topic visits-out" in spark_server.output()


def test_a_transactional_sink_compresses_and_rotates_partitions(steps):
    steps.create("small", [3])
    steps.create("large", [0, 0, 0])
    steps.relay("small", ["'k' key", "repeat('x', 2000000) value"], {
        "topic": "large", "kafka.compression.type": "zstd", "kafka.client.id": "reports",
        "kafka.partitioner.class": "org.apache.kafka.clients.producer.RoundRobinPartitioner"})

    assert steps.consume("large", ["partition", "size"]) == ["0|2000000", "1|2000000", "2|2000000"]
