"""Each store returns the same rows with and without pushed filters, and reads less with them.

To add a store, write `sample_rows` to it, and pass the DataFrame that reads them to `compare`.
"""
import contextlib
import decimal
import sqlite3
import sys
from pathlib import Path

import pytest
from harness.postgres_server import PostgresServer
from pyarrow.parquet import ParquetFile
from pyspark.errors import PySparkException
from pyspark.sql import functions as F

from stores.pushdown_checks import ODD, check_less_is_read, compare, ids, plan_of, sample_rows
from stores.store_servers import MariaDB, MongoDB, MySQL, OpenSearch

MANY = 40
COUNTS = pytest.mark.parametrize("count", [20, pytest.param(MANY, marks=pytest.mark.slow)])
UUID = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"


@pytest.fixture(scope="module")
def spark_python():
    return sys.executable


@pytest.fixture(scope="module")
def spark_flags():
    catalog = "--conf=spark.sql.catalog.lake"
    return ["--conf=spark.sql.session.timeZone=Europe/Paris", f"{catalog}=org.apache.iceberg.spark.SparkCatalog",
            f"{catalog}.type=hadoop", f"{catalog}.warehouse=lake"]


@pytest.fixture(scope="module")
def postgres():
    with PostgresServer(settings={"fsync": "off"}) as server:
        server.options = {"format": "jdbc", "url": f"jdbc:postgresql://127.0.0.1:{server.port}/postgres", "user": server.USER}
        yield server


class SQLite:
    def __init__(self, path):
        self.path = path
        self.options = {"format": "jdbc", "url": f"jdbc:sqlite:{path}"}

    def execute(self, statement):
        with contextlib.closing(sqlite3.connect(self.path)) as link, link:
            return link.execute(statement).fetchall()


@pytest.fixture
def sqlite(directory):
    return SQLite(directory / "shop.db")


@pytest.fixture(params=["postgres", "sqlite"])
def database(request):
    return request.getfixturevalue(request.param)


