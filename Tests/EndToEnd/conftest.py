"""Fixtures of the end-to-end tests. docs/contributing/development.md describes how to run them."""
import atexit
import functools
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest
from harness import ROOT, supervise

HERE = Path(__file__).parent
LAB = ROOT / "deploy/lab/lab"
PRIVATE_HOST = ["unshare", "--net", "--pid", "--mount-proc", "--fork", "--kill-child"]
PRIVATE_HOST += ["--map-root-user"] if os.geteuid() else []
# A command's timeout detects a hang. Beside other slow tests, a command may get only a seventh of a core.
SLOW_TIMEOUT_FACTOR = 3
# What `pytest.mark.needs` accepts: a description, and a command that succeeds if the machine has it.
CAPABILITIES = {
    "namespaces": ("permission to create namespaces", [*PRIVATE_HOST, "true"]),
    "mount": ("root, to mount a file system", ["unshare", "--mount", "mount", "-t", "tmpfs", "tmpfs", tempfile.gettempdir()]),
    "lab": ("root and cgroup2, to create the hosts of deploy/lab; run `deploy/lab/lab check`", [*PRIVATE_HOST, LAB, "check"]),
}


def pytest_addoption(parser):
    parser.addoption("--list-tests", metavar="FILE", help="write the collected tests and their markers as JSON")


def pytest_collection_modifyitems(config, items):
    if path := config.getoption("--list-tests"):
        Path(path).write_text(json.dumps({item.nodeid: [mark.name for mark in item.iter_markers()] for item in items}))
    elif not (config.option.keyword or config.option.markexpr or any("::" in argument for argument in config.args)):
        long = [item for item in items if item.get_closest_marker("slow") or item.get_closest_marker("soak")]
        config.hook.pytest_deselected(items=long)
        items[:] = [item for item in items if item not in long]


@functools.cache
def has(capability):
    return subprocess.run(CAPABILITIES[capability][1], capture_output=True).returncode == 0


def pytest_runtest_setup(item):
    for mark in item.iter_markers("needs"):
        if not has(mark.args[0]):
            pytest.skip(f"requires {CAPABILITIES[mark.args[0]][0]}")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item):
    """Keep the logs of a failed test."""
    report = yield
    if report.failed and (source := getattr(item, "funcargs", {}).get("directory")):
        kept = ROOT / ".build/test-logs" / re.sub(r"[^\w.-]+", "_", item.nodeid.removeprefix("Tests/EndToEnd/"))
        shutil.rmtree(kept, ignore_errors=True)
        for parent, _, names in os.walk(source.parent):
            for name in names:
                # Segments also end in .log.
                if re.search(r"(^|\.)log$", name) and not name[:20].isdigit():
                    target = kept / Path(parent).relative_to(source.parent) / name
                    target.parent.mkdir(parents=True, exist_ok=True)
                    shutil.copyfile(Path(parent, name), target)
        report.sections.append(("Logs", str(kept)))
    return report


@pytest.fixture(scope="session")
def millrace():
    """The executable under test. The other executables of its build are in the same directory."""
    path = Path(os.environ.get("MILLRACE_BIN") or ROOT / ".build/release").resolve() / "millrace"
    if not path.exists():
        pytest.exit(f"{path} does not exist; run `make build`, or name a directory of executables in BIN or MILLRACE_BIN", 1)
    return path


@pytest.fixture
def directory():
    """An empty directory with a short path, which other users can enter."""
    parent = Path(tempfile.mkdtemp(prefix="millrace-"))
    parent.chmod(0o755)
    (parent / "test").mkdir()
    yield parent / "test"
    shutil.rmtree(parent, ignore_errors=True)


@pytest.fixture(autouse=True)
def state_directory(monkeypatch):
    """The test's own directory for local copies of state and for spill files, which other users can write to."""
    path = Path(tempfile.mkdtemp(prefix="millrace-state-"))
    path.chmod(0o1777)
    monkeypatch.setenv("MILLRACE_STATE_DIR", str(path))
    yield path
    shutil.rmtree(path, ignore_errors=True)


@pytest.fixture(autouse=True)
def lab_cgroups(request):
    """A lab's processes and mounts end with its private host, however the test ends. Its empty cgroups would remain."""
    yield
    if any(mark.args == ("lab",) for mark in request.node.iter_markers("needs")):
        subprocess.run([LAB, "sweep"], check=True)


@pytest.fixture
def cluster(millrace, directory):
    """Start a local cluster, with the arguments of `Cluster`. It is stopped after the test."""
    from harness.cluster import Cluster  # most tests start a script instead, and save the time to import the clients

    started = []

    def start(nodes=1, **options):
        started.append(Cluster(str(millrace), str(directory / f"cluster-{len(started)}"), nodes, **options))
        return started[-1]

    yield start
    for each in started:
        atexit.unregister(each.end)
        each.end()


def excerpt(text):
    """The start and the end of a program's output, without librdkafka's lines about lost connections."""
    text = "\n".join(line for line in text.splitlines() if not line.startswith("%"))
    return text if len(text) < 6000 else f"{text[:3000]}\n…\n{text[-3000:]}"


@pytest.fixture
def run(request, directory):
    """Run a command and end what it leaves behind. Fail unless it exits with `status`; None accepts any."""

    def run(*command, timeout=120, status=0, env=(), cwd=None):
        if request.node.get_closest_marker("slow"):
            timeout *= SLOW_TIMEOUT_FACTOR
        supervised = [sys.executable, "-IS", supervise.__file__, "--timeout", timeout, *command]
        variables = {**os.environ, "PYTHONPATH": str(HERE), "XDG_STATE_HOME": str(directory.with_name("state")), **dict(env)}
        out, err = directory.with_name("stdout.log"), directory.with_name("stderr.log")
        with out.open("wb") as stdout, err.open("wb") as stderr:
            result = subprocess.run([*map(str, supervised)], stdin=subprocess.DEVNULL, stdout=stdout, stderr=stderr,
                                    env=variables, cwd=cwd or ROOT)
        result.stdout, result.stderr = (path.read_text(errors="replace") for path in (out, err))
        if result.returncode == supervise.TIMED_OUT or status not in (None, result.returncode):
            cause = f"timed out after {timeout} s" if result.returncode == supervise.TIMED_OUT else f"exit {result.returncode}"
            pytest.fail(f"{' '.join(map(str, command))}: {cause}\n{excerpt(result.stdout)}\n{excerpt(result.stderr)}", False)
        return result

    return run


@pytest.fixture
def script(request, millrace, directory, run):
    """Run a script from the test's directory in a Python environment of .venv.

    The script gets `--millrace` and an empty `--dir`, starts its own cluster, and prints `NAME: ok` at its end.
    `private_host` gives it its own network, mounts and process ids.
    """
    runs = iter(range(1_000_000))

    def script(name, *arguments, environment="clients", timeout=120, private_host=False):
        work = directory / str(next(runs))
        work.mkdir()
        result = run(*(PRIVATE_HOST if private_host else []), ROOT / f".venv/{environment}/bin/python",
                     request.path.with_name(name), "--millrace", millrace, "--dir", work, *arguments, timeout=timeout)
        assert ": ok" in result.stdout, excerpt(result.stdout + result.stderr)
        shutil.rmtree(work, ignore_errors=True)

    return script
