"""Iceberg tables in PySpark: statements, reads and writes. DuckDB must read the same rows."""
import datetime
import decimal
import json
import re
import sys
import sysconfig
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import duckdb
import pytest
from harness.spark_session import serving
from pyspark.sql import SparkSession
from pyspark.sql import functions as F

NOTES = "id bigint, note string"


@pytest.fixture
def spark(millrace, cluster, directory):
    """Each test has its own server and warehouse, in the working directory."""
    with serving(millrace, directory, "-b", cluster().bootstrap, python=sys.executable):
        yield (SparkSession.builder.config("spark.sql.catalog.lake", "org.apache.iceberg.spark.SparkCatalog")
               .config("spark.sql.catalog.lake.type", "hadoop").config("spark.sql.catalog.lake.warehouse", "warehouse")
               .config("spark.sql.session.timeZone", "Asia/Tokyo").getOrCreate())


@pytest.fixture
def in_duckdb():
    """Check a table of the warehouse. harness.iceberg would also import pyiceberg, which takes a second."""
    with duckdb.connect(config={"autoinstall_known_extensions": False, "threads": 1}) as reader:
        for name in ("avro", "iceberg"):
            package = Path(sysconfig.get_path("purelib"), f"duckdb_extension_{name}")
            reader.load_extension(str(next(package.rglob("*.duckdb_extension"))))

        yield lambda table, *expectation: check_scan(reader, Path("warehouse/db", table).absolute(), *expectation)


def check_scan(reader, place, rows, query="FROM TABLE"):
    found = reader.execute(query.replace("TABLE", "iceberg_scan($place)"), {"place": str(place)}).fetchall()
    assert sorted(found, key=repr) == sorted(rows, key=repr), f"{place}: {query}"


def check(frame, rows):
    assert sorted(map(tuple, frame.collect()), key=repr) == sorted(rows, key=repr)


def refused(text, action):
    with pytest.raises(Exception, match=re.escape(text)):
        action()


def notes(spark, *rows):
    return spark.createDataFrame(list(rows), NOTES)


def load(spark, name, **options):
    return spark.read.format("iceberg").load(name, **options)


def save(frame, name, mode="append", **options):
    frame.write.format("iceberg").mode(mode).options(**options).save(name)


def arriving(spark, name, *files):
    """A stream with one batch for each list of rows."""
    directory = Path.cwd() / name
    directory.mkdir(exist_ok=True)
    for number, rows in enumerate(files, len(list(directory.iterdir()))):
        (directory / f"{number:03}.json").write_text("".join(json.dumps({"id": id, "note": note}) + "\n" for id, note in rows))
    return (spark.readStream.schema(NOTES).option("maxFilesPerTrigger", 1).json(str(directory))
            .writeStream.trigger(availableNow=True).option("checkpointLocation", f"{Path.cwd()}/{name}-checkpoint"))


def upsert(spark, target, *files):
    arriving(spark, "upserts-" + target.replace("/", "").replace(":", ""), *files).format("iceberg").option(
        "identifier-fields", "id").start(target).awaitTermination()


@pytest.mark.core
def test_stream_and_merge_of_the_guide(spark, in_duckdb):
    def merge(batch, _):
        batch.createOrReplaceTempView("changes")
        batch.sparkSession.sql("MERGE INTO lake.db.notes t USING changes s ON t.id = s.id WHEN MATCHED AND s.note IS NULL THEN "
                               "DELETE WHEN MATCHED THEN UPDATE SET * WHEN NOT MATCHED THEN INSERT *")

    spark.sql("CREATE TABLE lake.db.notes (id bigint, note string) USING iceberg PARTITIONED BY (bucket(2, id))")
    arriving(spark, "first", [(1, "a"), (2, "b"), (3, "c")]).format("iceberg").toTable("lake.db.notes").awaitTermination()
    arriving(spark, "second", [(1, None), (2, "żółć"), (4, "d")]).foreachBatch(merge).start().awaitTermination()

    in_duckdb("notes", [(2, "żółć"), (3, "c"), (4, "d")])
    in_duckdb("notes", [("d",)], "SELECT note FROM TABLE WHERE id = 4")


