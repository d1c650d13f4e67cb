"""Group members that use librdkafka or Java, and a checker for what they read and commit.

Each member reports events with the time of the monotonic clock, which Python and Java share on Linux.
"""
import collections
import datetime
import itertools
import json
import math
import subprocess
import sys
import threading
import time

from confluent_kafka import (Consumer, ConsumerGroupTopicPartitions, KafkaError, KafkaException, Producer,
                             TopicPartition)
from confluent_kafka.admin import NewTopic
from harness.waiting import wait_until

TIMEOUT = 60
FAST_REBALANCES = [
    "group.consumer.min.heartbeat.interval.ms=100", "group.consumer.heartbeat.interval.ms=200",
    "group.consumer.min.session.timeout.ms=1000", "group.consumer.assignment.interval.ms=0",
    "group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1"]
# After this error, librdkafka never reads the partition; see the client bugs in docs/reference/compatibility.md.
OFFSET_FETCH_IS_ABANDONED = "Failed to fetch committed offsets for 0 partition(s)"

# `partition` is a pair of topic and index.
Event = collections.namedtuple("Event", "time member kind partition offset")
Violation = collections.namedtuple("Violation", "text partition time")


def withdrawn_assignments(events):
    """Finds the assignments that a Java member revoked without reading from the partition. `events` is sorted by time.

    The Java client acknowledges one assignment while it applies the next, so its heartbeat can omit a partition that it
    is about to own. If that partition has to move, a coordinator treats it as released, as Kafka's does.
    """
    found, unread = set(), {}
    for event in events:
        assignment = unread.pop((event.member, event.partition), None)
        if event.kind == "assigned" and "java" in event.member:
            unread[event.member, event.partition] = event
        elif event.kind == "revoked" and assignment:
            found.add(assignment)
    return found


def violations(events, ends):
    """Lists the broken guarantees in a group's events. `ends` maps each partition to its end offset."""
    events = sorted(events, key=lambda event: event.time)
    found, owners, committed, read = [], {}, collections.Counter(), collections.defaultdict(set)
    withdrawn = withdrawn_assignments(events)

    def report(event, text):
        found.append(Violation(f"{event.member} {text}", event.partition, event.time))

    for event in events:
        member, partition = event.member, event.partition
        if event.kind == "assigned" and event not in withdrawn:
            if owners.get(partition, member) != member:
                report(event, f"was assigned {partition} while {owners[partition]} owned it")
            owners[partition] = member
        elif event.kind in ("revoked", "lost"):
            if event.kind == "lost":
                report(event, f"was fenced and lost {partition}")
            if owners.get(partition) == member:
                del owners[partition]
        elif event.kind == "read":
            if event.offset < committed[partition]:
                report(event, f"read {partition} at {event.offset} after {committed[partition]} was committed")
            read[partition].add(event.offset)
        elif event.kind == "committed":
            committed[partition] = max(committed[partition], event.offset)
    for partition, end in ends.items():
        if missing := set(range(end)) - read[partition]:
            first = min(missing)
            skips = (event.time for event in events
                     if (event.kind, event.partition) == ("read", partition) and event.offset > first)
            text = f"{len(missing)} records of {partition} were not read, the first at {first}"
            found.append(Violation(text, partition, next(skips, math.inf)))
    return found


def history(events, violation):
    """A partition's nearest events and changes of owner around a violation, with UTC times as in the nodes' logs."""
    own = sorted((event for event in events if event.partition == violation.partition), key=lambda event: event.time)
    before = [event for event in own if event.time <= violation.time]
    after = own[len(before):]

    def changes(part):
        return [event for event in part if event.kind not in ("read", "committed")]

    lines, clock_offset = [violation.text], time.time_ns() - time.monotonic_ns()
    for event in sorted({*changes(before)[-4:], *before[-8:], *after[:3], *changes(after)[:2]}):
        at = datetime.datetime.fromtimestamp((event.time + clock_offset) / 1e9, datetime.UTC).time()
        lines.append(f"  {at.isoformat('milliseconds')} {event.member} {event.kind} {event.offset if event.offset >= 0 else ''}")
    return "\n".join(lines)


