"""Start a node with one shard, the benchmark's topic and, optionally, authentication and ACLs."""
import json
import re
import shutil
import time
import urllib.request
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path

from Benchmarks.common.processes import run
from Benchmarks.common.wire import TIMEOUT_SECONDS, TOPIC, Acl, Address, Connection, ResponseError, User, produce_request

PROBE_INTERVAL_SECONDS = 0.001


@dataclass(frozen=True)
class Node:
    config: Path
    pid: int
    address: Address
    # None without security. Otherwise a user who may write to the topic and is not a super user.
    user: User | None

    def connect(self) -> Connection:
        return Connection(self.address, self.user)

    def wait_until_writable(self) -> None:
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while True:
            try:
                with closing(self.connect()) as connection:
                    connection.socket.sendall(produce_request(1))
                    connection.produced()
                return
            except (OSError, ResponseError):
                if time.monotonic() > deadline:
                    raise
                time.sleep(0.1)

    def cpu_nanoseconds(self) -> int:
        return sum(int(path.read_text().split()[0]) for path in Path(f"/proc/{self.pid}/task").glob("*/schedstat"))

    def resident_bytes(self) -> int:
        return int(Path(f"/proc/{self.pid}/status").read_text().split("VmRSS:")[1].split()[0]) * 1024

    def connection_count(self) -> int:
        http = re.findall(r"^millrace.http.listener=(.*)$", self.config.read_text(), re.M)[0]
        with urllib.request.urlopen(f"http://{http}/metrics", timeout=TIMEOUT_SECONDS) as response:
            return int(float(re.findall(r"^millrace_net_connections (.*)$", response.read().decode(), re.M)[0]))


def acl_set(count: int) -> list[Acl]:
    """One ACL admits the user. A tenth of the others are for the same topic, and a tenth for prefixes."""
    others = [Acl(f"user-{n}", TOPIC if n % 10 == 0 else f"{TOPIC}-{n}", is_prefix=n % 10 == 1) for n in range(1, count)]
    return [*others, Acl("app", TOPIC)]


def p99_microseconds(connection: Connection, seconds: float) -> float:
    request, latencies = produce_request(100), []
    end = time.monotonic() + seconds
    while (start := time.monotonic()) < end:
        connection.socket.sendall(request)
        connection.produced()
        latencies.append(time.monotonic() - start)
        time.sleep(PROBE_INTERVAL_SECONDS)
    return sorted(latencies)[len(latencies) * 99 // 100] * 1e6


@contextmanager
def running(millrace: Path, directory: Path, acls: int = 0) -> Iterator[Node]:
    """Security is off if `acls` is 0. Otherwise the node's address is a SASL_PLAINTEXT listener."""
    flags = ["--config", "millrace.shards=1", *(["--secure"] if acls else [])]
    description = json.loads(run(millrace, "local", "up", "--dir", directory, "-o", "json", *flags))
    try:
        host, port = description["bootstrap"]["sasl_plaintext" if acls else "plaintext"].rsplit(":", 1)
        users = {name: User(name, Path(user["password_file"]).read_text().strip())
                 for name, user in (description["users"] if acls else {}).items()}
        process = description["nodes"][0]
        node = Node(Path(process["config_file"]), process["pid"], (host, int(port)), users.get("app"))
        with closing(Connection(node.address, users.get("admin"))) as admin:
            admin.create_topic()
            if acls:
                admin.create_acls(acl_set(acls))
        node.wait_until_writable()
        yield node
    finally:
        run(millrace, "local", "down", "--dir", directory)
    shutil.rmtree(directory)
