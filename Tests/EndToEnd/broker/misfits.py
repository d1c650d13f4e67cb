"""Nodes that are set up wrong, and nodes whose disk or clock is ill, beside a cluster of three: each says in one line
what is wrong and how to mend it, the cluster goes on, and nothing is lost.

usage: misfits.py --millrace PROGRAM --dir FOLDER
"""
import contextlib
import errno
import os
import re
import shutil
import subprocess
import time

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import NewTopic

from harness.cluster import Cluster
from harness.faulty import arguments
from harness.ports import free_port
from harness import FAULTS_SOURCE

TOPIC, PARTITIONS, HOUR = "misfits", 6, 3600


class Misfits:
    def __init__(self, options):
        self.millrace, self.folder = options.millrace, options.dir
        self.faults = os.path.join(options.dir, "faults")
        library = os.path.join(options.dir, "faults.so")
        source = FAULTS_SOURCE
        subprocess.run(["gcc", "-O1", "-shared", "-fPIC", "-o", library, source], check=True)
        os.environ.update(LD_PRELOAD=library, FAULTS=self.faults)
        self.set()
        self.cluster = Cluster(options.millrace, os.path.join(options.dir, "cluster"), 3)
        self.nodes = self.cluster.description["nodes"]
        self.cluster.admin.create_topics([NewTopic(TOPIC, PARTITIONS, 3)])[TOPIC].result(30)
        self.cluster.wait_until_in_sync(TOPIC, 3)
        self.produced = 0

    def set(self, *lines):
        """These faults, and no others, from now on."""
        with open(self.faults + ".new", "w", encoding="ascii") as file:
            file.writelines(line + "\n" for line in lines)
        os.rename(self.faults + ".new", self.faults)

    def produce(self, count=60, hours=0):
        """Records whose time is so many hours from now."""
        producer, failures = Producer(self.cluster.librdkafka(enable_idempotence=True, acks="all")), []
        stamp = int(1000 * (time.time() + hours * HOUR))
        for number in range(count):
            producer.produce(TOPIC, b"%d" % number, partition=number % PARTITIONS,
                             timestamp=stamp, on_delivery=lambda error, _: error and failures.append(error))
        assert producer.flush(60) == 0 and not failures, f"{failures[:1]}\n{self.cluster.logs()}"
        self.produced += count

    def check(self):
        """Every replica is in sync, and what was acknowledged is there, once."""
        self.cluster.wait_until_in_sync(TOPIC, 3)
        consumer, end = Consumer(self.cluster.librdkafka(group_id="misfits")), time.monotonic() + 20
        while True:
            with contextlib.suppress(KafkaException):  # a new leader does not know yet what is committed
                ends = [consumer.get_watermark_offsets(TopicPartition(TOPIC, p), timeout=20) for p in range(PARTITIONS)]
                break
            assert time.monotonic() < end, self.cluster.logs()
        consumer.close()
        assert ends == [(0, self.produced // PARTITIONS)] * PARTITIONS, f"{self.produced} are {ends}"

    def lines(self, path, *words):
        with open(path, encoding="utf-8") as file:
            return [line for line in file if all(word in line for word in words)]

    def wait_for_line(self, path, *words):
        end = time.monotonic() + 30
        while not self.lines(path, *words):
            assert time.monotonic() < end, f"no line says {words}:\n{''.join(self.lines(path))}\n{self.cluster.logs()}"
            time.sleep(0.05)

    def quorum(self):
        """What the tool tells of the controllers."""
        return subprocess.run([self.millrace, "quorum", "describe", "--bootstrap-server", self.cluster.bootstrap, "-o", "json"],
                              stdout=subprocess.PIPE, check=True, text=True).stdout

    @contextlib.contextmanager
    def stranger(self, name, **settings):
        """Another process with the settings of node 2, but for these: its log."""
        log, data = (os.path.join(self.folder, name + kind) for kind in (".log", ".data"))
        changes = {"listeners": "PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0", "millrace.http.listener": "",
                   "log.dirs": data, **{key.replace("_", "."): value for key, value in settings.items()}}
        command = [self.millrace, "server", "--config", self.nodes[1]["config_file"]]
        for key, value in changes.items():
            command += ["--override", f"{key}={value}"]
        with open(log, "wb") as file:
            process = subprocess.Popen(command, stderr=file)
        try:
            yield log, process
        finally:
            process.kill()
            process.wait()


def twin(misfits):
    """Two processes with one id: the one that lives stays, the other is refused again and again, and says so once."""
    with misfits.stranger("twin") as (log, _):
        misfits.wait_for_line(log, "broker.duplicate", "unique node.id")
        misfits.produce()
        time.sleep(1)  # it asks ten times a second
        assert len(misfits.lines(log, "broker.duplicate")) == 1
    misfits.check()


def copied(misfits):
    """A copy of a directory, beside its original: it is no second vote, moves nobody's seat, and says what it is."""
    node = misfits.nodes[1]
    misfits.cluster.local("stop", "--node", 2)
    shutil.copytree(node["data_dir"], os.path.join(misfits.folder, "copied.data"))
    misfits.cluster.local("start", "--node", 2)
    misfits.cluster.wait_until_in_sync(TOPIC, 3)
    for kill in (None, misfits.cluster.controller()):
        if kill:  # a new leader takes the original for the voter too
            misfits.cluster.local("kill", "--node", kill)
        with misfits.stranger("copied") as (log, _):
            misfits.wait_for_line(log, "metadata.offline", "copy of its data")
            misfits.produce()
            assert f":{node['ports'][1]}" in misfits.quorum(), f"the seat was moved: {misfits.quorum()}"
            assert not misfits.lines(log, "is the active controller")
        if kill:
            misfits.cluster.local("start", "--node", kill)
        assert not misfits.lines(node["log_file"], "metadata.offline"), "the original stays what it is"
    # One of the leader's, taken while it writes.
    leader = misfits.nodes[misfits.cluster.controller() - 1]
    shutil.copytree(leader["data_dir"], os.path.join(misfits.folder, "leading.data"))
    with misfits.stranger("leading", node_id=str(leader["id"])) as (log, _):
        misfits.wait_for_line(log, "metadata.offline", "copy of its data")
        misfits.produce()
    assert misfits.cluster.controller() == leader["id"]
    misfits.check()


def foreigner(misfits):
    """A node with data of another cluster is refused by ours, and both say why."""
    with misfits.stranger("foreigner", millrace_cluster_id="another", node_id="9") as (log, _):
        misfits.wait_for_line(log, "quorum.cluster", "belongs to a different cluster")
        assert len(misfits.lines(log, "quorum.cluster")) <= 3, "once for each controller"
    assert any(misfits.lines(node["log_file"], "quorum.stranger") for node in misfits.nodes)
    with misfits.stranger("foreigner", node_id="9") as (log, process):
        assert process.wait(20) == 1, "data of another cluster than the settings say are refused"
        misfits.wait_for_line(log, "cluster.id=another", "its own directory")


def replaced(misfits):
    """A directory with another id is another voter: it gets the seat of the one that is gone."""
    node = misfits.nodes[2]
    misfits.cluster.local("stop", "--node", 3)
    path = os.path.join(node["data_dir"], "meta.properties")
    with open(path, encoding="ascii") as file:
        text = re.sub(r"directory\.id=.*", "directory.id=AAAAAAAAAAAAAAAAAAAAZA", file.read())
    with open(path, "w", encoding="ascii") as file:
        file.write(text)
    misfits.cluster.local("start", "--node", 3)
    misfits.wait_for_line(node["log_file"], "quorum.seat", "AAAAAAAAAAAAAAAAAAAAZA")
    misfits.wait_for_line(node["log_file"], "is now a voter")
    misfits.produce()
    misfits.check()


def forgetful(misfits):
    """A voter that does not know any more whom it voted for does not start, and says how to mend it."""
    node = misfits.nodes[2]
    path = os.path.join(node["data_dir"], "__cluster_metadata-0", "quorum-state")
    misfits.cluster.local("stop", "--node", 3)
    os.rename(path, path + ".aside")
    started = subprocess.run([misfits.millrace, "server", "--config", node["config_file"]], stderr=subprocess.PIPE,
                             timeout=30, check=False)
    assert started.returncode == 1 and b"quorum-state is missing" in started.stderr, started
    os.rename(path + ".aside", path)
    misfits.cluster.local("start", "--node", 3)
    misfits.check()


def moved(misfits):
    """A voter that listens elsewhere since its restart is found, and has its entry changed."""
    node = misfits.nodes[2]
    port = free_port()
    misfits.cluster.local("stop", "--node", 3)
    with open(node["config_file"], encoding="utf-8") as file:
        text = file.read()
    with open(node["config_file"], "w", encoding="utf-8") as file:
        file.write(text.replace(f"CONTROLLER://127.0.0.1:{node['ports'][1]}", f"CONTROLLER://127.0.0.1:{port}"))
    misfits.cluster.local("start", "--node", 3)
    end = time.monotonic() + 30
    while True:
        told = misfits.quorum()
        if f":{port}" in told or f" {port}" in told:
            return misfits.check()
        assert time.monotonic() < end, f"nobody knows port {port}: {told}\n{misfits.cluster.logs()}"
        time.sleep(0.1)


def names(misfits):
    """A name that does not resolve yet, or leads to a wrong address, is looked up again until it is right."""
    name = "quorum.invalid"
    address = f"{name}:{misfits.nodes[0]['ports'][1]}"
    with misfits.stranger("named", node_id="9", process_roles="broker", listeners="PLAINTEXT://127.0.0.1:0",
                          controller_quorum_bootstrap_servers=address) as (log, _):
        misfits.wait_for_line(log, "net.link", name, "cannot resolve")
        misfits.set(f"name {name} 127.0.0.9")
        time.sleep(1)
        misfits.set(f"name {name} 127.0.0.1")
        misfits.wait_for_line(log, "broker registered and unfenced")
    misfits.set()


def clocks(misfits):
    """Clocks that are hours apart, and jump, change nothing; records from the future are refused, and why is said."""
    for hours in (5, -5):
        misfits.set(f"clock {hours * HOUR} node-2/")
        misfits.produce(hours=min(hours, 0))
    led = [p for p, found in misfits.cluster.partitions(TOPIC).items() if found.leader == 2]
    assert led, "node 2 leads its share"
    failures = []
    producer = Producer(misfits.cluster.librdkafka())
    producer.produce(TOPIC, b"early", partition=led[0], on_delivery=lambda error, _: failures.append(error))
    assert producer.flush(30) == 0 and failures[0], "a record of five hours ahead is refused"
    misfits.wait_for_line(misfits.nodes[1]["log_file"], "records.time", "check the clocks")
    misfits.set()
    misfits.check()


def disk(misfits, call, code):
    """The active controller's disk is full, or fails: others take over, and it comes back when that is mended."""
    node = misfits.cluster.controller()
    log = misfits.nodes[node - 1]["log_file"]
    misfits.set(f"{call} node-{node}/data fail {code}")
    misfits.produce()
    # Something for the metadata log too; who is asked may be the one that fails.
    with contextlib.suppress(KafkaException):
        misfits.cluster.admin.create_topics([NewTopic(call, 1, 3)])[call].result(30)
    misfits.wait_for_line(log, "metadata.offline", "restart the node")
    end = time.monotonic() + 30
    while misfits.cluster.controller() == node:
        assert time.monotonic() < end, f"no other node is the active controller\n{misfits.cluster.logs()}"
        time.sleep(0.05)
    misfits.produce()
    assert len(misfits.lines(log, "metadata.offline")) == 1
    misfits.set()
    misfits.cluster.local("kill", "--node", node)
    misfits.cluster.local("start", "--node", node)
    misfits.check()


def main():
    misfits = Misfits(arguments(__doc__))
    twin(misfits)
    copied(misfits)
    foreigner(misfits)
    replaced(misfits)
    forgetful(misfits)
    moved(misfits)
    names(misfits)
    clocks(misfits)
    disk(misfits, "pwrite", errno.ENOSPC)
    disk(misfits, "fdatasync", errno.EIO)
    misfits.cluster.local("down")
    print("misfits: ok")


main()
