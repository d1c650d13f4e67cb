"""Run FilesToDatabase through faults, and require every row exactly once after each of them.

    kill-POINT, freeze-POINT   Kill or freeze the job at a point of a database transaction, and start a second process.
                               POINT is `rows`, `commit` (before it) or `committed` (before the job knows of it).
    broker                     Kill a broker.
    restart                    Crash PostgreSQL, or hold SQLite's write lock beyond the busy timeout.
    full                       Fill the disk of the tables, which is a tmpfs in this script's mount namespace.
"""
import argparse
import atexit
import contextlib
import os
import random
import signal
import socket
import sqlite3
import subprocess
import sys
import threading
import time
from pathlib import Path

from harness.cluster import Cluster
from database_jobs import TABLES, Sales, wait
from harness.postgres_server import PostgresServer

STEPS = [f"{action}-{point}" for action in ("kill", "freeze") for point in ("rows", "commit", "committed")]
STEPS += ["broker", "restart", "full"]


class Postgres:
    """A server behind a proxy, which freezes the job when it sends a chosen message."""

    FULL = "53100"

    def __init__(self, _):
        self.server, self.listener = PostgresServer(), socket.create_server(("127.0.0.1", 0))
        self.execute, self.disk = self.server.execute, self.server.directory / "disk"
        self.url = self.server.url.replace(f":{self.server.port}/", f":{self.listener.getsockname()[1]}/")
        self.traps, self.frozen, self.resumed = [], threading.Event(), threading.Event()
        threading.Thread(target=self.accept, daemon=True).start()

    def create_tables(self):
        self.server.give(self.disk)
        self.execute(f"CREATE TABLESPACE small LOCATION '{self.disk}'")
        self.execute("SET default_tablespace = small;" + ";".join(TABLES))

    def accept(self):
        while True:
            client = self.listener.accept()[0]
            try:
                server = socket.create_connection(("127.0.0.1", self.server.port))
            except OSError:
                client.close()
                continue
            for ends in ((client, server, True), (server, client, False)):
                threading.Thread(target=self.forward, args=ends, daemon=True).start()

    def forward(self, source, target, is_request):
        source.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with contextlib.suppress(OSError), source:
            while data := source.recv(1 << 16):
                for pattern, in_request, process in list(self.traps):
                    if in_request == is_request and pattern in data:
                        self.traps.clear()
                        process.send_signal(signal.SIGSTOP)
                        self.frozen.set()
                        self.resumed.wait()
                target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)

    def freeze_at(self, point, process, add_file):
        """The message is held back until `resume`. For `rows` it is CopyDone, so the server stays inside COPY."""
        pattern = b"c\0\0\0\4" if point == "rows" else b"COMMIT\0"
        self.frozen.clear()
        self.resumed.clear()
        self.traps.append((pattern, point != "committed", process))
        add_file()
        wait(f"the point '{point}'", self.frozen.is_set)

    def resume(self):
        self.resumed.set()

    def wait_for_takeover(self, scenario):
        scenario.sales.wait_until_stored(self.execute)

    def restart(self, scenario):
        self.freeze_at("commit", scenario.process, scenario.sales.add_file)
        self.server.stop(crash=True)
        self.resume()
        scenario.process.send_signal(signal.SIGCONT)
        scenario.wait_for_log("cannot connect")
        self.server.start()


class SQLite:
    FULL = "check the disk"

    def __init__(self, directory):
        self.disk = directory / "disk"
        self.url, self.is_frozen_with_lock = f"sqlite:{self.disk}/shop.db", False

    def connect(self, timeout=30):
        return contextlib.closing(sqlite3.connect(self.disk / "shop.db", timeout=timeout, isolation_level=None))

    def execute(self, statement):
        with self.connect() as connection:
            return connection.execute(statement).fetchall()

    def create_tables(self):
        for statement in ["PRAGMA journal_mode = WAL", *TABLES]:
            self.execute(statement)

    def is_locked(self):
        with self.connect(timeout=0) as connection:
            try:
                connection.execute("BEGIN IMMEDIATE")
            except sqlite3.OperationalError:
                return True
        return False

    def freeze_at(self, point, process, add_file):
        """Freeze while the job has the write lock, or as soon as a commit is visible (`committed`) or has begun (`commit`)."""
        def progress():
            if point == "commit":
                return (self.disk / "shop.db-wal").stat().st_mtime_ns
            return self.execute("SELECT sum(next_offset) FROM millrace_offsets")

        for _ in range(30):
            before, deadline = progress(), time.monotonic() + 3
            add_file(3000)
            while time.monotonic() < deadline:
                if self.is_locked() if point == "rows" else progress() != before:
                    process.send_signal(signal.SIGSTOP)
                    os.waitpid(process.pid, os.WUNTRACED)
                    self.is_frozen_with_lock = self.is_locked()
                    if self.is_frozen_with_lock or point != "rows":
                        return
                    process.send_signal(signal.SIGCONT)
                time.sleep(0.001)
        raise AssertionError(f"the job never reached the point '{point}'")

    def resume(self):
        pass

    def wait_for_takeover(self, scenario):
        if self.is_frozen_with_lock:
            scenario.wait_for_log("holds the write lock")
        else:
            scenario.sales.wait_until_stored(self.execute)

    def restart(self, scenario):
        with self.connect() as connection:
            connection.execute("BEGIN IMMEDIATE")
            scenario.sales.add_file()
            scenario.wait_for_log("holds the write lock")


