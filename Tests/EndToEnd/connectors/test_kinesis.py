"""Run a job that copies lines "KEY NUMBER" from a Kinesis stream to a topic and to a second stream.

In the tests with faults, the job runs on workers against scripted_kinesis.py while records arrive.
Each step reshards the stream and then:

    worker    kills each worker in turn and starts it again.
    freeze    suspends each of the job's processes in turn, until the job has continued without it.
    broker    kills a broker and starts it again.
    outage    makes the server drop all requests for some time.

The topic must have each line once and in the order of its key. So must the second stream, after its envelopes are
deduplicated.
"""
import base64
import contextlib
import json
import os
import random
import signal
import subprocess
import time
from pathlib import Path

import pytest
from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.admin import NewTopic

from connectors.scripted_kinesis import ScriptedKinesis, aggregate
from connectors.soak_round import soak_round
from harness import ROOT, soak
from harness.background import repeating
from harness.live_files import assert_not_stored
from harness.moto_server import CREDENTIALS, Moto
from harness.waiting import wait_until

pytestmark = pytest.mark.needs("ConnectorTestJob")

JOB = "KinesisCopy"
TIMEOUT = 90
KEYS = [f"key-{number}" for number in range(24)]


def by_key(lines):
    groups = {}
    for line in lines:
        groups.setdefault(line.split()[0], []).append(line)
    return groups


class Scenario:
    def __init__(self, cluster, directory, seed=1):
        self.cluster, self.directory, self.chance = cluster, directory, random.Random(seed)
        self.cluster.admin.create_topics([NewTopic("lines", 1, len(cluster.ids))])["lines"].result(TIMEOUT)
        self.consumer = Consumer(self.cluster.librdkafka(group_id="checker", isolation_level="read_committed"))
        self.consumer.assign([TopicPartition("lines", 0, 0)])
        self.executable = Path(cluster.program).with_name("ConnectorTestJob")
        self.secrets = Moto.write_secrets(directory / "secrets")
        # A worker that runs as root starts its jobs as another user.
        for path in (self.secrets, *self.secrets.iterdir()):
            path.chmod(0o755)
        self.sent, self.found = [], []

    def close(self):
        self.consumer.close()

    def arguments(self, endpoint, *parameters):
        parameters = ["case=kinesis", f"endpoint={endpoint}", *parameters]
        return ["--secrets-dir", str(self.secrets), *(word for text in parameters for word in ("--param", text))]

    def job(self, verb, *arguments):
        words = [self.cluster.program, "job", verb, "-b", self.cluster.bootstrap, *map(str, arguments)]
        return subprocess.run(words, capture_output=True, text=True, timeout=2 * TIMEOUT, check=False)

    def details(self):
        return "\n".join(self.job(verb, JOB).stdout[-3000:] for verb in ("describe", "logs"))

    def receive(self, seconds):
        self.found += [message.value().decode() for message in self.consumer.consume(10_000, seconds) if not message.error()]

    def wait(self, description, condition):
        wait_until(description, condition, TIMEOUT, step=lambda: self.receive(0.05),
                   details=lambda: f"{len(self.found)} lines arrived\n{self.details()}")

    def wait_for_lines(self):
        goal = max(len(self.sent), 1)
        self.wait(f"{goal} lines", lambda: len(self.found) >= goal)

    def new_line(self):
        key = self.chance.choice(KEYS)
        self.sent.append(f"{key} {len(self.sent)}")
        return key, self.sent[-1].encode()

    def compare(self, lines):
        assert by_key(lines) == by_key(self.sent), self.details()


class ScriptedScenario(Scenario):
    def __init__(self, cluster, directory, seed, outage_seconds):
        super().__init__(cluster, directory, seed)
        self.workers = [f"worker-{number + 1}" for number in range(len(cluster.description["workers"]))]
        self.server, self.outage_seconds = ScriptedKinesis(), outage_seconds

    def close(self):
        super().close()
        self.server.shutdown()
        self.server.server_close()

    def feed(self):
        server = self.server
        with server.lock:
            key, data = self.new_line()
            server.put(server.shard_of(key), key, data)
            lines = [self.new_line() for _ in range(3)]
            for shard in server.open_shards():
                own = [line for line in lines if server.shard_of(line[0]) is shard]
                # The KPL sends an aggregate again if a resharding has led it to the wrong shard.
                if own and own != lines and shard.parents:
                    server.put(shard, "a", aggregate(lines))
                if own:
                    server.put(shard, "a", aggregate(own))

    def reshard(self):
        with self.server.lock:
            self.server.split(self.chance.choice(self.server.open_shards()))
        time.sleep(0.3)
        with self.server.lock:
            first = self.chance.randrange(2)
            self.server.merge(*self.server.open_shards()[first:first + 2])

    def worker(self):
        for victim in self.workers:
            self.cluster.local("kill", victim)
            self.cluster.local("start", victim)
            self.wait_for_lines()

    def processes(self):
        """The processes that this cluster's workers run."""
        found = []
        for path in Path("/proc").glob("[0-9]*/cmdline"):
            with contextlib.suppress(OSError):
                program = path.read_bytes().split(b"\0")[0].decode(errors="replace")
                if program.startswith(f"{self.cluster.folder}/worker-") and "/executables/" in program:
                    found.append(int(path.parent.name))
        return found

    def freeze(self):
        self.wait("a process on each worker", lambda: len(self.processes()) == len(self.workers))
        for victim in self.processes():
            os.kill(victim, signal.SIGSTOP)
            try:
                self.wait_for_lines()
            finally:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(victim, signal.SIGCONT)
            self.wait_for_lines()

    def broker(self):
        victim = self.chance.choice(self.cluster.ids)
        self.cluster.local("kill", victim)
        self.wait_for_lines()
        self.cluster.local("start", victim)
        self.cluster.wait_until_in_sync("lines", len(self.cluster.ids))

    def outage(self):
        self.server.is_down = True
        time.sleep(self.outage_seconds)
        self.server.is_down = False

    def written_lines(self):
        lines = {}
        for key, data in list(self.server.written):
            envelope = json.loads(data)
            line = base64.b64decode(envelope["data"]).decode()
            first = lines.setdefault((envelope["outbox"], envelope["partition"], envelope["offset"]), line)
            assert line == first, data
            assert line.split()[0] == key
        return list(lines.values())


