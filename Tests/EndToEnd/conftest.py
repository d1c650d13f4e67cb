"""Fixtures of the end-to-end tests. docs/contributing/testing.md describes how to run them."""
import atexit
import contextlib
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
from harness import ROOT, private_host, spark_session, supervise
from harness.private_host import PRIVATE_HOST

HERE = Path(__file__).parent
LAB = ROOT / "deploy/lab/lab"
# A command's timeout detects a hang. Beside other slow tests, a command may get only a seventh of a core.
# On the quick build, it needs several times the CPU time.
SLOW_TIMEOUT_FACTOR = 3
# Seconds for an ordinary test with its fixtures. `pytest.mark.timeout` overrides it.
TEST_TIMEOUT = 600
# The capabilities that `pytest.mark.needs` accepts: a description, and a command that succeeds if the machine has it.
CAPABILITIES = {
    "namespaces": ("permission to create namespaces", [*PRIVATE_HOST, "true"]),
    "mount": ("root, to mount a file system", ["unshare", "--mount", "mount", "-t", "tmpfs", "tmpfs", tempfile.gettempdir()]),
    "loop": ("root and a free loop device", ["losetup", "--find"]),
    "lab": ("root and cgroup2, to create the hosts of deploy/lab; run `deploy/lab/lab check`", [*PRIVATE_HOST, LAB, "check"]),
}
# It also accepts the sets of .ci/deps, and these values of MILLRACE_ONLY.
TOOLS = re.findall(r"(?m)^#   (\w+)  ", (ROOT / ".ci/deps").read_text())
PROGRAMS = ["products", "millrace-simulate", *re.findall(r'job\("\S+/(\w+)"', (ROOT / "Package.swift").read_text())]

# A failed assertion in a helper module also prints its values.
pytest.register_assert_rewrite(*(f"{path.parent.name}.{path.stem}" for path in HERE.glob("*/*.py")
                                 if f"{path.parent.name}.{path.stem}" not in sys.modules))


def pytest_addoption(parser, pluginmanager):
    pluginmanager.register(private_host)
    pluginmanager.register(spark_session)
    parser.addoption("--list-tests", metavar="FILE", help="write the collected tests and their markers as JSON")
    parser.addoption("--install", action="store_true", help="install the tools that the selected tests need")


def pytest_configure():
    # Only tests may make packages from the quick build.
    os.environ["MILLRACE_TEST_PACKAGE"] = "1"


def needs_of(item):
    return [name for mark in item.iter_markers("needs") for name in mark.args]


def tools_of(item):
    return [name for name in needs_of(item) if name in TOOLS]


def check_needs(item):
    if unknown := set(needs_of(item)) - {*CAPABILITIES, *TOOLS, *PROGRAMS}:
        raise pytest.UsageError(f"{item.nodeid} needs '{min(unknown)}'; name a capability, a set of .ci/deps or a job")
    if item.get_closest_marker("core") and not is_long(item) and tools_of(item):
        raise pytest.UsageError(f"{item.nodeid} needs {tools_of(item)[0]}, which the core does not install; remove `core`")


def is_long(item):
    return item.get_closest_marker("slow") or item.get_closest_marker("soak")


def describe(item):
    """What .ci/runner needs to know about a test."""
    return {"markers": [mark.name for mark in item.iter_markers()], "tools": tools_of(item),
            "programs": [name for name in needs_of(item) if name in PROGRAMS],
            "shares": "shared_directory" in item.fixturenames}


def pytest_itemcollected(item):
    if not is_long(item) and "script" not in item.fixturenames and not item.get_closest_marker("timeout"):
        item.add_marker(pytest.mark.timeout(TEST_TIMEOUT))


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config, items):
    for item in items:
        check_needs(item)

    if path := config.getoption("--list-tests"):
        Path(path).write_text(json.dumps({item.nodeid: describe(item) for item in items}))
    elif not (config.option.keyword or config.option.markexpr or any("::" in argument for argument in config.args)):
        long = [item for item in items if is_long(item)]
        config.hook.pytest_deselected(items=long)
        items[:] = [item for item in items if item not in long]

    if config.getoption("--install") and (tools := {tool for item in items for tool in tools_of(item)}):
        subprocess.run([ROOT / ".ci/deps", *sorted(tools)], check=True)


@functools.cache
def has(capability):
    return subprocess.run(CAPABILITIES[capability][1], capture_output=True).returncode == 0


def pytest_runtest_setup(item):
    for name in needs_of(item):
        if name in CAPABILITIES and not has(name):
            pytest.skip(f"requires {CAPABILITIES[name][0]}")


