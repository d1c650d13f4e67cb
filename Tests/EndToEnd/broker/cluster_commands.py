"""`millrace produce` and `millrace consume --group` go on while nodes of a cluster are killed and frozen: each record is
there and is read, once, in its order.

    cluster_commands.py --millrace PATH --dir DIR
"""
import atexit
import os
import signal
import subprocess
import threading
import time

from confluent_kafka.admin import NewTopic

from harness.cluster import Cluster
from harness.faulty import arguments
from harness.waiting import wait_until

TOPIC, PARTITIONS = "commands", 3
options = arguments(__doc__)
cluster = Cluster(options.millrace, os.path.join(options.dir, "cluster"), 3, True, [
    "broker.session.timeout.ms=2000", "broker.heartbeat.interval.ms=300"])
cluster.admin.create_topics([NewTopic(TOPIC, PARTITIONS, 3)])[TOPIC].result(30)
cluster.wait_until_in_sync(TOPIC, 3)
sent, finished = [0] * PARTITIONS, threading.Event()


def millrace(*words, **streams):
    command = [options.millrace, *words, "-b", cluster.bootstrap, "--ca", cluster.ca]
    return subprocess.Popen(command, stderr=subprocess.DEVNULL, text=True, **streams)


def produce(partition):
    """Numbers from 0 on, until all is finished."""
    program = millrace("produce", TOPIC, "-p", str(partition), stdin=subprocess.PIPE, stdout=subprocess.DEVNULL)
    while not finished.is_set():
        program.stdin.writelines(f"{number}\n" for number in range(sent[partition], sent[partition] + 10))
        program.stdin.flush()
        sent[partition] += 10
        time.sleep(0.02)
    program.stdin.close()
    if program.wait(60):
        sent[partition] = -1


def read():
    """What the group's member has printed, by partition; the last line may be half."""
    found = [[] for _ in range(PARTITIONS)]
    with open(printed, encoding="ascii") as file:
        for line in file.read().split("\n")[:-1]:
            partition, number = map(int, line.split())
            found[partition].append(number)
    return found


def wait_for(holds, what):
    wait_until(what, holds, details=lambda: f"sent {sent}, read {[len(found) for found in read()]}\n{cluster.logs()}")


def goes_on():
    """Records that are sent from now on are read."""
    marks = list(sent)
    wait_for(lambda: all(found and found[-1] > mark for found, mark in zip(read(), marks)), "nothing more is read")


printed = os.path.join(options.dir, "printed")
with open(printed, "w", encoding="ascii") as output:
    reader = millrace("consume", TOPIC, "--group", "g", "--format", r"%p %v\n", stdout=output)
atexit.register(reader.kill)
senders = [threading.Thread(target=produce, args=(partition,), daemon=True) for partition in range(PARTITIONS)]
for sender in senders:
    sender.start()
goes_on()
for verb, back, victims in (("kill", "start", [cluster.partitions(TOPIC)[0].leader]), ("pause", "resume", cluster.ids[:2]),
                            ("kill", "start", cluster.ids)):
    for victim in victims:
        cluster.local(verb, "--node", victim)
    time.sleep(0.5)
    cluster.local(back, *(["--node", victims[0]] if len(victims) == 1 else []))
    goes_on()
    cluster.wait_until_in_sync(TOPIC, 3)
finished.set()
for sender in senders:
    sender.join()
wait_for(lambda: [len(found) for found in read()] == sent, "not each record is read once")
reader.send_signal(signal.SIGINT)
reader.wait(30)
if read() != [list(range(count)) for count in sent]:
    raise SystemExit("records are read in another order than they were sent")
print(f"{sum(sent)} records sent and read: ok")
