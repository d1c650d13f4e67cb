"""The features of the consumer protocol (KIP-848) work with Java and librdkafka, and the CLI shows them.

    consumer_groups.py --millrace PATH --dir DIR [--only NAME,...]

The scenarios run concurrently on one node, each with its own group and topic.
"""
import argparse
import json
import os
import time
from concurrent.futures import ThreadPoolExecutor

from harness.cluster import Cluster
from confluent_kafka import Consumer, KafkaError, TopicPartition
from confluent_kafka.admin import NewTopic
from group_members import FAST_REBALANCES, TIMEOUT, Group, Jvm


def output(group, *words):
    result = group.cli(*words)
    assert result.returncode == 0, f"{words}: {result.stderr}"
    return result.stdout


def table(group, *flags):
    header, *rows = (line.split() for line in output(group, "group", "describe", group.name, *flags).splitlines())
    return [dict(zip(header, row, strict=True)) for row in rows]


def stable(group, kind):
    """Waits until the group is stable with the type `kind`, and returns its description."""
    group.settle()
    description = {}

    def is_stable():
        description.update(group.describe())
        return (description["state"], description["type"]) == ("Stable", kind)
    group.wait(f"a stable group of type {kind}", is_stable)
    return description


def commands(cluster, jvm):
    group = Group(cluster, jvm, "commands", partitions=4)
    members = [group.join(client, group_remote_assignor="range", client_rack="east") for client in ("java", "librdkafka")]
    described = stable(group, "consumer")
    epoch = described["group_epoch"]
    assert (described["assignor"], described["assignment_epoch"]) == ("range", epoch) and epoch > 0, described
    by_client = {member["client_id"]: member for member in described["members"]}
    rows = {row["CLIENT"]: row for row in table(group, "--members", "-o", "wide")}
    for member in members:
        shown, row = by_client[member.name], rows[member.name]
        owned = [{"topic": topic, "partition": index} for topic, index in sorted(member.owned)]
        assert shown["assignment"] == shown["target_assignment"] == owned, shown
        assert (shown["epoch"], shown["group_protocol"], shown["rack"]) == (epoch, "consumer", "east"), shown
        assert (shown["subscribed_topics"], shown["subscribed_regex"]) == (["commands"], None), shown
        assert row["TARGET"] == row["ASSIGNMENT"] != "-" and (row["EPOCH"], row["TOPICS"]) == (str(epoch), "commands"), row
        assert all(described["partitions"][index]["member"] == shown["id"] for _, index in member.owned), described
    assert described["lag"] is not None, described
    assert table(group, "--state") == [{"GROUP": "commands", "STATE": "Stable", "TYPE": "consumer", "ASSIGNOR": "range",
                                        "MEMBERS": "2", "GROUP-EPOCH": str(epoch), "ASSIGNMENT-EPOCH": str(epoch)}]
    listed = json.loads(output(group, "group", "list", "-o", "json"))
    assert {"group": "commands", "state": "Stable", "type": "consumer", "protocol": "consumer"} in listed, listed

    reset = ("group", "reset-offsets", "commands", "--to", "earliest", "--yes")
    delete = ("group", "delete", "commands", "--yes")
    for words, reason in [(reset, "active members"), (delete, "NON_EMPTY_GROUP"),
                          (("group", "describe", "commands", "--state", "--members"), "cannot be combined")]:
        refused = group.cli(*words)
        assert refused.returncode != 0 and reason in refused.stdout + refused.stderr, refused
    group.finish()
    assert [group.describe()[key] for key in ("state", "type", "lag")] == ["Empty", "consumer", 0]
    output(group, *reset)
    assert group.describe()["lag"] == sum(group.feeder.ends.values())
    output(group, *delete)
    assert "not found" in group.describe()["state"]


def regex(cluster, jvm):
    group = Group(cluster, jvm, "regex", partitions=2, subscription="^regex(-[0-9]+)?")
    group.join("java")
    group.join("librdkafka")
    members = stable(group, "consumer")["members"]
    assert all(group.subscription in member["subscribed_regex"] for member in members), members
    # The expression must match the whole name. `settle` fails if a member owns a partition of this topic.
    cluster.admin.create_topics([NewTopic("regex-2-other", 1, 1)])["regex-2-other"].result(TIMEOUT)
    group.feeder.add("regex-2", 2)
    group.settle()
    group.finish()


