"""Compare results with their targets in one table."""
from collections.abc import Sequence
from dataclasses import dataclass

from Benchmarks.common.paired import Spread


@dataclass(frozen=True)
class Row:
    """One measured figure and its target, both in `unit`."""

    line: int
    workload: str
    result: float | Spread
    target: float | None  # None for a comparison that has no target.
    unit: str
    baseline: str  # What the result is compared with, and its figure from the same run.
    at_least: bool = False  # Whether the target is a minimum instead of a maximum.

    def cells(self) -> list[str]:
        spread = self.result if isinstance(self.result, Spread) else Spread.of([self.result])
        cells = [str(self.line), self.workload, f"{spread} {self.unit}", self.baseline]
        if self.target is None:
            return [*cells, "none", ""]
        is_met = spread.median >= self.target if self.at_least else spread.median <= self.target
        bound = "at least" if self.at_least else "at most"
        return [*cells, f"{bound} {self.target:,.10g} {self.unit}", "met" if is_met else "MISSED"]


def print_table(rows: Sequence[Row]) -> None:
    table = [["Line", "Workload", "Result", "Baseline", "Target", "Status"]]
    table += [row.cells() for row in sorted(rows, key=lambda row: row.line)]
    print_columns(table)


def print_columns(table: Sequence[Sequence[str]]) -> None:
    widths = [max(map(len, column)) for column in zip(*table, strict=True)]
    for cells in table:
        print("  ".join(cell.ljust(width) for cell, width in zip(cells, widths, strict=True)).rstrip(), flush=True)
