"""Lists the tests with what they need, before anything is built."""
import json
import re
import subprocess
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from .areas import PACKAGE_TESTS, SWIFT_TARGETS, owner_of
from .tasks import LOGS, ROOT, Lane, Task

PYTEST = [str(ROOT / ".venv/test/bin/python"), "-m", "pytest"]
LISTING = LOGS / "tests.json"
COLLECT = [*PYTEST, "--collect-only", "-qq", f"--list-tests={LISTING}"]
# The first of these markers that a test has is its tier.
TIER_MARKERS = ("soak", "slow", "core")


@dataclass(frozen=True)
class PytestGroup:
    """The tests of one process: a single test, or those of one file and tier that share fixtures."""

    name: str
    tier: str
    command: list[str]
    lane: Lane = Lane.SHARED
    tools: frozenset[str] = frozenset()
    programs: frozenset[str] = frozenset()

    def matches(self, text: str) -> bool:
        return text in self.name or any(text in word for word in self.command if "::" in word)

    def task(self) -> Task:
        task = Task(self.name, [*self.command, "-q", "--tb=short"], self.lane, tier=self.tier)
        task.command.append(f"--junitxml={task.report}")
        return task


@dataclass(frozen=True)
class SwiftGroup:
    """The tests of one target and tier. Their names are known when the target is built."""

    name: str
    tier: str
    tools: frozenset[str] = frozenset()
    programs: frozenset[str] = frozenset()
    # The target's files, with a form feed between them.
    source: str = ""

    def matches(self, text: str) -> bool:
        """Whether the name of one of the tasks may contain the text."""
        declared = re.search(rf"\b(struct |class |func (?=soak|slowCase))\w*{re.escape(text)}", self.source)
        return text in self.name or owner_of(text) == self.name or bool(declared)

    @cached_property
    def divided_tests(self) -> set[str] | None:
        """The functions that call `Cases.divided`; None if a helper calls it, so that any test may have further cases."""
        files = [file.split("@Test") for file in self.source.split("\f")]
        if any("Cases.divided" in helpers for helpers, *_ in files):
            return None
        return {re.findall(r"func (\w+)", test)[0] for _, *tests in files for test in tests if "Cases.divided" in test}

    def has_further_cases(self, test: str) -> bool:
        return self.divided_tests is None or test.partition("(")[0].rpartition("/")[2] in self.divided_tests

    def task_name(self, test: str) -> str | None:
        """The task that runs a test of this target; None if the test is in another tier."""
        tier = swift_tier(test)
        if tier in ("core", "area") and self.tier == "slow" and self.has_further_cases(test):
            return f"{self.name}/remaining"
        if tier != self.tier:
            return None
        if tier not in ("core", "area"):
            return test.partition("(")[0]

        # The suites of these targets wait for nodes, or compute for minutes.
        name = test.partition("/")[0] if self.name in ("ExecutableTests", "SimulatorTests") else self.name
        return name if tier == "core" else f"{name}[area]"

    def tasks(self, program: list[str], tests: list[str]) -> list[Task]:
        filters: dict[str, list[str]] = {}
        for test in tests:
            if owner_of(test) == self.name and (name := self.task_name(test)):
                filters.setdefault(name, []).append(re.escape(test.removeprefix(self.name)))

        # A soak loop in one process uses a whole core. Beside a cluster, either would starve the other.
        lane = Lane.CORE if self.tier == "soak" and self.name != "ExecutableTests" else Lane.SHARED
        tasks = [Task(name, [*program, "--no-parallel", "--filter", f"^{self.name}({'|'.join(each)})"], lane, tier=self.tier)
                 for name, each in filters.items()]
        for task in tasks:
            task.command += ["--xunit-output", str(task.report)]
        return tasks


Group = PytestGroup | SwiftGroup


def swift_tier(test: str) -> str | None:
    """None for a test that another test starts in a new process."""
    rules = SWIFT_TARGETS[owner_of(test)]
    patterns = {None: ["[./]childWith"], "soak": ["[./]soak"], "slow": ["[./]slowCase"], "core": rules.core, "area": rules.area}
    return next((tier for tier, each in patterns.items() if any(re.search(pattern, test) for pattern in each)), "core")


def swift_groups() -> list[Group]:
    groups: list[Group] = []
    for target, rules in SWIFT_TARGETS.items():
        source = "\f".join(path.read_text() for path in (ROOT / "Tests" / target).rglob("*.swift"))
        has_tests = {"core": True, "area": rules.area, "soak": "func soak" in source,
                     "slow": "func slowCase" in source or "Cases.divided" in source}
        groups += [SwiftGroup(target, tier, frozenset(rules.tools if tier != "core" else []), frozenset(rules.programs), source)
                   for tier in has_tests if has_tests[tier]]
    return groups


def swift_tasks(groups: list[SwiftGroup], bundle: Path) -> list[Task]:
    program = [str(bundle), "--testing-library", "swift-testing"]
    tests = subprocess.run([*program, "--list-tests"], check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines()
    return [task for group in groups for task in group.tasks(program, tests)]


def pytest_groups(listing: Path = LISTING) -> list[Group]:
    """The groups of the tests that COLLECT has listed, and the tests of the embedded Python package."""
    tests = json.loads(listing.read_text())
    members: dict[tuple[str, str], list[str]] = {}
    for test, facts in tests.items():
        tier = next((marker for marker in TIER_MARKERS if marker in facts["markers"]), "area")
        name = f"{test.partition('::')[0]}[{tier}]" if facts["shares"] and tier != "soak" else test
        members.setdefault((name.removeprefix("Tests/EndToEnd/"), tier), []).append(test)

    groups: list[Group] = [PytestGroup(PACKAGE_TESTS, "core", [str(ROOT / ".venv/spark/bin/pytest"), PACKAGE_TESTS])]
    for (name, tier), ids in members.items():
        markers, tools, programs = (frozenset(word for test in ids for word in tests[test][key])
                                    for key in ("markers", "tools", "programs"))
        # A build uses every core. At low priority, it would reach its timeout while it waits for the other tests.
        lane = Lane.ALONE if markers & {"alone", "compiles"} else Lane.SHARED
        groups.append(PytestGroup(name, tier, [*PYTEST, *ids], lane, tools, programs))
    return groups
