"""pyiceberg and DuckDB read exactly the rows that the Iceberg sink was given, also after maintenance and failed commits."""
import argparse
import json
import random
import re
import subprocess
import tempfile
import traceback
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, date, datetime, time
from decimal import Decimal
from pathlib import Path
from uuid import UUID

import pyarrow as pa
from confluent_kafka import Producer
from pyiceberg.catalog.rest import RestCatalog as RestClient
from pyiceberg.exceptions import CommitFailedException
from pyiceberg.partitioning import PartitionField, PartitionSpec
from pyiceberg.schema import Schema
from pyiceberg.transforms import parse_transform

from harness import ROOT
from harness.cluster import Cluster
from harness.iceberg import Lake, ordered
from harness.moto_server import CREDENTIALS, Moto
from harness.waiting import wait_for_value
from rest_catalog import CREDENTIAL, RestCatalog

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--millrace", required=True, type=Path)
parser.add_argument("--dir", required=True, type=Path)
parser.add_argument("--only", default="", help="run the cases whose names match this regular expression")
options = parser.parse_args()
root, cases, store_faults = options.dir.resolve(), [], []
case = cases.append
KEYED = "id BIGINT, note STRING, PRIMARY KEY (id) NOT ENFORCED"


def with_faults(application):
    def serve(environ, start_response):
        if "unconditional" in environ["PATH_INFO"]:
            environ.pop("HTTP_IF_NONE_MATCH", None)
        if store_faults and environ["REQUEST_METHOD"] == "PUT" and environ["PATH_INFO"].endswith(".metadata.json"):
            application(environ, lambda *_: None)
            start_response(store_faults.pop(), [])
            return []
        return application(environ, start_response)

    return serve


def run(*command, status=0):
    result = subprocess.run(command, text=True, capture_output=True, timeout=120, cwd=root, check=False)
    assert status in (None, result.returncode), result
    return result.stdout + result.stderr


def millrace(command, *words, status=0):
    return run(options.millrace, *command.split(), "-b", bootstrap, *words, status=status)


def declare(name, columns, settings=None, clause=""):
    settings = {"connector": "iceberg", "warehouse": warehouse, "catalog-table": name, "aws.endpoint": moto.endpoint,
                **(settings or {})}
    return f"CREATE TABLE t ({columns}) {clause} WITH ({', '.join(f'{k!r} = {str(v)!r}' for k, v in settings.items())});"


def insert(table, query, status=0):
    return millrace("sql", "--bounded", "--secrets-dir", secrets, f"{table} INSERT INTO t {query}", status=status)


def produce(topic, records):
    for key, value in records:
        producer.produce(topic, value and json.dumps(value), key and json.dumps(key), partition=0)
    assert producer.flush(60) == 0


def expect(read, rows):
    wait_for_value(f"the rows {rows!r:.500}", read, lambda found: found == ordered(rows))


def submit_changes(name, table):
    millrace("topic create", name)
    (root / f"{name}.sql").write_text(
        f"CREATE TABLE changes ({KEYED}) WITH ('connector' = 'upsert-kafka', 'topic' = '{name}', 'key.format' = 'json', "
        f"'value.format' = 'json'); {table} INSERT INTO t SELECT * FROM changes")
    millrace("job submit", f"{name}.sql", "--", "--lanes", "1", "--interval", "20", "--secrets-dir", secrets)


def change(topic, model, notes):
    produce(topic, [({"id": key}, note and {"id": key, "note": note}) for key, note in notes])
    model.update(notes)
    return [(key, note) for key, note in model.items() if note]


