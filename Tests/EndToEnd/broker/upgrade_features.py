"""Check and continue the optional parts of a fixture, which Tests/Fixtures/write_features.py writes.

Each function takes the `RestoredCluster` of upgrade_cluster.py. A `check_` function changes nothing.
"""
import collections
import contextlib
import json
import pathlib
import re
import sqlite3
import subprocess
import tempfile

from confluent_kafka import ConsumerGroupType, KafkaError, Producer, ShareConsumer, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource, ResourceType
from harness.registry import Registry
from harness.waiting import wait_until

from broker.upgrade_cluster import SASL_ADDRESS, TIMEOUT, eventually, same


@contextlib.contextmanager
def running(cluster, program, *arguments, cwd=None):
    """Run a job of the current build, and require that it stops cleanly. Yield the path of its log."""
    command = [pathlib.Path(cluster.program).with_name(program), *arguments, "-b", cluster.bootstrap]
    log = pathlib.Path(cluster.folder, f"{program}.log")
    with log.open("w") as file:
        job = subprocess.Popen(command, cwd=cwd or cluster.folder, stderr=file)
    try:
        yield log
    finally:
        job.terminate()
    same(f"exit status of {program}", job.wait(TIMEOUT), 0)


def run_to_end(cluster, program, *arguments):
    command = [pathlib.Path(cluster.program).with_name(program), *arguments, "--until-end", "-b", cluster.bootstrap]
    subprocess.run(command, cwd=cluster.folder, timeout=TIMEOUT, check=True)


def login(user, password, mechanism="SCRAM-SHA-512"):
    return {"bootstrap.servers": SASL_ADDRESS, "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": mechanism,
            "sasl.username": user, "sasl.password": password, "log_level": 0}


def produce_error(settings, topic):
    errors, producer = [], Producer(settings)
    producer.produce(topic, "value", partition=0, on_delivery=lambda error, _: errors.append(error and error.code()))
    same("undelivered records", producer.flush(TIMEOUT), 0)
    return errors[0]


def login_error(settings):
    errors = []
    admin = AdminClient({**settings, "error_cb": lambda error: errors.append(error.code())})
    eventually("a failed login", lambda: admin.poll(0.1) is not None and bool(errors), True)
    return errors[0]


def check_security(cluster):
    for noun, listing in cluster.expected["security"]["listings"].items():
        same(f"{noun} list", cluster.command(noun, "list"), listing)


def continue_security(cluster):
    """The stored credentials admit their users, and the stored ACLs decide what those may do."""
    expected, denied = cluster.expected["security"], KafkaError.TOPIC_AUTHORIZATION_FAILED
    for mechanism in ("SCRAM-SHA-256", "SCRAM-SHA-512"):
        for user, topic, error in [("billing", "invoices", None), ("billing", "invoices-secret", denied),
                                   ("audit", "invoices", denied)]:
            settings = login(user, expected["passwords"][user], mechanism)
            same(f"{user} writes to {topic} with {mechanism}", produce_error(settings, topic), error)
    for user, password in expected["refused"].items():
        same(f"login of {user} with an old password", login_error(login(user, password)), KafkaError._AUTHENTICATION)
    same("invoices", [len(cluster.read(topic)) for topic in ("invoices", "invoices-secret")], [2, 0])


def check_consumer_group(cluster):
    consumer = cluster.consumer("modern")
    committed = consumer.committed([TopicPartition("events", partition) for partition in (0, 1)], TIMEOUT)
    consumer.close()
    same("offsets of the KIP-848 group", [entry.offset for entry in committed], cluster.expected["consumer group"])
    admin = AdminClient(cluster.librdkafka())  # The cluster's client may have a connection to a killed node.
    group = admin.describe_consumer_groups(["modern"])["modern"].result(TIMEOUT)
    same("type of the group", group.type, ConsumerGroupType.CONSUMER)
    same("static members", [member.group_instance_id for member in group.members], ["static"])
    resource = ConfigResource(ResourceType.GROUP, "modern")
    settings = admin.describe_configs([resource])[resource].result(TIMEOUT)
    same("session timeout of the group", settings["consumer.session.timeout.ms"].value, "50000")


def continue_consumer_group(cluster):
    cluster.expected["consumer group"] = cluster.resume_group(
        "modern", cluster.expected["consumer group"], group_protocol="consumer", group_instance_id="static")


