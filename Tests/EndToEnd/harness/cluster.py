"""A cluster of `millrace local`, for the scripts of this folder."""
import asyncio
import atexit
import json
import logging
import os
import re
import ssl
import subprocess
import sys

from confluent_kafka.admin import AdminClient
from harness.java import java_command
from harness.waiting import wait_for_value

# It warns of each connection that is lost; what a script says at its end is to come first.
logging.getLogger("aiokafka").setLevel(logging.CRITICAL)


def where(thread, loop=None):
    """What a thread waits for, in a line: its innermost calls, and those of a loop's tasks."""
    frame, names = sys._current_frames().get(thread.ident), []  # pylint: disable=protected-access
    while frame and len(names) < 8:
        names.append(f"{frame.f_code.co_name}:{frame.f_lineno}")
        frame = frame.f_back
    tasks = [task.get_stack(limit=1) for task in asyncio.all_tasks(loop)] if loop else []
    tasks = [f"{stack[-1].f_code.co_name}:{stack[-1].f_lineno}" for stack in tasks if stack]
    return f"{' < '.join(names) or 'ended'}{'; tasks: ' * bool(tasks)}{', '.join(tasks)}"


class Clients:
    """How clients reach a cluster, and what it tells them. Who starts it adds `logs`."""

    def __init__(self, bootstrap, ca, identity=None, login=None):
        """For librdkafka and kafka-python, `identity` is a certificate and its key. `login` is for librdkafka only."""
        self.bootstrap, self.ca, self.identity, self.login = bootstrap, ca, identity, login
        self.admin = AdminClient(self.librdkafka())
        self.observer, self.observed = None, None

    def librdkafka(self, **more):
        settings = {"bootstrap.servers": self.bootstrap, "socket.timeout.ms": 5000,
                    "reconnect.backoff.ms": 20, "reconnect.backoff.max.ms": 200}
        if self.ca:
            settings.update({"security.protocol": "SSL", "ssl.ca.location": self.ca})
        if self.identity:
            settings.update({"ssl.certificate.location": self.identity[0], "ssl.key.location": self.identity[1]})
        if self.login:
            settings.update({"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512",
                             "sasl.username": self.login[0], "sasl.password": self.login[1]})
        return {**settings, **{key.replace("_", "."): value for key, value in more.items()}}

    def kafka_python(self, **more):
        settings = {"bootstrap_servers": self.bootstrap.split(","), "reconnect_backoff_max_ms": 200}
        if self.ca:
            settings.update({"security_protocol": "SSL", "ssl_cafile": self.ca})
        if self.identity:
            settings.update({"ssl_certfile": self.identity[0], "ssl_keyfile": self.identity[1]})
        return {**settings, **more}

    def aiokafka(self, **more):
        settings = {"bootstrap_servers": self.bootstrap}
        if self.ca:
            settings.update({"security_protocol": "SSL", "ssl_context": ssl.create_default_context(cafile=self.ca)})
        return {**settings, **more}

    def java(self, program, *arguments):
        """A program of this folder with Apache Kafka's own client; its first argument is a text of Java's properties."""
        settings = {"bootstrap.servers": self.bootstrap, "reconnect.backoff.max.ms": 200}
        if self.ca:
            settings.update({"security.protocol": "SSL", "ssl.truststore.type": "PEM", "ssl.truststore.location": self.ca})
        return subprocess.Popen(
            [*java_command(os.path.join(os.path.dirname(os.path.abspath(__file__)), program)),
             "\n".join(f"{key}={value}" for key, value in settings.items()), *arguments],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def partitions(self, topic):
        """Partition → its metadata; empty while no node answers."""
        # librdkafka caches a broker's response that a new topic is unknown. That would fail later requests of `admin`.
        if self.observed is not self.admin:
            self.observer, self.observed = AdminClient(self.librdkafka()), self.admin
        try:
            return self.observer.list_topics(topic, timeout=5).topics[topic].partitions
        except Exception:  # the node that was asked is the one that died
            return {}

    def wait_until_in_sync(self, topic, replicas, timeout=60):
        """Until each partition has a leader and so many replicas in sync."""
        wait_for_value(
            f"{replicas} in-sync replicas of {topic}", lambda: {index: (p.leader, p.isrs) for index, p in self.partitions(topic).items()},
            lambda found: found and all(leader >= 0 and len(isr) >= replicas for leader, isr in found.values()),
            timeout, details=self.logs)


class Cluster(Clients):
    def __init__(self, program, folder, nodes, tls=False, settings=(), workers=0, registry=False):
        self.program, self.folder = program, folder
        arguments = ["--nodes", str(nodes), "-o", "json"] + (["--tls"] if tls else [])
        arguments += ["--workers", str(workers)] if workers else []
        arguments += ["--registry"] if registry else []
        for setting in settings:
            arguments += ["--config", setting]
        self.description = json.loads(self.local("up", *arguments))
        atexit.register(self.end)
        self.registry_url = self.description["registry"]["url"] if registry else None
        kind = "tls" if tls else "plaintext"
        self.ids = [node["id"] for node in self.description["nodes"]]
        super().__init__(self.description["bootstrap"][kind], self.description["ca"] if tls else None)

    def local(self, verb, *more):
        command = [self.program, "local", verb, "--dir", self.folder, *map(str, more)]
        result = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, timeout=120, check=False)
        if result.returncode:
            raise SystemExit(f"local {verb} {more}: {result.returncode}: {result.stderr.decode()}\n{self.logs()}")
        return result.stdout

    def end(self):
        """Ends all processes, frozen ones too."""
        self.local("kill")
        self.local("down")

    def controller(self):
        """The active controller: who said last that it is, by the epoch."""
        found = {}
        for node in self.description["nodes"]:
            with open(node["log_file"], encoding="utf-8") as file:
                for line in file:
                    if "is the active controller" in line:
                        epoch = re.search(r'epoch"?[=:](\d+)', line)
                        found[int(epoch.group(1))] = node["id"]
        return found[max(found)]

    def lines(self):
        """All that the nodes have logged."""
        for node in self.description["nodes"]:
            with open(node["log_file"], encoding="utf-8") as file:
                yield from file

    def logs(self, lines=25):
        text = ""
        for node in getattr(self, "description", {"nodes": []})["nodes"]:
            with open(node["log_file"], encoding="utf-8") as file:
                text += f"--- node {node['id']}\n" + "".join(file.readlines()[-lines:])
        return text
