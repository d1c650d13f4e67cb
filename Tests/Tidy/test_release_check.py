"""`make release-check` with the real runner, in a small project whose tests only record that they have run."""
import shutil
import subprocess

import pytest
from source_tree import ROOT

MAKEFILE = """
check:
\t@.ci/test --check --area $(AREA)
test-slow:
\t@.ci/test --slow
soak:
\t@.ci/test --soak $(MINUTES)
test-fresh:
\t@echo fresh$(STEPS)$(F) >> calls
"""
# Replaces the steps that build the product and list its tests.
PLAN = """
from .tasks import Lane, Task

TESTS = {"core": ["a", "b"], "area": ["c", "d"], "slow": ["e"], "soak": ["f"]}
REPORT = "<testsuite><testcase/></testsuite>"


class Plan:
    def __init__(self, selection, is_optimized, costs):
        self.selection, self.is_optimized = selection, is_optimized

    def first_steps(self, code_rules):
        tasks = [Task(name, [], Lane.ALONE, tier=tier) for tier in TESTS if tier in self.selection.tiers
                 for name in TESTS[tier] if name not in self.selection.omitted]
        for task in tasks:
            script = f"echo {task.name} >> calls; echo '{REPORT}' > {task.report}; [ ! -e {task.name} ] || . ./{task.name}"
            task.supervised_command = lambda script=script: ["sh", "-c", script]
        return tasks
"""
EVERYTHING = [*"abcdef", "fresh", "freshgit"]


class Project:
    def __init__(self, root):
        self.root = root
        shutil.copytree(ROOT / ".ci", root / ".ci")
        for name, text in {".ci/runner/plan.py": PLAN, "Makefile": MAKEFILE, "CHANGELOG.md": "## 1.0.0\n", "Tests/times.tsv": "",
                           "Tests/areas.toml": (ROOT / "Tests/areas.toml").read_text()}.items():
            self.write(name, text)

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def check(self, *options):
        """Return the tests that have run."""
        self.write("calls", "")
        command = ["sh", "-c", 'export CHECK=$$ F=narrow; exec .ci/release-check "$@"', "sh", *options]
        self.result = subprocess.run(command, cwd=self.root, capture_output=True, text=True, timeout=120)
        return (self.root / "calls").read_text().split()


@pytest.fixture
def project(tmp_path):
    return Project(tmp_path)


def test_it_continues_after_a_failure_and_repeats_only_that_and_the_core(project):
    project.write("c", "echo the cause; exit 1")
    assert project.check() == EVERYTHING
    assert project.result.returncode == 1
    assert "\nFAILED c\nFAILED make check AREA=all\nThe logs" in project.result.stdout
    assert (project.root / ".build/release-check/1.0.0/c.txt").read_text() == "the cause\n"

    project.write("c", "")
    assert (project.check(), project.result.returncode) == ([], 1)
    assert (project.check("--failed"), project.result.returncode) == ([*"abc"], 0)
    assert project.check("--restart") == EVERYTHING


def test_it_continues_after_an_interruption_and_starts_over_for_a_new_version(project):
    project.write("c", "kill $CHECK; exec sleep 600")
    assert (project.check(), project.result.returncode) == ([*"abc"], 1)

    project.write("c", "")
    assert project.check() == EVERYTHING[2:]
    assert project.result.stdout.endswith("1.0.0 has passed.\n")

    project.write("CHANGELOG.md", "## 1.1.0\n## 1.0.0\n")
    assert project.check() == EVERYTHING
