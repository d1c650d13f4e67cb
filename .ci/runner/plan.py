"""The steps that install and build what a selection of tests needs, and then start those tests."""
import os
import re
import shutil
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from .catalog import COLLECT, Group, PytestGroup, SwiftGroup, pytest_groups, swift_groups, swift_tasks
from .selection import Selection
from .tasks import ROOT, Cost, Lane, Task

EXECUTABLES = ROOT / ".build/test-executables"
PRODUCT = {"millrace", "millrace-sql", "millrace-registry"}
BUILD_PRODUCT = "build the product"


def programs_of(group: Group) -> set[str]:
    """A pytest test outside the core may run any program without declaring it."""
    if group.tier == "core" or isinstance(group, SwiftGroup):
        return set(group.programs)
    jobs = re.findall(r'job\("(?:Examples|Tests)/(\w+)"', (ROOT / "Package.swift").read_text())
    return {*jobs, "StateBench", "millrace-simulate", *group.programs}


@dataclass
class Plan:
    selection: Selection
    is_optimized: bool
    costs: dict[str, Cost]

    @property
    def directory(self) -> Path:
        return ROOT / (".build/release" if self.is_optimized else ".build/quick/release")

    def first_steps(self, code_rules: list[str] | None) -> list[Task]:
        """`code_rules` are the options of pytest for Tests/Tidy. None omits the static checks."""
        shutil.rmtree(EXECUTABLES, ignore_errors=True)
        EXECUTABLES.mkdir(parents=True)
        (EXECUTABLES / "Modules").symlink_to(self.directory / "Modules")

        libraries = Task("install the libraries", [".ci/deps", "build"], Lane.STEP, installs=True)
        steps = [libraries, self.build(BUILD_PRODUCT, PRODUCT, libraries.name)]

        installed = libraries
        if code_rules is not None:
            installed = Task("install the lint tools", [".ci/deps", "lint"], Lane.STEP, (libraries.name,), installs=True)
            rules = [".venv/lint/bin/pytest", "-q", "--tb=short", "Tests/Tidy", *code_rules]
            steps += [installed, Task("lint", [".ci/lint"], Lane.STEP, (installed.name,)),
                      Task("check the code rules", rules, Lane.STEP, (installed.name,))]

        tools = Task("install the test tools", [".ci/deps", "test"], Lane.STEP, (installed.name,), installs=True)
        return [*steps, tools, Task("list the tests", COLLECT, Lane.STEP, (tools.name,), then=self.later_steps)]

    def later_steps(self) -> list[Task]:
        groups = self.selection.apply(pytest_groups() + swift_groups())
        groups = [group for group in groups if isinstance(group, SwiftGroup) or group.name not in self.selection.omitted]
        python = [group for group in groups if isinstance(group, PytestGroup)]
        swift = [group for group in groups if isinstance(group, SwiftGroup)]

        steps = []
        if tools := sorted({tool for group in groups for tool in group.tools}):
            steps.append(Task(f"install {', '.join(tools)}", [".ci/deps", *tools], Lane.STEP, installs=True))
        steps.append(self.build("build the jobs", PRODUCT.union(*map(programs_of, python)), BUILD_PRODUCT))
        needs = tuple(step.name for step in steps)

        if swift:
            steps.append(self.swift_step(swift, needs))
        # A soak divides its time between all tests, so they start together.
        if "soak" in self.selection.tiers:
            needs = tuple(step.name for step in steps)
        return steps + [self.prepared(group.task(), needs) for group in python]

    def swift_step(self, groups: list[SwiftGroup], needs: tuple[str, ...]) -> Task:
        programs = {program for group in groups for program in group.programs}

        def tests() -> list[Task]:
            self.link(programs)
            tasks = swift_tasks(groups, self.directory / "millracePackageTests.xctest")
            return [self.prepared(task, needs) for task in tasks
                    if self.selection.text in task.name and task.name not in self.selection.omitted]

        step = self.build("build the Swift tests", programs | {group.name for group in groups}, needs[-1])
        step.command.append("--build-tests")
        step.lane, step.then = Lane.BACKGROUND, tests
        return step

    def build(self, name: str, targets: set[str], after: str) -> Task:
        command = ["nice", ".ci/build", *(["-c", "release"] if self.is_optimized else ["--quick"])]
        return Task(name, command, Lane.STEP, (after,), {"MILLRACE_ONLY": ",".join(sorted(targets))}, shows_progress=True,
                    then=lambda: self.link(targets))

    def link(self, programs: Iterable[str]) -> list[Task]:
        """Give the tests their own links, so that a later build cannot replace an executable under them."""
        for name in programs:
            if (self.directory / name).is_file() and not (EXECUTABLES / name).exists():
                os.link(self.directory / name, EXECUTABLES / name)
        return []

    def prepared(self, task: Task, needs: tuple[str, ...]) -> Task:
        state = ROOT / ".build/test-state" / re.sub(r"\W+", "_", task.name)[-200:]
        task.environment = {"MILLRACE_BIN": str(EXECUTABLES), "MILLRACE_BUILD": str(self.directory),
                            "MILLRACE_STATE_DIR": str(state)}
        if task.tier == "slow":
            task.environment["SLOW_TESTS"] = "1"
        task.needs, task.expected = needs, self.costs.get(task.name, Cost())
        return task