def sql_rows(cluster, job):
    """The rows of each output topic. An append-only topic has no keys, so a repeated row stays visible."""
    def rows(topic):
        latest = {message.key() or message.offset(): message.value() for message in cluster.read(topic)}
        return sorted(list(json.loads(value).values()) for value in latest.values() if value)

    return {name: rows(f"{job}-{name}") for name in cluster.expected["sql"]["stopped"]}


def check_sql(cluster):
    for job in cluster.expected["sql"]["jobs"]:
        same(f"results of {job}", sql_rows(cluster, job), cluster.expected["sql"]["stopped"])


def continue_sql(cluster):
    """The current build runs the release's bundles on their state, the unread input and new input."""
    expected, root = cluster.expected["sql"], pathlib.Path(cluster.folder)
    for topic, records in expected["input"].items():
        for partition in (0, 1):
            cluster.send(topic, [(None, value) for index, value in records if index == partition], partition)
    for job in expected["jobs"]:
        with tempfile.TemporaryDirectory() as scratch, running(
                cluster, "millrace-sql", "job-run", root / f"{job}.bundle", "--name", job, "--state-dir", root / "state",
                cwd=scratch) as log:
            eventually(f"results of {job}", lambda job=job: sql_rows(cluster, job), expected["resumed"])
        offsets = re.findall(r'opened the local state.*"offset":(\d+)', log.read_text())
        same(f"RocksDB copies that {job} reused", [int(offset) > 0 for offset in offsets], [True, True] * (job == "rocksdb"))
    expected["stopped"] = expected["resumed"]


def check_database(cluster):
    expected = cluster.expected["database"]
    sales, totals = expected["sales"][:expected["delivered"]], collections.defaultdict(list)
    for _, customer, cents, _ in sales:
        totals[customer].append(cents)
    with contextlib.closing(sqlite3.connect(pathlib.Path(cluster.folder, "sales.db"))) as connection:
        same("sales", list(map(list, connection.execute("SELECT * FROM sales ORDER BY id"))), sales)
        same("totals", connection.execute("SELECT * FROM totals ORDER BY customer").fetchall(),
             [(customer, len(cents), sum(cents)) for customer, cents in sorted(totals.items())])


def continue_database(cluster):
    """The sinks deliver their outboxes, and the source reads only the file that it has not read."""
    expected = cluster.expected["database"]
    run_to_end(cluster, *expected["arguments"])
    expected["delivered"] = len(expected["sales"])


def check_backlog(cluster):
    for topic, count in cluster.expected["backlog"]["records"].items():
        same(f"numbers in {topic}", [int(message.value()) for message in cluster.read(topic)], list(range(count)))


