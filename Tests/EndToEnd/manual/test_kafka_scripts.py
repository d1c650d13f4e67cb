"""The scripts of deploy/kafka, checked with kafka-python. The expected output has the formats of Kafka's tools."""
import os
import pty
import re
import shlex
import shutil
import signal
import struct
import subprocess
from pathlib import Path

import pytest
from harness import ROOT
from harness.markdown import code_blocks
from harness.ports import free_port
from harness.waiting import wait_until
from kafka import KafkaConsumer, KafkaProducer, TopicPartition

BIN = ROOT / "deploy/kafka/bin"
PAGE = (ROOT / "docs/moving/from-kafka.md").read_text()
DESERIALIZERS = "org.apache.kafka.common.serialization"


class Tools:
    """Runs the scripts against one cluster, and reads the cluster with kafka-python."""

    def __init__(self, cluster, millrace, directory):
        self.cluster, self.directory = cluster, directory
        self.environment = {**os.environ, "PATH": f"{millrace.parent}:{os.environ['PATH']}"}

    def command(self, line):
        name, *arguments = shlex.split(line)
        return [BIN / f"kafka-{name}.sh", "--bootstrap-server", self.cluster.bootstrap, *arguments]

    def run(self, line, stdin="", status=0):
        result = subprocess.run(self.command(line), input=stdin, capture_output=True, text=True, timeout=60,
                                env=self.environment, cwd=self.directory)
        assert result.returncode == status, result.stderr
        return result

    def __call__(self, line, stdin=""):
        return self.run(line, stdin).stdout

    def table(self, line):
        return [row.split() for row in self(line).splitlines() if row]

    def start(self, line, **streams):
        return subprocess.Popen(self.command(line), env=self.environment, cwd=self.directory, **streams)

    def send(self, topic, *records):
        producer = KafkaProducer(**self.cluster.kafka_python())
        for record in records:
            producer.send(topic, **record).get(30)
        producer.close()

    def records(self, topic):
        consumer = KafkaConsumer(**self.cluster.kafka_python(auto_offset_reset="earliest", fetch_max_wait_ms=50))
        partitions = [TopicPartition(topic, index) for index in consumer.partitions_for_topic(topic)]
        consumer.assign(partitions)
        count = sum(consumer.end_offsets(partitions).values())
        found = []
        wait_until("the records", lambda: len(found) == count,
                   step=lambda: found.extend(record for batch in consumer.poll(100).values() for record in batch))
        consumer.close()
        return sorted(found, key=lambda record: (record.partition, record.offset))

    def committed(self, group, topic, count):
        consumer = KafkaConsumer(**self.cluster.kafka_python(group_id=group, enable_auto_commit=False))
        offsets = [consumer.committed(TopicPartition(topic, index)) for index in range(count)]
        consumer.close()
        return offsets


@pytest.fixture
def tools(cluster, millrace, directory):
    def start(nodes=1, **options):
        return Tools(cluster(nodes, settings=["group.initial.rebalance.delay.ms=0"], **options), millrace, directory)

    return start


@pytest.fixture
def installed(millrace, directory):
    """A prefix like that of the packages, whose server.properties has free ports. Returns it and a function that adapts text."""
    home = shutil.copytree(ROOT / "deploy/kafka", directory / "a prefix/share/millrace/kafka")
    prefix = home.parents[2]
    (prefix / "bin").mkdir()
    (prefix / "bin/millrace").write_text(f'#!/bin/sh\nexec {shlex.quote(str(millrace))} "$@"\n')
    (prefix / "bin/millrace").chmod(0o755)
    changes = {":9092": f":{free_port()}", ":9093": f":{free_port()}", "/tmp/millrace-combined-logs": str(directory / "data")}

    def adapt(text):
        return re.sub("|".join(changes), lambda match: changes[match[0]], text)

    settings = home / "config/server.properties"
    settings.write_text(adapt(settings.read_text()))
    return prefix, adapt


def test_page(installed, directory, run):
    prefix, adapt = installed
    commands = adapt("".join(code for label, code in code_blocks(PAGE) if label == "sh"))
    result = run("bash", "-ec", commands, cwd=directory, env={"PATH": f"{prefix}/bin:{os.environ['PATH']}"})
    outputs = [code for label, code in code_blocks(PAGE) if label == "text"]
    assert result.stdout.endswith("\n".join(outputs))
    assert "Processed a total of 2 messages\n" in result.stderr