@case
def every_type_survives_filters_and_compaction():
    long = "é" * 31 + "\U0010ffff" * 3
    columns = [("b BOOLEAN", "TRUE", True), ("f FLOAT", "-1.5", -1.5), ("d DOUBLE", "-2.5", -2.5),
               ("small DECIMAL(9, 2)", "-1.28", Decimal("-1.28")), ("medium DECIMAL(18, 2)", "1.28", Decimal("1.28")),
               ("wide DECIMAL(25, 1)", "-7.5", Decimal("-7.5")), ("s STRING", f"'{long}'", long),
               ("`a \"b'` BYTES", "X'00FF'", b"\0\xff"), ("born DATE", "DATE '1969-12-31'", date(1969, 12, 31)),
               ("clock TIME", "TIME '01:02:03'", time(1, 2, 3)),
               ("ts TIMESTAMP(6)", "TIMESTAMP '1969-12-31 23:59:59.999999'", datetime(1969, 12, 31, 23, 59, 59, 999999)),
               ("tags ARRAY<DECIMAL(20, 1)>", "ARRAY[1.5, NULL]", [Decimal("1.5"), None]),
               ("m MAP<STRING, ARRAY<INT>>", "MAP['k', ARRAY[1, 2]]", [("k", [1, 2])]),
               ("r ROW<x INT, y STRING>", "ROW(1, 'y')", {"x": 1, "y": "y"})]
    # Without nested columns, a bounded query passes column batches.
    for name, chosen, commits in [("nested", columns, 8), ("flat", columns[:-3], 1)]:
        names, literals, values = zip(*chosen, strict=True)
        table = declare(name, "id INT, " + ", ".join(names), {"partitioning": "day(ts); month(born)"}, "PARTITIONED BY (b)")
        selected = ", ".join(f"CASE WHEN id < 100 THEN {literal} END" for literal in literals)
        for n in range(commits):
            insert(table, f"SELECT id, {selected} FROM (VALUES ({100 + n}), ({n})) AS v(id)")
        full = [(n, *values) for n in range(commits)]
        assert lake.rows(tables / name) == full + [(100 + n, *[None] * len(values)) for n in range(commits)]
        assert lake.rows(tables / name, f"b = true AND f < -1.0 AND d = -2.5 AND small = -1.28 AND medium = 1.28 AND wide < 0.0 "
                         f"AND s = '{long}' AND born = '1969-12-31' AND ts < '1970-01-01T00:00:00'") == full
        assert len(lake.rows(tables / name, "ts IS NULL")) == commits
        scans = [lake.table(tables / name).scan(row_filter=where) for where in ["true", "id > 99", "s < 'a'"]]
        assert [len(list(scan.plan_files())) for scan in scans] == [2, 1, 0]
    insert(declare("nan", "d DOUBLE"), "VALUES (CAST('NaN' AS DOUBLE)), (-1e0), (2e0)")
    assert lake.rows(tables / "nan", "d < 0.0") == [(-1.0,)]


@case
def updates_and_deletions_leave_few_files():
    settings = {"sink.commit-interval": "10 ms", "write.metadata.previous-versions-max": 8,
                "history.expire.max-snapshot-age-ms": 0, "history.expire.min-snapshots-to-keep": 8}
    submit_changes("churn", declare("churn", KEYED, settings, "PARTITIONED BY (note)"))
    chance, model = random.Random(1), {}
    for step in range(24):
        keys = range(300) if step in (0, 13) else chance.choices(range(400), k=20)
        rows = change("churn", model, [(key, chance.choice(["a", "b/c", None])) for key in keys])
        expect(lambda: lake.rows(tables / "churn"), rows)
    millrace("job cancel", "churn")
    assert lake.rows(tables / "churn", "note = 'a' AND id > 50") == ordered(row for row in rows if row[1] == "a" and row[0] > 50)

    def mismatched_files():
        table, used = lake.table(tables / "churn"), set()
        assert len(table.snapshots()) == 8
        for snapshot in table.snapshots():
            for manifest in snapshot.manifests(table.io):
                used |= {snapshot.manifest_list, manifest.manifest_path}
                used |= {entry.data_file.file_path for entry in manifest.fetch_manifest_entry(table.io)}
        return [*used ^ {str(path) for path in (tables / "churn").rglob("*") if path.suffix in (".avro", ".parquet")}]

    expect(mismatched_files, [])
    assert len(list(lake.table(tables / "churn").scan().plan_files())) <= 16
    assert len(list((tables / "churn").rglob("*.json"))) == 9


