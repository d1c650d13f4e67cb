"""Measure the plan of a rebalance onto an empty broker."""
import time

from Benchmarks.changes.cluster import Cluster

TOPIC_PARTITIONS = 1000


def measure(cluster: Cluster, partitions: int) -> None:
    """Create partitions with one replica on nodes 1 and 2. Node 3 must then receive a third of them."""
    cluster.command("broker", "drain", "3", "-y")
    for first in range(0, partitions, TOPIC_PARTITIONS):
        count = min(TOPIC_PARTITIONS, partitions - first)
        cluster.command("topic", "create", f"topic-{first}", "--partitions", str(count), "--replication-factor", "1")
    cluster.command("broker", "drain", "3", "--undo", "-y")
    start = time.monotonic()
    plan = cluster.command("cluster", "rebalance", "--dry-run")
    seconds = time.monotonic() - start
    print(f"plan: {partitions} partitions in {plan['planning_ms']:.0f} ms (whole command: {seconds:.2f} s); "
          f"{plan['replicas_moved']} replicas moved (minimum: {partitions // 3})", flush=True)