@pytest.mark.slow
def test_server_runs_in_the_foreground_and_stop_spares_other_processes(installed, directory, run):
    """Kafka 3's quick start, through links without .sh and without millrace on PATH."""
    prefix, adapt = installed
    for script in (prefix / "share/millrace/kafka/bin").iterdir():
        (directory / script.name).symlink_to(script)
    result = run("bash", "-ec", adapt("""
        ! ./kafka-server-start -daemon config/kraft/server.properties || exit 9
        ./kafka-storage format -t "$(./kafka-storage random-uuid)" -c config/kraft/server.properties
        (sleep 1; exec ./kafka-server-start config/kraft/server.properties --override num.partitions=3 2>node.log) & server=$!
        ./kafka-topics --bootstrap-server localhost:9092 --create --topic a
        ./kafka-topics.sh --bootstrap-server localhost:9092 --describe
        ./kafka-storage format -t "$(./kafka-storage random-uuid)" -c config/server.properties --override log.dirs=second
        ! ./kafka-server-start -daemon config/server.properties --override log.dirs=second || exit 9
        sleep 100 & other=$!
        cp "$XDG_STATE_HOME/millrace/kafka/$server.pid" "$XDG_STATE_HOME/millrace/kafka/$other.pid"
        ./kafka-server-stop
        wait $server
        ! ./kafka-server-stop || exit 9
        kill $other
        """), cwd=directory, env={"PATH": "/usr/bin:/bin"})
    assert "\tPartitionCount: 3\t" in result.stdout
    assert re.search(r"format.*\n.*the server did not start", result.stderr)
    assert re.search(r"in use.*\n.*the server did not start", result.stderr)
    assert "No kafka server to stop" in result.stderr


@pytest.mark.slow
def test_topics(tools):
    kafka = tools(3)
    create = "topics --create --topic=a.b -partitions 2 --replication-factor=3 --config cleanup.policy=compact,delete"
    assert kafka(create + " --config min.insync.replicas=2") == "Created topic a.b.\n"
    assert kafka(create + " --if-not-exists") == ""
    assert "exists" in kafka.run(create, status=1).stderr
    for name in ("log-1", "log-22", "1", "01"):
        kafka(f"topics --create --topic {name} --replication-factor 3")
    assert kafka("topics --alter --topic a.b --partitions 3") == ""
    kafka.cluster.wait_until_in_sync("a.b", 3)
    wait_until("three partitions", lambda: kafka("topics --describe --topic a.b").count("\n") == 4)
    summary, *lines = kafka("topics --describe --topic a.b").splitlines()
    assert re.fullmatch(r"Topic: a.b\tTopicId: [\w-]{22}\tPartitionCount: 3\tReplicationFactor: 3\tConfigs: \S+", summary)
    assert "cleanup.policy=compact,delete" in summary
    first = kafka.cluster.partitions("a.b")[0]
    assert lines[0] == (f"\tTopic: a.b\tPartition: 0\tLeader: {first.leader}\tReplicas: {','.join(map(str, first.replicas))}"
                        f"\tIsr: {','.join(map(str, first.isrs))}")
    assert kafka("topics --describe --topic 1").count("\n") == 2
    assert kafka("topics --describe --topics-with-overrides --topic a.b") == summary + "\n"
    assert kafka(r"topics --list --topic 'log-\d'") == "log-1\n"
    assert kafka("topics --delete --topic log-.*,01,1") == ""
    wait_until("the deletion", lambda: kafka("topics --list --exclude-internal") == "a.b\n")
    assert "does not exist" in kafka.run("topics --delete --topic log-1", status=1).stderr
    assert kafka("topics --delete --topic log-1 --if-exists") == ""
    assert "not a valid regular expression" in kafka.run("topics --delete --topic '*'", status=64).stderr

    assert kafka("topics --describe --under-replicated-partitions") == ""
    kafka.cluster.local("stop", kafka.cluster.ids[-1])
    wait_until("a smaller ISR", lambda: kafka("topics --describe --topic a.b --under-replicated-partitions").count("\n") == 3)
    assert kafka("topics --describe --topic a.b --at-min-isr-partitions").count("\n") == 3
    assert kafka("topics --describe --topic a.b --under-min-isr-partitions --unavailable-partitions") == ""