class Member:
    """The state that the members of both clients share."""

    def __init__(self, group, name):
        self.group, self.name = group, name
        self.owned, self.revocations, self.committed_at = frozenset(), 0, 0
        self.closed = threading.Event()

    def record(self, kind, partition, offset=-1, at=None):
        at = at or time.monotonic_ns()
        self.group.events.append(Event(at, self.name, kind, partition, offset))
        if kind == "assigned":
            self.owned |= {partition}
        elif kind in ("revoked", "lost"):
            self.owned -= {partition}
            self.revocations += 1
        elif kind == "committed":
            self.committed_at = at
            self.group.committed[partition] = max(offset, self.group.committed.get(partition, 0))


class LibrdkafkaMember(Member):
    def __init__(self, group, name, settings):
        super().__init__(group, name)
        self.is_stopping, self.pending, self.producer = False, {}, None
        # For each partition, the last offset read since its assignment, and `rebalances` at that time.
        self.last_reads, self.rebalances = {}, 0
        self.settings = {**group.cluster.librdkafka(), **settings}
        self.consumer = Consumer(self.settings)
        threading.Thread(target=self.run, daemon=True).start()

    def stop(self):
        self.is_stopping = True

    def run(self):
        try:
            self.consume()
            self.closed.set()
        except KafkaException as error:
            self.group.failures.append(f"{self.name}: {error}")

    def consume(self):
        if self.group.output:
            self.producer = Producer(self.group.cluster.librdkafka(transactional_id=self.name))
            self.producer.init_transactions(TIMEOUT)
        self.subscribe()
        while not self.is_stopping:
            deadline = time.monotonic() + 0.1
            while time.monotonic() < deadline:
                self.receive(self.consumer.poll(0.05))
            self.commit()
        self.consumer.close()

    def subscribe(self):
        self.consumer.subscribe([self.group.subscription], on_assign=self.on_assign, on_revoke=self.on_revoke,
                                on_lost=self.on_lost)

    def replace_consumer(self):
        # A stalled consumer may leave the group without calling back.
        self.on_revoke(self.consumer, [TopicPartition(*partition) for partition in self.owned])
        self.consumer.close()

        self.consumer = Consumer(self.settings)
        self.subscribe()

    def receive(self, message):
        if message is None:
            return
        if error := message.error():
            if error.fatal() or error.code() == KafkaError._FATAL:
                raise KafkaException(error)
            print(f"{self.name}: {error}", file=sys.stderr)
            if OFFSET_FETCH_IS_ABANDONED in error.str():
                self.replace_consumer()
            return
        partition = (message.topic(), message.partition())
        offset, rebalances = self.last_reads.get(partition, (None, None))
        self.last_reads[partition] = (message.offset(), self.rebalances)
        # librdkafka pauses all partitions for a rebalance callback. If `poll` is just returning a record, it resumes at that
        # record. The broker has no part in this: the member kept the partition and did not fetch a committed offset.
        if message.offset() == offset and rebalances < self.rebalances:
            self.record("redelivered", partition, offset)
            return
        self.record("read", partition, message.offset())
        self.pending.setdefault(partition, []).append(message)

    def commit(self):
        if not self.pending:
            return
        offsets = [TopicPartition(*partition, messages[-1].offset() + 1) for partition, messages in self.pending.items()]
        try:
            results = self.copy(offsets) if self.producer else self.consumer.commit(offsets=offsets, asynchronous=False)
        except KafkaException as error:
            if self.producer:
                raise
            print(f"{self.name}: {error}", file=sys.stderr)  # The offsets stay pending for the next attempt.
            return
        for result in results:
            if not result.error:
                self.record("committed", (result.topic, result.partition), result.offset)
                del self.pending[result.topic, result.partition]

    def copy(self, offsets):
        """Writes the pending records and their offsets in one transaction, and returns the committed offsets."""
        self.producer.begin_transaction()
        try:
            for message in itertools.chain(*self.pending.values()):
                self.producer.produce(self.group.output, message.value())
            self.producer.send_offsets_to_transaction(offsets, self.consumer.consumer_group_metadata(), TIMEOUT)
            self.producer.commit_transaction(TIMEOUT)
        except KafkaException as error:
            if not error.args[0].txn_requires_abort():
                raise
            self.producer.abort_transaction(TIMEOUT)  # The member epoch changed; the records stay pending.
            return []
        return offsets

    def on_assign(self, _, partitions):
        self.rebalances += 1
        for partition in partitions:
            self.record("assigned", (partition.topic, partition.partition))

    def on_revoke(self, _, partitions):
        self.commit()
        self.release("revoked", partitions)

    def on_lost(self, _, partitions):
        self.release("lost", partitions)

    def release(self, kind, partitions):
        self.rebalances += 1
        for partition in partitions:
            self.last_reads.pop((partition.topic, partition.partition), None)
            self.pending.pop((partition.topic, partition.partition), None)
            self.record(kind, (partition.topic, partition.partition))


