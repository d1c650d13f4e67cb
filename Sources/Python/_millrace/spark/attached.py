"""Gives a process that Millrace has not started, such as `python app.py`, a notebook or pytest, its own server.

The import of PySpark only adds the modules that the client lacks. The server starts, and the client is adapted, when the program
first requests a session without a remote URL. A client of another server therefore stays as it is.
"""
from __future__ import annotations

import atexit
import functools
import importlib
import os
import socket
import sys
import threading
from collections.abc import Callable
from typing import Any

import pyspark.sql

from _millrace.spark import client
from _millrace.spark.classic import log4j
from _millrace.spark.classic.modules import install_modules
from _millrace.spark.classic.patching import wraps
from _millrace.spark.classic.refusals import refuse
from _millrace.spark.link import Link, SetupError
from _millrace.spark.program import Server

# Launcher.swift reads this variable.
LINK_VARIABLE = "MILLRACE_SPARK_LINK"


class ChildServer(Server):
    """A server whose loss does not end the process, because a notebook would lose its variables."""

    def __init__(self, command: list[str]) -> None:
        own, other = socket.socketpair()
        with other:
            end = other.fileno()
            actions = [(os.POSIX_SPAWN_DUP2, end, end), (os.POSIX_SPAWN_OPEN, 0, os.devnull, os.O_RDONLY, 0)]
            # Ctrl-C and a notebook's interrupt go to the program's process group.
            process = os.posix_spawn(command[0], command, {**os.environ, LINK_VARIABLE: str(end)}, file_actions=actions,
                                     setpgroup=0)
        super().__init__(Link(own.detach()), process, "program")
        self.is_lost = False

    def on_close(self) -> None:
        if not self.is_stopping:
            self.stop()
            for session in classic("sessions").sessions:
                session.release_session_on_close = False
            self.is_lost = True


def classic(name: str) -> Any:
    """These modules import the Spark Connect client, which takes a second."""
    return importlib.import_module(f"_millrace.spark.classic.{name}")


def has_remote_session() -> bool:
    module = sys.modules.get("pyspark.sql.connect.session")
    return bool(module and (module.SparkSession.getActiveSession() or module.SparkSession._get_default_session()))


class Attachment:
    def __init__(self, command: Callable[[], list[str]]) -> None:
        self.command, self.lock = command, threading.RLock()
        self.server: ChildServer | None = None

    def guard_builder(self) -> None:
        for name in ("getOrCreate", "create"):
            wraps(pyspark.sql.SparkSession.Builder, name)(functools.partial(self.build, name=name))

    def build(self, original: Callable[..., Any], builder: Any, name: str) -> Any:
        is_remote = "spark.remote" in builder._options or "SPARK_REMOTE" in os.environ
        with self.lock:
            if self.server is None:
                if not is_remote and not has_remote_session():
                    self.start()
                    return getattr(builder, name)()
            elif is_remote:
                refuse("a remote session in a process that has had a local one", "restart Python, and create only the remote one")
            elif self.server.is_lost:
                self.restart()
        return original(builder)

    def connect(self) -> tuple[str, dict[str, str], list[str]]:
        server = ChildServer(self.command())
        try:
            client.import_client_modules()
            start = server.link.receive_start()
        except BaseException as error:
            server.stop()
            if isinstance(error, SetupError) and server.status:
                raise SetupError(f"{error}; its message on standard error has the cause") from None
            raise
        self.server = server
        server.link.on_close(server.on_close)
        server.link.request_memory_errors()
        return start

    def start(self) -> None:
        url, settings, paths = self.connect()
        client.buffer_lines()
        log4j.root.level = log4j.root.level or log4j.LEVELS["WARN"]
        classic("install").install(url, settings, paths)
        self.guard_builder()
        self.report_loss()
        classic("errors").install_excepthook()

    def restart(self) -> None:
        sessions = classic("sessions")
        sessions.server_url = self.connect()[0]
        while sessions.sessions:
            sessions.sessions.pop().client.close()
        sessions.SparkSession._default_session, sessions.SparkSession._active_session = None, threading.local()

    def report_loss(self) -> None:
        """The client would retry for ten minutes."""
        from pyspark.errors.exceptions.connect import SparkConnectException
        from pyspark.sql.connect.client import SparkConnectClient, retries

        @wraps(retries.DefaultPolicy, "can_retry")
        def can_retry(original: Callable[..., Any], *values: Any) -> bool:
            return not (self.server and self.server.is_lost) and original(*values)

        @wraps(SparkConnectClient, "_handle_error")
        def handle(original: Callable[..., Any], *values: Any, **options: Any) -> None:
            if self.server and self.server.is_lost:
                cause = self.server.memory_error() or f"Millrace's Spark Connect server {self.server.ending()}"
                raise SparkConnectException(f"{cause}; create a new session with SparkSession.builder.getOrCreate(), and start "
                                            "the queries again") from None
            original(*values, **options)

    def stop(self) -> None:
        if self.server:
            self.server.stop()


def prepare(command: Callable[[], list[str]]) -> None:
    """Call this after PySpark's import. `command` returns the words of a `millrace spark submit` command."""
    install_modules()
    attachment = Attachment(command)
    attachment.guard_builder()
    # Exit handlers run in reverse order, so the server outlasts those of the program.
    atexit.register(attachment.stop)