@pytest.mark.slow
def test_values_and_partition_transforms(spark, in_duckdb):
    columns = ("id int, price decimal(12,3), wide decimal(30,2), at timestamp, local timestamp_ntz, day date, `a b.c` string, "
               "data binary, ratio double, places array<struct<city:string,zip:int>>, m map<string,struct<n:int>>, "
               "s struct<x:int>")
    early = datetime.datetime(1969, 12, 31, 23, 59, 59, 999999)
    rows = [(-7, decimal.Decimal("-1.001"), decimal.Decimal("1e20"), early.replace(tzinfo=datetime.timezone.utc), early,
             early.date(), "東京 🙂", b"\0\xff", 0.5, [("é", None), None], {"k": None, "l": (1,)}, (5,)),
            (1, *[None] * 11), (2, *[None] * 8, [], {}, (None,))]
    frame = spark.createDataFrame(rows, columns)
    specs = [[], ["id", "price", "at", "day", "ratio"], ["years(day)", "months(at)", "days(local)", "s.x"],
             ["hours(at)", "days(day)"],
             [f"bucket(7, {name})" for name in ("id", "price", "at", "day", "data")],
             [f"truncate(2, {name})" for name in ("id", "price", "data")]]
    for number, spec in enumerate(specs):
        frame.write.format("iceberg").partitionBy(*spec).save(f"lake.db.t{number}")
        assert load(spark, f"lake.db.t{number}").orderBy("id").collect() == frame.orderBy("id").collect()
        # DuckDB 1.5 skips the month or the day of a timestamp just before 1970, so those values are checked below.
        at = "" if "months(at)" in spec else " AND \"at\" = TIMESTAMPTZ '1969-12-31 23:59:59.999999+00'"
        in_duckdb(f"t{number}", [(-7, "東京 🙂", [{"city": "é", "zip": None}, None])],
                  f'SELECT id, "a b.c", places FROM TABLE WHERE id = -7 AND price = -1.001 AND day = DATE \'1969-12-31\'{at}')
    in_duckdb("t0", [(-7, False), (1, True), (2, False)], "SELECT id, places IS NULL FROM TABLE")
    check(load(spark, "lake.db.t2.partitions").where("partition.day_year IS NOT NULL").select(
        "partition.day_year", "partition.at_month", "partition.local_day"), [(-1, -1, early.date())])
    check(load(spark, "lake.db.t3.partitions").select("partition.at_hour"), [(-1,), (None,)])
    for name in ("files", "entries", "manifests", "all_files", "refs", "metadata_log_entries", "history"):
        assert load(spark, f"lake.db.t1.{name}").collect() and load(spark, f"{Path.cwd()}/warehouse/db/t0#{name}").collect()

    # More rows than the buffer holds still give one file for each partition.
    many = spark.range(300_000).selectExpr("id", "id % 5 AS part", "repeat('x', 60) AS filler")
    many.write.format("iceberg").partitionBy("part").save("lake.db.many")
    check(load(spark, "lake.db.many.files").select("record_count"), [(60_000,)] * 5)
    assert load(spark, "lake.db.many").count() == 300_000
    in_duckdb("many", [(sum(range(3, 300_000, 5)),)], "SELECT sum(id) FROM TABLE WHERE part = 3")

    spark.sql("CREATE TABLE lake.db.strict (id int NOT NULL, price decimal(5,1)) USING iceberg")
    for name in ("files", "partitions", "snapshots"):
        check(load(spark, f"lake.db.strict.{name}"), [])
    for text, columns in [("NOT_NULL", "CAST(NULL AS int) id"), ("CANNOT_FIND_DATA", "1.5 price"), ("EXTRA_COLUMNS", "1 id, 2 n"),
                          ("CANNOT_SAFELY_CAST", "'1' id"), ("CAST_OVERFLOW", "5000000000 id")]:
        refused(text, lambda: save(spark.sql(f"SELECT {columns}"), "lake.db.strict"))  # noqa: B023
    save(spark.sql("SELECT 1.25 PRICE, 1L id"), "lake.db.strict")
    in_duckdb("strict", [(1, decimal.Decimal("1.3"))])


