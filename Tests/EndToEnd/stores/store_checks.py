"""What the tests of the stores share: rows with difficult values, and a job that copies a topic while processes are killed."""
import datetime
import decimal
import json

from harness import ROOT

PYTHON = ROOT / ".venv/test/bin/python"
SCHEMA = "id bigint, price decimal(12,3), at timestamp, note string, tags array<string>, place struct<city:string,zip:int>"
# Gets a JSON object with the format and the options of its sink. `flat` replaces the nested columns by their JSON.
COPYING = f"""import json, sys
from pyspark.sql import SparkSession, functions as F
options = json.loads(sys.argv[1])
spark = SparkSession.builder.config("spark.sql.session.timeZone", "Asia/Tokyo").getOrCreate()
records = spark.readStream.format("kafka").options(subscribe="orders", startingOffsets="earliest").load()
rows = records.select(F.from_json(F.col("value").cast("string"), "{SCHEMA}").alias("row")).select("row.*")
if options.pop("flat", False):
    rows = rows.withColumns({{name: F.to_json(name) for name in ("tags", "place")}})
writer = rows.writeStream.format(options.pop("format")).options(**options)
writer.option("checkpointLocation", "copy").start().awaitTermination()
"""


def order(number):
    """A row of SCHEMA. Every seventh has only NULL besides its id."""
    row = {"id": number, "price": decimal.Decimal(number * 1001 - 500).scaleb(-3),
           "at": datetime.datetime(2026, 3, 29, tzinfo=datetime.timezone.utc) + datetime.timedelta(milliseconds=number * 60_001),
           "note": f"żółć 東京 🙂 '\"\\;-- {number}", "tags": ["é", None], "place": {"city": "Zürich", "zip": number}}
    return row if number % 7 else {**dict.fromkeys(row), "id": number}


def as_json(row):
    return json.dumps(row, default=lambda value: value.isoformat() if isinstance(value, datetime.datetime) else float(value))


def delta_rows(path, key):
    """The rows of a Delta table, sorted by a column; none if the table does not exist."""
    import deltalake  # the tests of the other stores save the time to import it
    import pyarrow

    if not deltalake.DeltaTable.is_deltatable(str(path)):
        return []

    # `to_pyarrow_table` can abort the interpreter at its exit (delta-io/delta-rs#2184). `scan` does not use Arrow's threads.
    return sorted(pyarrow.table(deltalake.DeltaTable(path).scan()).to_pylist(), key=lambda row: row[key])


def copy_through_kills(pool, sink, read_ids, restart_store=None):
    """Copy orders with a job on two workers while its driver is killed, and then the store. Return the orders.

    `pool` is the fixture of spark/test_jobs.py. `read_ids` returns the ids that the store has, or none if it has no table yet.
    """
    sent = []

    def send():
        sent.extend(map(order, range(len(sent), len(sent) + 300)))
        pool.admin("produce", "orders", text="".join(as_json(row) + "\n" for row in sent[-300:]))

    def wait():
        pool.wait("copy", "all orders", lambda: len(set(read_ids())), lambda count: count >= len(sent))

    (pool.directory / "copy_orders.py").write_text(COPYING)
    pool.start(nodes=1, workers=2)
    pool.admin("topic", "create", "orders", "--partitions=2")
    pool.grant("copy", "--input=orders")
    pool.job("submit", "copy_orders.py", "--name=copy", "--python", PYTHON, "--", json.dumps(sink))
    send()
    wait()
    workers = pool.wait_for_job("copy", "its driver", lambda job: job["running"] == 1)["workers"]
    driver = next(report["name"] for report in workers if report["running"])
    send()
    pool.local("kill", driver)
    send()
    wait()
    if restart_store:
        send()
        restart_store()
        send()
        wait()
    return sent
