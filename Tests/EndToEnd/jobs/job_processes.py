"""A job's workers and processes die, freeze, come and go while records flow: every word is counted once, and soon again.

    job_processes.py --millrace PATH --dir DIR [--rounds N]

The job is Examples/WordCount with four lanes on two workers. Told are the longest times in which some word's count stood still. With
--rounds each fault is made so many times, and median and longest are told.
"""
import argparse
import collections
import json
import os
import signal
import statistics
import subprocess
import threading
import time

from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import NewTopic

from harness.cluster import Cluster
from harness.waiting import wait_until

LANES, PATIENCE = 4, 60
# Enough that each lane owns some of them.
WORDS = [f"word-{number}" for number in range(4 * LANES)]
parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
parser.add_argument("--rounds", type=int, default=1)
options = parser.parse_args()
cluster = Cluster(options.millrace, os.path.join(options.dir, "cluster"), 1, workers=2)


def job(*words, check=True):
    command = [options.millrace, "job", words[0], "-b", cluster.bootstrap, *words[1:]]
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=PATIENCE, check=False)
    if check and done.returncode:
        fail(f"job {' '.join(words)}: {done.stderr}")
    return done


def fail(why):
    told = [job(verb, "WordCount", check=False).stdout for verb in ("describe", "logs")]
    raise SystemExit("\n".join([why, *told, cluster.logs()]))


class Flow(threading.Thread):
    """Sends a line to each partition all the time, and reads what is counted."""

    def __init__(self):
        super().__init__(daemon=True)
        self.sent, self.found, self.wrong = collections.Counter(), collections.Counter(), []
        # When each word's count last rose, and the longest time in which one did not.
        self.last, self.gap = {}, 0
        self.is_ending = False
        self.producer = Producer(cluster.librdkafka(enable_idempotence=True, message_timeout_ms=60_000, linger_ms=0))
        self.consumer = Consumer(cluster.librdkafka(
            group_id="judge", isolation_level="read_committed", auto_offset_reset="earliest"))
        self.consumer.subscribe(["words"])

    def run(self):
        next_line = time.monotonic()
        while True:
            if time.monotonic() >= next_line and not self.is_ending:
                next_line = time.monotonic() + 0.02
                for partition in range(LANES):
                    line = WORDS[partition::LANES]
                    self.sent.update(line)
                    self.producer.produce("lines", " ".join(line), partition=partition)
                self.producer.poll(0)
            for message in self.consumer.consume(1000, 0.01):
                if not message.error():
                    self.take(message.key().decode(), int(message.value()))

    def take(self, word, count):
        if not self.found[word] < count <= self.sent[word]:
            self.wrong.append(f"{word}: {count} after {self.found[word]}, and {self.sent[word]} were sent")
        self.found[word] = count
        now = time.monotonic()
        self.gap = max(self.gap, now - self.last.get(word, now))
        self.last[word] = now

    def has_all_since(self, begin):
        return all(self.last.get(word, 0) > begin for word in WORDS)

    def end(self):
        self.is_ending = True
        if self.producer.flush(PATIENCE):
            fail("not all was written")
        wait("all is counted", lambda: self.found == self.sent)
        time.sleep(1)
        if self.wrong:
            fail(f"after the end: {self.wrong[:3]}")


def wait(what, holds):
    def report():
        fail(f"{'; '.join(flow.wrong[:3]) or 'timed out'}: {what}: {lanes()}: {flow.found} of {flow.sent}")

    wait_until(what, holds, PATIENCE, step=lambda: report() if flow.wrong else time.sleep(0.02), details=report)


def lanes():
    """The job's processes, the workers' children, with the lanes that each runs: threads of that name."""
    own = {}
    for entry in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{entry}/cmdline", encoding="utf-8") as file:
                line = file.read()
            if f"{cluster.folder}/worker-" not in line or "/executables/" not in line or "WordCount" not in line:
                continue
            names = []
            for thread in os.listdir(f"/proc/{entry}/task"):
                with open(f"/proc/{entry}/task/{thread}/comm", encoding="utf-8") as file:
                    names.append(file.read().strip())
            own[int(entry)] = sorted(name for name in names if name.startswith("lane-"))
        except OSError:  # it has ended
            continue
    return own