@case
def concurrent_writers_and_a_stale_hint_lose_nothing():
    table = declare("shared", "id DECIMAL(20, 0), k STRING, n INT, PRIMARY KEY (id, k) NOT ENFORCED")
    with ThreadPoolExecutor(5) as pool:
        list(pool.map(lambda n: insert(table, f"VALUES (0, 'k', 0), ({n}, 'k', 0)"), range(1, 6)))
    for hint in ["1", "999", ""]:
        (tables / "shared/metadata/version-hint.text").write_text(hint)
        insert(table, f"VALUES (5, 'k', {len(hint) + 7})")
    assert lake.rows(tables / "shared") == [(n, "k", 7 * (n == 5)) for n in range(6)]


@case
def rest_commits_with_unknown_outcomes_apply_once():
    settings = {"uri": rest.uri, "credential": "${secret:catalog}", "sink.commit-interval": "10 ms",
                "history.expire.max-snapshot-age-ms": 0, "history.expire.min-snapshots-to-keep": 4}
    millrace("topic create", "log")
    flags = [word for key, value in settings.items() for word in ("--option", f"{key}={value}")]
    produce("log", [(None, {"id": 0})])
    (root / "log.sql").write_text(millrace("table create", "log", "--catalog", rest.uri, "--print", *flags))
    millrace("job submit", "log.sql", "--", "--lanes", "1", "--secrets-dir", secrets)

    def identifiers():
        return "log" in rest.files and not rest.late and [row[:1] for row in lake.rows(rest.files["log"])]

    expect(identifiers, [(0,)])
    for n, fault in enumerate([("now", 500), ("never", 503), ("late", 504), ("never", 409), ("now", 409), ("now", None)], 1):
        rest.faults, rest.token = [fault], f"token-{n}"
        produce("log", [(None, {"id": n})])
        expect(identifiers, [(i,) for i in range(n + 1)])
    assert len(rest.tables["log"].snapshots) == 4
    millrace("job cancel", "log")
    rest.faults = [("never", 403)]
    assert "its permissions" in insert(declare("denied", KEYED, settings), "VALUES (1, 'a')", status=1)
    assert not list((warehouse / "denied").rglob("*.*"))
    assert "check the token or credential" in insert(declare("log", KEYED, {"uri": rest.uri}), "VALUES (1, 'a')", status=1)


def commit_beside_the_sink(table, update):
    """After its rows are visible, the sink may commit one compaction. Iceberg then makes the other writer start over."""
    try:
        update(table.refresh())
    except CommitFailedException:
        update(table.refresh())


@case
def rows_of_another_writer_are_updated():
    rows = pa.table({"id": [1, 1, 2, 3], "note": ["old"] * 4})
    foreign = RestClient("test", uri=rest.uri, token=rest.token).create_table("default.foreign", rows.schema)
    foreign.append(rows)
    (warehouse / "foreign").chmod(0o777)
    for path in (warehouse / "foreign").iterdir():
        path.chmod(0o777)
    settings = {"uri": rest.uri, "credential": "${secret:catalog}", "sink.commit-interval": "10 ms"}
    submit_changes("foreign", declare("foreign", KEYED, {**settings, "sink.stateless": "true"}))
    model = {3: "old"}
    expect(lambda: lake.rows(rest.files["foreign"]), change("foreign", model, [(1, "new"), (2, None)]))
    commit_beside_the_sink(foreign, lambda table: table.append(pa.table({"id": [4], "note": ["old"]})))
    expect(lambda: lake.rows(rest.files["foreign"]), change("foreign", model, [(4, "new")]))
    wait_for_value("a warning", lambda: millrace("job describe", "foreign"), lambda text: "already had rows" in text)
    before = foreign.refresh().current_snapshot().snapshot_id
    expect(lambda: lake.rows(rest.files["foreign"]), change("foreign", model, [(1, None), (5, "undone")]))
    commit_beside_the_sink(foreign, lambda table: table.manage_snapshots().rollback_to_snapshot(before).commit())
    foreign.update_schema().rename_column("note", "remark").commit()
    expect(lambda: lake.rows(rest.files["foreign"]), change("foreign", model, [(5, "renamed")]))
    millrace("job cancel", "foreign")
    insert(declare("foreign", "n INT, " + KEYED, settings), "VALUES (7, 3, 'last')")
    assert lake.rows(rest.files["foreign"]) == [(3, "last", 7), (4, "new", None), (5, "renamed", None)]