@pytest.mark.slow
def test_versions_tags_and_branches(spark, in_duckdb):
    save(spark.sql("SELECT 1 id, named_struct('a', 1) s"), "lake.db.t")
    spark.sql("ALTER TABLE lake.db.t SET TBLPROPERTIES ('write.spark.accept-any-schema' = 'true')")
    save(spark.sql("SELECT 5000000000 id, named_struct('b', 'x', 'a', 2) s, 'new' note"), "lake.db.t", mergeSchema=True)
    check(spark.table("lake.db.t"), [(1, (1, None), None), (5000000000, (2, "x"), "new")])
    first, second = spark.sql("SELECT snapshot_id, unix_millis(committed_at) ms, string(committed_at) text "
                              "FROM lake.db.t.snapshots ORDER BY ms").collect()
    for options in [{"snapshot-id": first[0]}, {"versionAsOf": first[0]}, {"as-of-timestamp": first.ms},
                    {"timestampAsOf": first.text}]:
        check(load(spark, "lake.db.t", **options), [(1, (1,))])
    check(spark.sql(f"SELECT id FROM lake.db.t VERSION AS OF {first[0]}"), [(1,)])
    check(load(spark, "lake.db.t", **{"start-snapshot-id": first[0]}).select("note"), [("new",)])
    refused("has no snapshot", lambda: load(spark, "lake.db.t", **{"as-of-timestamp": first.ms - 1}).collect())
    refused("has no tag", lambda: load(spark, "lake.db.t", tag="absent").collect())

    # Another engine adds a tag and a branch, and renames a column and a nested field.
    directory = Path.cwd() / "warehouse/db/t/metadata"
    version = int((directory / "version-hint.text").read_text())
    metadata = json.loads((directory / f"v{version}.metadata.json").read_text())
    metadata["refs"].update(old={"snapshot-id": first[0], "type": "tag"}, audit={"snapshot-id": first[0], "type": "branch"})
    fields = metadata["schemas"][-1]["fields"]
    fields[0]["name"], fields[1]["type"]["fields"][0]["name"] = "key", "c"
    (directory / f"v{version + 1}.metadata.json").write_text(json.dumps(metadata))
    check(load(spark, "lake.db.t", tag="old"), [(1, (1,))])
    save(spark.sql("SELECT 3 key"), "lake.db.t.branch_audit")
    check(load(spark, "lake.db.t", branch="audit").select("key", "s.c"), [(1, 1), (3, None)])
    refused("name the table itself", lambda: save(spark.sql("SELECT 3 key"), "lake.db.t.tag_old"))
    in_duckdb("t", [(1, 1), (5000000000, 2)], "SELECT key, s.c FROM TABLE")
    spark.conf.set("spark.sql.catalog.other.type", "glue")
    refused("the type 'glue'", lambda: load(spark, "other.db.t").collect())
    refused("TABLE_OR_VIEW_NOT_FOUND", lambda: load(spark, "lake.db.absent").collect())


