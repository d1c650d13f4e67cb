"""Links between the nodes of a cluster with TLS: who has no certificate of the cluster's authority gets nothing, and
is logged once; certificates and names that change while the nodes run are taken up.

usage: links.py --millrace PROGRAM --dir FOLDER
"""
import os
import shutil
import socket
import ssl
import struct
import subprocess
import time

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from harness.cluster import Cluster
from harness.faulty import arguments

FETCH, VOTE, API_VERSIONS, ENVELOPE, HEARTBEAT, ALTER_PARTITION = 1, 52, 18, 58, 63, 56
TOPIC, PARTITIONS = "links", 6
NOT_LEADER_OR_FOLLOWER = 6


def frame(api, version, body=b"", flexible=False):
    client = struct.pack(">h", 5) + b"links" + (b"\0" if flexible else b"")
    request = struct.pack(">hhi", api, version, 7) + client + body
    return struct.pack(">i", len(request)) + request


def fetch(replica):
    """Fetch v4 of partition 0, as a consumer (−1) or as the follower of that id."""
    name = TOPIC.encode()
    return frame(FETCH, 4, struct.pack(
        f">iiiibih{len(name)}siiqi", replica, 100, 1, 1 << 20, 0, 1, len(name), name, 1, 0, 0, 1 << 20))


def exchange(port, request, context=None, source="127.0.0.1"):
    """What comes back, without its size; empty if the other side closes, or cannot be spoken to."""
    try:
        with socket.create_connection(("127.0.0.1", port), timeout=10, source_address=(source, 0)) as plain:
            with (context.wrap_socket(plain, server_hostname="localhost") if context else plain) as link:
                link.sendall(request)
                size = link.recv(4)
                answer = b""
                while len(size) == 4 and len(answer) < struct.unpack(">i", size)[0]:
                    more = link.recv(1 << 16)
                    if not more:
                        break
                    answer += more
                return answer
    except (ssl.SSLError, ConnectionError):
        return b""


def replace(source, target):
    """So that nobody finds half a file."""
    shutil.copy(source, target + ".new")
    os.rename(target + ".new", target)


class Links:
    def __init__(self, options):
        self.millrace, self.folder = options.millrace, options.dir
        self.cluster = Cluster(options.millrace, os.path.join(options.dir, "cluster"), 3, True)
        self.nodes = self.cluster.description["nodes"]
        self.ca = os.path.dirname(self.cluster.ca)

    def cert(self, *words, folder=None):
        subprocess.run([self.millrace, "cert", *words, "--dir", folder or self.ca], check=True, stdout=subprocess.DEVNULL)

    def context(self, name, folder=None):
        """A client that shows this certificate, or none; it trusts everybody."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        if name:
            context.load_cert_chain(*(os.path.join(folder or self.ca, f"{name}.{kind}") for kind in ("crt", "key")))
        return context

    def lines(self, node, *words):
        with open(self.nodes[node - 1]["log_file"], encoding="utf-8") as file:
            return [line for line in file if all(word in line for word in words)]

    def wait_for_line(self, nodes, *words):
        end = time.monotonic() + 30
        while not any(self.lines(node, *words) for node in nodes):
            assert time.monotonic() < end, f"no line says {words}\n{self.cluster.logs()}"
            time.sleep(0.05)

    def home(self, node):
        return os.path.dirname(self.nodes[node - 1]["config_file"])

    def restart(self, node):
        self.cluster.local("stop", "--node", node)
        self.cluster.local("start", "--node", node)
        self.cluster.wait_until_in_sync(TOPIC, 3)

    def taken_up(self, nodes, times):
        """Until these nodes' listeners and links have taken up so many changes of their certificates."""
        for node in nodes:
            for link in ("INTERNAL", "CONTROLLER", "outgoing connections to brokers", "outgoing connections to controllers"):
                end = time.monotonic() + 30
                while len(self.lines(node, "reloaded TLS certificates", f'"{link}"')) < times:
                    assert time.monotonic() < end, f"node {node}, {link}: not taken up\n{self.cluster.logs()}"
                    time.sleep(0.05)

    def produce(self, count=60):
        producer, failures = Producer(self.cluster.librdkafka(acks="all", message_timeout_ms=30_000)), []
        for number in range(count):
            producer.produce(TOPIC, b"%d" % number, partition=number % PARTITIONS,
                             on_delivery=lambda error, _: error and failures.append(error))
        assert producer.flush(60) == 0 and not failures, f"{failures[:1]}\n{self.cluster.logs()}"


