"""Print two sets of figures side by side."""
import math
from collections.abc import Callable, Sequence

from Benchmarks.common.targets import print_columns

# The values of each measure, such as "CPU (cores)", by subject, such as "nodes".
Figures = dict[str, dict[str, float]]

CPU = "CPU (cores)"
MEMORY = "Memory (MiB of PSS)"


def ratio(before: float, after: float) -> float:
    if before > 0:
        return after / before

    return math.inf if after > 0 else 1


def number(value: float) -> str:
    return f"{value:,.{4 if 0 < value < 1 else 1}f}"


def print_figures(figures: Figures) -> None:
    for measure, values in figures.items():
        print()
        print_columns([[measure, ""], *([f"  {subject}", number(value)] for subject, value in values.items())])


def print_comparison(titles: Sequence[str], before: Figures, after: Figures,
                     verdict: Callable[[str, float], str] | None = None) -> list[str]:
    """Return the verdicts of all rows. A subject that one side lacks counts as 0 there."""
    table: list[list[str]] = []
    for measure in after:
        table += [[""] * 5, [measure, *titles, "Ratio", ""]]

        for subject in before[measure] | after[measure]:
            old = before[measure].get(subject, 0)
            new = after[measure].get(subject, 0)
            factor = ratio(old, new)
            table.append([f"  {subject}", number(old), number(new), f"{factor:.2f}", verdict(subject, factor) if verdict else ""])

    print_columns(table)
    return [row[-1] for row in table if row[-1]]
