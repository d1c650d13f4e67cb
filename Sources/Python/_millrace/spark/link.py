"""The socket to the Spark Connect server, whose other end is in PythonLink.swift.

Each message from the server is a length of ten decimal digits and that many bytes. A program that has read those messages sends
a zero byte. It then gets a line whenever a query starts or ends: the errors for a failed allocation and for a kill by the kernel,
with a tab between them. When one side closes the socket, the other side exits.
"""
from __future__ import annotations

import contextlib
import os
import socket
import threading
from collections.abc import Callable
from typing import NoReturn


class SetupError(Exception):
    """The interpreter cannot run PySpark programs."""


class Link:
    """The socket to the server."""

    def __init__(self, descriptor: int) -> None:
        self.socket = socket.socket(fileno=descriptor)
        self.memory_errors = ["out of memory", "out of memory"]
        self.socket.set_inheritable(False)
        os.register_at_fork(after_in_child=self.socket.close)

    def read(self, size: int) -> bytes:
        data = bytearray()
        while len(data) < size:
            part = self.socket.recv(size - len(data))
            if not part:
                raise SetupError("the Spark Connect server exited while it was starting")
            data += part
        return bytes(data)

    def receive(self) -> bytes:
        return self.read(int(self.read(10)))

    def receive_list(self) -> list[str]:
        return [os.fsdecode(part) for part in self.receive().split(b"\0") if part]

    def receive_start(self) -> tuple[str, dict[str, str], list[str]]:
        """The server's URL, the settings and the Python paths of a program."""
        paths, url = self.receive_list(), self.receive().decode()
        return url, {key: value for key, _, value in (pair.partition("=") for pair in self.receive_list())}, paths

    def request_memory_errors(self) -> None:
        with contextlib.suppress(OSError):
            self.socket.sendall(b"\0")

    def read_memory_errors(self) -> None:
        """Keep the server's latest line, until the socket closes."""
        rest, buffer = b"", bytearray(4096)
        while count := self.socket.recv_into(buffer):
            # This thread must outlive a program that is short of memory.
            with contextlib.suppress(MemoryError):
                *lines, rest = (rest + buffer[:count]).split(b"\n")
                if lines:
                    self.memory_errors = lines[-1].decode(errors="replace").split("\t")

    def on_close(self, action: Callable[[], None]) -> None:
        def watch() -> None:
            with contextlib.suppress(OSError):
                self.read_memory_errors()
            action()

        threading.Thread(target=watch, name="millrace-server-watch", daemon=True).start()


def exit_now(message: str = "") -> NoReturn:
    """Exit from any thread. An exception would not do: the client retries a lost server for ten minutes."""
    with contextlib.suppress(OSError):
        os.write(2, message.encode())
    os._exit(1)
