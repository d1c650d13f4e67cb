"""A worker's port for one job process: it passes each connection to the process, as PeerRouter.swift does."""
import contextlib
import os
import socket
import threading
from collections.abc import Callable

# Gets what a sender has written, and returns what the receiver reads. An empty result breaks the connection.
Tap = Callable[[bytes], bytes]


class WorkerPort:
    """The process inherits `theirs`. With a tap, connections pass through a thread that calls it."""

    def __init__(self, key: bytes, tap: Tap | None = None) -> None:
        self.listener, self.tap = socket.create_server(("127.0.0.1", 0)), tap
        self.address, route = self.listener.getsockname(), os.urandom(8)
        self.preamble = b"MRP1" + route
        self.ours, self.theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self.ours.send(key + f"{int.from_bytes(route, 'big')} {self.address[1]} {self.address[0]}".encode())
        threading.Thread(target=self._serve, daemon=True).start()

    def close(self) -> None:
        with contextlib.suppress(OSError):
            self.listener.shutdown(socket.SHUT_RDWR)

    def _serve(self) -> None:
        with self.listener, self.ours, contextlib.suppress(OSError):
            while True:
                with self.listener.accept()[0] as connection, contextlib.suppress(OSError):
                    if connection.recv(len(self.preamble), socket.MSG_WAITALL) == self.preamble:
                        self._hand_over(connection)

    def _hand_over(self, connection: socket.socket) -> None:
        if not self.tap:
            socket.send_fds(self.ours, [b"\0"], [connection.fileno()])
            return

        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        inner, passed = socket.socketpair()
        with passed:
            socket.send_fds(self.ours, [b"\0"], [passed.fileno()])
        for source, target, tap in [(connection.dup(), inner.dup(), self.tap), (inner, connection.dup(), bytes)]:
            threading.Thread(target=copy, args=(source, target, tap), daemon=True).start()


def copy(source: socket.socket, target: socket.socket, tap: Tap) -> None:
    with source, target:
        with contextlib.suppress(OSError):
            while (data := source.recv(1 << 20)) and (data := tap(data)):
                target.sendall(data)
        for end in source, target:
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
