"""Three clients read a topic in moto after leaders were killed during an upload and a deletion, and a disk was replaced."""
import argparse
import base64
import hashlib
import io
import shutil
import threading
from pathlib import Path

from connectors.aws_signatures import verify
from harness.cluster import Cluster
from harness.kafka_python_workarounds import WITHOUT_GROUP
from harness.moto_server import CREDENTIALS, Moto
from harness.tiered import Topic, bucket_settings
from harness.waiting import wait_until
from kafka import KafkaAdminClient, KafkaConsumer, TopicPartition
from werkzeug.datastructures import EnvironHeaders


class Gate:
    """Checks signatures and digests, rejects the credentials on request, and holds one request until its sender is dead."""

    def __init__(self):
        self.trap, self.rejects = None, False
        self.caught, self.released = threading.Event(), threading.Event()

    def wrap(self, application):
        def serve(environ, start_response):
            body = environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0))
            environ["wsgi.input"] = io.BytesIO(body)
            if self.rejects:
                start_response("403 Forbidden", [])
                return [f"<Error><Code>AccessDenied</Code><Message>{' '.join(CREDENTIALS.values())}</Message></Error>".encode()]
            assert not verify(environ["REQUEST_METHOD"], environ["RAW_URI"], EnvironHeaders(environ), body, *CREDENTIALS.values())
            assert not body or base64.b64decode(environ["HTTP_CONTENT_MD5"]) == hashlib.md5(body).digest()
            if self.trap == (environ["REQUEST_METHOD"], Path(environ["PATH_INFO"]).suffix):
                self.trap = None
                self.caught.set()
                self.released.wait(60)
            return application(environ, start_response)
        return serve

    def kill_leader(self, topic, trap, action):
        self.caught.clear()
        self.released.clear()
        self.trap = trap
        action()
        assert self.caught.wait(60), topic.cluster.logs()
        leader = topic.describe()["leader"]
        topic.cluster.local("kill", leader)
        self.released.set()
        # Metadata from before the kill also has three replicas in sync.
        wait_until("a new leader",
                   lambda: any(each.leader not in (-1, leader) for each in topic.cluster.partitions(topic.name).values()))
        topic.cluster.local("start", leader)
        topic.cluster.wait_until_in_sync(topic.name, 3)


def check(cluster, gate, keys):
    topic = Topic(cluster, replicas=(1, 2, 3))
    producer = topic.producer(transactional_id="writer")
    producer.init_transactions(60)

    def write(first):
        """The aborted transaction spans several segments."""
        for numbers, end in (([-1] * 300, producer.abort_transaction), (range(first, first + 300), producer.commit_transaction)):
            producer.begin_transaction()
            topic.write(numbers, producer)
            end(60)

    gate.kill_leader(topic, ("PUT", ".log"), lambda: write(0))
    topic.wait_for("local_start_offset", 500)
    # Like Java's client, kafka-python follows the leader. librdkafka's DeleteRecords fails if its cached leader has changed.
    admin = KafkaAdminClient(**cluster.kafka_python())
    gate.kill_leader(topic, ("DELETE", ".meta"), lambda: admin.delete_records({TopicPartition(topic.name, 0): 150}, 60_000))
    admin.close()
    wait_until("the deletion to resume", lambda: not any(f"/{0:020}_" in key for key in keys()), interval=0.3)
    topic.wait_for("local_start_offset", 500)

    gate.rejects = True
    data = Path(cluster.description["nodes"][0]["data_dir"])
    cluster.local("kill", 1)
    shutil.rmtree(data)
    data.mkdir()
    cluster.local("start", 1)
    cluster.wait_until_in_sync(topic.name, 3)
    write(300)
    topic.wait_for_health("AccessDenied")
    assert topic.read(300, offset=602) == list(range(300, 600))
    assert 150 < min(int(path.stem) for path in data.glob("events-0/*.log")) <= 602
    shown = topic.command("doctor", check=False)
    assert "tiered storage is failing" in shown, shown
    shown += topic.command("config", "describe", "broker", "1") + "".join(cluster.lines())
    assert not any(secret in shown for secret in CREDENTIALS.values())
    gate.rejects = False

    topic.command("partition", "reassign", "events:0", "--replicas", "1", "--yes")
    topic.wait_for("local_start_offset", 1100)
    java = cluster.java("TransactionReader.java", topic.name, "1")
    assert topic.read(600) == list(range(600))
    consumer = KafkaConsumer(topic.name, **cluster.kafka_python(
        auto_offset_reset="earliest", isolation_level="read_committed", consumer_timeout_ms=60_000, **WITHOUT_GROUP))
    assert [int(next(consumer).value) for _ in range(600)] == list(range(600))
    consumer.close()
    assert [int(line.split()[1]) for line in java.communicate(timeout=90)[0].splitlines()] == list(range(600))
    topic.command("topic", "delete", topic.name, "--yes")
    wait_until("only the store's identity to remain", lambda: len(keys()) == 1, interval=0.3, details=keys)


def main():
    parser = argparse.ArgumentParser()
    for name in ("--millrace", "--dir", "--scheme"):
        parser.add_argument(name, required=True)
    options, gate = parser.parse_args(), Gate()
    with Moto(gate.wrap) as moto:
        s3 = moto.client("s3")
        s3.create_bucket(Bucket="tiered")
        settings = [*bucket_settings(moto.endpoint, CREDENTIALS, options.scheme), "millrace.shards=2",
                    "remote.log.manager.task.interval.ms=500"]
        check(Cluster(options.millrace, options.dir, 3, settings=settings), gate,
              lambda: [entry["Key"] for entry in s3.list_objects_v2(Bucket="tiered").get("Contents", [])])
    print("tiered kills: ok")


if __name__ == "__main__":
    main()
