"""Times, overwrites, reads and failovers of MySQL and MariaDB. The machine, the session and the server have three zones."""
import json
import subprocess
import sys
import threading
from datetime import date
from decimal import Decimal

import pytest
from harness.spark_session import settings
from pyspark.errors import PySparkException
from pyspark.sql import functions as F

from stores.number_stream import NumberStream
from stores.store_servers import MariaDB, MySQL

NOON = "TIMESTAMP '2024-03-05 12:00:00Z'"
# The hours that the server shows for noon in UTC, in a DATETIME and in a TIMESTAMP.
DRIVER_HOURS = ["13", "13"]
INSTANT_HOURS = ["20", "15"]


@pytest.fixture(scope="module")
def spark_python():
    return sys.executable


@pytest.fixture(scope="module")
def spark_environment():
    return {"TZ": "Europe/Paris"}


@pytest.fixture(scope="module")
def spark_flags():
    return ["--conf=spark.sql.session.timeZone=Asia/Shanghai"]


@pytest.fixture(scope="module", params=[pytest.param(MariaDB, marks=pytest.mark.needs("mariadb")),
                                        pytest.param(MySQL, marks=[pytest.mark.needs("mysql"), pytest.mark.slow])])
def server(request):
    with request.param("--default-time-zone=+03:00") as running:
        yield running


def create(server, columns):
    server.execute(f"DROP TABLE IF EXISTS t; CREATE TABLE t ({columns})")
    return server.options("t")


def user_with(server, rights):
    server.execute(f"DROP USER IF EXISTS app; CREATE USER app IDENTIFIED BY 'secret'; GRANT {rights} TO app")
    return {**server.options("t"), "user": "app", "password": "secret"}


def shown_hours(server):
    return server.execute("SET time_zone = '+03:00'; SELECT HOUR(d), HOUR(s) FROM t ORDER BY id")


@pytest.mark.parametrize(("parameters", "hours"), [
    ("", DRIVER_HOURS), ("serverTimezone=UTC", ["12", "12"]), ("serverTimezone=UTC&preserveInstants=false", DRIVER_HOURS),
    ("connectionTimeZone=UTC&forceConnectionTimeZoneToSession=true", ["12", "15"]), ("timeRule=instant", INSTANT_HOURS)])
def test_time_rules(spark, server, parameters, hours):
    options = {**create(server, "id INT, d DATETIME, s TIMESTAMP NULL"), "url": f"{server.url}?{parameters}"}
    written = spark.sql(f"SELECT 1 AS id, {NOON} AS d, {NOON} AS s")
    written.write.save(mode="append", **options)

    assert shown_hours(server) == [hours]
    assert spark.read.load(**options).where(f"d = {NOON} AND s = {NOON}").collect() == written.collect()


def make_older(admin, bootstrap, topic):
    """Remove what version 0.4.0 did not store in a checkpoint."""
    import kafka

    lines = admin("consume", topic, "-e", "-f", "%k %s\\n").splitlines()
    claim = json.loads([line for line in lines if line.startswith("query ")][-1].removeprefix("query "))
    del claim["hasDriverTimes"], claim["inputs"], claim["pins"]

    producer = kafka.KafkaProducer(bootstrap_servers=bootstrap)
    producer.send(topic, key=b"query", value=json.dumps(claim).encode()).get(30)
    producer.send(topic, key=b"sink/0").get(30)
    producer.close()


@pytest.mark.parametrize("use", ["sink", "function", "persisted side"])
def test_an_older_checkpoint_keeps_its_time_rule(spark, server, shared_node, millrace, use):
    options = create(server, "id INT, d DATETIME, s TIMESTAMP NULL, seen INT")
    stream = NumberStream(spark)

    def run(*numbers):
        side = spark.read.load(**server.options("(SELECT TIMESTAMP '2024-03-05 12:00:00' AS at) AS side"))
        if use == "persisted side":
            side.persist()
        rows = stream.rows.crossJoin(side).selectExpr("id", f"{NOON} AS d", f"{NOON} AS s", "hour(at) AS seen")

        if use == "function":
            writer = rows.writeStream.foreachBatch(lambda batch, _: batch.write.save(mode="append", **options))
            stream.run(*numbers, writer=writer)
        else:
            stream.run(*numbers, writer=rows.writeStream, **options)
        side.unpersist()

    def admin(*words):
        return subprocess.check_output([millrace, *words, "-b", shared_node.bootstrap], text=True, timeout=60)

    def checkpoints():
        return {word for word in admin("topic", "list").split() if word.endswith("triggers")}

    before = checkpoints()
    run(0)
    run(1, -1)
    make_older(admin, shared_node.bootstrap, *checkpoints() - before)
    run(2)
    run(3)
    with settings(spark, {"spark.millrace.mysql.timeRule": "driver"}):
        run(4)

    assert shown_hours(server) == [DRIVER_HOURS, DRIVER_HOURS, INSTANT_HOURS, INSTANT_HOURS, DRIVER_HOURS]
    assert server.execute("SELECT seen FROM t ORDER BY id") == [["19"], ["19"], ["12"], ["12"], ["19"]]


def test_truncate_resets_the_counter(spark, server):
    options = create(server, "n INT AUTO_INCREMENT PRIMARY KEY, id BIGINT")
    for _ in range(3):
        spark.range(2).write.save(mode="overwrite", truncate=True, **options)

    with pytest.raises(PySparkException, match="no column `other`"):
        spark.range(2).toDF("other").write.save(mode="overwrite", truncate=True, **options)
    assert server.rows("t") == [["1", "0"], ["2", "1"]]


