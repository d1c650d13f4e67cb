"""A SQL job and a Swift job continue through a schema change, an outage of the registry and a worker's kill."""
from pathlib import Path

from confluent_kafka.schema_registry.avro import AvroDeserializer
from confluent_kafka.serialization import MessageField, SerializationContext
from harness.waiting import wait_until
from schema_support import Site, equal, record, table

site = Site(workers=1)
JOBS = "sqljob", "swiftjob"


def report(job):
    return site.run("job", "describe", job, status=None).stdout


def await_rows(count):
    for job in JOBS:
        wait_until(f"{count} rows of {job}", lambda job=job: len(site.messages(job)) >= count, 120, interval=0.3,
                   details=lambda job=job: report(job) + site.run("job", "logs", job).stdout)


def encoded(schema, rows):
    serializer = site.avro(schema)
    return [serializer(row, SerializationContext("events", MessageField.VALUE)) for row in rows]


site.create(*JOBS)
old = encoded(record("Event", id="int", name="string"), [{"id": n, "name": f"n{n}"} for n in range(1500)])
site.send("events", None, old[:10])
script = site.dir / "sqljob.sql"
script.write_text("SET 'pipeline.bad-records' = 'dead-letter';" + table("sqljob", "id BIGINT, name STRING")
                  + "INSERT INTO sqljob SELECT id, name FROM events")
site.run("job", "submit", script)
program = Path(site.millrace).with_name("ConnectorTestJob")
site.run("job", "submit", program, "--name", "swiftjob", "--", "--param", "case=schemas")
await_rows(10)

changed = record("Event", extra=("int", {"default": 0}), label=("string", {"aliases": ["name"]}), id="long")
new = encoded(changed, [{"extra": 1, "label": f"n{n}", "id": n} for n in range(1500, 1600)])
site.cluster.local("kill", "registry")
# The first unknown schema is in the middle of a fetch.
site.send("events", None, [*old[10:], *new[:50], b"\0\0\0\1\0x", *new[50:]])
for name in JOBS:
    wait_until(f"{name} waits", lambda name=name: "cannot reach the schema registry" in report(name), 120, interval=0.3)
site.cluster.local("kill", "worker-1")
site.cluster.local("start", "worker-1")
site.cluster.local("start", "registry")
await_rows(1600)

rows = [{"id": n, "name": f"n{n}"} for n in range(1600)]
equal(site.read("sqljob", AvroDeserializer(site.registry)), rows)
equal(site.lines("consume", "swiftjob", "-e", "--committed", "--decode"), rows)
for name in JOBS:
    equal(site.run("consume", f"{name}.errors", "-e", "--committed").stdout, "\0\0\0\1\0x\n")
print("schema_jobs: ok")
