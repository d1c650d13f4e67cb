"""Lists the pytest and Swift tests of one tier: "test", "slow" or "soak"."""
import functools
import json
import re
import subprocess
from dataclasses import dataclass
from pathlib import Path

from .tasks import LOGS, ROOT, Cost, Lane, Task

PYTEST = str(ROOT / ".venv/test/bin/pytest")
PACKAGE_TESTS = "Tests/Python"
# Swift tests get their tier from the start of their name. Another test starts each `childWith` test in a new process.
SWIFT_PREFIXES = {"slow": "slowCase", "soak": "soak"}
SWIFT_SKIPPED = r"[./](soak|slowCase|childWith)"
SWIFT_ALONE = "PaceTests"


@functools.cache
def divides_cases(target: str) -> bool:
    """Whether a Swift test target leaves some seeds of its ordinary tests to the slow tier."""
    return any("Cases.divided" in path.read_text() for path in (ROOT / "Tests" / target).rglob("*.swift"))


@dataclass
class Catalog:
    tier: str
    executables: Path
    costs: dict[str, Cost]

    def task(self, name: str, command: list[str], lane: Lane, needs: str) -> Task:
        environment = {"MILLRACE_BIN": str(self.executables), **({"SLOW_TESTS": "1"} if self.tier == "slow" else {})}
        environment["MILLRACE_STATE_DIR"] = str(ROOT / ".build/test-state" / re.sub(r"\W+", "_", name)[-200:])
        return Task(name, command, lane, (needs,), environment, is_test=True, expected=self.costs.get(name, Cost()))

    def pytest_tasks(self, needs: str) -> list[Task]:
        listing = LOGS / "tests.json"
        subprocess.run([PYTEST, "--collect-only", "-qq", f"--list-tests={listing}"], check=True, stdout=subprocess.PIPE)
        tasks = []
        for test, markers in json.loads(listing.read_text()).items():
            if next((tier for tier in SWIFT_PREFIXES if tier in markers), "test") != self.tier:
                continue
            # A build uses every core. At low priority, it would reach its timeout while it waits for the other tests.
            lane = Lane.ALONE if "alone" in markers or "compiles" in markers else Lane.SHARED
            task = self.task(test.removeprefix("Tests/EndToEnd/"), [PYTEST, "-q", "--tb=short", test], lane, needs)
            task.command.append(f"--junitxml={task.report}")
            tasks.append(task)
        return tasks

    def package_tasks(self) -> list[Task]:
        """The tests of the embedded Python package are one task, which needs no executable."""
        task = Task(PACKAGE_TESTS, [str(ROOT / ".venv/spark/bin/pytest"), "-q", "--tb=short", PACKAGE_TESTS], Lane.SHARED,
                    is_test=True, expected=self.costs.get(PACKAGE_TESTS, Cost()))
        task.command.append(f"--junitxml={task.report}")
        return [task]

    def swift_tasks(self, bundle: Path, needs: str) -> list[Task]:
        """In `make test`, a task is a target, or one suite of the tests that start nodes. Otherwise it is one test."""
        program = [str(bundle), "--testing-library", "swift-testing"]
        tests = subprocess.run([*program, "--list-tests"], check=True, stdout=subprocess.PIPE, text=True).stdout.split()
        selections: dict[str, list[str]] = {}
        for test in tests:
            target, suite = re.split(r"[./]", test)[:2]
            whole_target = ["--filter", rf"^{target}\.", "--skip", SWIFT_SKIPPED, "--skip", f"{SWIFT_ALONE}/"]
            if self.tier != "test":
                if re.search(rf"[./]{SWIFT_PREFIXES[self.tier]}", test):
                    name = test.partition("(")[0]
                    selections[name] = ["--filter", rf"^{re.escape(name)}\("]
                elif self.tier == "slow" and divides_cases(target):
                    selections[f"{target}/remaining"] = whole_target
            elif re.search(SWIFT_SKIPPED, test):
                continue
            elif target == "ExecutableTests" or suite.endswith(SWIFT_ALONE):
                selections[f"{target}.{suite}"] = ["--filter", rf"^{target}\.{suite}/", "--skip", SWIFT_SKIPPED]
            else:
                selections[target] = whole_target
        tasks = []
        for name, selection in selections.items():
            lane = Lane.ALONE if name.endswith(SWIFT_ALONE) else Lane.SHARED
            if self.tier == "soak" and not name.startswith("ExecutableTests"):
                lane = Lane.BACKGROUND  # a loop in one process, which would use a whole core
            task = self.task(name, [*program, "--no-parallel", *selection], lane, needs)
            task.command += ["--xunit-output", str(task.report)]
            tasks.append(task)
        return tasks


def part(tasks: list[Task], index: int, count: int) -> list[Task]:
    """Divide the tasks into `count` parts of about equal recorded time, and return part `index`, counted from 1."""
    parts: list[list[Task]] = [[] for _ in range(count)]
    for task in sorted(tasks, key=lambda task: (-task.expected.wall, task.name)):
        min(parts, key=lambda tasks: sum(each.expected.wall + 1 for each in tasks)).append(task)
    return parts[index - 1]
