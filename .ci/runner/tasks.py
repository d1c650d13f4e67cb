"""A task is one process: a preparation step, or a group of tests."""
import re
import sys
from collections.abc import Callable
from dataclasses import dataclass, field
from enum import Enum
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
LOGS = ROOT / ".build/test-logs"
TIMES = ROOT / "Tests/times.tsv"
# The most CPU seconds that the tests of a tier may have in TIMES.
CPU_BUDGETS = {"core": 1800, "slow": 5000}


class Lane(Enum):
    STEP = "starts as soon as the tasks that it needs have passed"
    SHARED = "takes one of the slots"
    BACKGROUND = "uses the CPU time that the others leave, one task at a time"
    CORE = "has a core to itself, before the tests that share slots start"
    ALONE = "runs when no other task does"


@dataclass(frozen=True)
class Cost:
    """Seconds of wall time and of CPU time, and the test's tier. The default applies to a test that has no recorded cost."""

    wall: float = 40
    cpu: float = 20
    tier: str = "area"


@dataclass(eq=False)
class Task:
    name: str
    command: list[str]
    lane: Lane
    needs: tuple[str, ...] = ()
    environment: dict[str, str] = field(default_factory=dict)
    # For a test: "core", "area", "slow" or "soak".
    tier: str = ""
    # Standard error goes to the runner's output instead of the log.
    shows_progress: bool = False
    # An installation stops itself at a safe point, so its processes are never killed.
    installs: bool = False
    # Returns the tasks that become known when this one has passed.
    then: Callable[[], list["Task"]] = list
    expected: Cost = Cost()

    @property
    def is_test(self) -> bool:
        """A test writes `report`, and its failure does not stop the run."""
        return bool(self.tier)

    @property
    def log(self) -> Path:
        return LOGS / (re.sub(r"[^\w.-]+", "_", self.name) + ".txt")

    @property
    def report(self) -> Path:
        return self.log.with_suffix(".xml")

    def supervised_command(self) -> list[str]:
        if self.installs:
            return self.command
        options = ["--low-priority"] if self.lane is Lane.BACKGROUND else []
        options += ["--own-network", "--timeout", str(3600 + int(self.environment.get("SOAK_SECONDS", 0)))] * self.is_test
        return [sys.executable, "-IS", str(ROOT / "Tests/EndToEnd/harness/supervise.py"), *options, *self.command]


def read_costs() -> dict[str, Cost]:
    rows = [line.split("\t") for line in TIMES.read_text().splitlines() if not line.startswith("#")]
    return {name: Cost(float(wall), float(cpu), tier) for wall, cpu, tier, name in rows}


def cpu_of(tier: str, costs: dict[str, Cost]) -> float:
    return sum(cost.cpu for cost in costs.values() if cost.tier == tier)


def write_costs(path: Path, costs: dict[str, Cost]) -> None:
    rows = [f"{cost.wall:.0f}\t{cost.cpu:.1f}\t{cost.tier}\t{name}\n" for name, cost in sorted(costs.items())]
    path.write_text("# Wall seconds, CPU seconds, tier and name of each test. RECORD=1 updates them.\n"
                    + "".join(rows))
