"""Checks for the producers of transaction_senders.py."""

import collections
import time

from harness.cluster import where


def all_commit(cluster, senders):
    """Waits until each producer has committed a new transaction; returns the seconds that took."""
    begin = time.monotonic()
    while not all(sender.last > begin for sender in senders):
        problems = [f"{sender.name}: {problem}" for sender in senders for problem in sender.problems[:3]]
        if problems or time.monotonic() - begin > 60:
            late = [f"{sender.name} in {where(sender.thread, sender.loop)}" for sender in senders if sender.last <= begin]
            raise SystemExit(f"producers do not commit: {problems or late}\n{cluster.logs()}")
        time.sleep(0.01)
    return time.monotonic() - begin


def judge(cluster, senders, records, client):
    """Checks that each transaction is read as its producer saw it end; returns the count of each outcome."""
    found, counts = collections.defaultdict(list), collections.Counter()
    for partition, text in records:
        name, number = text.split()
        found[name, int(number)].append(partition)
    whole = [*range(senders[0].partitions)]
    for sender in senders:
        for number, outcome in sender.outcomes.items():
            places = sorted(found.pop((sender.name, number), []))
            allowed = {"committed": [whole], "aborted": [[]], "fenced": [[]]}.get(outcome, [[], whole])
            if places not in allowed:
                raise SystemExit(
                    f"transaction {number} of {sender.name} was {outcome}, and {client} reads it from partitions "
                    f"{places}\n{cluster.logs()}"
                )
            counts[outcome] += 1
    if found:
        raise SystemExit(f"{client} reads records that no producer wrote: {list(found)[:5]}")
    return dict(counts)
