"""A job on three hosts of deploy/lab writes streams and batches to a bucket, while its workers fail."""
import collections
import importlib.metadata
import io
import json
import tarfile
import time

import deltalake
import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from harness.background import repeating
from harness.moto_server import Moto
from harness.waiting import wait_for_value
from hosts.hosts import LAB, Hosts
from packaging.requirements import Requirement
from pyiceberg.table import StaticTable

pytestmark = [pytest.mark.slow, pytest.mark.private_host, pytest.mark.needs("lab")]

WORKERS = {f"w{number}": f"10.77.0.1{number}" for number in (1, 2, 3)}
KINDS = ("parquet", "delta", "iceberg")
BATCH_ROWS = 6000
TIMEOUT = 120
PROGRAM = f"""import time, uuid
from pyspark.sql import SparkSession
spark = SparkSession.builder.getOrCreate()
rows = spark.readStream.format("kafka").options(subscribe="in", startingOffsets="earliest").load()
rows = rows.selectExpr("CAST(CAST(value AS STRING) AS LONG) AS id").dropDuplicates()
queries = [rows.writeStream.trigger(processingTime="1 second").start(f"s3a://lake/stream/{{kind}}", kind, checkpointLocation=kind)
           for kind in {KINDS}]
while all(query.isActive for query in queries):
    for kind in {KINDS}:
        name = uuid.uuid4().hex
        batch = spark.range({BATCH_ROWS}).join(spark.range({2 * BATCH_ROWS}), "id").selectExpr("id", f"'{{name}}' batch")
        batch.write.save(f"s3a://lake/batch/{{name if kind == 'parquet' else kind}}", kind, "append")
        time.sleep(1)
spark.streams.awaitAnyTermination()
"""


class Lake:
    """Reads the bucket with other libraries than those that write it."""

    def __init__(self, moto):
        self.client, self.endpoint = moto.client("s3"), moto.endpoint
        self.client.create_bucket(Bucket="lake")

    def keys(self, prefix):
        pages = self.client.get_paginator("list_objects_v2").paginate(Bucket="lake", Prefix=prefix)
        return [each["Key"] for page in pages for each in page.get("Contents", [])]

    def get(self, key):
        return self.client.get_object(Bucket="lake", Key=key)["Body"].read()

    def rows(self, path, kind):
        if kind == "parquet":
            return [row for key in self.keys(f"{path}/part-") for row in pq.read_table(io.BytesIO(self.get(key))).to_pylist()]
        if kind == "delta" and self.keys(f"{path}/_delta_log/0"):
            login = {"endpoint_url": self.endpoint, "allow_http": "true", "region": "us-east-1", "access_key_id": "dummy",
                     "secret_access_key": "dummy"}
            return pa.table(deltalake.DeltaTable(f"s3://lake/{path}", storage_options=login).scan()).to_pylist()
        if kind == "iceberg" and (versions := self.keys(f"{path}/metadata/v")):
            latest = max((key for key in versions if key.endswith(".json")), key=lambda key: (len(key), key))
            login = {"s3.endpoint": self.endpoint, "s3.region": "us-east-1", "s3.access-key-id": "dummy",
                     "s3.secret-access-key": "dummy"}
            return StaticTable.from_metadata(f"s3://lake/{latest}", login).scan().to_arrow().to_pylist()
        return []

    def batches(self):
        """The ids of each finished batch, by its format and name."""
        found = collections.defaultdict(list)
        finished = [(key.rpartition("/")[0], "parquet") for key in self.keys("batch/") if key.endswith("/_SUCCESS")]
        for path, kind in [*finished, ("batch/delta", "delta"), ("batch/iceberg", "iceberg")]:
            for row in self.rows(path, kind):
                found[kind, row["batch"]].append(row["id"])
        return found


class Job:
    def __init__(self, hosts, lake):
        self.hosts, self.lake, self.count = hosts, lake, 0

    def send(self):
        self.hosts.run("millrace", "produce", "in", input="".join(f"{self.count + number}\n" for number in range(200)))
        self.count += 200

    def output(self, *words):
        return self.hosts.run("sh", "-c", 'millrace "$@" || [ $? = 2 ]', "sh", *words)

    def wait(self, what, read, accept):
        return wait_for_value(what, read, accept, TIMEOUT, interval=2, details=lambda: self.output("job", "logs", "app")[-6000:])

    def wait_for_processes(self, count):
        """Return the job's description."""
        return self.wait(f"{count} processes", lambda: json.loads(self.output("job", "describe", "app", "-o", "json")),
                         lambda job: [query["processes"] for query in job["queries"]] == 3 * [count])

    def survive(self, *command, processes):
        """Run a command while rows flow. Return the driver's worker and the others."""
        with repeating(self.send, 0.2):
            time.sleep(2)
            self.hosts.lab(*command) if command[0] != "millrace" else self.hosts.run(*command)
            time.sleep(3)
        for kind in KINDS:
            found = self.wait(f"the rows of {kind}", lambda kind=kind: self.lake.rows(f"stream/{kind}", kind),
                              lambda rows: len(rows) >= self.count)
            assert sorted(row["id"] for row in found) == list(range(self.count)), (command, kind)
        driver = self.wait_for_processes(processes)["driver"]
        return driver, *(name for name in WORKERS if name != driver)


