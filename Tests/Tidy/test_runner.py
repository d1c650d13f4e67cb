"""The runner behind `make test`."""
import subprocess
import sys

import pytest
from source_tree import ROOT

sys.path.insert(0, str(ROOT / ".ci"))
from runner import tasks  # noqa: E402
from runner.scheduler import Scheduler  # noqa: E402
from runner.tasks import Lane, Task  # noqa: E402


def test_a_failed_step_stops_other_steps_but_waits_for_an_installation(tmp_path, monkeypatch):
    monkeypatch.setattr(tasks, "LOGS", tmp_path)

    def step(name, script, **options):
        return Task(name, ["bash", "-ec", f"cd {tmp_path}; {script}"], Lane.STEP, **options)

    # The installation's command ends only after the runner has stopped the build.
    command = "touch installing; until [ -e building ]; do sleep 0.02; done; flock built touch installed"
    steps = [step("install", f"trap 'exit 143' TERM; sh -c '{command}'; touch continued", installs=True),
             step("build", "flock built sh -c 'touch building; sleep 600'"),
             step("lint", "until [ -e installing ] && [ -e building ]; do sleep 0.02; done; exit 1")]
    Scheduler(steps, 1, lambda task, status, cost: status == 0).run()
    assert (tmp_path / "installed").exists()
    assert not (tmp_path / "continued").exists()


@pytest.mark.parametrize(("measured", "count"), [(50, 5), (130, 5), (200, 3), (1000, 2)])
def test_a_slow_machine_runs_fewer_tests_at_once(measured, count):
    task = Task("test", [], Lane.SHARED, tier="area", expected=tasks.Cost(wall=100, cpu=33))
    scheduler = Scheduler([], 5, None, cores=2)
    scheduler.recent.append((measured, 100))

    while scheduler.may_start(task):
        scheduler.running[len(scheduler.running)] = (task, 0, None)
    assert len(scheduler.running) == count


@pytest.mark.parametrize(("clusters", "seconds"), [(3, 100), (0, 400)])
def test_a_soak_gives_each_computing_loop_a_core(clusters, seconds):
    loops = [Task("loop", [], Lane.CORE, tier="soak") for _ in range(6)]
    others = [Task("cluster", [], Lane.SHARED, tier="soak") for _ in range(clusters)]
    scheduler = Scheduler(others + loops[1:], 4, None, soak_seconds=1200, cores=2)
    assert scheduler.soak_share(loops[0]) in (seconds - 1, seconds)

    scheduler.pending.append(loops[0])
    for task in others + loops:
        if scheduler.may_start(task):
            scheduler.pending.remove(task)
            scheduler.running[len(scheduler.running)] = (task, 0, None)
    assert [task for task, _, _ in scheduler.running.values()] == loops[:2]

    scheduler.pending, scheduler.running = others, {}
    assert all(map(scheduler.may_start, others))


@pytest.mark.parametrize("tier", tasks.CPU_BUDGETS)
def test_recorded_cpu_time_is_within_the_budget(tier):
    total = tasks.cpu_of(tier, tasks.read_costs())
    assert 0 < total <= tasks.CPU_BUDGETS[tier], "make the tests cheaper, and record them again"


def test_a_build_keeps_its_errors_and_status_without_a_terminal(tmp_path):
    compiler = tmp_path / "swift"
    compiler.write_text('#!/bin/sh\necho "[1/9] Compiling A a.swift"; printf "error: $MILLRACE_QUICK $*"; exit 7\n')
    compiler.chmod(0o755)

    def build(*arguments):
        variables = {"PATH": f"{tmp_path}:/usr/bin:/bin", "MILLRACE_QUICK": "1"}
        result = subprocess.run([ROOT / ".ci/build", *arguments], env=variables, capture_output=True, text=True)
        return result.returncode, result.stdout

    assert build("--quick") == (7, "error: 1 build -c release --scratch-path .build/quick")
    assert build("-c", "release") == (7, "error:  build -c release")
