"""Measure how long a job's output pauses when one of its two processes freezes.

WordCount runs with four lanes and a shuffle while lines arrive steadily. One process is suspended (SIGSTOP) with a transaction
open. The pause lasts from the signal until the other process runs all lanes and a read_committed consumer has caught up with the
input. The baselines are the same fault with a 10 s session, and SIGKILL. All final counts must be exact.
"""
import json
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from pathlib import Path

from Benchmarks.common.processes import BUILT, JobProcess, Node, run, running_node
from Benchmarks.common.targets import Row

LANES = 4
WORDS = [f"word-{number}" for number in range(8 * LANES)]
FREEZES = 3
TIMEOUT_SECONDS = 60


class Flow:
    """Sends a line with all words every 2 ms, and follows their committed counts."""

    def __init__(self, node: Node) -> None:
        self.sent, self.counts, self.is_sending = 0, dict.fromkeys(WORDS, 0), True
        self.errors: list[str] = []
        consume = node.command("consume", "words", "--committed", "--offset", "earliest", "-f", r"%k %v\n")
        with (node.work / "clients.log").open("ab") as log:
            self.producers = [subprocess.Popen(node.command("produce", "lines", "-p", str(lane)), stdin=subprocess.PIPE,
                                               stderr=log, bufsize=0) for lane in range(LANES)]
            self.consumer = subprocess.Popen(consume, stdout=subprocess.PIPE, stderr=log)
        self.sender = threading.Thread(target=self._send, daemon=True)
        self.sender.start()
        threading.Thread(target=self._receive, daemon=True).start()

    def _send(self) -> None:
        line = f"{' '.join(WORDS)}\n".encode()
        while self.is_sending:
            self.sent += 1
            pipe = self.producers[self.sent % LANES].stdin
            assert pipe
            pipe.write(line)
            time.sleep(0.002)

    def _receive(self) -> None:
        for line in self.consumer.stdout or []:
            word, count = line.decode().split()
            if not self.counts[word] < int(count) <= self.sent:
                self.errors.append(f"{word} has count {count} after {self.counts[word]}, of {self.sent} sent")
            self.counts[word] = int(count)

    def wait(self, what: str, condition: Callable[[], bool]) -> None:
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while not self.errors and not condition():
            if time.monotonic() > deadline:
                sys.exit(f"stream: timed out waiting for {what}")
            time.sleep(0.005)
        if self.errors:
            sys.exit(f"stream: {self.errors[0]}")

    def catch_up(self) -> None:
        """Wait until every count has reached the number of lines sent so far."""
        sent = self.sent
        self.wait("current counts", lambda: min(self.counts.values()) > sent)

    def check_totals(self) -> None:
        self.is_sending = False
        self.sender.join()
        self.wait("exact counts", lambda: set(self.counts.values()) == {self.sent})

    def close(self) -> None:
        self.is_sending = False
        self.sender.join()
        for process in (*self.producers, self.consumer):
            process.kill()
            process.wait()


def lanes(job: JobProcess) -> set[str]:
    """Return the numbers of the lanes that a process runs. Each is a thread named `lane-N`."""
    try:
        names = [path.read_text(encoding="utf-8") for path in Path(f"/proc/{job.process.pid}/task").glob("*/comm")]
    except OSError:  # A thread has just exited.
        return set()
    return {name.strip().removeprefix("lane-") for name in names if name.startswith("lane-")}


def freeze_in_transaction(victim: JobProcess) -> float:
    """Suspend a process repeatedly until it is caught with an open transaction. Return the time of the last signal."""
    own = {f"{victim.name}/{lane}" for lane in lanes(victim)}
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while (start := time.monotonic()) < deadline:
        victim.process.send_signal(signal.SIGSTOP)
        ongoing = json.loads(run(*victim.node.command("transaction", "list", "--state", "Ongoing", "-o", "json")))
        if own & {transaction["transactional_id"] for transaction in ongoing}:
            return start
        victim.process.send_signal(signal.SIGCONT)
        time.sleep(0.001)
    sys.exit(f"stream: {victim.name} never had an open transaction when it was suspended")


def pauses(work: Path, faults: Sequence[signal.Signals], arguments: Sequence[str] = ()) -> list[float]:
    """Return the pause after each fault. Only the last fault can be SIGKILL."""
    with ExitStack() as stack:
        node = stack.enter_context(running_node(work))
        for topic, partitions in (("lines", LANES), ("words", 1)):
            run(*node.command("topic", "create", topic, "--partitions", str(partitions)))
        flags = ("--lanes", str(LANES), *arguments)
        survivor, victim = (stack.enter_context(JobProcess(BUILT / "WordCount", "frozen", node, flags)) for _ in range(2))
        stack.callback(victim.process.send_signal, signal.SIGCONT)
        flow = Flow(node)
        stack.callback(flow.close)
        results = []
        for fault in faults:
            flow.wait("two lanes in each process", lambda: len(lanes(survivor)) == len(lanes(victim)) == LANES // 2)
            flow.catch_up()
            start = freeze_in_transaction(victim)
            if fault == signal.SIGKILL:
                start = time.monotonic()
                victim.process.kill()
            flow.wait("the takeover", lambda: len(lanes(survivor)) == LANES)
            flow.catch_up()
            results.append(time.monotonic() - start)
            victim.process.send_signal(signal.SIGCONT)
        flow.check_totals()
    return results


def measure(work: Path) -> list[Row]:
    *frozen, killed = pauses(work, [signal.SIGSTOP] * FREEZES + [signal.SIGKILL])
    [long_session] = pauses(work, [signal.SIGSTOP], ("--session-timeout", "10000"))
    print(f"frozen: output paused for {', '.join(f'{seconds:.2f}' for seconds in frozen)} s; all counts are exact", flush=True)
    return [Row(line=6, workload=f"Pause after a process freezes, longest of {FREEZES}", result=max(frozen), target=3, unit="s",
                baseline=f"10 s session: {long_session:.1f} s; SIGKILL: {killed:.1f} s")]
