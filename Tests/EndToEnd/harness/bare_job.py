"""Starts the processes of a PySpark job as a worker does, so that the caller has the driver's input and output."""
import functools
import json
import os
import signal
import subprocess
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from harness import ROOT
from harness.worker_port import WorkerPort

PYTHON = ROOT / ".venv/spark/bin/python"


class BareJob:
    """Leaving the `with` block kills the executors. `options` are flags of `job submit`, each followed by its value.

    `tap` gets a worker's name and the bytes that arrive at its port, and returns what its process reads.
    """

    def __init__(self, millrace: str | Path, bootstrap: str, directory: Path, program: Path, processes: int,
                 options: Sequence[str | Path] = (), name: str = "app", tap: Callable[[str, bytes], bytes] | None = None) -> None:
        self.tap = tap
        self.ports: list[WorkerPort] = []
        self.millrace, self.shell, self.bootstrap = millrace, Path(millrace).with_name("millrace-sql"), bootstrap
        self.directory, self.processes, self.name, self.key = directory, processes, name, os.urandom(32)
        self.bundle = directory / f"{name}.bundle"
        self.bundle.write_bytes(subprocess.run([self.shell, "spark-bundle", program, "--python", PYTHON, *options], check=True,
                                               stdout=subprocess.PIPE, env={**os.environ, "TZ": "UTC"}).stdout)
        self.executors = [self._start("executor", f"w{number}", ()) for number in range(1, processes)]

    def __enter__(self) -> "BareJob":
        return self

    def __exit__(self, *_: object) -> None:
        self.stop_executors()
        for port in self.ports:
            port.close()

    def start_driver(self, *arguments: str | Path, **streams: Any) -> "subprocess.Popen[Any]":
        return self._start("driver", "w0", arguments, **streams)

    def _start(self, role: str, worker: str, arguments: Sequence[str | Path], **streams: Any) -> "subprocess.Popen[Any]":
        self.ports.append(WorkerPort(self.key, self.tap and functools.partial(self.tap, worker)))
        key = self.ports[-1].theirs.detach()
        variables = {**os.environ, "TZ": "UTC", "PYTHONUNBUFFERED": "1", "MILLRACE_BOOTSTRAP_SERVER": self.bootstrap,
                     "MILLRACE_WORKER": worker, "MILLRACE_STATE_DIR": str(self.directory / worker)}
        if self.processes > 1:
            variables.update(MILLRACE_JOB_PROCESSES=str(self.processes), MILLRACE_JOB_ROLE=role, MILLRACE_JOB_KEY_FD=str(key))
        with (self.directory / "stderr.log").open("ab") as log:
            process = subprocess.Popen([self.shell, "spark-job", self.bundle, "run", "--name", self.name, "--", *arguments],
                                       cwd=tempfile.mkdtemp(dir=self.directory), env=variables, pass_fds=[key], stderr=log,
                                       start_new_session=True, **streams)
        os.close(key)
        return process

    def stop_executors(self) -> None:
        for process in self.executors:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()

    def log(self) -> str:
        return (self.directory / "stderr.log").read_text(encoding="utf-8")

    def statuses(self) -> list[Any]:
        """Every report of a query so far, oldest first."""
        lines = subprocess.run([self.millrace, "consume", f"{self.name}.status", "-e", "-f", r"%k %s\n", "-b", self.bootstrap],
                               check=False, capture_output=True, text=True).stdout.splitlines()
        return [json.loads(value) for key, _, value in (line.partition(" ") for line in lines) if key.isdigit() and value]