def static_members(cluster, jvm):
    group = Group(cluster, jvm, "static")
    members = {client: group.join(client, group_instance_id=client) for client in ("java", "librdkafka")}
    described = stable(group, "consumer")
    assert sorted(member["instance_id"] for member in described["members"]) == sorted(members), described
    for client, other in [("java", "librdkafka"), ("librdkafka", "java")]:
        owned, revocations = members[client].owned, members[other].revocations
        group.leave(members[client])
        group.wait("a temporary leave", lambda: -2 in [member["epoch"] for member in group.describe()["members"]])
        members[client] = group.join(client, group_instance_id=client)
        group.settle()
        assert (members[client].owned, members[other].revocations) == (owned, revocations), f"{client} caused a rebalance"

    # A static member that does not return keeps its partitions for the group's session timeout, by default 45 s.
    output(group, "config", "set", "group", "static", "consumer.session.timeout.ms=3000")
    settings = json.loads(output(group, "config", "describe", "group", "static", "-o", "json"))
    assert {entry["name"]: entry["value"] for entry in settings if entry["source"] == "group"} == {
        "consumer.session.timeout.ms": "3000"}, settings
    group.settle()
    time.sleep(0.5)  # The next heartbeat applies the setting.
    start = time.monotonic()
    group.leave(members["java"])
    group.settle(timeout=30)
    assert time.monotonic() - start > 2.5, "the partitions of a static member moved before its session expired"
    group.finish()


def migration(cluster, jvm):
    group = Group(cluster, jvm, "migration")

    def protocols(kind):
        return sorted(member["group_protocol"] for member in stable(group, kind)["members"])
    java, librdkafka = group.join("java", "classic"), group.join("librdkafka", "classic")
    assert protocols("classic") == ["classic", "classic"]
    upgraded = [group.join("java")]
    assert protocols("consumer") == ["classic", "classic", "consumer"]
    group.leave(java, librdkafka)
    upgraded.append(group.join("librdkafka"))
    assert protocols("consumer") == ["consumer", "consumer"]
    group.join("java", "classic")
    group.join("librdkafka", "classic")
    assert protocols("consumer") == ["classic", "classic", "consumer", "consumer"]
    # Leaving together downgrades the group while the epochs of the classic members are behind.
    group.leave(*upgraded)
    assert protocols("classic") == ["classic", "classic"]
    assert group.describe()["group_epoch"] is None
    group.finish()


def transactions(cluster, jvm):
    cluster.admin.create_topics([NewTopic("copies", 1, 1)])["copies"].result(TIMEOUT)
    group = Group(cluster, jvm, "transactions", output="copies")
    for client in ("librdkafka", "java", "librdkafka", "java"):
        group.join(client)
        group.settle()
        if len(group.members) > 2:
            group.leave(group.members[0])
    assert group.describe()["type"] == "consumer"
    group.finish()
    reader = Consumer(cluster.librdkafka(group_id="verifier", isolation_level="read_committed", enable_partition_eof=True,
                                         enable_auto_commit=False, fetch_wait_max_ms=20))
    reader.assign([TopicPartition("copies", 0, 0)])
    copies, expected = [], sorted(group.feeder.values)

    def has_read_all():
        while (message := reader.poll(0.1)) is not None:
            if not message.error():
                copies.append(message.value())
            else:
                assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
        return len(copies) >= len(expected)
    group.wait("the copies", has_read_all)
    reader.close()
    assert sorted(copies) == expected, f"{len(copies)} copies of {len(expected)} records, {len(set(copies))} distinct"


def main():
    scenarios = {scenario.__name__: scenario for scenario in (commands, regex, static_members, migration, transactions)}
    parser = argparse.ArgumentParser()
    parser.add_argument("--millrace", required=True)
    parser.add_argument("--dir", required=True)
    parser.add_argument("--only", default=",".join(scenarios))
    options = parser.parse_args()
    cluster = Cluster(options.millrace, os.path.join(options.dir, "cluster"), 1, settings=FAST_REBALANCES)
    jvm = Jvm(cluster)

    def run(name):
        start = time.monotonic()
        scenarios[name](cluster, jvm)
        print(f"{name} passed in {time.monotonic() - start:.1f} s", flush=True)
    with ThreadPoolExecutor(len(scenarios)) as pool:
        list(pool.map(run, options.only.split(",")))
    print("consumer groups: ok")


main()