def continue_backlog(cluster):
    """With its sinks repaired, the job delivers the outbox, then the journal, then the rest of its source."""
    count, directory = cluster.expected["backlog"]["count"], pathlib.Path(cluster.folder, "delivered")
    directory.mkdir()
    for name in ("all", "counts"):
        (directory / name).touch()
    run_to_end(cluster, *cluster.expected["backlog"]["arguments"])
    same("delivered numbers", [int(line.split()[-1]) for line in (directory / "all").read_text().splitlines()],
         list(range(count)))
    same("counts by last digit", dict(line.split() for line in (directory / "counts").read_text().splitlines()),
         {str(digit): str(count // 10) for digit in range(10)})
    cluster.expected["backlog"]["records"] = {}  # A run to the end deletes the records of earlier runs.


def dashboard_rows(cluster):
    rows = collections.defaultdict(dict)
    for key, value in {message.key(): message.value() for message in cluster.read("RoutesByWeek.dashboard")}.items():
        _, panel, *row = json.loads(key)
        if row and value:
            rows[panel][row[0]] = json.loads(value)
    return rows


def check_dashboard(cluster):
    same("dashboard", dashboard_rows(cluster), cluster.expected["dashboard"]["stopped"])


def continue_dashboard(cluster):
    """The current build describes the dashboard as the release did, and its job continues every panel."""
    expected = cluster.expected["dashboard"]
    same("description", cluster.command("dashboard", "describe", "RoutesByWeek", "Routes"), expected["description"])
    with running(cluster, "RoutesByWeek"):
        eventually("dashboard", lambda: dashboard_rows(cluster), expected["resumed"])
    expected["stopped"] = expected["resumed"]


def call_registry(cluster, calls):
    """Each call has a method, a path, a body, and the expected response or error code. Other fields may be added."""
    with Registry(cluster.program, cluster.bootstrap) as registry:
        for method, path, body, expected in calls:
            status, found = registry.call(method, path, body)
            if status != 200:
                found = found["error_code"]
            elif isinstance(expected, dict):
                found = {key: found.get(key) for key in expected}
            same(f"{method} {path}", found, expected)


def check_registry(cluster):
    call_registry(cluster, cluster.expected["registry"]["stopped"])


def continue_registry(cluster):
    """Stored schemas keep their ids, no id is assigned twice, and the stored settings and references decide on changes."""
    expected = cluster.expected["registry"]
    call_registry(cluster, expected["changes"])
    expected["stopped"] = expected["resumed"]


def check_share_group(cluster):
    def progress():
        [group] = cluster.command("group", "describe", "workers")
        return [group["type"], *(partition["committed_offset"] for partition in group["partitions"]), group["lag"]]

    eventually("type, start offset and lag of the share group", progress, cluster.expected["share group"]["progress"])


def continue_share_group(cluster):
    """Only unfinished records are delivered, and their delivery counts continue."""
    expected, found = cluster.expected["share group"], []

    def accept():
        found.extend([int(message.value()), message.delivery_count()] for message in consumer.poll(0.2))
        assert not any(consumer.commit_sync().values())

    with ShareConsumer(cluster.librdkafka(group_id="workers")) as consumer:
        consumer.subscribe(["tasks"])
        wait_until("the unfinished tasks", lambda: len(found) >= len(expected["deliveries"]), step=accept, details=lambda: found)
    same("tasks and their delivery counts", sorted(found), expected["deliveries"])
    expected["progress"] = ["share", expected["end"], 0]


def local_start(cluster):
    return cluster.command("topic", "describe", "archive")[0]["partitions"][0]["local_start_offset"]


def check_tiered(cluster):
    expected = cluster.expected["tiered"]
    assert local_start(cluster) >= expected["local start"], "the old segments are not only in the store"
    found = [[message.offset(), int(message.value())] for message in cluster.read("archive", offset=expected["start"])]
    same("committed records of the tiered topic", found, expected["records"])
    consumer = cluster.consumer()
    same("start of the tiered topic", consumer.get_watermark_offsets(TopicPartition("archive", 0), TIMEOUT)[0], expected["start"])
    offset, number = expected["records"][15]  # It precedes the first transaction marker, whose timestamp is later.
    by_time = consumer.offsets_for_times([TopicPartition("archive", 0, expected["first timestamp"] + number)], TIMEOUT)
    same("remote offset by timestamp", by_time[0].offset, offset)
    consumer.close()


def continue_tiered(cluster):
    """New segments follow the release's segments in the store, and a new start offset deletes its oldest objects."""
    expected, store = cluster.expected["tiered"], pathlib.Path(cluster.folder, "store")
    end, last = expected["end"] - 1, expected["records"][-1][1]
    producer = Producer(cluster.librdkafka(enable_idempotence=True, batch_num_messages=10))
    cluster.send("archive", [(None, str(last + step).ljust(200)) for step in range(1, 301)], producer=producer)
    expected["records"] += [[end + step, last + step] for step in range(1, 301)]
    expected["local start"], expected["start"] = end + 100, 120
    wait_until("the upload of new segments", lambda: local_start(cluster) >= end + 100, interval=0.2)
    oldest = min(store.rglob("*.log"), key=lambda path: path.name)
    for result in cluster.admin.delete_records([TopicPartition("archive", 0, expected["start"])]).values():
        result.result(TIMEOUT)
    expected["records"] = [record for record in expected["records"] if record[0] >= expected["start"]]
    wait_until(f"the deletion of {oldest}", lambda: not oldest.exists())


# The check and the continuation of each key of expected.json.
PARTS = {
    "security": (check_security, continue_security),
    "consumer group": (check_consumer_group, continue_consumer_group),
    "sql": (check_sql, continue_sql),
    "database": (check_database, continue_database),
    "backlog": (check_backlog, continue_backlog),
    "dashboard": (check_dashboard, continue_dashboard),
    "registry": (check_registry, continue_registry),
    "share group": (check_share_group, continue_share_group),
    "tiered": (check_tiered, continue_tiered),
}