@pytest.mark.slow
def test_overwrites_and_drops(spark, in_duckdb):
    spark.sql("CREATE NAMESPACE lake.db")
    notes(spark, (1, "a"), (2, "b"), (3, "c")).writeTo("lake.db.t").partitionedBy("note").create()
    refused("ALREADY_EXISTS", lambda: save(notes(spark, (9, "z")), "lake.db.t", "error"))
    save(notes(spark, (9, "z")), "lake.db.t", "ignore")
    notes(spark, (4, "a"), (5, None)).writeTo("lake.db.t").overwritePartitions()
    notes(spark, (6, "b")).writeTo("lake.db.t").overwrite(F.col("note") == "b")
    check(spark.table("lake.db.t"), [(3, "c"), (4, "a"), (5, None), (6, "b")])
    spark.table("lake.db.t").selectExpr("id", "id * 2 AS twice").writeTo("lake.db.t").partitionedBy(F.bucket(2, "id")).replace()
    spark.sql("UPDATE lake.db.t SET twice = 0 WHERE id = 3")

    # The sink's position deletes apply to a merge, and the sink continues after it.
    upsert(spark, "lake.db.keyed", [(1, "a"), (2, "b"), (3, "c")], [(2, "B")])
    check(spark.table("lake.db.keyed"), [(1, "a"), (2, "B"), (3, "c")])
    spark.sql("DELETE FROM lake.db.keyed WHERE id = 3")
    check(load(spark, "lake.db.keyed.delete_files"), [])
    upsert(spark, "lake.db.keyed", [(1, "A"), (3, "again")])

    upsert(spark, "lake.db.gone", [(1, "a"), (2, "b")], [(2, "B")])
    save(notes(spark, (7, "only")), "lake.db.gone", "overwrite")
    check(load(spark, "lake.db.gone.files").select("content", "record_count"), [(0, 1)])
    spark.sql("DROP TABLE lake.db.gone")
    check(spark.sql("SHOW TABLES IN lake.db").select("tableName"), [("keyed",), ("t",)])
    assert not (Path.cwd() / "warehouse/db/gone").exists()
    refused("SCHEMA_NOT_EMPTY", lambda: spark.sql("DROP NAMESPACE lake.db"))

    in_duckdb("t", [(3, 0), (4, 8), (5, 10), (6, 12)])
    in_duckdb("keyed", [(1, "A"), (2, "B"), (3, "again")])


@pytest.mark.slow
def test_streaming_reads(spark, in_duckdb):
    def batches(**options):
        found = []
        (spark.readStream.format("iceberg").options(**options).load("lake.db.t").writeStream.trigger(availableNow=True)
         .option("checkpointLocation", f"{Path.cwd()}/reading")
         .foreachBatch(lambda rows, _: found.append(sorted(row.id for row in rows.collect())))
         .start().awaitTermination())
        return [ids for ids in found if ids]

    spark.sql("CREATE TABLE lake.db.t (id bigint, note string) USING iceberg PARTITIONED BY (note)")
    assert batches() == []
    save(notes(spark, (1, "a"), (2, "b"), (3, "c")), "lake.db.t")
    save(notes(spark, (4, "a")), "lake.db.t")
    assert batches(**{"streaming-max-files-per-micro-batch": 2}) == [[1, 2], [3, 4]]
    spark.sql("DELETE FROM lake.db.t WHERE id = 1")
    save(notes(spark, (5, "a")), "lake.db.t")
    refused("streaming-skip-delete-snapshots", batches)
    assert batches(**{"streaming-skip-delete-snapshots": True}) == [[5]]
    spark.sql("REPLACE TABLE lake.db.t (id bigint, note string) USING iceberg")
    refused("was replaced", batches)
    in_duckdb("t", [])


