"""A loopback server for a test's own handler."""
import contextlib
import socket
import threading


def serve(handle):
    """Calls `handle` with each connection to a new port, and returns the port."""
    listener = socket.create_server(("127.0.0.1", 0))

    def run(connection):
        with contextlib.suppress(OSError), connection:
            handle(connection)

    def accept():
        while True:
            threading.Thread(target=run, args=(listener.accept()[0],), daemon=True).start()

    threading.Thread(target=accept, daemon=True).start()
    return listener.getsockname()[1]
