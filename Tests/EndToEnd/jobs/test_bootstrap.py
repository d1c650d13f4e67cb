"""Jobs and workers keep working after their only bootstrap broker has failed."""
import contextlib
import json
import subprocess
import time

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import NewTopic
from harness.cluster import Clients
from harness.waiting import wait_until


@contextlib.contextmanager
def running(log, *command):
    with log.open("w") as file, subprocess.Popen(command, stdout=file, stderr=file) as process:
        try:
            yield process
        finally:
            process.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(20)
            process.kill()


def count_word(clients, word, details):
    """Sends a word to WordCount and waits for its count."""
    producer = Producer(clients.librdkafka())
    producer.produce("lines", word)
    assert producer.flush(60) == 0
    with contextlib.closing(Consumer(clients.librdkafka(group_id="check", enable_auto_commit=False))) as consumer:
        consumer.assign([TopicPartition("words", 0, 0)])
        wait_until(f"the count of {word}", lambda: any(m.key() == word.encode() for m in consumer.consume(10, 0.1)),
                   details=details)


def create_topics(local, replicas):
    for future in local.admin.create_topics([NewTopic(name, 1, replicas) for name in ("lines", "words")]).values():
        future.result(30)


def test_job_uses_brokers_that_were_added_after_its_start(cluster, millrace, directory, run):
    local, log = cluster(), directory / "job.log"
    create_topics(local, 1)
    with running(log, millrace.with_name("WordCount"), "-b", local.bootstrap) as job:
        count_word(local, "before", log.read_text)
        local.local("add")
        local.local("add")
        # A job refreshes its list of brokers every 5 s, and does not report it. Two rounds allow for one in progress.
        discovered_at = time.monotonic() + 11
        added = json.loads(local.local("status", "-o", "json"))["nodes"][1:]
        others = Clients(",".join(node["plaintext"] for node in added), None)
        for topic in others.admin.list_topics(timeout=30).topics:
            if not topic.startswith("__"):
                run(millrace, "topic", "alter", topic, "--replication-factor", "3", "-y", "-b", others.bootstrap)
        time.sleep(max(0, discovered_at - time.monotonic()))
        local.local("kill", 1)
        count_word(others, "after", log.read_text)

        def progress(*flags):
            return run(millrace, "job", "progress", "WordCount", "-b", others.bootstrap, *flags).stdout

        wait_until("a current report", lambda: not json.loads(progress("-o", "json"))[0]["stale"], interval=0.5)
        job.kill()
        wait_until("a stale report", lambda: "(stale)" in progress(), interval=1)
        assert "lane 0 has not reported for" in progress() and json.loads(progress("-o", "json"))[0]["stale"]


def test_worker_starts_jobs_without_its_bootstrap_broker(cluster, millrace, directory, run):
    local, log, config = cluster(3), directory / "worker.log", directory / "worker.properties"
    first, *rest = (node["plaintext"] for node in local.description["nodes"])
    others = Clients(",".join(rest), None)
    create_topics(local, 3)
    config.write_text(f"bootstrap.servers={first}\nmillrace.worker.dir={directory}/work\nmillrace.http.listener=\n"
                      "millrace.worker.allow.unsigned=true\n")

    def command(*words):
        return run(millrace, *words, "-b", others.bootstrap, status=None, timeout=300)

    with running(log, "env", f"MILLRACE_LOCAL_CLUSTER={local.folder}", millrace, "worker", "-c", config):
        wait_until("the worker", lambda: "worker started" in log.read_text(), details=log.read_text)
        local.local("kill", 1)
        local.wait_until_in_sync("lines", 2)
        submitted = command("job", "submit", millrace.with_name("WordCount"))
        assert submitted.returncode == 0, submitted.stderr
        count_word(others, "word", lambda: log.read_text() + command("job", "logs", "WordCount").stdout)
    wait_until("worker_disconnected", lambda: "no worker for them" in command("cluster", "health").stdout, interval=0.5)
