"""Run jobs against moto's S3 and Kinesis, and read their files with pyarrow. botocore checks every signature.

KinesisToFiles runs on two workers, once into S3 and once into a directory, while records arrive. The steps are:

    worker    Kill a worker while S3 holds back the response to a file that it has stored.
    freeze    Suspend the job's process at the same point, and resume it once another has taken over.
    broker    Kill a broker, and start it again once the jobs have continued without it.
    outage    Stop moto until a job reports it.
    slowdown  Let S3 store some files but answer with 503.

--copy adds a job that copies the same rows from one S3 prefix to another during the steps.
--direct adds jobs that run with --until-end: S3 as a source, wrong credentials, and an unreachable endpoint.
"""
import argparse
import collections
import contextlib
import gzip
import io
import json
import os
import random
import re
import signal
import subprocess
import threading
import time
from pathlib import Path
from urllib.parse import unquote

import pyarrow
import pyarrow.parquet
from confluent_kafka import Consumer, TopicPartition
from werkzeug.datastructures import EnvironHeaders

from aws_signatures import verify
from harness.cluster import Cluster
from harness.live_files import read_files
from harness.moto_server import CREDENTIALS, Moto, refusing_socket
from harness.waiting import wait_until

TIMEOUT = 120
WORKERS = ("worker-1", "worker-2")
STATIONS = ("JFK", "New York", "a+b=c%20", "Zürich/Nord", "..")
WRONG = "DUMMYWRONGVALUE00002"


class Gateway:
    """A layer in front of moto: checks signatures, and disturbs the responses to stored files."""

    def __init__(self):
        self.holding, self.released = threading.Event(), threading.Event()
        self.released.set()
        self.slowdowns, self.pages, self.held_prefix, self.held_port = 0, 0, None, None

    def wrap(self, application):
        def serve(environ, start_response):
            if environ.get("HTTP_USER_AGENT") != "millrace":
                return application(environ, start_response)
            headers, method = list(EnvironHeaders(environ)), environ["REQUEST_METHOD"]
            body = environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0))
            environ["wsgi.input"] = io.BytesIO(body)
            error = verify(method, environ["RAW_URI"], headers, body, *CREDENTIALS.values())
            self.pages += "continuation-token" in environ["QUERY_STRING"]
            if not error and method == "PUT" and "/part-" in environ["PATH_INFO"]:
                if self.slowdowns > 0:
                    self.slowdowns -= 1
                    list(application(environ, lambda *_: None))
                    error = 503, b"<Error><Code>SlowDown</Code></Error>"
                elif not self.released.is_set() and environ["PATH_INFO"].startswith(self.held_prefix):
                    response = list(application(environ, start_response))
                    self.held_port = environ["REMOTE_PORT"]
                    self.holding.set()
                    self.released.wait(TIMEOUT)
                    return response
            if not error:
                return application(environ, start_response)
            start_response(f"{error[0]} Error", [("Content-Length", str(len(error[1])))])
            return [error[1]]

        return serve


def parse(files):
    """Count the rows of `station=VALUE/part-*` files, given as pairs of path and content."""
    rows = collections.Counter()
    for path, content in files:
        directory, name = path.split("/")
        assert directory.startswith("station=") and name.startswith("part-"), path
        if name.endswith(".parquet"):
            table = pyarrow.parquet.read_table(pyarrow.BufferReader(content))
            kind = table.schema.field("time").type
            assert pyarrow.types.is_timestamp(kind) and kind.unit == "ms", kind
            found = table.set_column(table.column_names.index("time"), "time", table["time"].cast("int64")).to_pylist()
        else:
            found = map(json.loads, content.splitlines())
        rows.update((row["id"], unquote(directory.removeprefix("station=")), row["time"], row.get("value")) for row in found)
    return rows


def reading(number):
    row = {"id": number, "station": STATIONS[number % len(STATIONS)], "time": 1_700_000_000_000 + number}
    return row | ({"value": number / 4} if number % 3 else {})


def expected(count):
    return collections.Counter((row["id"], row["station"], row["time"], row.get("value")) for row in map(reading, range(count)))


def assert_no_secret(text, place):
    for value in (*CREDENTIALS.values(), WRONG):
        assert value.encode() not in text, f"a credential appears in {place}"