class Scenario:
    def __init__(self, options):
        self.options, self.chance, self.log = options, random.Random(options.seed), options.dir / "job.log"
        self.cluster = Cluster(options.millrace, str(options.dir / "cluster"), 3)
        self.database = {"postgres": Postgres, "sqlite": SQLite}[options.database](options.dir)
        self.database.disk.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=32m,mode=700", "tmpfs", self.database.disk], check=True)
        atexit.register(subprocess.run, ["umount", "--lazy", self.database.disk], check=False)
        self.database.create_tables()
        self.sales, self.log_start = Sales(options.dir / "input", options.seed), 0
        self.process = self.start()

    def start(self):
        command = [self.options.jobs_dir / "FilesToDatabase", "-b", self.cluster.bootstrap, "--name", "load", "--lanes", "2",
                   "--param", f"directory={self.sales.directory}", "--param", f"database={self.database.url}"]
        with self.log.open("ab") as log:
            return subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *command], stdout=log, stderr=log)

    def wait_for_log(self, text):
        wait(f"'{text}' in the job's log", lambda: text.encode() in self.log.read_bytes()[self.log_start:])

    def kill(self, point):
        self.database.freeze_at(point, self.process, self.sales.add_file)
        self.process.kill()
        self.process.wait()
        self.database.resume()
        self.process = self.start()

    def freeze(self, point):
        self.database.freeze_at(point, self.process, self.sales.add_file)
        frozen, self.process = self.process, self.start()
        self.sales.add_file()
        self.database.wait_for_takeover(self)
        self.database.resume()
        frozen.send_signal(signal.SIGCONT)
        self.sales.add_file()
        self.sales.wait_until_stored(self.database.execute)
        frozen.terminate()
        frozen.wait(90)

    def broker(self):
        victim = self.chance.choice(self.cluster.ids)
        self.database.freeze_at("rows", self.process, self.sales.add_file)
        self.cluster.local("kill", victim)
        self.database.resume()
        self.process.send_signal(signal.SIGCONT)
        self.sales.add_file()
        self.sales.wait_until_stored(self.database.execute)
        self.cluster.local("start", victim)

    def restart(self):
        self.database.restart(self)

    def full(self):
        # An earlier checkpoint or rollback may have left space to reuse.
        self.database.execute("VACUUM FULL sales" if self.options.database == "postgres" else "PRAGMA wal_checkpoint(TRUNCATE)")
        filler = self.database.disk / "filler"
        with contextlib.suppress(OSError):
            filler.write_bytes(bytes(32 << 20))
        self.sales.add_file(5000)
        self.wait_for_log(self.database.FULL)
        filler.unlink()

    def run(self):
        started = time.monotonic()
        self.sales.add_file()
        self.sales.wait_until_stored(self.database.execute)
        for step in self.options.steps or self.chance.sample(STEPS, len(STEPS)):
            self.log_start = self.log.stat().st_size
            action, *point = step.split("-")
            getattr(self, action)(*point)
            self.sales.add_file()
            self.sales.wait_until_stored(self.database.execute)
            print(f"{time.monotonic() - started:.0f} s: {step}", flush=True)
        self.process.terminate()
        assert self.process.wait(90) == 0, "the job did not stop cleanly"
        self.sales.wait_until_stored(self.database.execute)
        self.sales.check_dead_letters(self.cluster, "load")
        print(f"{len(self.sales.rows)} rows: ok")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--millrace", required=True)
    parser.add_argument("--dir", type=Path, required=True)
    parser.add_argument("--jobs-dir", type=Path, help="the directory of the executables (default: that of --millrace)")
    parser.add_argument("--database", choices=["postgres", "sqlite"], required=True)
    parser.add_argument("--steps", nargs="+", choices=STEPS, help="default: all, in random order")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--in-namespace", action="store_true", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if not options.in_namespace:
        user = [] if os.geteuid() == 0 else ["--map-current-user", "--keep-caps"]
        os.execvp("unshare", ["unshare", "--mount", *user, sys.executable, *sys.argv, "--in-namespace"])
    options.jobs_dir = options.jobs_dir or Path(options.millrace).parent
    scenario = Scenario(options)
    try:
        scenario.run()
    except AssertionError as error:
        for words in ("group describe load --members -o wide", "group describe load", "transaction list"):
            subprocess.run([options.millrace, *words.split(), "-b", scenario.cluster.bootstrap], check=False, timeout=60)
        stored = scenario.database.execute("SELECT count(*) FROM sales")[0][0]
        raise SystemExit(f"seed {options.seed}: {error}\n{stored} of {len(scenario.sales.rows) - scenario.sales.files} rows are "
                         f"stored\n{scenario.log.read_text()[-3000:]}\n{scenario.cluster.logs(8)}") from error


if __name__ == "__main__":
    main()