@pytest.mark.slow
def test_concurrent_commits(spark, in_duckdb):
    """The sink, batch writes and updates commit at once, while old metadata is removed and manifests are merged."""
    save(notes(spark, (0, "0")), "lake.db.t")
    query = arriving(spark, "stream", *([(number, "s")] for number in range(100, 140))).format("iceberg").start("lake.db.t")
    increment = "UPDATE lake.db.t SET note = string(int(note) + 1) WHERE id = 0"
    with ThreadPoolExecutor(3) as pool:
        tasks = [pool.submit(lambda: [save(notes(spark, (number, "b")), "lake.db.t") for number in range(200, 225)]),
                 *(pool.submit(lambda: [spark.sql(increment) for _ in range(4)]) for _ in range(2))]
    assert all(task.result() for task in tasks)
    query.awaitTermination()
    rows = [(0, "8"), *((number, "s") for number in range(100, 140)), *((number, "b") for number in range(200, 225))]
    check(load(spark, "lake.db.t"), rows)
    in_duckdb("t", rows)
    assert len(list(Path.cwd().glob("warehouse/db/t/metadata/*.metadata.json"))) <= 22


def without_conditions(application):
    def serve(environ, start_response):
        if "unconditional" in environ["PATH_INFO"]:
            environ.pop("HTTP_IF_NONE_MATCH", None)
        return application(environ, start_response)

    return serve


@pytest.fixture
def moto():
    from harness.moto_server import Moto  # slow to import

    with Moto(without_conditions) as moto:
        moto.client("s3").create_bucket(Bucket="lake")
        yield moto


@pytest.mark.slow
def test_bucket_and_rest_catalog(moto, spark):
    """Of the catalog's first commits, two are applied but report an error or a conflict, and one is refused with 503."""
    from connectors.rest_catalog import CREDENTIAL, RestCatalog
    from harness.iceberg import Lake

    catalog = RestCatalog(Path.cwd())
    catalog.faults = [("now", 500), ("never", 503), ("now", 409)]
    catalogs = {"bucket": {"type": "hadoop", "warehouse": "s3a://lake/w", "s3.endpoint": moto.endpoint,
                           "client.region": "us-east-1", "s3.access-key-id": "dummy", "s3.secret-access-key": "dummy-secret"},
                "web": {"type": "rest", "uri": catalog.uri, "credential": CREDENTIAL},
                "wrong": {"type": "rest", "uri": catalog.uri, "token": "not-the-token"},
                "moved": {"type": "rest", "uri": catalog.moved_uri, "token": "first", "header.X-Tenant": "sales",
                          "header.X-Api-Key": CREDENTIAL}}
    for name, settings in catalogs.items():
        for key, value in settings.items():
            spark.conf.set(f"spark.sql.catalog.{name}.{key}", value)

    for name in ("bucket.default.t", "web.default.t"):
        spark.sql(f"CREATE TABLE {name} (id bigint, note string) USING iceberg PARTITIONED BY (truncate(1, note))")
        save(notes(spark, (1, "a"), (2, "b")), name)
        save(notes(spark, (3, "c")), name)
        arriving(spark, name, [(4, "d")]).format("iceberg").start(name).awaitTermination()
        spark.sql(f"UPDATE {name} SET note = 'B' WHERE id = 2")
        check(spark.table(name), [(1, "a"), (2, "B"), (3, "c"), (4, "d")])

    refused("token or credential", lambda: load(spark, "wrong.default.t").collect())
    refused("ignores conditional writes", lambda: save(notes(spark, (1, "a")), "bucket.unconditional.t"))
    save(notes(spark, (1, "a")), "bucket.default.gone")
    spark.sql("DROP TABLE bucket.default.gone")
    check(spark.sql("SHOW TABLES IN bucket.default").select("tableName"), [("t",)])
    save(notes(spark, (5, "e")), "moved.default.t")
    access = {"endpoint": moto.endpoint, "endpoint.region": "us-east-1", "access.key": "dummy", "secret.key": "dummy"}
    save(notes(spark, (5, "e")), "s3a://lake/w/default/t", **{f"fs.s3a.{key}": value for key, value in access.items()})

    rows = [(1, "a"), (2, "B"), (3, "c"), (4, "d"), (5, "e")]
    reader = Lake(moto).duckdb
    for place in ("s3://lake/w/default/t", catalog.files["t"]):
        check_scan(reader, place, rows)