class Scenario:
    def __init__(self, options, moto, gateway):
        self.options, self.moto, self.gateway, self.chance = options, moto, gateway, random.Random(options.seed)
        self.s3, self.kinesis = moto.client("s3"), moto.client("kinesis")
        self.cluster = Cluster(options.millrace, str(options.dir / "cluster"), 3 if "broker" in options.steps else 1,
                               workers=len(WORKERS))
        self.programs = options.examples_dir or Path(options.millrace).parent
        self.secrets = moto.write_secrets(options.dir / "secrets")
        self.output = options.dir / "output"
        self.output.mkdir()
        self.output.chmod(0o777)  # Jobs may run as another user.
        self.sent, self.jobs, self.downloads = 0, [], {}
        self.proxy = refusing_socket()

    def job(self, verb, *words, check=True):
        done = subprocess.run([self.options.millrace, "job", verb, "-b", self.cluster.bootstrap, *map(str, words)],
                              capture_output=True, timeout=TIMEOUT, check=False)
        assert_no_secret(done.stdout + done.stderr, f"the output of job {verb}")
        assert not (check and done.returncode), f"job {verb} {words}: {done.stderr.decode()}"
        return done.stdout.decode()

    def arguments(self, secrets=None, **parameters):
        pairs = [f"{key}={value}" for key, value in {"endpoint": self.moto.endpoint, **parameters}.items()]
        return ["--secrets-dir", secrets or self.secrets, *(word for pair in pairs for word in ("--param", pair))]

    def wait(self, what, condition):
        wait_until(what, condition, TIMEOUT, interval=0.2, details=lambda: "\n".join(
            self.job(verb, name, check=False) for name in self.jobs for verb in ("describe", "logs")))

    def s3_rows(self, prefix):
        pages = self.s3.get_paginator("list_objects_v2").paginate(Bucket="bucket", Prefix=prefix + "station=")
        objects = [(entry["Key"], entry["ETag"]) for page in pages for entry in page.get("Contents", [])]
        for key, tag in objects:
            if (key, tag) not in self.downloads:
                self.downloads[key, tag] = self.s3.get_object(Bucket="bucket", Key=key)["Body"].read()
        return parse((key.removeprefix(prefix), self.downloads[key, tag]) for key, tag in objects)

    def directory_rows(self):
        return parse((str(path.relative_to(self.output)), path.read_bytes()) for path in self.output.glob("*/part-*"))

    def send(self, count=50):
        rows = map(reading, range(self.sent, self.sent + count))
        records = [{"Data": json.dumps(row), "PartitionKey": str(row["id"])} for row in rows]
        assert self.kinesis.put_records(StreamName="readings", Records=records)["FailedRecordCount"] == 0
        if self.options.copy:
            lines = "\n".join(record["Data"] for record in records)
            self.moto.put_object("bucket", f"live/{self.sent}.json.gz", gzip.compress(lines.encode()))
        self.sent += count

    def is_complete(self):
        results = [self.s3_rows("archive é/"), self.directory_rows()]
        if self.options.copy:
            results.append(self.s3_rows("live-copy/"))
        for rows in results:
            assert not (extra := rows - expected(self.sent)), f"repeated or wrong rows: {list(extra)[:5]}"
        return all(rows.total() == self.sent for rows in results)

    def send_and_wait(self, what):
        self.send()
        self.wait(what, self.is_complete)

    def start(self):
        self.s3.create_bucket(Bucket="bucket")
        self.kinesis.create_stream(StreamName="readings", ShardCount=2)
        self.kinesis.put_record(StreamName="readings", Data=b"not JSON", PartitionKey="bad")
        self.send()
        formats = ("parquet", "jsonl") if self.options.seed % 2 else ("jsonl", "parquet")
        processes = 2 if "freeze" in self.options.steps else 1

        def submit(program, name, **parameters):
            self.jobs.append(name)
            self.job("submit", self.programs / program, "--name", name, "--processes", processes, "--", "--lanes", 2,
                     *self.arguments(roll="300ms", **parameters))

        submit("KinesisToFiles", "to-s3", stream="readings", output="s3://bucket/archive é", format=formats[0])
        submit("KinesisToFiles", "to-directory", stream="readings", output=self.output, format=formats[1])
        if self.options.copy:
            submit("ConnectorTestJob", "live-copy", case="s3-copy", input="s3://bucket/live", output="s3://bucket/live-copy")

    def hold_a_write(self, prefix):
        """Wait until one of a batch's files is stored and its writer does not know it. Return that worker and process."""
        self.gateway.held_prefix = f"/bucket/{prefix}"
        self.gateway.holding.clear()
        self.gateway.released.clear()
        self.send()
        self.wait("a write to S3", self.gateway.holding.is_set)
        sockets = subprocess.run(["ss", "-Htnp", f"sport = :{self.gateway.held_port} and dport = :{self.moto.port}"],
                                 capture_output=True, text=True, check=True).stdout
        writer = int(re.search(r"pid=(\d+)", sockets)[1])
        parent = int(re.search(r"PPid:\s*(\d+)", Path(f"/proc/{writer}/status").read_text())[1])
        workers = json.loads(self.cluster.local("status", "-o", "json"))["workers"]
        return {worker["pid"]: worker["name"] for worker in workers}[parent], writer

    def s3_jobs(self):
        """The output prefix of each job that writes to S3."""
        return {"to-s3": "archive"} | ({"live-copy": "live-copy"} if self.options.copy else {})

    def worker(self):
        for prefix in self.s3_jobs().values():
            victim, _ = self.hold_a_write(prefix)
            self.cluster.local("kill", victim)
            self.gateway.released.set()
            self.cluster.local("start", victim)
            self.wait(f"output after {victim} was killed", self.is_complete)

    def freeze(self):
        def is_on_each_worker(name):
            description = json.loads(self.job("describe", name, "-o", "json", check=False))
            return [worker["running"] for worker in description["workers"]] == [1] * len(WORKERS)

        self.wait("a process on each worker", lambda: all(map(is_on_each_worker, self.jobs)))
        for prefix in self.s3_jobs().values():
            _, writer = self.hold_a_write(prefix)
            os.kill(writer, signal.SIGSTOP)
            try:
                self.gateway.released.set()
                self.send_and_wait("output while the writer is suspended")
            finally:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(writer, signal.SIGCONT)

    def broker(self):
        victim = self.chance.choice(self.cluster.ids)
        self.send()
        self.cluster.local("kill", victim)
        self.send_and_wait(f"output without broker {victim}")
        self.cluster.local("start", victim)
        for topic in self.cluster.admin.list_topics(timeout=TIMEOUT).topics:
            self.cluster.wait_until_in_sync(topic, 3)

    def outage(self):
        self.hold_a_write("archive")
        self.moto.stop()
        self.gateway.released.set()
        message = f"cannot connect to {self.moto.endpoint}"
        self.wait("errors of the source and the sink", lambda: self.job("describe", "to-s3", check=False).count(message) >= 2)
        self.moto.start()

    def slowdown(self):
        self.gateway.slowdowns = 6
        self.send_and_wait("output after SlowDown")
        assert self.gateway.slowdowns <= 0

    def launch(self, program, name, arguments):
        # The proxy refuses connections, so a loopback endpoint must bypass it.
        proxy = f"http://127.0.0.1:{self.proxy.getsockname()[1]}"
        environment = {**os.environ, "http_proxy": proxy, "no_proxy": "", "NO_PROXY": ""}
        with (self.options.dir / f"{name}.log").open("wb") as log:
            return subprocess.Popen([self.programs / program, "-b", self.cluster.bootstrap, "--name", name, "--until-end",
                                     *arguments], stdout=log, stderr=log, env=environment)

    def log(self, name):
        return (self.options.dir / f"{name}.log").read_text()

    def run_to_end(self, program, name, arguments, status=0, message=""):
        with self.launch(program, name, arguments) as process:
            try:
                process.wait(TIMEOUT)
            finally:
                process.kill()
        assert process.returncode == status and message in self.log(name), f"{name}: {process.returncode}: {self.log(name)}"

    def s3_source(self):
        """Two pages of objects. Most are empty, which keeps moto quick."""
        def put(key, numbers):
            content = "".join(json.dumps(reading(number)) + "\n" for number in numbers).encode()
            self.moto.put_object("bucket", key, gzip.compress(content) if key.endswith(".gz") else content)

        names = ("a b+c%41.json", "day=1/é&<.json.gz", "z/last.json")
        for index, name in enumerate(names):
            put(f"in/{name}", range(index * 100, index * 100 + 100))
        for number in range(1010):
            put(f"in/m/{number}.json", [300 + number // 101] if number % 101 == 100 else [])
        for key in ("in/_hidden/a.json", "in/.a.json", "in/directory/", "in2/a.json"):
            put(key, [0])
        arguments = self.arguments(case="s3-copy", input="s3://bucket/in", output="s3://bucket/copy/")
        self.run_to_end("ConnectorTestJob", "copy", arguments)
        assert self.s3_rows("copy/") == expected(310) and self.gateway.pages > 0
        put("in/b.json", range(310, 320))
        self.run_to_end("ConnectorTestJob", "copy", arguments)
        assert self.s3_rows("copy/") == expected(320)

    def bad_settings(self):
        archive = {"stream": "readings", "output": "s3://bucket/retried"}
        copy = {"case": "s3-copy", "input": "s3://bucket/in", "output": "s3://bucket/unused"}
        for index, (name, program, parameters) in enumerate(
                zip(CREDENTIALS, ("ConnectorTestJob", "KinesisToFiles"), (copy, archive), strict=True)):
            secrets = self.moto.write_secrets(self.options.dir / f"wrong-{index}", CREDENTIALS | {name: WRONG})
            self.run_to_end(program, f"wrong-{index}", self.arguments(secrets, **parameters), 1, f"secret '{name}'")
        # The same job loses nothing once its credentials are right.
        self.run_to_end("KinesisToFiles", "wrong-1", self.arguments(**archive))
        assert self.s3_rows("retried/") == expected(self.sent)
        self.run_to_end("KinesisToFiles", "no-bucket", self.arguments(stream="readings", output="s3://missing/a"), 1,
                        "bucket does not exist")
        endpoint = self.moto.endpoint.replace("//", f"//user:{WRONG}@")
        self.run_to_end("KinesisToFiles", "user", self.arguments(endpoint=endpoint, **archive), 1, "user name or password")
        self.moto.stop()
        arguments = self.arguments(stream="readings", output="s3://bucket/late")
        with self.launch("KinesisToFiles", "unreachable", arguments) as process:
            try:
                self.wait("a connection error", lambda: f"cannot connect to {self.moto.endpoint}" in self.log("unreachable"))
                self.moto.start()
                assert process.wait(TIMEOUT) == 0, self.log("unreachable")
            finally:
                process.kill()
        assert self.s3_rows("late/") == expected(self.sent)

    def read_topics(self):
        """Return the number of committed records in each topic, none of which may contain a credential."""
        consumer = Consumer(self.cluster.librdkafka(group_id="check", enable_partition_eof=True, fetch_wait_max_ms=10))
        topics = consumer.list_topics(timeout=TIMEOUT).topics
        unread = {(name, index) for name, topic in topics.items() for index in topic.partitions}
        consumer.assign([TopicPartition(name, index, -2) for name, index in unread])
        counts = collections.Counter()
        while unread:
            message = consumer.poll(TIMEOUT)
            if message.error():
                unread.discard((message.topic(), message.partition()))
            else:
                counts[message.topic()] += 1
                assert_no_secret((message.key() or b"") + (message.value() or b"") + repr(message.headers()).encode(),
                                 message.topic())
        consumer.close()
        return counts

    def finish(self):
        processes = subprocess.run(["ps", "-eww", "-o", "args"], capture_output=True, check=True).stdout
        ours = [line for line in processes.splitlines() if bytes(self.options.dir) in line]
        assert any(b"--secrets-dir" in line for line in ours)
        assert_no_secret(b"\n".join(ours), "the process list")
        for name in self.jobs:
            self.job("describe", name, check=False)
            self.job("logs", name)
            self.job("cancel", name)
        assert self.is_complete()

    def run(self):
        started = time.monotonic()

        def report(step):
            print(f"{time.monotonic() - started:.0f} s: {step}", flush=True)

        for step in ["start", *self.options.steps]:
            getattr(self, step)()
            self.send_and_wait(f"output after the step '{step}'")
            report(step)
        self.finish()
        for step in (self.s3_source, self.bad_settings) if self.options.direct else ():
            step()
            report(step.__name__)
        counts = self.read_topics()
        assert counts["to-s3.errors"] == counts["to-directory.errors"] == 1, counts
        for path, content in read_files(self.options.dir, "*.log").items():
            assert_no_secret(content, path)
        report(f"{self.sent} rows: ok")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--millrace", required=True)
    parser.add_argument("--dir", type=Path, required=True)
    parser.add_argument("--examples-dir", type=Path, help="the directory of the executables (default: that of --millrace)")
    parser.add_argument("--steps", nargs="*", choices=("worker", "freeze", "broker", "outage", "slowdown"), default=[])
    parser.add_argument("--copy", action="store_true")
    parser.add_argument("--direct", action="store_true")
    parser.add_argument("--seed", type=int, default=1)
    gateway = Gateway()
    with Moto(gateway.wrap) as moto:
        Scenario(parser.parse_args(), moto, gateway).run()


if __name__ == "__main__":
    main()
