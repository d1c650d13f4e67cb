"""Generate CSV files of sales with consecutive IDs, and check that a result has each sale once."""
import random
import sys
from dataclasses import dataclass
from functools import cache
from pathlib import Path

HEADER = b"id,customer,cents,note\n"
# Files repeat a block of rows under new IDs, so that gigabytes take seconds. An ID is the block's number and five digits.
BLOCK_ROWS = 100_000
FIRST_ID = 1000 * BLOCK_ROWS
NOTES = ("", "", "paid by card", "gift", '"returned, then resold"', "collected in store")


@cache
def block() -> list[bytes]:
    """Return the rows of a block, with "@" in place of its number."""
    generator = random.Random(1)
    return [f"@{row:05},customer-{generator.randrange(20_000)},{generator.randrange(100_000)},{generator.choice(NOTES)}\n"
            .encode() for row in range(BLOCK_ROWS)]


def rows_in(mib: int) -> int:
    """Return about how many rows make a file of this size."""
    block_bytes = len(b"".join(block()).replace(b"@", b"%d" % (FIRST_ID // BLOCK_ROWS)))
    return (mib << 20) * BLOCK_ROWS // block_bytes


def write_file(path: Path, ids: range) -> None:
    with path.open("wb") as file:
        file.write(HEADER)
        start = ids.start
        while start < ids.stop:
            number, row = divmod(start, BLOCK_ROWS)
            rows = block()[row:row + ids.stop - start]
            file.write(b"".join(rows).replace(b"@", b"%d" % number))
            start += len(rows)


@dataclass(frozen=True)
class Sales:
    """A directory of CSV files."""

    directory: Path
    rows: int

    def check(self, system: str, count: int, id_sum: int | None) -> None:
        expected = self.rows * FIRST_ID + self.rows * (self.rows - 1) // 2
        if (count, id_sum) != (self.rows, expected):
            sys.exit(f"connectors: {system} wrote {count} rows whose IDs sum to {id_sum}; expected {self.rows} and {expected}")


def generate(rows: int, rows_per_file: int, directory: Path) -> Sales:
    directory.mkdir(parents=True)
    ids = range(FIRST_ID, FIRST_ID + rows)
    for index, start in enumerate(range(0, rows, rows_per_file)):
        write_file(directory / f"sales-{index:07}.csv", ids[start:start + rows_per_file])
    return Sales(directory, rows)
