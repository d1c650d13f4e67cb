"""The console's API for clusters, topics, settings and transactions returns the CLI's documents.

    console_admin.py --millrace PATH --dir DIR
"""
import atexit
import glob
import http.client
import json
import os
import subprocess
import urllib.parse

from confluent_kafka import Producer
from confluent_kafka.admin import ConfigResource

from harness.cluster import Cluster
from harness.faulty import arguments
from harness.waiting import wait_for_value

SECRET = "correct-horse-battery"
options = arguments(__doc__)
# The long session keeps a frozen broker unfenced until the test kills it.
cluster = Cluster(options.millrace, os.path.join(options.dir, "cluster"), 3, settings=[
    f"ssl.key.password={SECRET}", "broker.session.timeout.ms=120000", "transaction.state.log.num.partitions=3"])
console = subprocess.Popen(
    [options.millrace, "console", "-b", cluster.bootstrap, "--listen", "127.0.0.1:0", "--allow-writes", "-o", "json"],
    stdout=subprocess.PIPE, text=True)
atexit.register(console.kill)
address = urllib.parse.urlsplit(json.loads(console.stdout.readline())["url"]).netloc


def call(method, path, body=None):
    connection = http.client.HTTPConnection(address, timeout=60)
    connection.request(method, f"/api/{path}", body, {"Content-Type": "application/json"} if body else {})
    response = connection.getresponse()
    text = response.read().decode()
    connection.close()
    assert SECRET not in text, text
    return response.status, json.loads(text)


def get(path, **parameters):
    return call("GET", f"{path}?{urllib.parse.urlencode(parameters)}" if parameters else path)


def post(path, **body):
    return call("POST", path, json.dumps(body))


def cli(*words):
    result = subprocess.run(
        [options.millrace, *words, "-b", cluster.bootstrap, "-o", "json"],
        capture_output=True, text=True, timeout=60, check=False)
    return json.loads(result.stdout) if result.stdout else result.stderr


def eventually(read, holds):
    """Polls, because each broker applies a metadata change in its own time."""
    return wait_for_value("a metadata change", read, holds, 30)


def same(path, holds=lambda _: True, without=(), **parameters):
    """Waits until a route returns the CLI's document and `holds` accepts it. Ignores the keys in `without`."""
    def stable(value):
        if isinstance(value, dict):
            return {key: None if key in without else stable(member) for key, member in value.items()}
        return [stable(element) for element in value] if isinstance(value, list) else value

    def agree(pair):
        (status, document), expected = pair
        return status == 200 and stable(document) == stable(expected) and holds(document)

    return eventually(lambda: (get(path, **parameters), cli(*path.split("/"), *parameters.values())), agree)[0][1]


def fails(response, status, words):
    assert response[0] == status and list(response[1]) == ["error"] and words in response[1]["error"], response


def retention():
    """The topic's retention.ms, as librdkafka reads it."""
    resource = ConfigResource("topic", "clicks")
    return cluster.admin.describe_configs([resource])[resource].result(30)["retention.ms"].value


def check_create():
    body = {"name": "clicks", "partitions": 3, "replication_factor": 3, "config": ["retention.ms=86400000"]}
    status, dry = post("topic/create", **body, dry_run=True)
    expected = cli("topic", "create", "clicks", "-p", "3", "-r", "3", "--config", "retention.ms=86400000", "--dry-run")
    assert status == 200 and [{**dry[0], "id": None}] == [{**expected[0], "id": None}], (dry, expected)
    # This would fail if a dry run had created the topic.
    status, created = post("topic/create", **body)
    assert status == 200 and created == [{**dry[0], "id": created[0]["id"]}], created
    cluster.wait_until_in_sync("clicks", 3)
    eventually(retention, lambda value: value == "86400000")
    fails(post("topic/create", name="clicks"), 400, "TOPIC_ALREADY_EXISTS")
    existing = cli("topic", "create", "clicks", "--if-not-exists")
    assert post("topic/create", name="clicks", if_not_exists=True) == (200, existing) and existing[0]["existed"]