@case
def buckets_uuids_and_paths_of_another_engines_table_are_used():
    types = {"u": "uuid", "f": "fixed[3]", "s": "string", "price": "decimal(9, 2)", "n": "int",
             "us": {"type": "list", "element-id": 7, "element": "uuid", "element-required": False}}
    schema = Schema.model_validate({"type": "struct", "fields": [
        {"id": number, "name": name, "type": kind, "required": False} for number, (name, kind) in enumerate(types.items(), 1)]})
    spec = PartitionSpec(*(PartitionField(number, 999 + number, parse_transform(transform), f"p{number}") for number, transform
                           in enumerate(["bucket[1000]", "identity", "truncate[2]", "truncate[50]"], 1)))
    paths = {"write.data.path": f"{warehouse}/elsewhere/data", "write.metadata.path": f"file://{warehouse}/elsewhere/lists"}
    client = RestClient("test", uri=rest.uri, token=rest.token)
    client.create_table("default.typed", schema, partition_spec=spec, properties=paths)
    table = declare("typed", "u STRING, f BYTES, s STRING, price DECIMAL(9, 2), n INT, us ARRAY<STRING>, "
                    "PRIMARY KEY (u) NOT ENFORCED", {"uri": rest.uri, "credential": "${secret:catalog}"})
    keys = [UUID("f79c3e09-677c-4bbd-a479-3f349cb785e7"), UUID(int=1)]
    bucket = spec.fields[0].transform.transform(schema.fields[0].field_type)
    keys.append(next(UUID(int=n) for n in range(2, 10**6) if bucket(UUID(int=n)) == bucket(keys[1])))
    # The second statement replaces half of a file's rows, so the file is compacted.
    for n, written in enumerate([keys, keys[1:2]]):
        values = [f"('{key}', X'0001FF', 'iceberg', 10.65, {n}, ARRAY['{keys[0]}'])" for key in written]
        insert(table, "VALUES " + ", ".join(values))
    assert rest.tables["typed"].snapshots[-1].summary.operation.value == "replace"
    rows = ordered((str(key), b"\0\1\xff", "iceberg", Decimal("10.65"), int(key == keys[1]), [str(keys[0])]) for key in keys)
    assert lake.rows(rest.files["typed"], "s = 'iceberg' AND price = 10.65") == rows
    # DuckDB 1.5 skips the file. The specification's hash of this UUID is 1488055340.
    [task] = lake.table(rest.files["typed"]).scan(row_filter=f"u = '{keys[0]}'").plan_files()
    assert task.file.partition[0] == 340
    assert {path.parent.name + path.suffix for path in (warehouse / "elsewhere").rglob("*.*")} == {"data.parquet", "lists.avro"}
    assert not list((warehouse / "typed").rglob("*.*"))
    for values, cause in [("'1', X'0001FF'", "not a UUID"), (f"'{keys[0]}', X'00'", "the 3 bytes")]:
        assert cause in insert(table, f"VALUES ({values}, NULL, NULL, NULL, NULL)", status=1)


@case
def a_catalogs_overrides_headers_and_busy_responses_are_followed():
    (secrets / "bearer").write_text(rest.token)
    settings = {"uri": rest.moved_uri, "token": "${secret:bearer}", "header.X-Tenant": "sales", "partitioning": "bucket(4, id)"}
    exposed = declare("moved", KEYED, {**settings, "header.X-Api-Key": "1"})
    assert "must not be written" in insert(exposed, "VALUES (1, 'a')", status=1)
    rest.load_faults, rest.faults = [503], [("never", 429), ("now", 503)]
    try:
        insert(declare("moved", KEYED, {**settings, "header.X-Api-Key": "${secret:catalog}"}), "VALUES (34, 'a'), (1, 'b')")
    finally:
        rest.table_token = None
    assert len(rest.tables["moved"].snapshots) == 1
    assert lake.rows(rest.files["moved"], "id = 34") == [(34, "a")]