def is_shared(processes):
    """Whether so many processes run all lanes, and none of them is idle."""
    found = lanes()
    return len(found) == processes and all(found.values()) and len(sum(found.values(), [])) == LANES


def gap(what, act, holds):
    """How long some word stood still from `act` on, until `holds` and all flow again."""
    flow.gap = 0
    act()
    wait(what, holds)
    begin = time.monotonic()
    wait("all words are counted again", lambda: flow.has_all_since(begin))
    return flow.gap


def killed():
    return {"killed": gap("its lanes go on elsewhere", lambda: cluster.local("kill", "worker-1"), lambda: is_shared(2)),
            "back": gap("the worker takes part again", lambda: cluster.local("start", "worker-1"), settled)}


def frozen():
    victim = min(lanes())

    def is_replaced():
        return len(set(sum((own for process, own in lanes().items() if process != victim), []))) == LANES

    return {"frozen": gap("its lanes go on elsewhere", lambda: os.kill(victim, signal.SIGSTOP), is_replaced),
            "woken": gap("it takes part again", lambda: os.kill(victim, signal.SIGCONT), lambda: is_shared(2) and victim in lanes())}


def stopped():
    return {"stopped": gap("its lanes are handed over", lambda: cluster.local("stop", "worker-1"), lambda: is_shared(2)),
            "back": gap("the worker takes part again", lambda: cluster.local("start", "worker-1"), settled)}


def scaled():
    return {"scaled": max(gap(f"{count} processes share the lanes", lambda: job("scale", "WordCount", str(count)),
                              lambda: is_shared(count)) for count in (4, 1, 2))}


def settled():
    """Each worker has a process, and each process has lanes."""
    told = json.loads(job("describe", "WordCount", "-o", "json", check=False).stdout or "{}")
    return [worker["running"] for worker in told.get("workers", [])] == [1, 1] and is_shared(2)


def script(name, text):
    path = os.path.join(options.dir, name)
    with open(path, "w", encoding="ascii") as file:
        file.write(f"#!/bin/sh\n{text}\n")
    os.chmod(path, 0o755)
    return path


def submitted_at_once(name):
    """Of several who submit a job of one name in the same moment one has it, and the others are told."""
    program, rivals = script("sleeper", "exec sleep 1000"), ["a", "b", "c"]
    command = [options.millrace, "job", "submit", program, "-b", cluster.bootstrap, "--name", name, "--"]
    submits = [subprocess.Popen(command + [rival], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) for rival in rivals]
    errors = [submit.communicate(timeout=PATIENCE)[1] for submit in submits]
    winners = [rival for rival, submit in zip(rivals, submits) if submit.returncode == 0]
    known = json.loads(job("describe", name, "-o", "json", check=False).stdout)["arguments"]
    if len(winners) != 1 or known != winners or sum(f"job '{name}' already exists" in error for error in errors) != 2:
        fail(f"{winners} have submitted it, {known} is there: {errors}")
    job("cancel", name)


def crashing():
    """A program that ends at once is started again, and the cause is told."""
    job("submit", script("crashing", "exit 3"), "--no-wait")

    def is_told():
        told = json.loads(job("describe", "crashing", "-o", "json", check=False).stdout)
        return told["restarts"] > 2 and told["trouble"] == "exited with code 3"

    wait("it is told why a program ends", is_told)
    job("cancel", "crashing")


cluster.admin.create_topics([NewTopic("lines", LANES, 1)])["lines"].result(30)
program = os.path.join(os.path.dirname(options.millrace), "WordCount")
job("submit", program, "--processes", "2", "--", "--lanes", str(LANES))
flow = Flow()
flow.start()
wait("all lanes run", lambda: settled() and flow.has_all_since(0))
# Workers take no harm from jobs that never did anything.
for number in range(4):
    submitted_at_once(f"rival-{number}")
crashing()
gaps = collections.defaultdict(list)
for _ in range(options.rounds):
    for fault in (killed, frozen, stopped, scaled):
        for name, seconds in fault().items():
            gaps[name].append(seconds)
flow.end()
told = [f"{name} {statistics.median(found):.1f} s" + (f" (longest {max(found):.1f})" if options.rounds > 1 else "")
        for name, found in gaps.items()]
print(f"{', '.join(told)}: ok")