def check_reads():
    producer = Producer(cluster.librdkafka(transactional_id="tx <1>", transaction_timeout_ms=600000))
    producer.init_transactions(60)
    producer.begin_transaction()
    for number in range(5):
        producer.produce("clicks", f"click {number}", partition=1)
    assert producer.flush(60) == 0

    same("cluster/health", lambda health: {**health, "warnings": [each["kind"] for each in health["warnings"]]} == {
        "healthy": True, "problems": [], "warnings": ["open_access"], "node_count": 3, "partition_count": 6})
    same("cluster/describe", lambda found: [node["broker"] for node in found["nodes"]] == ["serving"] * 3)
    same("quorum/describe", lambda found: sorted(node["role"] for node in found["nodes"]) == ["leader", "voter", "voter"],
         without=("last_fetch_age_ms", "caught_up_age_ms", "high_watermark", "end_offset", "lag"))
    same("topic/list", lambda topics: [
        (topic["name"], topic["partitions"], topic["under_replicated_partitions"], topic["offline_partitions"])
        for topic in topics] == [("clicks", 3, 0, 0)])
    topic = same("topic/describe", lambda found: [part["end_offset"] for part in found[0]["partitions"]] == [0, 5, 0],
                 name="clicks")[0]
    segments = glob.glob(f"{cluster.folder}/**/clicks-1/*.log", recursive=True)
    size = max(map(os.path.getsize, segments))
    assert [part["size_bytes"] for part in topic["partitions"]] == [0, size, 0] and topic["size_bytes"] == size, topic
    same("transaction/list", lambda found: [(one["transactional_id"], one["state"]) for one in found] == [
        ("tx <1>", "Ongoing")])
    same("transaction/describe", lambda found: found[0]["partitions"] == [{"topic": "clicks", "partition": 1}],
         name="tx <1>")
    producer.commit_transaction(60)
    for node in cluster.ids:
        settings = {one["name"]: one for one in same("config/describe", kind="broker", name=str(node))}
        assert settings["ssl.key.password"]["sensitive"] and settings["ssl.key.password"]["value"] is None


def check_settings():
    body = {"kind": "topic", "name": "clicks", "setting": ["retention.ms=3600000"]}
    expected = cli("config", "set", "topic", "clicks", "retention.ms=3600000", "--dry-run")
    assert post("config/set", **body, dry_run=True) == (200, expected)
    # A broker that has applied this later change would also have applied the dry run.
    assert post("config/set", kind="topic", name="clicks", setting={"segment.ms": "7200000"})[0] == 200
    same("config/describe", lambda found: {one["name"]: one["value"] for one in found if one["source"] == "topic"} == {
        "retention.ms": "86400000", "segment.ms": "7200000"}, kind="topic", name="clicks")
    assert post("config/set", **body) == (200, expected)
    eventually(retention, lambda value: value == "3600000")


def check_errors():
    fails(get("topic/describe", name="absent"), 404, "topic absent")
    fails(get("config/describe", kind="topic", name="absent"), 404, "topic absent")
    fails(get("config/describe", kind="broker", name="9"), 404, "broker 9")
    fails(get("transaction/describe", name="absent"), 404, "absent")
    for dry_run in (True, False):
        fails(post("topic/delete", name="absent", dry_run=dry_run), 404, "topic absent")
        fails(post("config/set", kind="topic", name="absent", setting="segment.ms=7200000", dry_run=dry_run), 404, "absent")
        fails(post("config/set", kind="topic", name="clicks", setting="retention.ms=soon", dry_run=dry_run), 400, "retention.ms")
        fails(post("topic/create", name="wide", replication_factor=4, dry_run=dry_run), 400, "REPLICATION_FACTOR")
    fails(get("topic/describe"), 400, "name")
    fails(get("topic/list", name="clicks"), 400, "name")
    fails(get("config/describe", kind="topik", name="clicks"), 400, 'did you mean "topic"')
    fails(get("config/describe", kind="broker", name="one"), 400, "broker ID")
    fails(post("topic/create", name="a b"), 400, "INVALID_TOPIC")
    fails(post("topic/create", name="none", partitions=0), 400, "partitions")
    fails(post("topic/delete", name="clicks", dry_run="yes"), 400, "dry_run")
    fails(post("config/set", kind="topic", name="clicks"), 400, "setting")
    fails(post("config/set", kind="broker", name="1", setting=SECRET), 400, "setting")


def check_delete():
    assert post("topic/create", name="scratch")[0] == 200
    eventually(lambda: post("topic/delete", name="scratch", dry_run=True), lambda found: found[0] == 200)
    expected = eventually(lambda: cli("topic", "delete", "scratch", "--dry-run"), lambda found: not found[0]["error"])
    # This would return 404 if a dry run had deleted the topic.
    assert post("topic/delete", name="scratch") == (200, expected)
    eventually(lambda: cluster.admin.list_topics(timeout=30).topics, lambda topics: "scratch" not in topics)


def check_dead_broker():
    controller = same("cluster/describe", lambda found: found["controller_id"])["controller_id"]
    node = next(node for node in cluster.ids if node != controller)
    cluster.local("pause", node)
    # The console is connected to the frozen broker. A request that waited for it would time out with 503.
    for _ in range(10):
        status, topics = get("topic/list")
        assert status == 200 and topics[0]["name"] == "clicks", topics
    status, health = get("cluster/health")
    assert status == 200 and any(
        problem["kind"] == "node_down" and problem["nodes"] == [node] for problem in health["problems"]), health
    cluster.local("kill", node)
    same("topic/list", lambda topics: topics[0]["under_replicated_partitions"] == 3)
    health = same("cluster/health", lambda found: [problem["kind"] for problem in found["problems"]] == [
        "node_down", "partitions_under_replicated"])
    assert all("start" in problem["remedy"] for problem in health["problems"]), health


check_create()
check_reads()
check_settings()
check_errors()
check_delete()
check_dead_broker()
print("console admin API: ok")