class JavaMember(Member):
    def __init__(self, group, name, settings):
        super().__init__(group, name)
        group.jvm.members[name] = self
        group.jvm.send("start", name, group.subscription, group.output, *(f"{key}={value}" for key, value in settings.items()))

    def stop(self):
        self.group.jvm.send("stop", self.name)


class Jvm:
    """One Java process for all Java members. It exits when this process does."""

    def __init__(self, cluster):
        self.process, self.members, self.lock = cluster.java("GroupMembers.java"), {}, threading.Lock()
        threading.Thread(target=self.dispatch, daemon=True).start()

    def send(self, *fields):
        with self.lock:
            print(*fields, sep="\t", file=self.process.stdin, flush=True)

    def dispatch(self):
        for line in self.process.stdout:
            name, kind, at, *details = line.split()
            member = self.members[name]
            if kind == "closed":
                member.closed.set()
            elif kind == "failed":
                member.group.failures.append(f"{name}: {' '.join(details)}")
            else:
                member.record(kind, (details[0], int(details[1])), int(details[2]), int(at))


class Feeder:
    """Creates topics and writes about 50 distinct records per second to each of their partitions."""

    def __init__(self, cluster):
        self.cluster, self.ends, self.values, self.errors = cluster, {}, [], []
        self.is_stopping = False
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def add(self, topic, partitions):
        replicas = len(self.cluster.ids)
        self.cluster.admin.create_topics([NewTopic(topic, partitions, replicas)])[topic].result(TIMEOUT)
        self.cluster.wait_until_in_sync(topic, replicas)
        self.ends.update({(topic, index): 0 for index in range(partitions)})

    def run(self):
        producer = Producer(self.cluster.librdkafka(enable_idempotence=True, linger_ms=2))
        numbers = itertools.count()
        while not self.is_stopping:
            for topic, index in list(self.ends):
                producer.produce(topic, str(next(numbers)), partition=index, on_delivery=self.delivered)
            producer.poll(0)
            time.sleep(0.02)
        if producer.flush(TIMEOUT):
            self.errors.append("records were not delivered in time")

    def delivered(self, error, message):
        if error:
            self.errors.append(error)
            return
        self.ends[message.topic(), message.partition()] = message.offset() + 1
        self.values.append(message.value())

    def stop(self):
        self.is_stopping = True
        self.thread.join()
        assert not self.errors, self.errors[:3]


