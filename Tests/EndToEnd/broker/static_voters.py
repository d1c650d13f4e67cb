"""Three nodes whose voters stand in their settings, as in clusters of Apache Kafka before dynamic quorums: they are formatted
as Kafka's are, elect, and go on without the one that led.

    static_voters.py --millrace PATH --dir DIR
"""
import argparse
import atexit
import json
import os
import subprocess
import time

from harness.cluster import Clients
from harness.load import Load
from harness.ports import free_port

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
options = parser.parse_args()


class StaticCluster(Clients):
    def __init__(self):
        ports = [free_port() for _ in range(6)]
        voters = ",".join(f"{index + 1}@127.0.0.1:{ports[index + 3]}" for index in range(3))
        self.processes, self.configs = {}, {}
        for node in (1, 2, 3):
            path = os.path.join(options.dir, f"{node}.properties")
            with open(path, "w", encoding="ascii") as file:
                file.write(f"""process.roles=broker,controller
node.id={node}
controller.quorum.voters={voters}
listeners=PLAINTEXT://127.0.0.1:{ports[node - 1]},CONTROLLER://127.0.0.1:{ports[node + 2]}
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
log.dirs={options.dir}/data-{node}
default.replication.factor=3
min.insync.replicas=2
millrace.http.listener=
offsets.topic.replication.factor=3
broker.session.timeout.ms=2000
broker.heartbeat.interval.ms=300
""")
            self.configs[node] = path
            subprocess.run([options.millrace, "storage", "format", "--config", path, "--cluster-id",
                            "MkU3OEVBNTcwNTJENDM2Qk"], check=True, stdout=subprocess.DEVNULL)
            self.start(node)
        atexit.register(self.end)
        super().__init__(",".join(f"127.0.0.1:{port}" for port in ports[:3]), None)

    def start(self, node):
        with open(os.path.join(options.dir, f"{node}.log"), "ab") as log:
            self.processes[node] = subprocess.Popen(
                [options.millrace, "server", "--config", self.configs[node]], stdout=log, stderr=log)

    def end(self):
        for process in self.processes.values():
            process.kill()
            process.wait()

    def logs(self):
        text = ""
        for node in self.configs:
            with open(os.path.join(options.dir, f"{node}.log"), encoding="utf-8") as file:
                text += f"--- node {node}\n" + "".join(file.readlines()[-25:])
        return text


cluster = StaticCluster()
limit = time.monotonic() + 30
while len(cluster.admin.list_topics(timeout=20).brokers) < 3:
    assert time.monotonic() < limit, cluster.logs()
    time.sleep(0.1)
load = Load(cluster, "static")
load.progress()
victim = cluster.partitions("static")[0].leader
cluster.processes[victim].kill()
cluster.processes[victim].wait()
gap = load.progress()
cluster.start(victim)
cluster.wait_until_in_sync("static", 3)

# The voters become dynamic while they run. The settings still list them, and are ignored.


def cli(*words):
    command = [options.millrace, *words, "-b", cluster.bootstrap, "-o", "json"]
    return json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE, timeout=60).stdout)


assert cli("cluster", "grow", "-y")["makes_voters_dynamic"]
quorum = cli("quorum", "describe")
assert len({node["directory_id"] for node in quorum["nodes"]}) == len(quorum["nodes"]) == 3, quorum
cluster.processes[quorum["leader_id"]].kill()
cluster.processes[quorum["leader_id"]].wait()
load.progress()
cluster.start(quorum["leader_id"])
cluster.wait_until_in_sync("static", 3)
assert not cli("cluster", "grow", "--dry-run")["makes_voters_dynamic"]
print(f"{load.finish()} records; {victim} killed, all go on after {gap:.2f} s: ok")
