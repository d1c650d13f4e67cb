"""A job process loses its lanes only if it is frozen, and the job's sums stay exact.

A process that is removed from the group returns with a new member ID, so equal IDs show that no process was removed.
"""
import collections
import json
import signal
import subprocess
import time
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import NewTopic
from harness.waiting import wait_until

LANES, TIMEOUT = 2, 60


class Job:
    """The processes of Tests/PoolTestJob, with the sums that they have written and those that they must reach."""

    def __init__(self, cluster, log):
        self.cluster = cluster
        self.log = log
        self.processes = []
        self.expected = collections.Counter()
        self.sums = collections.Counter()

        replicas = len(cluster.ids)
        for future in cluster.admin.create_topics([NewTopic("in", LANES, replicas), NewTopic("out", 1, replicas)]).values():
            future.result(30)

        self.producer = Producer(cluster.librdkafka(enable_idempotence=True, linger_ms=0))
        self.consumer = Consumer(cluster.librdkafka(group_id="checker", isolation_level="read_committed", fetch_wait_max_ms=50))
        self.consumer.assign([TopicPartition("out", 0, 0)])

    def start(self, *arguments):
        program = Path(self.cluster.program).with_name("PoolTestJob")
        with self.log.open("ab") as file:
            process = subprocess.Popen([program, "-b", self.cluster.bootstrap, "--name", "job", "--param", "prefix=",
                                        "--param", "variant=slow", *arguments], stdout=file, stderr=file)
        self.processes.append(process)
        return process

    def wait(self, what, condition):
        return wait_until(what, condition, TIMEOUT, details=lambda: f"{self.sums} of {self.expected}\n{self.log.read_text()}")

    def send(self, key, number, partition):
        """The job spends `number` milliseconds on the row."""
        self.expected[key] += number
        self.producer.produce("in", json.dumps({"key": key, "n": number}), partition=partition)

    def is_exact(self):
        for message in self.consumer.consume(1000, 0):
            if not message.error():
                key, total = message.key().decode(), int(message.value())
                assert self.sums[key] < total <= self.expected[key], key
                self.sums[key] = total
        return self.sums == self.expected

    def check_sums(self):
        for number in range(8):
            self.send(f"key-{number}", 1, number % LANES)
        assert self.producer.flush(TIMEOUT) == 0
        self.wait("exact sums", self.is_exact)

    def stable_members(self, size):
        """Return the member IDs, once the group is stable with that many members."""
        def members():
            command = [self.cluster.program, "group", "describe", "job", "-b", self.cluster.bootstrap,
                       "-o", "json", "--timeout", "5s"]
            result = subprocess.run(command, capture_output=True, check=False)
            group = json.loads(result.stdout) if result.returncode == 0 else None
            group = group[0] if isinstance(group, list) else group
            is_stable = group and group["state"] == "Stable" and len(group["members"]) == size
            return is_stable and {member["id"] for member in group["members"]}

        return self.wait(f"{size} members", members)

    def coordinator(self):
        partitions = self.wait("the offsets topic", lambda: self.cluster.partitions("__consumer_offsets"))
        java_hash = (ord("j") * 31 + ord("o")) * 31 + ord("b")
        return partitions[java_hash % len(partitions)].leader

    def close(self):
        for process in self.processes:
            process.kill()
            process.wait()
        self.consumer.close()


@pytest.fixture
def new_job(cluster, directory, request):
    def new_job(nodes=1, settings=()):
        # A coordinator must be able to stall for longer than a job's session.
        job = Job(cluster(nodes, settings=[*settings, "broker.session.timeout.ms=3000"]), directory / "job.log")
        request.addfinalizer(job.close)
        return job

    return new_job


@pytest.mark.core
@pytest.mark.needs("PoolTestJob")
def test_job_falls_back_if_the_node_refuses_its_session(new_job):
    """The node refuses short sessions, as Kafka does. The default falls back; an explicit timeout is an error."""
    job = new_job(settings=["group.min.session.timeout.ms=6000"])

    explicit = job.start("--session-timeout", "2000")
    assert explicit.wait(TIMEOUT) != 0
    assert "INVALID_SESSION_TIMEOUT; set --session-timeout" in job.log.read_text()

    job.start()
    job.check_sums()
    assert '"session.ms":10000' in job.log.read_text()


@pytest.mark.slow
@pytest.mark.timeout(1200)
def test_slow_process_keeps_its_lanes_and_frozen_one_loses_them(new_job):
    """A call of the job's function takes longer than the session. Then one process freezes."""
    job = new_job()
    processes = [job.start(), job.start()]
    members = job.stable_members(2)

    job.send("slow", 2500, 0)
    job.check_sums()
    assert job.stable_members(2) == members, job.log.read_text()

    processes[0].send_signal(signal.SIGSTOP)
    job.check_sums()

    processes[0].send_signal(signal.SIGCONT)
    job.check_sums()
    assert "refused the default session" not in job.log.read_text()


@pytest.mark.slow
@pytest.mark.timeout(1200)
def test_processes_keep_their_lanes_through_broker_faults(new_job):
    """The coordinator stalls, freezes and dies, and all nodes restart in turn."""
    job = new_job(nodes=3)
    job.start()
    job.start()
    members = job.stable_members(2)

    def fault(verb, node, seconds, recovery):
        job.cluster.local(verb, node)
        time.sleep(seconds)
        job.cluster.local(recovery, node)
        job.cluster.wait_until_in_sync("__consumer_offsets", 3)
        job.check_sums()
        assert job.stable_members(2) == members, f"a process was removed after `{verb}` for {seconds} s\n{job.log.read_text()}"

    job.check_sums()
    # The first pause ends before the controller fences the node. The second outlasts the next coordinator's sessions.
    for verb, seconds, recovery in ("pause", 2.3, "resume"), ("pause", 13, "resume"), ("kill", 8, "start"):
        fault(verb, job.coordinator(), seconds, recovery)
    for node in job.cluster.ids:
        fault("stop", node, 2.5, "start")