@pytest.mark.slow
def test_producer(tools):
    kafka = tools()
    kafka("console-producer --topic a --compression-codec --request-required-acks -1", "plain:text\n\n")
    kafka(r"console-producer --topic a --property parse.key=true --property 'key.separator=\t'", "k\\t$(id)\tv\n")
    kafka("console-producer --topic a --reader-property parse.key=true --property parse.headers=true --property null.marker=NULL",
          "h:1:2,i:\tk\tNULL\nNULL\tNULL\t\n")
    keyed = "console-producer --topic a --property parse.key=true --property key.separator=,"
    assert re.search(r"2: no key delimiter", kafka.run(keyed, "x,1,2\nbad\ny,2\n", status=1).stderr)
    kafka(keyed + " --property ignore.error=true", "bad\n")
    assert [(record.key, record.value, record.headers) for record in kafka.records("a")] == [
        (None, b"plain:text", []), (None, b"", []), (b"k", b"$(id)\tv", []), (b"k", None, [("h", b"1:2"), ("i", b"")]),
        (None, b"", []), (b"x", b"1,2", []), (None, b"bad", [])]

    kafka("topics --create --topic b --partitions 3")
    result = kafka.run("console-producer --topic b --producer-property linger.ms=5 --producer-property "
                       "partitioner.class=org.apache.kafka.clients.producer.RoundRobinPartitioner", "0\n1\n2\n3\n")
    assert "no effect: linger.ms" in result.stderr
    assert [(record.partition, record.value) for record in kafka.records("b")] == [(0, b"0"), (0, b"3"), (1, b"1"), (2, b"2")]


@pytest.mark.slow
def test_consumer_started_first_prints_each_typed_line(tools, directory):
    kafka = tools()
    keyboard, terminal = pty.openpty()
    output = directory / "output"
    with output.open("wb") as file:
        consumer = kafka.start("console-consumer --topic new --from-beginning", stdout=file, stderr=subprocess.PIPE)
    wait_until("the topic", lambda: kafka("topics --list --exclude-internal") == "new\n")
    producer = kafka.start("console-producer --topic new", stdin=terminal, stdout=terminal, stderr=terminal)
    try:
        assert os.read(keyboard, 100) == b">"
        for expected, line in (("one\n", b"one\n"), ("one\ntwo\n", b"two\n")):
            os.write(keyboard, line)
            wait_until("the line", lambda expected=expected: output.read_text() == expected)
        consumer.send_signal(signal.SIGINT)
        assert consumer.communicate(timeout=30)[1].endswith(b"Processed a total of 2 messages\n")
    finally:
        for process in (consumer, producer):
            process.kill()
            process.wait()
        os.close(keyboard)
        os.close(terminal)