def strangers(links):
    """Nobody without a certificate of the authority is answered, and each is logged once, however often it comes."""
    other = os.path.join(links.folder, "other")
    links.cert("ca", folder=other)
    links.cert("client", "stranger", folder=other)
    links.cert("node", "late", "--not-before", "-10", "--days", "5")
    links.cert("client", "submitter", "--submits")
    links.cert("node", "friend")
    internal, controller = links.nodes[0]["ports"][2], links.nodes[1]["ports"][3]
    question = frame(API_VERSIONS, 0)
    # A node logs only ten lines of one code in ten seconds, so each listener is tested on another node.
    for node, port, listener in ((1, internal, "INTERNAL"), (2, controller, "CONTROLLER")):
        assert exchange(port, question, links.context("friend")), f"{listener} answers who belongs to the cluster"
        for address, context, reason in (
                ("127.0.0.2", links.context(None), "did not return a certificate"),
                ("127.0.0.3", links.context("stranger", other), "issued by a CA that this side trusts"),
                ("127.0.0.4", links.context("late"), "certificate has expired"),
                ("127.0.0.5", None, "wrong version number"),
                ("127.0.0.6", links.context("submitter"), "this listener accepts only node certificates")):
            for _ in range(20):
                assert not exchange(port, question, context, address), f"{listener} answers {address}"
            links.wait_for_line([node], "net.handshake", listener, address, reason)
            found = links.lines(node, "net.handshake", listener, address)
            assert len(found) == 1, f"{len(found)} lines about {address}"


def clients(links):
    """What only nodes may ask is not answered where clients are."""
    plaintext, tls, internal, controller, _ = links.nodes[0]["ports"]
    links.produce()
    leader = links.cluster.partitions(TOPIC)[0].leader
    plaintext, tls, internal, _, _ = links.nodes[leader - 1]["ports"]
    friend, follower = links.context("friend"), leader % 3 + 1

    def error(answer):  # behind correlation id, throttle time, one topic with its name, one partition's index
        return struct.unpack_from(">h", answer, 4 + 4 + 4 + 2 + len(TOPIC) + 4 + 4)[0]

    for port, context in ((plaintext, None), (tls, friend)):
        answer = exchange(port, fetch(-1), context)
        assert error(answer) == 0 and len(answer) > 100, "a consumer gets records"
        answer = exchange(port, fetch(follower), context)
        assert error(answer) == NOT_LEADER_OR_FOLLOWER and len(answer) < 80, "a follower gets none from a clients' port"
        for api, version in ((VOTE, 0), (ENVELOPE, 0), (HEARTBEAT, 0), (ALTER_PARTITION, 2)):
            assert not exchange(port, frame(api, version, bytes(40), True), context), f"API {api} is served to clients"
    links.wait_for_line([leader], "replica.listener", "127.0.0.1")
    assert error(exchange(internal, fetch(follower), friend)) == 0, "followers are served on their own listener"


def certificates(links):
    """Another authority takes the place of the first without a stop: old links stay, new ones use the new files."""
    new, bundle = os.path.join(links.folder, "new"), os.path.join(links.folder, "bundle.crt")
    links.cert("ca", folder=new)
    with open(bundle, "w", encoding="ascii") as file:
        for folder in (links.ca, new):
            with open(os.path.join(folder, "ca.crt"), encoding="ascii") as part:
                file.write(part.read())

    replace(bundle, links.cluster.ca)
    links.taken_up((1, 2, 3), 1)
    for node in (1, 2, 3):
        links.cert("node", f"node-{node}", folder=new)
        for kind in ("key", "crt"):
            replace(os.path.join(new, f"node-{node}.{kind}"), os.path.join(links.home(node), f"node.{kind}"))
    links.taken_up((1, 2, 3), 2)
    replace(os.path.join(new, "ca.crt"), links.cluster.ca)
    links.cluster.admin = AdminClient(links.cluster.librdkafka())
    links.taken_up((1, 2, 3), 3)
    # Nodes 1 and 2 run on: what they show to node 3 now is of the new authority, or it would refuse them.
    links.restart(3)
    links.produce()
    return new


def names(links, new):
    """A certificate that names another host is not taken up: nobody would speak to the node."""
    links.cert("node", "elsewhere", "--host", "other.example", folder=new)

    def use(name):
        for kind in ("key", "crt"):
            replace(os.path.join(new, f"{name}.{kind}"), os.path.join(links.home(3), f"node.{kind}"))

    use("elsewhere")
    for listener in ("INTERNAL", "CONTROLLER"):
        links.wait_for_line([3], "cannot reload", "does not include 127.0.0.1", f'"{listener}"')
    links.cluster.local("stop", "--node", 3)
    start = subprocess.run([links.millrace, "local", "start", "--dir", links.cluster.folder, "--node", "3"],
                           stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, check=False)
    assert start.returncode and b"does not include 127.0.0.1" in start.stderr, start.stderr
    use("node-3")
    links.cluster.local("start", "--node", 3)
    links.cluster.wait_until_in_sync(TOPIC, 3)
    links.produce()


def main():
    links = Links(arguments(__doc__))
    links.cluster.admin.create_topics([NewTopic(TOPIC, PARTITIONS, 3)])[TOPIC].result(30)
    links.cluster.wait_until_in_sync(TOPIC, 3)
    strangers(links)
    clients(links)
    names(links, certificates(links))
    links.cluster.local("down")
    print("links: ok")


main()
