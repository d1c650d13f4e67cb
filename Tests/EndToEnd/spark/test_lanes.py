"""PySpark queries on several lanes, with spill files and local copies of their state."""
import contextlib
import json
import os
import shutil
import signal
import subprocess
from collections import Counter
from pathlib import Path

import pytest
from confluent_kafka import TopicPartition
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource, OffsetSpec
from harness import ROOT
from harness.spark_server import server_of
from harness.waiting import wait_until

HERE = Path(__file__).parent
PYTHON = ROOT / ".venv/spark/bin/python"
REBUILD = "rebuilding local state"


class Counts:
    """Runs restart_program.py with a budget that its state exceeds."""

    def __init__(self, millrace, node, run, directory):
        self.node, self.run, self.directory, self.expected, self.files = node, run, directory, Counter(), 0
        self.command = [millrace, "spark", "submit", "-b", node.bootstrap, "--python", PYTHON, "--conf=spark.millrace.lanes=2",
                        "--conf=spark.millrace.memory=1k", HERE / "restart_program.py"]
        (directory / "input").mkdir()

    def add_input(self):
        """Repeat all keys, so that the query reads its whole state, and add new ones."""
        keys = [f"key-{number}" for number in range(2000 + 100 * self.files)]
        self.files += 1
        (self.directory / f"input/{self.files}").write_text("\n".join(keys))
        self.expected.update(keys)

    def check(self):
        """Return the standard error of a run with the right results."""
        result = self.run(*self.command, cwd=self.directory)
        assert json.loads(result.stdout) == self.expected
        return result.stderr

    def advance(self):
        self.add_input()
        return self.check()


@pytest.fixture
def counts(millrace, cluster, run, directory):
    return Counts(millrace, cluster(), run, directory)


@pytest.mark.slow
def test_restart_continues_from_the_local_copy(counts):
    counts.advance()
    # Without the first half of the changelog, only the copy has the state.
    admin = counts.node.admin
    topic, = (name for name in admin.list_topics(timeout=60).topics if name.endswith(".state"))
    policy = ConfigEntry("cleanup.policy", "compact,delete", incremental_operation=AlterConfigOpType.SET)
    for altered in admin.incremental_alter_configs([ConfigResource("topic", topic, incremental_configs=[policy])]).values():
        altered.result()
    ends = admin.list_offsets({TopicPartition(topic, lane): OffsetSpec.latest() for lane in range(2)})
    halves = [TopicPartition(topic, lane.partition, end.result().offset // 2) for lane, end in ends.items()]
    assert all(deleted.result().low_watermark > 100 for deleted in admin.delete_records(halves).values())
    assert REBUILD not in counts.advance()
    assert REBUILD not in counts.advance()


@pytest.mark.slow
@pytest.mark.parametrize("pattern, position", [("*.sst", 20), ("*.sst", -40), ("MANIFEST-*", 20)],
                         ids=["data block", "footer", "manifest"])
def test_damaged_copy_is_rebuilt(counts, state_directory, pattern, position):
    counts.advance()
    files = list(state_directory.rglob(pattern))
    assert files
    for path in files:
        with path.open("r+b") as file:
            file.seek(position, os.SEEK_SET if position >= 0 else os.SEEK_END)
            file.write(b"\xa5" * 40)
    assert REBUILD in counts.advance()
    assert REBUILD not in counts.advance()


@pytest.mark.slow
def test_deleted_copy_is_rebuilt(counts, state_directory):
    counts.advance()
    copy, = state_directory.glob("*.state")
    shutil.rmtree(copy)
    counts.advance()
    assert list(copy.rglob("*.sst"))


@pytest.mark.slow
def test_copy_that_diverges_from_its_changelog_is_rebuilt(counts, state_directory, directory):
    """The log loses a batch that the copy has, and then grows past the copy in a later epoch."""
    data = Path(counts.node.description["nodes"][0]["data_dir"])
    counts.advance()
    counts.node.local("stop")
    shutil.copytree(data, directory / "data")
    counts.node.local("start")
    expected = counts.expected.copy()
    counts.advance()

    counts.node.local("stop")
    shutil.rmtree(data)
    (directory / "data").rename(data)
    for verb in "start", "stop", "start":
        counts.node.local(verb)
    copy, = state_directory.glob("*.state")
    shutil.move(copy, directory / "copy")
    # Only new keys change, so the later changelog does not overwrite the wrong counts.
    (directory / "input/2").unlink()
    (directory / "input/other").write_text("\n".join(f"other-{number}" for number in range(10_000)))
    counts.run(*counts.command, cwd=directory)

    shutil.rmtree(copy)
    shutil.move(directory / "copy", copy)
    counts.expected = expected
    counts.advance()


def open_files(pid):
    for link in Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            yield link.readlink()


@pytest.mark.slow
def test_kills_leave_no_spill_files(counts, state_directory, directory):
    output = directory / "killed.log"
    for _ in range(2):
        counts.add_input()
        with output.open("wb") as log:
            program = subprocess.Popen([*counts.command, "wait"], cwd=directory, stdout=log, stderr=log, start_new_session=True)
        try:
            wait_until("the sink", lambda: "waiting\n" in output.read_text(), 120, details=output.read_text)
            assert any(path.parent == state_directory for path in open_files(server_of(program.pid))), "nothing was spilled"
        finally:
            os.killpg(program.pid, signal.SIGKILL)
            program.wait()
        assert [path for path in state_directory.iterdir() if path.suffix != ".state"] == []
        counts.check()
