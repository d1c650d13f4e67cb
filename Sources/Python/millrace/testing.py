"""A Kafka-compatible cluster for tests, on free loopback ports.

    with Cluster(nodes=3) as cluster:
        producer = KafkaProducer(bootstrap_servers=cluster.bootstrap_servers)
        cluster.kill(2)
        cluster.start(2)
"""
from __future__ import annotations

import contextlib
import json
import os
import socket
import subprocess
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import Any

__all__ = ["Cluster", "ClusterError"]

# Kafka's default of 3 s would delay the first poll of every consumer group.
_DEFAULT_CONFIG = {"group.initial.rebalance.delay.ms": "0"}
_START_ATTEMPTS = 3
# Waits until its input closes, which the kernel also does for a killed process. Then it removes the cluster and prints any
# errors. It runs in the background, so it is not a descendant of the test and survives a kill of the test's process tree.
_WATCHDOG = """
exec 3<&0
{
    read -r _ <&3
    errors=$([ ! -d "$1/cluster" ] || "$0" local kill --dir "$1/cluster" 2>&1 >/dev/null)
    rm -rf -- "$1"
    printf %s "$errors"
} &
"""
_watchdog_pipes: set[int] = set()


def _close_watchdog_pipes() -> None:
    """A forked child must not keep its parent's clusters alive."""
    while _watchdog_pipes:
        os.close(_watchdog_pipes.pop())


os.register_at_fork(after_in_child=_close_watchdog_pipes)


class ClusterError(RuntimeError):
    """A cluster could not be started or changed."""


def _installed_executable() -> Path:
    for prefix in Path(__file__).absolute().parents:
        if (prefix / "libexec/millrace").is_dir() and (prefix / "bin/millrace").is_file():
            return prefix / "bin/millrace"
    raise ClusterError(f"cannot find bin/millrace in a directory above {__file__}; reinstall the wheel, or pass executable=")


class Cluster:
    """A cluster that runs inside a `with` block. Its processes and files are removed even if this process is killed.

    `nodes` is the number of brokers, whose ids start at 1. `config` has server.properties settings for all of them.
    `timeout` limits each start or kill, in seconds. `executable` replaces the wheel's `millrace`.
    """

    def __init__(self, nodes: int = 1, *, config: Mapping[str, str | int | float | bool] | None = None, timeout: float = 60,
                 executable: str | os.PathLike[str] | None = None) -> None:
        if nodes < 1:
            raise ValueError(f"nodes must be at least 1, not {nodes}")
        if timeout <= 0:
            raise ValueError(f"timeout must be positive, not {timeout}")
        self.nodes = tuple(range(1, nodes + 1))
        self._config = _DEFAULT_CONFIG | {key: str(value).lower() if isinstance(value, bool) else str(value)
                                          for key, value in (config or {}).items()}
        self._timeout = timeout
        self._executable = os.path.abspath(executable or _installed_executable())
        self._description: dict[str, Any] | None = None
        self._cleanup = contextlib.ExitStack()

    def __enter__(self) -> Cluster:
        if self._description is not None:
            raise ClusterError("the cluster is already running; create another Cluster")
        try:
            self._start_watchdog()
            self._description = self._create()
        except BaseException:
            self._cleanup.close()
            raise
        return self

    def __exit__(self, *exception: object) -> None:
        try:
            self._cleanup.close()
        finally:
            self._description = None

    @property
    def bootstrap_servers(self) -> str:
        """The plaintext listeners of all nodes, as `HOST:PORT,...`."""
        return str(self._running()["bootstrap"]["plaintext"])

    def kill(self, node: int) -> None:
        """Kill a node with SIGKILL and wait for its exit. Its data stays."""
        ports = self._node(node)["ports"]
        self._local("kill", str(node))
        for port in ports:
            self._reserve(port)

    def start(self, node: int) -> None:
        """Restart a killed node on its previous ports, and wait until it serves clients."""
        self._node(node)
        self._local("start", str(node))

    def log(self, node: int) -> str:
        """Return everything that a node has logged."""
        return Path(self._node(node)["log_file"]).read_text(encoding="utf-8", errors="replace")

    def _running(self) -> dict[str, Any]:
        if self._description is None:
            raise ClusterError("the cluster is not running; use it inside `with Cluster() as cluster:`")
        return self._description

    def _node(self, node: int) -> Any:
        if node not in self.nodes:
            raise ValueError(f"node {node!r} does not exist; the node ids are {', '.join(map(str, self.nodes))}")
        return next(each for each in self._running()["nodes"] if each["id"] == node)

    def _start_watchdog(self) -> None:
        self._directory = tempfile.mkdtemp(prefix="millrace-")
        # Its own session keeps it out of reach of signals to the test's process group.
        reader, self._pipe = os.pipe()
        _watchdog_pipes.add(self._pipe)
        try:
            watchdog = subprocess.Popen(["/bin/sh", "-c", _WATCHDOG, self._executable, self._directory], stdin=reader,
                                        stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, start_new_session=True)
        finally:
            os.close(reader)
        self._cleanup.callback(self._trigger_watchdog, watchdog, os.getpid())
        watchdog.wait()

    def _trigger_watchdog(self, watchdog: subprocess.Popen[bytes], owner: int) -> None:
        if os.getpid() == owner:
            _watchdog_pipes.remove(self._pipe)
            os.close(self._pipe)
            errors, _ = watchdog.communicate()
            # After a failed start there is no cluster to kill.
            if errors and self._description is not None:
                raise ClusterError(f"cannot stop the cluster: {errors.decode(errors='replace')}")

    def _create(self) -> Any:
        arguments = ["--nodes", str(len(self.nodes)), "--output", "json"]
        arguments += [f"--config={key}={value}" for key, value in self._config.items()]
        for attempt in range(1, _START_ATTEMPTS + 1):
            try:
                return json.loads(self._local("up", *arguments))
            except ClusterError as error:
                # Another process can take a free port before the node binds it.
                if attempt == _START_ATTEMPTS or "in use" not in str(error):
                    raise

    def _reserve(self, port: int) -> None:
        """Keep other clusters from choosing a killed node's port. The node can still bind it, and clients are refused."""
        holder = self._cleanup.enter_context(socket.socket())
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", port))

    def _local(self, verb: str, *arguments: str) -> str:
        command = [self._executable, "local", verb, "--dir", f"{self._directory}/cluster",
                   "--timeout", f"{max(round(self._timeout * 1000), 1)}ms", *arguments]
        # The command is never interrupted and holds the watchdog's pipe, so the watchdog sees every node that it starts.
        try:
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                       encoding="utf-8", errors="replace", pass_fds=[self._pipe], start_new_session=True)
        except OSError as error:
            raise ClusterError(f"cannot run {self._executable}: {error.strerror}") from None
        with process:
            output, errors = process.communicate()
        if process.returncode:
            raise ClusterError(f"millrace local {verb} exited with code {process.returncode}: {errors.strip()}")
        return output