@pytest.fixture
def hosts(millrace, directory):
    lab = Hosts(millrace, directory, {"a": "10.77.0.1"}, WORKERS, timeout=900, system="machine", whole_package=True)
    yield lab
    lab.lab("down")


def deploy(hosts):
    hosts.run("millrace", "cluster", "init", "--out", "cluster", "--host=a=10.77.0.1",
              *(f"--worker={name}={address}" for name, address in WORKERS.items()))
    (hosts.folder / "admin/cluster/secrets/app").mkdir(parents=True)
    (hosts.folder / "admin/cluster/secrets/app/key").write_text("dummy")
    command = ["millrace", "cluster", "deploy", "cluster", "--user", "admin", "--package", *hosts.folder.glob("admin/*.deb")]

    hosts.lab("cut", "w1", "w3")
    assert "cannot reach worker w3 at 10.77.0.13:9647" in hosts.run(*command, status=1)
    assert hosts.lab("on", "w1", "command -v millrace || true") == ""
    hosts.lab("heal")

    hosts.run(*command)
    hosts.connect()


def files_of(name):
    """The top-level files of an installed distribution and of all that it requires."""
    found = importlib.metadata.distribution(name)
    yield from {found.locate_file(file.parts[0]) for file in found.files if file.parts[0] != ".."}
    for requirement in map(Requirement, found.requires or []):
        if not requirement.marker or requirement.marker.evaluate({"extra": ""}):
            yield from files_of(requirement.name)


def add_libraries(hosts):
    """The hosts have no package index."""
    archive = hosts.folder / "libraries.tar"
    with tarfile.open(archive, "w") as tar:
        names = ("deltalake", "importlib_metadata", "pyiceberg", "pyiceberg-core")
        for path in {path for name in names for path in files_of(name)}:
            tar.add(path, path.name)
    for name in WORKERS:
        with archive.open("rb") as source:
            hosts.run(LAB, "on", name, "cd /opt/millrace/python/lib/*/site-packages && tar -x --skip-old-files", stdin=source)


def test_output_is_exact_while_workers_are_killed_frozen_cut_off_added_and_removed(hosts):
    deploy(hosts)
    add_libraries(hosts)
    with Moto(host="10.77.0.254") as moto:
        lake = Lake(moto)
        job = Job(hosts, lake)
        (hosts.folder / "admin/app.py").write_text(PROGRAM)
        settings = {"hadoop.fs.s3a.endpoint": moto.endpoint, "hadoop.fs.s3a.access.key": "dummy", "millrace.lanes": 6,
                    "hadoop.fs.s3a.secret.key": "${secret:key}", "millrace.splitBytes": "256b"}
        hosts.run("millrace", "topic", "create", "in", "--partitions=3")
        hosts.run("millrace", "acl", "grant", "--job", "app", "--input", "in")
        hosts.run("millrace", "job", "submit", "app.py", "--processes=2",
                  *(f"--conf=spark.{key}={value}" for key, value in settings.items()))

        driver, first, second = job.survive("millrace", "job", "scale", "app", "3", processes=3)
        job.wait("the workers' checks", lambda: job.output("doctor"), lambda text: "3 workers reach each other" in text)

        job.survive("cut", first, second, processes=2)
        problem = f"worker {first} cannot connect to port 9647 of worker {second} at {WORKERS[second]}"
        job.wait("the warning", lambda: job.output("job", "describe", "app"), lambda text: problem in text)
        job.wait("the workers' checks", lambda: job.output("doctor"), lambda text: problem in text)
        job.survive("heal", processes=3)

        for fault, repair, victim in [("pause", "resume", first), ("kill", "start", second), ("pause", "resume", driver)]:
            job.survive(fault, victim, processes=3)
            driver, *_ = job.survive(repair, victim, processes=3)
        job.survive("kill", driver, processes=3)
        job.survive("millrace", "job", "scale", "app", "2", processes=2)
        hosts.run("millrace", "job", "cancel", "app")

        batches = lake.batches()
        assert all(sorted(ids) == list(range(BATCH_ROWS)) for ids in batches.values())
        assert min(collections.Counter(kind for kind, _ in batches).get(kind, 0) for kind in KINDS) >= 3
        assert {key.rpartition("/part-")[2][:5] for key in lake.keys("batch/") if "/part-" in key} >= {"00000", "00001", "00002"}