@case
def a_bucket_commits_once_although_responses_are_lost():
    moto.client("s3").create_bucket(Bucket="lake")
    table = declare("t", "id INT", {"warehouse": "s3://lake/w", "history.expire.max-snapshot-age-ms": 1})
    for n in range(3):
        store_faults.append("500 Internal Server Error")
        insert(table, f"VALUES ({n})")
    assert lake.rows("s3://lake/w/default/t") == [(0,), (1,), (2,)]
    assert len(lake.table("s3://lake/w/default/t").snapshots()) == 2
    assert "ignores conditional writes" in insert(declare("t", "id INT", {"warehouse": "s3://lake/unconditional"}),
                                                  "VALUES (1)", status=1)


@case
def incompatible_and_damaged_tables_are_refused():
    insert(declare("fixed", KEYED.replace("BIGINT", "INT")), "VALUES (1, 'a')")
    insert(declare("fixed", KEYED), "VALUES (1, 'b')")
    for table, cause in [(declare("fixed", KEYED.replace("STRING", "DATE")), "'note' is string in the Iceberg table, but date"),
                         (declare("fixed", "id BIGINT, note STRING"), "has the key (id)"),
                         (declare("fixed", "other BIGINT, note STRING"), "requires the column 'id'"),
                         (declare("fixed", KEYED, {"partitioning": "note"}), "is not partitioned"),
                         (declare("new", KEYED, {"partitioning": "day(note)"}), "cannot partition by the day"),
                         (declare("new", KEYED.replace("BIGINT", "DOUBLE")), "in a key"),
                         (declare("new", KEYED, {"history.expire.max-snapshot-age-ms": "1 h"}), "without a unit"),
                         (declare("../new", KEYED), "cannot name an Iceberg")]:
        assert cause in (message := insert(table, "VALUES (1, NULL)", status=1)), message
    table = lake.table(tables / "fixed")
    snapshot, [task] = table.current_snapshot(), table.scan().plan_files()
    for path in map(Path, [table.metadata_location, snapshot.manifest_list, snapshot.manifests(table.io)[0].manifest_path,
                           task.file.file_path]):
        content = path.read_bytes()
        path.write_bytes(content[:-20])
        assert path.name in insert(declare("fixed", KEYED), "VALUES (1, 'c')", status=1)
        path.write_bytes(content)
    assert lake.rows(tables / "fixed") == [(1, "b")]


@case
def table_create_starts_at_the_first_offset_and_adds_columns():
    for topic, policy in [("shop.orders", "delete"), ("customers", "compact")]:
        def read(topic=topic):
            table = lake.rows(tables / topic) and lake.table(tables / topic).scan().to_arrow().to_pylist()
            return table and ordered((row["kafka_offset"], row["a`'b"], row.get("new")) for row in table)

        millrace("topic create", topic, "--config", f"cleanup.policy={policy}")
        produce(topic, [(1, {"a`'b": {"x": 1}}), (2, {"a`'b": {"x": 2}})])
        millrace("table create", topic, "--warehouse", warehouse, "--interval", "10ms", "--new-fields", "warn")
        produce(topic, [(2, {"a`'b": {"x": 3, "y": "early"}, "new": 1})])
        kept = [0, 2] if policy == "compact" else [0, 1, 2]
        expect(read, [(n, {"x": n + 1}, None) for n in kept])
        millrace("table create", topic)
        produce(topic, [(3, {"new": "text"}), (4, {"a`'b": {"x": 5, "y": "y"}, "new": 2})])
        expect(read, [*((n, {"x": n + 1, "y": None}, None) for n in kept), (4, {"x": 5, "y": "y"}, 2)])
    millrace("topic create", "cases")
    produce("cases", [(None, {"e": 1, "E": 2, "k": {"t": 3, "T": 4}})])
    script = millrace("table create", "cases", "--warehouse", warehouse, "--print")
    assert "'scan.new-fields' = 'stop'" in script
    millrace("sql", "--bounded", script)
    assert lake.rows(tables / "cases", "E_2 = 2")[0][:3] == (1, 2, {"t": 3, "T_2": 4})
    assert "already writes to" in millrace("table create", "customers", "--warehouse", warehouse / "other", status=1)
    assert "customers" in millrace("table create", "customer", "--warehouse", warehouse, status=1)