@pytest.mark.parametrize("engine", ["InnoDB", "MyISAM"])
@pytest.mark.parametrize("rights", ["ALL", "SELECT, INSERT, DELETE, CREATE, ALTER, DROP"])
def test_truncate_keeps_triggers_and_runs_none_for_old_rows(spark, server, engine, rights):
    create(server, "id BIGINT")
    server.execute(f"""ALTER TABLE t ENGINE = {engine}; INSERT INTO t VALUES (7);
        CREATE TRIGGER kept BEFORE DELETE ON t FOR EACH ROW SIGNAL SQLSTATE '45000';
        CREATE TRIGGER raised BEFORE INSERT ON t FOR EACH ROW SET NEW.id = NEW.id + 10""")

    spark.range(1).write.save(mode="overwrite", truncate=True, **user_with(server, f"{rights} ON shop.*"))
    assert server.rows("t") == [["10"]]


@pytest.mark.parametrize("rights", ["SELECT, INSERT, CREATE, DROP, TRIGGER ON shop.*", "ALL ON shop.t"])
def test_save_modes_need_only_the_privileges_of_spark(spark, server, rights):
    server.execute("DROP TABLE IF EXISTS t")
    options = user_with(server, rights)

    for number, (mode, truncate) in enumerate([("error", False), ("overwrite", False), ("overwrite", True)]):
        spark.range(number, number + 1).write.save(mode=mode, truncate=truncate, **options)
        assert server.rows("t") == [[str(number)]]


def test_a_user_who_cannot_create_the_table_does_not_drop_it(spark, server):
    create(server, "id BIGINT")
    server.execute("INSERT INTO t VALUES (7)")
    with pytest.raises(PySparkException, match="CREATE command denied"):
        spark.range(1).write.save(mode="overwrite", **user_with(server, "SELECT, INSERT, DROP ON shop.*"))
    assert server.rows("t") == [["7"]]

    spark.range(1).write.save(mode="overwrite", truncate=True, **user_with(server, "SELECT, INSERT, DELETE ON shop.*"))
    assert server.rows("t") == [["0"]]


def test_a_stream_waits_for_a_failover(spark, server):
    create(server, "id BIGINT")
    modes = ["read_only", *(["super_read_only", "offline_mode"] if isinstance(server, MySQL) else [])]
    stream = NumberStream(spark)

    with stream.running(**user_with(server, "ALL ON shop.*")):
        for number, mode in enumerate(modes):
            server.execute(f"SET GLOBAL {mode} = 1")
            recovery = threading.Timer(2, server.execute, [f"SET GLOBAL {mode} = 0; SET GLOBAL read_only = 0"])
            recovery.start()
            try:
                stream.send(number)
            finally:
                recovery.join()

    assert server.rows("t") == [[str(number)] for number in range(len(modes))]


def test_wide_decimals_and_custom_types(spark, server):
    options = create(server, "wide DECIMAL(65,30), n DOUBLE, flag TINYINT(1), at DATETIME, word TEXT, bits BIT(9)")
    server.execute("INSERT INTO t VALUES (123456789.5, -2.5, 7, '2024-03-05 23:00', 'true', 257); INSERT INTO t () VALUES ()")
    assert spark.read.load(**options).agg(F.max("wide")).collect() == [(Decimal("123456789.5"),)]
    assert spark.read.load(**server.options("(SELECT CAST('1e-30' AS DECIMAL(65,30)) n) s")).collect() == [(Decimal("1e-30"),)]

    custom = "WIDE decimal(12, 0), n INT, `flag` STRING, at DATE, word BOOLEAN, bits LONG, absent INT"
    frame = spark.read.load(customSchema=custom, **options)
    assert frame.collect() == [(Decimal(123456790), -2, "7", date(2024, 3, 5), True, 257), (None,) * 6]
    assert frame.where("n = -2").count() == 1

    for custom, cause in (("word INT", "'true' in column word"), ("wide DECIMAL(3)", "not fit"), ("n ARRAY<INT>", "must be")):
        with pytest.raises(PySparkException, match=cause):
            spark.read.load(customSchema=custom, **options).collect()


def test_joins_aliases_and_views(spark, server):
    create(server, "id INT")
    server.execute("INSERT INTO t VALUES (1), (2); CREATE TABLE `t u` AS SELECT 2 AS n")
    cases = {"t a": [(1,), (2,)], "shop.t AS a": [(1,), (2,)], "t u": [(2,)], "t JOIN `t u` u ON t.id = u.n": [(2, 2)],
             "t a JOIN t b USING (id)": [(1,), (2,)]}
    for table, rows in cases.items():
        assert sorted(spark.read.load(**server.options(table)).collect()) == rows

    with pytest.raises(PySparkException, match="COLUMN_ALREADY_EXISTS"):
        spark.read.load(**server.options("t a, t b")).collect()

    for provider in ("JDBC", "org.apache.spark.sql.jdbc"):
        spark.sql(f"""CREATE OR REPLACE TEMPORARY VIEW v USING {provider}
            OPTIONS (url "{server.url}", dbtable "shop.t", user '{server.USER}', password '{server.PASSWORD}')""")
        assert spark.sql("SELECT * FROM v").collect() == [(1,), (2,)]
