"""Reads the JUnit reports of tasks, and prints the progress and the summary of a run."""
import time
from dataclasses import dataclass, field
from xml.etree import ElementTree

from .ledger import Entry, Ledger
from .tasks import ROOT, Cost, Task


def main_lines(message: str) -> list[str]:
    """Return the first and last lines of a failure, without the logs of servers and clients."""
    lines = [line[:240] for line in message.splitlines() if line.strip() and not line.startswith(("{", "%", "--- "))]
    return lines if len(lines) <= 7 else [*lines[:3], *lines[-4:]]


def case_name(task: Task, case: ElementTree.Element) -> str:
    """For an end-to-end test, the name that `make e2e F=` accepts."""
    file, extension, _ = task.name.partition(".py")
    return f"{file}.py::{case.get('name')}" if extension else f"{case.get('classname')}/{case.get('name')}"


@dataclass
class Results:
    skips_fail: bool
    ledger: Ledger | None = None
    start: float = field(default_factory=time.monotonic)
    passed: int = 0
    failures: list[str] = field(default_factory=list)
    causes: dict[str, list[str]] = field(default_factory=dict)
    skips: list[str] = field(default_factory=list)
    seconds: dict[str, float] = field(default_factory=dict)
    costs: dict[str, Cost] = field(default_factory=dict)

    def read_report(self, task: Task) -> int:
        """Record the tests of a task and return their number. A crashed task has no complete report."""
        try:
            cases = list(ElementTree.parse(task.report).iter("testcase"))
        except (OSError, ElementTree.ParseError):
            return 0
        for case in cases:
            name = case_name(task, case)
            self.seconds[name] = float(case.get("time", 0))
            if problems := case.findall("failure") + case.findall("error"):
                self.failures.append(name)
                self.causes[name] = main_lines(problems[0].get("message") or "")
            elif (skipped := case.find("skipped")) is None:
                self.passed += 1
            else:
                reason = skipped.get("message") or skipped.text
                (self.failures if self.skips_fail else self.skips).append(f"{name} was skipped: {reason}")
        return len(cases)

    def add(self, task: Task, status: int, cost: Cost) -> bool:
        """Record a task that has ended, and return whether it passed."""
        before = len(self.failures)
        has_no_tests = task.is_test and self.read_report(task) == 0
        if (status or has_no_tests) and len(self.failures) == before:
            self.failures.append(f"{task.name}: exit status {status}" + ", no test results" * has_no_tests)
        passed = len(self.failures) == before
        if passed and task.is_test:
            self.costs[task.name] = cost
        if self.ledger and (task.is_test or not passed):
            self.ledger.add(task.name, Entry(task.tier or "step", passed), task.log)
        minutes, seconds = divmod(int(time.monotonic() - self.start), 60)
        print(f"{minutes:3}:{seconds:02}  {'ok' if passed else 'FAILED':6} {task.name} ({cost.wall:.0f} s, CPU {cost.cpu:.0f} s)",
              flush=True)
        if not passed:
            lines = task.log.read_text(errors="replace").splitlines()
            # Swift Testing prints two lines for each test that passes.
            lines = [line[:2000] for line in lines if not line.startswith(("◇", "✔"))]
            print("\n".join([*lines[-120:], f"Full output: {task.log.relative_to(ROOT)}"]), flush=True)
        return passed

    def print_summary(self) -> None:
        print("\nSlowest tests:")
        for name in sorted(self.seconds, key=lambda name: -self.seconds[name])[:10]:
            print(f"{self.seconds[name]:6.0f} s  {name}")
        for line in self.skips:
            print(line)
        for failure in self.failures:
            print("\n    ".join([f"FAILED {failure}", *self.causes.get(failure, [])]))
        print(f"{self.passed} passed, {len(self.failures)} failed")
