"""Write a Parquet file to each store from PySpark, and with a plain bulk loop on the same library.

The rate is that of the best of two warm runs, by elapsed time. The memory is the peak of all processes of a program that writes
once. MongoDB and OpenSearch are skipped unless `.ci/deps servers` has installed them. The run fails if a store lacks rows.
"""
import contextlib
import itertools
import json
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from harness.ports import free_port
from stores.store_servers import MariaDB, MongoDB, OpenSearch

from Benchmarks.common.arguments import names, positive, suite_parser
from Benchmarks.common.paired import PAIRS, Spread
from Benchmarks.common.peers import Peer
from Benchmarks.common.processes import MILLRACE
from Benchmarks.common.targets import Row, print_table
from Benchmarks.stores import loops

PROGRAM = Path(__file__).with_name("program.py")
STORES = ["delta", "mysql", "mongodb", "opensearch"]
TABLE_NUMBERS = itertools.count()


def peak_memory(pid: int) -> float:
    """The sum of the peak resident MiB of a process and its descendants."""
    status = Path(f"/proc/{pid}/status").read_text(encoding="ascii")
    children = [child for path in Path(f"/proc/{pid}/task").glob("*/children") for child in path.read_text("ascii").split()]
    return int(status.split("VmHWM:")[1].split()[0]) / 1024 + sum(peak_memory(int(child)) for child in children)


class Store:
    """A store with its server, which Delta does not have."""

    def __init__(self, name: str, server: Any, work: Path) -> None:
        self.name, self.server, self.work = name, server, work

    def table(self) -> str:
        return f"orders{next(TABLE_NUMBERS)}" if self.server else str(self.work / f"orders{next(TABLE_NUMBERS)}")

    def check(self, table: str, rows: int) -> None:
        if (found := loops.count(self.name, self.server, table)) != rows:
            sys.exit(f"stores: {self.name} has {found} of {rows} rows")

    def program(self) -> Peer:
        command: list[str | Path] = [MILLRACE, "spark", "submit", "--python", sys.executable, "-b", f"127.0.0.1:{free_port()}",
                                     PROGRAM]
        return Peer("Millrace", sys.executable, self.name, 1, self.work, command)

    def write(self, peer: Peer, file: Path, rows: int) -> float:
        table, target = self.table(), self.work / "target.json"
        options = self.server.options(table) if self.server else {"format": "delta", "path": table}
        target.write_text(json.dumps(options), encoding="ascii")
        _, seconds = peer.run(file, target)
        self.check(table, rows)
        return seconds

    def write_plainly(self, file: Path, rows: int) -> float:
        table, started = self.table(), time.monotonic()
        loops.LOOPS[self.name](self.server, table, file)
        seconds = time.monotonic() - started
        self.check(table, rows)
        return seconds


@contextlib.contextmanager
def started(name: str, work: Path) -> Iterator[Store | None]:
    kind: Any = {"mysql": MariaDB, "mongodb": MongoDB, "opensearch": OpenSearch}.get(name)
    if kind is None:
        yield Store(name, None, work)
    elif reason := kind.missing():
        print(f"stores: skipping {name}, which {reason}", file=sys.stderr)
        yield None
    else:
        with kind("1g", optimizes=True) if name == "opensearch" else kind() as server:
            yield Store(name, server, work)


def measure(store: Store, files: dict[int, Path]) -> list[Row]:
    small, large = sorted(files)
    memory, own, plain = {}, [], []
    for rows in small, large:
        with store.program() as peer:
            peer.expect("ready")
            store.write(peer, files[rows], rows)
            memory[rows] = peak_memory(peer.process.pid)
            for _ in range(PAIRS if rows == large else 0):
                own.append(store.write(peer, files[rows], rows))
                plain.append(store.write_plainly(files[rows], rows))
    line, rate = STORES.index(store.name) + 1, large / Spread.of(own).median
    return [Row(line, store.name, rate, None, "rows/s", ""),
            Row(line, store.name, Spread.of_ratios(plain, own), 0.7, "x loop",
                f"loop: {large / Spread.of(plain).median:,.0f} rows/s", at_least=True),
            Row(line, f"{store.name}, {large:,} rows", memory[large], None, "MiB", f"{small:,} rows: {memory[small]:,.0f} MiB")]


def main() -> None:
    parser = suite_parser(__doc__)
    parser.add_argument("--only", type=names("store", STORES), default=STORES, metavar="NAME,...", help="run only these stores")
    parser.add_argument("--rows", type=positive, default=1_000_000, help="write this many rows, and a tenth (default: 1000000)")
    options, results = parser.parse_args(), []
    with tempfile.TemporaryDirectory(prefix="millrace-stores-") as directory:
        files = {rows: loops.generate(Path(directory), rows) for rows in (options.rows // 10, options.rows)}
        for name in options.only:
            with started(name, Path(directory)) as store:
                results += measure(store, files) if store else []
    print_table(results)


if __name__ == "__main__":
    main()