@pytest.mark.slow
def test_consumer(tools, directory):
    kafka = tools()
    kafka.send("a", {"key": b"k", "value": b"v", "headers": [("h", b"1"), ("i", b"2")], "timestamp_ms": 1700000000000},
               {"value": b"w", "timestamp_ms": 1700000000001}, {"key": b"k", "timestamp_ms": 1700000000002})
    read = "console-consumer --topic a"
    assert kafka(read + " --timeout-ms 500") == ""
    assert kafka(read + " --from-beginning --max-messages 3") == "v\nw\nnull\n"
    assert kafka(read + " --partition 0 --offset 1 --max-messages 1") == "w\n"
    everything = " ".join(f"--property print.{name}=true" for name in ("key", "headers", "offset", "partition", "timestamp"))
    assert kafka(f"{read} --from-beginning --max-messages=2 --formatter kafka.tools.DefaultMessageFormatter {everything}") == (
        "CreateTime:1700000000000\tPartition:0\tOffset:0\th:1,i:2\tk\tv\n"
        "CreateTime:1700000000001\tPartition:0\tOffset:1\tNO_HEADERS\tnull\tw\n")
    (directory / "format").write_bytes(
        b"\xef\xbb\xbf# C:\\\r\nprint.key : true\r\nkey.separator=\\t\\\r\n  %k\\\\\r\nnull.literal \\u00e9")
    assert kafka(f"{read} --from-beginning --max-messages 3 --formatter-config format --property line.separator=;") == (
        "k\t%k\\v;é\t%k\\w;k\t%k\\é;")

    # A new group starts at the end, and --from-beginning does not override committed offsets.
    assert kafka(read + " --group late --timeout-ms 500") == ""
    assert kafka.committed("late", "a", 1) == [3]
    (directory / "consumer").write_text("group.id=early\nauto.offset.reset=earliest\n")
    assert kafka(read + " --consumer.config consumer --max-messages 1") == "v\n"
    assert kafka(read + " --group early --from-beginning --max-messages 2 --consumer-property enable.auto.commit=false") == (
        "w\nnull\n")
    assert kafka.committed("early", "a", 1) == [1]
    kafka.send("a", {"value": b"x"})
    assert kafka(read + " --group late --max-messages 1") == "x\n"

    kafka("topics --create --topic counts --config message.timestamp.type=LogAppendTime")
    kafka.send("counts", {"key": struct.pack(">d", 1.5), "value": struct.pack(">q", -7)}, {"value": b"text"})
    result = kafka.run("console-consumer --include 'co.*' --from-beginning "
                       "--property print.timestamp=true --property print.key=true "
                       f"--key-deserializer {DESERIALIZERS}.DoubleDeserializer "
                       f"--property value.deserializer={DESERIALIZERS}.LongDeserializer", status=1)
    assert result.stdout == f"LogAppendTime:{kafka.records('counts')[0].timestamp}\t1.5\t-7\n"
    assert "counts-0@1: the value has 4 bytes" in result.stderr

    producer = KafkaProducer(**kafka.cluster.kafka_python(transactional_id="t"))
    producer.init_transactions()
    for value, end in ((b"aborted", producer.abort_transaction), (b"committed", producer.commit_transaction)):
        producer.begin_transaction()
        producer.send("t", value).get(30)
        end()
    producer.close()
    read = "console-consumer --topic t --from-beginning --max-messages 1"
    assert (kafka(read), kafka(read + " --isolation-level=read_committed")) == ("aborted\n", "committed\n")


@pytest.mark.slow
def test_groups(tools):
    kafka = tools()
    kafka("topics --create --topic a --partitions 2")
    kafka.send("a", *({"value": b"v", "partition": 0, "timestamp_ms": 1700000000000 + 1000 * index} for index in range(5)))
    reset = "consumer-groups --group 'my  group' --reset-offsets"
    assert "no committed offset" in kafka.run(f"{reset} --topic a --shift-by 1 --execute", status=1).stderr
    assert kafka(f"{reset} --topic a:0 --to-current --execute --export") == "a,0,5\n"
    for flags, offset in (("--to-earliest", 0), ("--shift-by 3", 3), ("--shift-by=-2", 1), ("--to-offset 99", 5),
                          ("--to-current", 5), ("--by-duration PT1H", 5),
                          ("--to-datetime 2023-11-14T23:13:22.000+0100", 2), ("--by-duration P99999D", 0)):
        assert kafka(f"{reset} --all-topics {flags} --execute --export") == f"a,0,{offset}\n"
        assert kafka.committed("my  group", "a", 2) == [offset, None]
    assert kafka.table(f"{reset} --topic a --to-latest --dry-run")[1:] == [
        ["my", "group", "a", "0", "5"], ["my", "group", "a", "1", "0"]]
    assert "without --execute" in kafka.run(f"{reset} --topic a --to-latest").stderr
    assert kafka.committed("my  group", "a", 2) == [0, None]
    assert kafka.table("consumer-groups --describe --all-groups")[1:] == [["my", "group", "a", "0", "0", "5", "5", "-", "-", "-"]]

    member = KafkaConsumer("a", **kafka.cluster.kafka_python(group_id="live", client_id="app", enable_auto_commit=False))
    try:
        wait_until("the assignment", member.assignment, step=lambda: member.poll(100))
        assert kafka("consumer-groups --list") == "live\nmy  group\n"
        assert kafka.table("consumer-groups --list --state stable --type") == [
            ["GROUP", "TYPE", "STATE"], ["live", "Classic", "Stable"]]
        _, (_, name, *rest) = kafka.table("consumer-groups --describe --group live --members")
        assert rest == ["/127.0.0.1", "app", "2"]
        assert kafka.table("consumer-groups --describe --group live")[1] == [
            "live", "a", "0", "-", "5", "-", name, "/127.0.0.1", "app"]
        assert kafka.table("consumer-groups --describe --group live --state")[1] == ["live", "range", "Stable", "1"]
        result = kafka.run("consumer-groups --reset-offsets --all-groups --topic a:0 --to-offset 4 --execute", status=1)
        assert "'live' is inactive" in result.stderr
        assert (kafka.committed("my  group", "a", 1), kafka.committed("live", "a", 1)) == ([4], [None])
        assert kafka.run("consumer-groups --delete --group live", status=1).stdout == ""
        assert kafka("consumer-groups --delete --group 'my  group'") == (
            "Deletion of requested consumer groups ('my  group') was successful.\n")
        assert kafka("consumer-groups --list") == "live\n"
    finally:
        member.close()
    assert "absent" in kafka.run("consumer-groups --describe --group absent", status=1).stderr