def copy_logs(source, kept):
    for parent, _, names in os.walk(source):
        for name in names:
            # Segments also end in .log.
            if re.search(r"(^|\.)log$", name) and not name[:20].isdigit():
                target = kept / Path(parent).relative_to(source) / name
                target.parent.mkdir(parents=True, exist_ok=True)
                with contextlib.suppress(FileNotFoundError):  # a running server deleted it
                    shutil.copyfile(Path(parent, name), target)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item):
    """Keep the logs of a failed test."""
    report = yield
    fixtures = getattr(item, "funcargs", None) or {}
    sources = [fixtures[name].parent for name in ("shared_directory", "directory") if name in fixtures]
    if report.failed and sources:
        kept = ROOT / ".build/test-logs" / re.sub(r"[^\w.-]+", "_", item.nodeid.removeprefix("Tests/EndToEnd/"))
        shutil.rmtree(kept, ignore_errors=True)
        for source in sources:
            copy_logs(source, kept)
        report.sections.append(("Logs", str(kept)))
    return report


@pytest.fixture(scope="session")
def millrace():
    """The executable under test. The other executables of its build are in the same directory."""
    path = Path(os.environ.get("MILLRACE_BIN") or ROOT / ".build/quick/release").resolve() / "millrace"
    if not path.exists():
        pytest.exit(f"{path} does not exist; run `make quick`, or name a directory of executables in BIN or MILLRACE_BIN", 1)
    return path


@contextlib.contextmanager
def temporary_directory(name):
    parent = Path(tempfile.mkdtemp(prefix="millrace-"))
    parent.chmod(0o755)
    (parent / name).mkdir()
    yield parent / name
    shutil.rmtree(parent, ignore_errors=True)


@contextlib.contextmanager
def private_state():
    """Give the processes that start meanwhile their own state directories."""
    path = Path(tempfile.mkdtemp(prefix="millrace-state-"))
    path.chmod(0o1777)
    with pytest.MonkeyPatch.context() as patch, temporary_directory("state") as home:
        patch.setenv("MILLRACE_STATE_DIR", str(path))
        patch.setenv("XDG_STATE_HOME", str(home))
        yield path
    shutil.rmtree(path, ignore_errors=True)


@pytest.fixture
def directory():
    """An empty directory with a short path, which other users can enter."""
    with temporary_directory("test") as path:
        yield path


@pytest.fixture(scope="module")
def shared_directory():
    """Like `directory`, for the fixtures that the tests of one file share. Those tests run in one process."""
    with temporary_directory("all") as path, private_state():
        yield path


@pytest.fixture(autouse=True)
def state_directory():
    """The test's own directory for local copies of state and for spill files, which other users can write to."""
    with private_state() as path:
        yield path


@pytest.fixture(autouse=True)
def lab_cgroups(request):
    """A lab's processes and mounts end with its private host, however the test ends. Its empty cgroups would remain."""
    yield
    if "lab" in needs_of(request.node):
        subprocess.run([LAB, "sweep"], check=True)


def clusters(millrace, directory):
    from harness.cluster import Cluster  # tests without a cluster save the time to import the clients

    started = []

    def start(nodes=1, **options):
        started.append(Cluster(str(millrace), str(directory / f"cluster-{len(started)}"), nodes, **options))
        return started[-1]

    yield start
    for each in started:
        atexit.unregister(each.end)
        each.end()


@pytest.fixture
def cluster(millrace, directory):
    """Start a local cluster, with the arguments of `Cluster`. It is stopped after the test."""
    yield from clusters(millrace, directory)


@pytest.fixture(scope="module")
def shared_cluster(millrace, shared_directory):
    """Like `cluster`, for a fixture with the scope "module". The cluster is stopped after the file's last test."""
    yield from clusters(millrace, shared_directory)


@pytest.fixture(scope="module")
def shared_node(shared_cluster):
    """One node with the default settings, for all tests of a file."""
    return shared_cluster()


def excerpt(text):
    """The start and the end of a program's output, without librdkafka's lines about lost connections."""
    text = "\n".join(line for line in text.splitlines() if not line.startswith("%"))
    return text if len(text) < 6000 else f"{text[:3000]}\n…\n{text[-3000:]}"


@pytest.fixture
def run(request, directory):
    """Run a command and end what it leaves behind. Fail unless it exits with `status`; None accepts any."""

    def run(*command, timeout=120, status=0, env=(), cwd=None):
        if request.node.get_closest_marker("slow") or "/quick" in os.environ.get("MILLRACE_BUILD", ""):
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
    """Run a script from the test's directory. Write new tests as ordinary functions instead.

    The script gets `--millrace` and an empty `--dir`, starts its own cluster, and prints `NAME: ok` at its end.
    `private_host` gives it its own network, mounts and process ids.
    """
    runs = iter(range(1_000_000))

    def script(name, *arguments, timeout=120, private_host=False):
        work = directory / str(next(runs))
        work.mkdir()
        result = run(*(PRIVATE_HOST if private_host else []), sys.executable,
                     request.path.with_name(name), "--millrace", millrace, "--dir", work, *arguments, timeout=timeout)
        assert ": ok" in result.stdout, excerpt(result.stdout + result.stderr)
        shutil.rmtree(work, ignore_errors=True)

    return script
