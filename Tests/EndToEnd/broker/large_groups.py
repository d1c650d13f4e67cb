"""The size limit of a group's state follows max.message.bytes of __consumer_offsets.

    large_groups.py --millrace PATH --dir DIR [--nodes N | --many-topics]

By default, 20 consumers with long client ids exceed the limit, which is then raised. With --many-topics, 36 consumers
subscribe to 500 topics on a node with a higher message.max.bytes.
"""
import argparse
import os
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

from harness.cluster import Cluster
from harness.waiting import wait_until
from confluent_kafka import Consumer, ConsumerGroupState, KafkaException
from confluent_kafka.admin import AdminClient, NewTopic

HERE = os.path.dirname(os.path.abspath(__file__))
KAFKA_PYTHON_2 = os.path.join(os.path.dirname(sys.executable), "../../kafka-python-2/bin/python")
SETTINGS = ["offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=500"]


def wait(cluster, what, condition, timeout=90):
    return wait_until(what, condition, timeout, details=lambda: cluster.logs()[-3000:])


def create(cluster, names, partitions):
    for future in cluster.admin.create_topics([NewTopic(name, partitions, 1) for name in names]).values():
        future.result()


def warnings(cluster):
    return [line for line in cluster.lines() if "group.size" in line]


def coordinator_of_stable(cluster, group, members):
    """The coordinator's node id if the group is stable with this many members, otherwise None."""
    try:
        found = cluster.admin.describe_consumer_groups([group], request_timeout=2)[group].result()
    except KafkaException:  # the coordinator is moving
        return None
    return found.coordinator.id if (found.state, len(found.members)) == (ConsumerGroupState.STABLE, members) else None


def long_client_ids(options):
    cluster = Cluster(options.millrace, os.path.join(options.dir, "cluster"), options.nodes, settings=SETTINGS)
    create(cluster, ["t"], 20)

    def join(group):
        command = [KAFKA_PYTHON_2, os.path.join(HERE, "long_id_consumers.py"), cluster.bootstrap, group, "t"]
        return subprocess.run(command, stdout=subprocess.PIPE, text=True, timeout=90, check=True).stdout.strip()

    outcome = join("too-large")
    assert outcome == "UnknownError", outcome
    (warning,) = wait(cluster, "the warning", lambda: warnings(cluster))
    assert "too-large" in warning and "raise max.message.bytes of __consumer_offsets" in warning, warning
    size, limit = (int(re.search(rf'\b{field}"?[=:](\d+)', warning).group(1)) for field in ("bytes", "limit"))
    assert size > limit and 1_048_000 < limit <= 1_048_588, warning

    subprocess.run([options.millrace, "config", "set", "topic", "__consumer_offsets", "max.message.bytes=20000000",
                    "-b", cluster.bootstrap], stdout=subprocess.PIPE, timeout=60, check=True)
    outcome = join("large")
    assert outcome == "stable", outcome

    # The record is loaded by another replica, or by the only node after a restart.
    first = wait(cluster, "a stable group", lambda: coordinator_of_stable(cluster, "large", 20))
    cluster.wait_until_in_sync("__consumer_offsets", options.nodes)
    cluster.local("stop", "--node", first)
    if options.nodes == 1:
        cluster.local("start", "--node", first)
    cluster.admin = AdminClient(cluster.librdkafka())  # without a cached coordinator
    wait(cluster, "the reloaded group", lambda: coordinator_of_stable(cluster, "large", 20))
    assert warnings(cluster) == [warning], warnings(cluster)


def many_topics(options):
    settings = [*SETTINGS, "message.max.bytes=20000000"]
    cluster = Cluster(options.millrace, os.path.join(options.dir, "cluster"), 1, settings=settings)
    topics = [f"{index:03}".ljust(60, "t") for index in range(500)]
    create(cluster, topics, 1)
    consumers = [Consumer(cluster.librdkafka(group_id="wide", partition_assignment_strategy="roundrobin"))
                 for _ in range(36)]
    for consumer in consumers:
        consumer.subscribe(topics)

    def is_balanced():
        for consumer in consumers:
            consumer.poll(0)
        owned = [[partition.topic for partition in consumer.assignment()] for consumer in consumers]
        return all(owned) and sorted(topic for some in owned for topic in some) == topics
    wait(cluster, "an assignment for every consumer", is_balanced)
    assert coordinator_of_stable(cluster, "wide", 36) is not None
    assert warnings(cluster) == [], warnings(cluster)
    with ThreadPoolExecutor(len(consumers)) as pool:
        list(pool.map(Consumer.close, consumers))


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--millrace", required=True)
    parser.add_argument("--dir", required=True)
    parser.add_argument("--nodes", type=int, default=1)
    parser.add_argument("--many-topics", action="store_true")
    options = parser.parse_args()
    (many_topics if options.many_topics else long_client_ids)(options)
    print("large groups: ok")


main()