class Group:
    """A group with its own input. With `output`, the members copy the input to that topic in transactions."""

    def __init__(self, cluster, jvm, name, partitions=6, subscription=None, output=""):
        self.cluster, self.jvm, self.name, self.output = cluster, jvm, name, output
        self.subscription = subscription or name
        self.members, self.events, self.failures, self.committed = [], [], [], {}
        self.numbers = itertools.count(1)
        self.feeder = Feeder(cluster)
        self.feeder.add(name, partitions)

    def join(self, client, protocol="consumer", **more):
        name = f"{self.name}-{client}-{next(self.numbers)}"
        settings = {"group.id": self.name, "group.protocol": protocol, "client.id": name, "enable.auto.commit": "false",
                    "auto.offset.reset": "earliest", "isolation.level": "read_committed"}
        if protocol == "classic":
            settings["heartbeat.interval.ms"] = 200
        settings.update({key.replace("_", "."): value for key, value in more.items()})
        member = {"java": JavaMember, "librdkafka": LibrdkafkaMember}[client](self, name, settings)
        self.members.append(member)
        return member

    def leave(self, *members, wait=True):
        for member in members:
            self.members.remove(member)
            member.stop()
        if wait:
            self.wait_until_closed(*members)

    def wait_until_closed(self, *members):
        self.wait("members to close", lambda: all(member.closed.is_set() for member in members))

    def wait(self, what, condition, timeout=TIMEOUT):
        def state():
            owned = {member.name: sorted(member.owned) for member in self.members}
            return f"owned: {owned}\n{self.describe()}\n{self.cluster.logs()}"

        def step():
            assert not self.failures, f"{self.name}: waiting for {what}: {self.failures}\n{state()}"
            time.sleep(0.02)

        wait_until(f"{self.name}: {what}", condition, timeout, step=step, details=state)

    def is_balanced(self):
        owned = [member.owned for member in self.members]
        sizes = [len(partitions) for partitions in owned]
        return sorted(itertools.chain(*owned)) == sorted(self.feeder.ends) and max(sizes) - min(sizes) <= 1

    def settle(self, timeout=TIMEOUT):
        """Waits until the assignment is balanced and every member has committed since then."""
        self.wait("a balanced assignment", self.is_balanced, timeout)
        start = time.monotonic_ns()
        self.wait("commits", lambda: self.is_balanced() and all(member.committed_at > start for member in self.members))

    def cli(self, *words):
        command = [self.cluster.program, *words, "-b", self.cluster.bootstrap]
        return subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT, check=False)

    def describe(self):
        """The output of `millrace group describe`, or its error in the key `state`."""
        result = self.cli("group", "describe", self.name, "-o", "json")
        return json.loads(result.stdout)[0] if result.returncode == 0 else {"state": result.stderr, "type": None}

    def explain(self, found):
        """Describes violations. The histories come last, because the report of a failed test omits the middle of its output."""
        entries = [json.loads(line) for line in self.cluster.lines() if "removed a member" in line]
        removals = sorted(f"  {entry['ts']} node {entry['node']}: {entry['client']}: {entry['reason']}\n"
                          for entry in entries if entry["group"] == self.name)
        histories = "\n".join(history(self.events, violation) for violation in found[:3])
        return f"{self.cluster.logs()}--- removed members\n{''.join(removals)}--- {len(found)} violations\n{histories}"

    def finish(self):
        """Stops the input, lets the members consume the rest and leave, and checks all events."""
        self.feeder.stop()
        ends = self.feeder.ends
        self.wait("the last commits", lambda: self.committed == ends)
        self.leave(*self.members)
        assert not self.failures, f"{self.name}: {self.failures}\n{self.cluster.logs()}"
        found = violations(self.events, ends)
        assert not found, f"{self.name}: {found[0].text}\n{self.explain(found)}"
        request = self.cluster.admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(self.name)], require_stable=True)
        stored = {(entry.topic, entry.partition): entry.offset for entry in request[self.name].result(TIMEOUT).topic_partitions}
        assert stored == ends, f"{self.name}: the coordinator has {stored}, but the members committed {ends}"