@case
def table_create_names_each_new_field_and_can_stop_for_it():
    def advice(*fields):
        text = wait_for_value("the advice", lambda: millrace("job describe", "rare", status=None),
                              lambda text: all(f"'{field}'" in text for field in fields))
        return re.search(r"run: millrace (table create rare --name rare( --sample \d+:\d+)+)", text)[1]

    def rows():
        table = lake.rows(tables / "rare") and lake.table(tables / "rare").scan("id > 0").to_arrow().to_pylist()
        return table and ordered((row["id"], row.get("x"), row.get("z")) for row in table)

    # The sample has the first and the last 1,000 records.
    filler = [(None, {"id": 0, "k": {"a": 1}})] * 1001
    millrace("topic create", "rare")
    produce("rare", [*filler, (None, {"id": 1, "x": 1, "y": 1}), (None, {"id": 0, "k": {"b": 1}, "nothing": None}), *filler])
    millrace("table create", "rare", "--name", "rare", "--warehouse", warehouse, "--interval", "10ms", "--new-fields", "warn")
    command = advice("x", "y", "k.b")
    expect(rows, [(1, None, None)])
    millrace(command, "--new-fields", "stop")
    produce("rare", [(None, {"id": 2, "x": 2, "y": 2, "k": {"b": 2}, "z": 2})])
    millrace(advice("z"))
    expect(rows, [(1, None, None), (2, 2, 2)])
    millrace("job cancel", "rare")


@case
def a_swift_job_converts_its_types_and_skips_bad_rows():
    millrace("topic create", "types")
    last = {"id": 1, "flag": True, "unsigned": 7, "time": -1, "huge": 10**30, "tags": ["a"]}
    produce("types", [(None, row) for row in [{"id": 1}, last, {"id": 1, "unsigned": 2**63}]])
    run(options.millrace.with_name("ConnectorTestJob"), "run", "--bootstrap-server", bootstrap, "--until-end", "--lanes", "1",
        "--param", "case=iceberg", "--param", f"warehouse={warehouse}")
    row = (1, True, None, None, 7, None, None, None, datetime(1969, 12, 31, 23, 59, 59, 999000, UTC), str(10**30), ["a"])
    assert lake.rows(tables / "history") == [row, (1, *[None] * 10)]
    assert lake.rows(tables / "latest") == [row]


@case
def pyspark_continues_from_its_checkpoint_in_every_output_mode():
    (root / "words").mkdir()
    for n, words in enumerate(["ab", "a"]):
        (root / f"words/{n}.json").write_text("".join(json.dumps({"id": n, "word": word}) + "\n" for word in words))
        millrace("spark submit", "--python", ROOT / ".venv/spark/bin/python", Path(__file__).with_name("iceberg_stream.py"),
                 root / "words", warehouse)
    assert lake.rows(tables / "appended") == [(0, "a"), (0, "b"), (1, "a")]
    assert lake.rows(tables / "replaced") == lake.rows(tables / "updated") == [("a", 2), ("b", 1)]


cluster = Cluster(str(options.millrace), str(root / "cluster"), 1, workers=1)
bootstrap = cluster.description["bootstrap"]["plaintext"]
producer, failed = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True}), []
# A worker that root has started runs its jobs as another user.
with tempfile.TemporaryDirectory(dir="/tmp", ignore_cleanup_errors=True) as shared, Moto(with_faults) as moto:
    warehouse, tables = Path(shared), Path(shared, "default")
    tables.mkdir()
    for directory in (warehouse, tables):
        directory.chmod(0o777)
    secrets = moto.write_secrets(warehouse / "secrets", {**CREDENTIALS, "catalog": CREDENTIAL})
    lake, rest = Lake(moto), RestCatalog(warehouse)
    for function in filter(lambda function: re.search(options.only, function.__name__), cases):
        try:
            function()
        except Exception:
            failed.append(function.__name__)
            traceback.print_exc()
assert not failed, failed
print("iceberg: ok")