@COUNTS
def test_postgres_filters(spark, postgres, count):
    sample_rows(spark, has_nan=True).write.save(mode="overwrite", dbtable="sample", **postgres.options)
    compare(spark.read.load(dbtable="sample", **postgres.options), count)

    local = "SELECT id, at AT TIME ZONE 'Europe/Paris' AS at FROM sample"
    compare(spark.read.load(query=local, **postgres.options), count // 3)
    walls = spark.read.load(query=local, preferTimestampNTZ=True, **postgres.options)
    condition = "at = TIMESTAMP_NTZ '2026-10-25 02:30:00'"
    assert ids(walls.where(condition)) == ids(walls.localCheckpoint().where(condition)) != []


def test_postgres_sends_less(spark, postgres):
    """The function counts the rows for which it is computed."""
    postgres.execute("CREATE SEQUENCE sent")
    postgres.execute("CREATE FUNCTION counted(int) RETURNS bigint STABLE LANGUAGE sql AS $$ SELECT nextval('sent') $$")
    query = "SELECT id, counted(id) FROM generate_series(1, 200) id"
    table = spark.read.load(query=query, **postgres.options)

    check_less_is_read(table, spark.read.load(query=query, pushDownPredicate=False, **postgres.options),
                       lambda: postgres.execute("SELECT last_value FROM sent")[0][0])
    assert "PushedLimit" not in plan_of(spark.read.load(query=query, pushDownLimit=False, **postgres.options).limit(1))


def test_postgres_gets_values_as_parameters(spark, postgres):
    cursors = spark.read.load(dbtable="pg_cursors", **postgres.options)
    [row] = cursors.where("name = 'millrace_rows' AND name <> 'a secret'").collect()
    assert '"name" = $2' in row.statement and "secret" not in row.statement


def test_postgres_types_that_are_read_as_strings(spark, postgres):
    postgres.execute("CREATE TYPE mood AS ENUM ('sad', 'fine')")
    query = f"SELECT 1 AS id, '{UUID}'::uuid AS u, 'sad'::mood AS m, '[1]'::json AS j, 'a'::char(3) AS c"
    table = spark.read.load(query=query, **postgres.options)

    pushed = table.where(f"u = '{UUID}' AND m < 'fine' AND c = 'a'")
    assert ids(pushed) == [1]
    assert "Filter " not in plan_of(pushed)
    assert ids(table.where("u <> 'x' AND u LIKE 'a0%' AND m <> 'other' AND j = '[1]'").where(F.col("c") != "\0")) == [1]


@COUNTS
def test_sqlite_filters(spark, sqlite, count):
    sample_rows(spark).write.save(dbtable="sample", **sqlite.options)
    compare(spark.read.load(dbtable="sample", sessionInitStatement="PRAGMA case_sensitive_like = ON", **sqlite.options), count)


def test_sqlite_decides_filters_and_skips_rows(spark, sqlite):
    sqlite.execute("CREATE TABLE cities (id INTEGER, k TEXT COLLATE NOCASE, n INTEGER)")
    sqlite.execute("INSERT INTO cities VALUES (1, 'Paris', 1), (2, 'paris', 2), (3, 'Oslo', 'many')")
    table = spark.read.load(dbtable="cities", **sqlite.options)

    assert [row.n for row in table.where("k = 'paris'").collect()] == [1, 2]
    assert [row.n for row in table.limit(2).collect()] == [1, 2]
    assert ids(spark.read.load(dbtable="cities", pushDownPredicate=False, **sqlite.options).where("k = 'paris'")) == [2]
    with pytest.raises(PySparkException, match="does not fit"):
        table.collect()


def test_jdbc_joins_views_and_tables(spark, database):
    database.execute("CREATE TABLE people (id bigint, name text)")
    database.execute("INSERT INTO people VALUES (1, 'Ada'), (2, 'Bob'), (3, 'Cy')")
    database.execute("CREATE TABLE pets AS SELECT id, name AS pet FROM people WHERE id < 3")
    for source in ("people p JOIN pets USING (id)", "pets AS p", "people WHERE id < 3 -- note"):
        assert ids(spark.read.load(dbtable=source, **database.options).where("id > 1").limit(9)) == [2]

    url = database.options["url"]
    parts = spark.read.jdbc(url, "people", predicates=["id = 1 OR id = 2", "id > 0 ORDER BY id LIMIT 2"],
                            properties={"user": "millrace"})
    assert ids(parts.where("id > 1")) == [2, 2]
    assert ids(parts.where(F.expr(f"id IN {tuple(range(2, 1500))}"))) == [2, 2]

    for kind in ("TEMPORARY VIEW", "TABLE"):
        spark.sql(f"CREATE {kind} remote USING jdbc OPTIONS (url '{url}', dbtable 'people', user 'millrace')")
        query = "SELECT id FROM remote WHERE name LIKE 'B%' LIMIT 4"
        assert ids(spark.sql(query)) == [2]
        assert "[id] PushedFilters: [StringStartsWith(name,B)], PushedLimit: 4" in spark.sql(f"EXPLAIN {query}").first().plan
        spark.sql(f"DROP {kind.split()[-1]} remote")


@pytest.mark.slow
def test_jdbc_filters_beyond_the_limits_of_a_statement(spark, database):
    spark.range(5).write.save(dbtable="few", **database.options)
    table = spark.read.load(dbtable="few", **database.options)

    for count in (29_000, 66_000):
        assert ids(table.where(f"id IN {tuple(range(3, count))} AND id < 4")) == [3]
    for count in (490, 1200):
        assert ids(table.where(" OR ".join(f"id = {number}" for number in range(3, count)))) == [3, 4]


def test_jdbc_custom_and_wide_types(spark, database):
    database.execute("CREATE TABLE typed (id bigint, wide DECIMAL(65,30), a DECIMAL(5,1), b integer, c text, d integer)")
    database.execute("INSERT INTO typed VALUES (1, 123456789.5, -2.7, 5, '1.5', 1)")
    if "sqlite" in database.options["url"]:
        assert ("wide", "decimal(38,30)") in spark.read.load(dbtable="typed", **database.options).dtypes

    custom = "ID DECIMAL(38,0), wide DECIMAL(38,18), a SMALLINT, b STRING, c FLOAT, d BOOLEAN, absent INT"
    table = spark.read.load(dbtable="typed", customSchema=custom, **database.options)

    assert [kind for name, kind in table.dtypes if name != "wide"] == ["decimal(38,0)", "smallint", "string", "float", "boolean"]
    assert table.where("id = 1 AND a = -2 AND b > '10'").collect() == [(1, decimal.Decimal("123456789.5"), -2, "5", 1.5, True)]
    with pytest.raises(PySparkException, match="customSchema must be"):
        spark.read.load(dbtable="typed", customSchema="id", **database.options).collect()


def test_jdbc_time_rules(spark, database):
    """The machine's zone is UTC."""
    database.execute("CREATE TABLE times (id integer, at timestamp)")
    for number, rule in enumerate([{}, {"timeRule": "instant"}]):
        options = {"dbtable": "times", "date_class": "TEXT", **rule, **database.options}
        spark.sql(f"SELECT {number} AS id, TIMESTAMP '2026-01-01 22:13:00Z' AS at").write.save(mode="append", **options)
        assert ids(spark.read.load(**options).where("at = TIMESTAMP '2026-01-01 22:13:00Z'")) == [number]

    assert [str(time)[11:16] for time, in database.execute("SELECT at FROM times ORDER BY id")] == ["22:13", "23:13"]


@pytest.mark.parametrize(("kind", "collation", "count"), [
    pytest.param(MariaDB, "utf8mb4_nopad_bin", 10, marks=pytest.mark.needs("mariadb"), id="mariadb"),
    pytest.param(MySQL, "utf8mb4_0900_bin", MANY, marks=[pytest.mark.slow, pytest.mark.needs("mysql")], id="mysql")])
def test_mysql_filters(spark, kind, collation, count):
    with kind() as server:
        options = {**server.options("sample"), "connectionTimeZone": "Europe/Paris"}
        sample_rows(spark).write.save(createTableOptions=f"COLLATE {collation}", **options)
        server.execute("ALTER TABLE sample ADD PRIMARY KEY (id)")
        table = spark.read.load(**options)
        compare(table, count)
        compare(spark.read.load(timeRule="instant", sessionVariables="sql_mode=NO_BACKSLASH_ESCAPES", **options)
                .select("id", "s", "raw", "at"), count // 3)

        server.execute("CREATE TABLE wide AS SELECT id, repeat('x', 10000) AS pad FROM sample")
        wide = server.options("wide")
        check_less_is_read(spark.read.load(**wide), spark.read.load(pushDownPredicate=False, **wide),
                           lambda: int(server.execute("SHOW GLOBAL STATUS LIKE 'Bytes_sent'")[0][1]) / 10_000)

        server.execute("SET sql_mode = ''; CREATE TABLE cities (id INT, k VARCHAR(9) CHARACTER SET latin1, day DATE);"
                       "INSERT INTO cities VALUES (1, 'Paris', NULL), (2, 'paris', NULL), (3, 'Oslo', '2020-00-00')")
        cities = spark.read.load(**server.options("cities"))
        assert [row.k for row in cities.where("k = 'paris'").collect()] == ["Paris", "paris"]
        assert ids(cities.where("k <> '🙂' AND id > 1")) == [2, 3]


@pytest.mark.slow
@pytest.mark.needs("mongodb")
def test_mongodb_filters(spark):
    with MongoDB() as server, server.connect() as client:
        options = server.options("sample")
        rows = sample_rows(spark, has_structs=True, has_nan=True)
        rows.write.save(mode="append", **options)
        mixed = [{"n": 1.5, "s": 7}, {"n": "2", "s": ["paris", None]}, {"d": 2, "flag": "true", "s": {"a": 1}},
                 {"price": 1.005, "n": -0.5, "at": 1792890000000}]
        for number, fields in enumerate(mixed):
            client.shop.sample.replace_one({"id": number}, {"id": number, **fields})

        table = spark.read.load(schema=rows.schema, **options)
        compare(table, MANY)

        client.shop.sample.create_index("id")
        switch = {"sql.pipeline.includeFiltersAndProjections": False}
        check_less_is_read(table, spark.read.load(schema=rows.schema, **switch, **options),
                           lambda: client.admin.command("serverStatus")["metrics"]["queryExecutor"]["scannedObjects"])

        cities = client.shop.create_collection("cities", collation={"locale": "en", "strength": 2})
        cities.insert_many([{"id": 1, "k": "Paris"}, {"id": 2, "k": "paris"}])
        assert ids(spark.read.load(**server.options("cities")).where("k = 'paris'")) == [1, 2]
        key = str(client.shop.sample.find_one({"id": 9})["_id"])
        assert ids(spark.read.load(**options).where(F.col("_id") == key)) == [9]

        missing = spark.read.load(**server.options("missing"))
        assert (missing.columns, missing.count(), missing.collect(), missing.isEmpty()) == ([], 0, [], True)


@pytest.mark.slow
@pytest.mark.needs("opensearch")
def test_opensearch_filters(spark):
    with OpenSearch() as server:
        kinds = {"n": "integer", "f": "float", "d": "double", "price": "double", ODD: "keyword", "raw": "binary", "at": "date"}
        server.request("PUT", "/sample", {"mappings": {"properties": {name: {"type": kind} for name, kind in kinds.items()}}})
        options = server.options("sample")
        sample_rows(spark, has_structs=True).drop("day").write.save(mode="append", **options)

        table = spark.read.load(**options)
        compare(table, MANY)
        compare(spark.read.load(**{"es.query": "?q=id:>=0", "es.read.field.empty.as.null": False}, **options), MANY // 3)

        # Each page has one document.
        paged = {"es.scroll.size": 1, **options}
        check_less_is_read(spark.read.load(**paged), spark.read.load(pushdown=False, **paged),
                           lambda: server.request("GET", "/sample/_stats")["_all"]["total"]["search"]["fetch_total"])

        missing = spark.read.load(**{"es.index.read.missing.as.empty": True}, **server.options("missing"))
        assert (missing.columns, missing.collect()) == ([], [])


@COUNTS
@pytest.mark.parametrize(("store", "prefix"), [("delta", ""), ("iceberg", "lake.db.")], ids=["delta", "iceberg"])
def test_lake_filters(spark, store, prefix, count):
    name = f"{store}_{count}"
    rows = sample_rows(spark, has_structs=True, has_nan=True).drop(ODD)
    rows.write.format(store).partitionBy("n", "flag").saveAsTable(prefix + name)
    table = spark.table(prefix + name)
    compare(table, count)

    expected = ids(rows.where("n = 7"))
    others = [file for file in Path().rglob(f"{name}/**/*.parquet") if ParquetFile(file).read()["id"][0].as_py() not in expected]
    assert expected and others
    for file in others:
        file.unlink()
    assert ids(table.where("n = 7")) == expected