class MotoScenario(Scenario):
    def run_to_end(self, moto, *parameters):
        command = [self.executable, "-b", self.cluster.bootstrap, "--name", JOB, "--until-end",
                   *self.arguments(moto.endpoint, *parameters)]
        return subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT, check=False)

    def copy(self, moto, client, start, count):
        lines = [self.new_line() for _ in range(count)]
        # An empty line has no partition key, so the sink rejects it.
        lines.append(("blank", b""))
        client.put_records(StreamName="in", Records=[{"PartitionKey": key, "Data": data} for key, data in lines])
        result = self.run_to_end(moto, f"start={start}")
        assert result.returncode == 0, result.stderr

    def read_with_pyspark(self, moto, start):
        key = CREDENTIALS["aws-secret-access-key"]
        command = [self.cluster.program, "spark", "submit", "-b", self.cluster.bootstrap, "--secrets-dir", self.secrets,
                   "--python", ROOT / ".venv/spark/bin/python", Path(__file__).with_name("kinesis_program.py"), moto.endpoint,
                   key, str(start)]
        result = subprocess.run(command, cwd=self.directory, capture_output=True, text=True, check=False)
        assert result.returncode == 0, result.stderr
        assert key not in result.stderr
        assert "did you mean initialPosition?" in result.stderr
        self.compare(json.loads(result.stdout))

        assert_not_stored(key, self.cluster.folder, "*.log")


def copy_through(steps, cluster, directory, seed=1, outage_seconds=20):
    with contextlib.closing(ScriptedScenario(cluster, directory, seed, outage_seconds)) as scenario:
        with repeating(scenario.feed, 0.1):
            result = scenario.job("submit", scenario.executable, "--name", JOB, "--processes", len(scenario.workers), "--",
                                  "--lanes", 2, *scenario.arguments(scenario.server.endpoint, "envelope=true"))
            assert result.returncode == 0, result.stderr
            scenario.wait_for_lines()

            for step in steps:
                scenario.reshard()
                getattr(scenario, step)()
                scenario.wait_for_lines()

        scenario.wait_for_lines()
        scenario.wait("the second stream", lambda: len(scenario.written_lines()) >= len(scenario.sent))
        scenario.job("cancel", JOB)
        scenario.receive(1)

        scenario.compare(scenario.found)
        scenario.compare(scenario.written_lines())
        assert set(+scenario.server.faults) == {"throttled read", "expired iterator", "empty response", "failed entry"}


@pytest.mark.core
def test_kinesis_is_exact_through_reshards_throttling_and_a_worker_kill(cluster, directory):
    copy_through(["worker"], cluster(workers=1), directory)


@pytest.mark.slow
def test_kinesis_survives_an_outage_of_five_minutes(cluster, directory):
    copy_through(["outage"], cluster(workers=2), directory, outage_seconds=300)


@pytest.mark.soak
def test_kinesis_through_shuffled_faults(millrace, directory):
    for seed in soak.seeds(2):
        steps = soak.shuffled(["worker", "freeze", "freeze", "broker", "outage"], seed)
        with soak_round(millrace, directory) as (cluster, work):
            copy_through(steps, cluster(3, workers=2), work, seed)


def test_job_copies_a_stream_of_moto(cluster, directory):
    with Moto() as moto, contextlib.closing(MotoScenario(cluster(), directory)) as scenario:
        result = scenario.run_to_end(moto)
        assert result.returncode == 1, result.stderr
        assert "stream in does not exist" in result.stderr

        client = moto.client("kinesis")
        for name in ("in", "out"):
            client.create_stream(StreamName=name, ShardCount=2)
        client.put_record(StreamName="in", PartitionKey="early", Data=b"early 0")
        time.sleep(0.01)
        start = int(time.time() * 1000)
        scenario.copy(moto, client, start, 200)

        # moto gives the records of a split shard new arrival times.
        scenario.read_with_pyspark(moto, start)
        client.split_shard(StreamName="in", ShardToSplit="shardId-000000000000", NewStartingHashKey=str(2**126))
        scenario.copy(moto, client, start, 50)

        written = []
        for shard in client.list_shards(StreamName="out")["Shards"]:
            first = client.get_shard_iterator(StreamName="out", ShardId=shard["ShardId"], ShardIteratorType="TRIM_HORIZON")
            written += client.get_records(ShardIterator=first["ShardIterator"])["Records"]
        lines = [record["Data"].decode() for record in written]
        assert [record["PartitionKey"] for record in written] == [line.split()[0] for line in lines]
        scenario.compare(lines)

        scenario.wait_for_lines()
        scenario.compare(scenario.found)
