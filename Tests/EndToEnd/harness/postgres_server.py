"""A private PostgreSQL server on a loopback port, for tests and benchmarks.

    with PostgresServer() as server:
        server.execute("CREATE TABLE sales (id bigint)")
        run_job(server.url)

PostgreSQL refuses to run as root, so under root the server runs as `nobody`. The server stops when this process ends.
"""
import atexit
import glob
import os
import pwd
import shutil
import signal
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Any

import psycopg
from harness.ports import free_port


def program(name: str) -> str:
    """The path of a PostgreSQL program, such as `psql`, in the newest installed version."""
    found = sorted(glob.glob(f"/usr/lib/postgresql/*/bin/{name}"), key=lambda path: float(Path(path).parts[4]))
    if not found:
        raise RuntimeError(f"PostgreSQL's {name} is not installed; run `make deps`")
    return found[-1]


class PostgresServer:
    """A running server with the superuser `millrace` and the database `postgres`.

    password: required from every client; without it, the server trusts all loopback clients.
    tls: accept only TLS connections. `certificate` is self-signed and valid for 127.0.0.1, not for `localhost`.
    settings: lines of postgresql.conf.
    port: for a test with its own network. The default is a free port.
    """

    USER = "millrace"

    def __init__(self, password: str | None = None, tls: bool = False, settings: dict[str, str] | None = None,
                 port: int | None = None) -> None:
        self.password, self.port = password, port or free_port()
        self.url = f"postgresql://{self.USER}@127.0.0.1:{self.port}/postgres"
        # The caller's directory may be closed to the server's user.
        self.directory = Path(tempfile.mkdtemp(prefix="millrace-postgres-"))
        self.data, self.certificate = self.directory / "data", self.directory / "server.crt"
        self.process: subprocess.Popen[bytes] | None = None
        self._owner = pwd.getpwnam("nobody") if os.geteuid() == 0 else None
        atexit.register(self.close)
        self.give(self.directory)
        self._initialize(tls, settings or {})
        self.start()

    def __enter__(self) -> "PostgresServer":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def give(self, path: Path) -> None:
        """Make the server's user the owner of a file or directory."""
        if self._owner:
            os.chown(path, self._owner.pw_uid, self._owner.pw_gid)

    def _as_owner(self, *command: str | Path) -> list[str]:
        user = [f"--reuid={self._owner.pw_uid}", f"--regid={self._owner.pw_gid}", "--clear-groups"] if self._owner else []
        return ["setpriv", *user, "--pdeathsig", "QUIT", *map(str, command)]

    def _run(self, *command: str | Path) -> None:
        result = subprocess.run(self._as_owner(*command), cwd=self.directory, capture_output=True, text=True, timeout=120,
                                check=False)
        if result.returncode:
            raise RuntimeError(f"{command[0]} exited with code {result.returncode}: {result.stderr}")

    def _initialize(self, tls: bool, settings: dict[str, str]) -> None:
        password_file = self.directory / "password"
        password_file.write_text(self.password or "unused", encoding="utf-8")
        self.give(password_file)
        self._run(program("initdb"), "-D", self.data, "-U", self.USER, "-E", "UTF8", "--no-locale", "--no-sync", "-A", "trust",
                  f"--pwfile={password_file}")
        password_file.unlink()
        all_settings = {"listen_addresses": "127.0.0.1", "port": str(self.port), "unix_socket_directories": "", **settings}
        if tls:
            key = self.directory / "server.key"
            self._run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes",
                      "-days", "2", "-subj", "/CN=test server", "-addext", "subjectAltName=IP:127.0.0.1",
                      "-keyout", key, "-out", self.certificate)
            key.chmod(0o600)
            # Jobs read the certificate as other users.
            self.directory.chmod(0o711)
            all_settings |= {"ssl": "on", "ssl_cert_file": str(self.certificate), "ssl_key_file": str(key)}
        with (self.data / "postgresql.conf").open("a", encoding="utf-8") as file:
            file.writelines(f"{name} = '{value}'\n" for name, value in all_settings.items())
        method = "scram-sha-256" if self.password else "trust"
        (self.data / "pg_hba.conf").write_text(f"{'hostssl' if tls else 'host'} all all 127.0.0.1/32 {method}\n")

    def start(self, timeout: float = 60) -> None:
        """Start the server and wait until it accepts connections."""
        deadline = time.monotonic() + timeout
        while time.monotonic() < deadline:
            # After a crash, the server does not start until all of its old processes have exited.
            if self.process is None or self.process.poll() is not None:
                with (self.directory / "log").open("ab") as log:
                    self.process = subprocess.Popen(self._as_owner(program("postgres"), "-D", self.data), cwd=self.directory,
                                                    stdin=subprocess.DEVNULL, stdout=log, stderr=log)
            try:
                return self.connect().close()
            except psycopg.OperationalError:
                time.sleep(0.05)
        raise RuntimeError(f"PostgreSQL did not start within {timeout} s:\n{self.log()[-2000:]}")

    def stop(self, crash: bool = False) -> None:
        """Disconnect all clients and stop. With `crash` there is no checkpoint, so the next start replays the WAL."""
        if self.process:
            self.process.send_signal(signal.SIGQUIT if crash else signal.SIGINT)
            self.process.wait(60)
            self.process = None

    def close(self) -> None:
        """Stop the server and delete its files."""
        self.stop(crash=True)
        shutil.rmtree(self.directory, ignore_errors=True)

    def connect(self) -> psycopg.Connection[Any]:
        """A new connection in autocommit mode."""
        return psycopg.connect(self.url, password=self.password, autocommit=True, connect_timeout=10)

    def execute(self, statement: Any, parameters: Any = None) -> list[tuple[Any, ...]]:
        """Run SQL on a new connection, and return its rows."""
        with self.connect() as connection:
            cursor = connection.execute(statement, parameters)
            return [] if cursor.description is None else cursor.fetchall()

    def log(self) -> str:
        return (self.directory / "log").read_text(encoding="utf-8", errors="replace")