@pytest.mark.slow
def test_tls(tools, directory):
    kafka = tools(tls=True)
    shutil.copy(kafka.cluster.ca, directory / "ca.crt")
    settings, = (code for label, code in code_blocks(PAGE) if label == "properties")
    settings = "security.protocol=SSL\n" + "\n".join(settings.replace("cluster/ca/", "").splitlines()[-2:])
    (directory / "client.properties").write_text(settings)
    kafka("topics --command-config client.properties --create --topic a")
    kafka("console-producer --producer.config client.properties --topic a", "secure\n")
    assert [record.value for record in kafka.records("a")] == [b"secure"]
    assert kafka("console-consumer --consumer.config=client.properties --topic a --group g "
                 "--from-beginning --max-messages 1") == "secure\n"
    assert kafka("consumer-groups --command-config client.properties --list") == "g\n"

    # A property overrides the file, and does not reach millrace's command line.
    (directory / "client.properties").write_text(settings.replace("ca.crt", "absent.crt"))
    consumer = kafka.start("console-consumer --command-config client.properties --topic a --from-beginning "
                           "--command-property ssl.truststore.location=ca.crt", stdout=subprocess.PIPE)
    try:
        assert consumer.stdout.readline() == b"secure\n"
        assert "ca.crt" not in Path(f"/proc/{consumer.pid}/cmdline").read_text()
    finally:
        consumer.kill()
        consumer.communicate()


REFUSALS = {
    "topics --zookeeper localhost:2181 --list": "--bootstrap-server localhost:9092",
    "topics --list --delete --topic a": "--list cannot be used with --delete",
    "topics --delete --topic ''": "--topic requires a value",
    "topics --delete": "--delete requires --topic",
    "topics --delete --topic a --topic b": "--topic was given more than once",
    "topics --delete --topic a --dry-run": "unknown flag --dry-run",
    "topics --alter --topic a --config a=b": "millrace config set topic",
    "topics --create --topic a --replica-assignment 1:2": "millrace partition reassign",
    "topics --list \N{EN DASH}topic a": "typographic dash",
    "console-producer --topic a --property value.schema=secret": "value.schema is not supported",
    "console-producer --topic a --property parse.key=yes": "parse.key must be true or false",
    "console-producer --topic a --producer-property transactional.id=secret": "transactional.id is not supported",
    "console-producer --topic a --producer-property sasl.jaas.config=Module password=secret": "unexpected argument after",
    "console-producer --topic a --producer.config absent": "cannot read the properties file absent",
    "console-consumer --topic a --offset 3": "--offset requires --partition",
    "console-consumer --topic a --partition 0 --offset -3": "--offset must be",
    "console-consumer --topic a --group g --consumer-property group.id=h": "differ",
    "console-consumer --topic a --property print.epoch=true": "print.epoch is not supported",
    "console-consumer --topic a --value-deserializer Avro": "millrace consume --decode",
    "consumer-groups --reset-offsets --group g --to-earliest --execute": "--topic --all-topics",
    "consumer-groups --reset-offsets --group g --topic a --to-latest --execute --dry-run": "cannot be used with",
    "consumer-groups --delete --group g --topic a": "--topic requires --reset-offsets",
    "consumer-groups --delete --group g --dry-run": "--dry-run requires --reset-offsets",
}


def test_unsupported_flags_are_refused(millrace):
    environment = {**os.environ, "PATH": f"{millrace.parent}:{os.environ['PATH']}"}
    for line, advice in REFUSALS.items():
        name, *arguments = shlex.split(line)
        result = subprocess.run([BIN / f"kafka-{name}", f"--bootstrap-server=127.0.0.1:{free_port()}", *arguments],
                                env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60)
        assert (result.returncode, result.stdout) == (64, ""), line
        assert advice in result.stderr, line
        assert "secret" not in result.stderr, line
