"""How Spark SQL's statements are parsed and bound: parameters, IDENTIFIER, qualified names, caches and layout hints."""
import sys
from datetime import date, datetime, timedelta
from decimal import Decimal

import pytest
from pyspark.errors import ParseException
from pyspark.sql import functions as F
from stores.statement_cases import CASES


@pytest.fixture(scope="module")
def spark_python():
    return sys.executable


def test_statements_match_spark(spark):
    CASES.check(spark)


def test_a_parameter_has_the_same_value_in_a_query_and_in_a_stored_view(spark):
    values = ["", "it's", "\\'; DROP TABLE t --", "${name} :a ?", "é\n😀", "\\u0041", None, True, -2**31, -2**63, 1e-300,
              float("-inf"), Decimal("-0.05"), b"\x00\xff", date(1, 1, 1), datetime(1969, 1, 2, 3, 4, 5, 6),
              timedelta(days=-1, microseconds=1), [1, None], F.create_map(F.lit("k"), F.array(F.lit(1.5))),
              F.struct(F.lit(1).alias("a b"), F.lit("x"))]
    query = "SELECT " + ", ".join(f"? AS c{index}" for index in range(len(values)))
    spark.sql(f"CREATE VIEW bound AS {query}", values)

    assert spark.table("bound").dtypes == spark.sql(query, values).dtypes
    assert spark.table("bound").first() == spark.sql(query, values).first() == (*values[:-2], {"k": [1.5]}, (1, "x"))


def test_a_syntax_error_has_a_position_and_shows_no_string(spark):
    with pytest.raises(ParseException, match=r"near a string: expected a name \(line 2, pos 1\)") as error:
        spark.sql("CREATE TABLE\n 'hunter2'")
    assert "hunter2" not in str(error.value)


def test_a_definition_takes_names_that_look_like_numbers(spark):
    spark.sql("CREATE TABLE default.2024 (7d INT, 1 INT) TBLPROPERTIES (tier.1 'a', share .5)")
    spark.sql("INSERT INTO 2024 (1, 7d) VALUES (1, 7)")

    assert spark.table("2024").first().asDict() == {"7d": 7, "1": 1}
    assert spark.sql("SHOW TBLPROPERTIES 2024").collect() == [("share", ".5"), ("tier.1", "a")]


def test_clauses_of_delta_take_parameters(spark):
    def rows(clause="", **values):
        return sorted(spark.sql(f"SELECT id, note FROM notes {clause}", values).collect())

    spark.sql("CREATE TABLE notes USING delta TBLPROPERTIES (a = :a, b :b, c -1.50) CLUSTER BY (id) AS SELECT 1 id, 'a' note",
              {"a": True, "b": 0.5})
    assert spark.sql("SHOW TBLPROPERTIES notes").collect() == [("a", "true"), ("b", "0.5"), ("c", "-1.50")]

    spark.sql("""WITH s AS (SELECT ? AS id) MERGE INTO IDENTIFIER(?) USING s ON notes.id = s.id
                 WHEN NOT MATCHED BY TARGET THEN INSERT (id, note) VALUES (s.id-?, ?)
                 WHEN NOT MATCHED BY SOURCE THEN UPDATE SET note = CASE WHEN id = 1 THEN ')' END /* WHEN /* , */ */;""",
              [2, "notes", -1, "b"])
    assert rows() == [(1, ")"), (3, "b")]

    spark.sql("INSERT INTO notes REPLACE WHERE id = :id VALUES (:id, 'c')", {"id": 3})
    spark.sql("UPDATE notes SET default.notes.note = 'd' WHERE default.notes.id = 1")
    time = spark.sql("DESCRIBE HISTORY notes LIMIT ?", [1]).first().timestamp
    assert rows("VERSION AS OF :v", v=0) == [(1, "a")]
    for point in [":t", "(SELECT :t) n", "least(current_timestamp(), :t) - INTERVAL 0 DAYS AS n"]:
        assert rows(f"TIMESTAMP AS OF {point}", t=time) == [(1, "d"), (3, "c")]

    assert spark.sql("VACUUM notes RETAIN ? HOURS DRY RUN", [200.5]).collect() == []
    spark.sql("RESTORE notes VERSION AS OF ?", [0])
    assert rows() == [(1, "a")]


def test_layout_hints_print_warnings(spark, spark_server):
    spark.range(2).write.bucketBy(2, "id").saveAsTable("hinted")
    writer = spark.readStream.table("hinted").writeStream.clusterBy("id").trigger(availableNow=True)
    writer.toTable("streamed", checkpointLocation="hinted").awaitTermination()

    assert sorted(spark.table("streamed").collect()) == [(0,), (1,)]
    assert "warning: the buckets and the clustering of a table are only hints" in spark_server.output()
    assert spark_server.output().count("clusterBy is only a hint") == 1


def test_a_view_finds_every_table_of_its_query(spark):
    queries = [
        "SELECT extract(year FROM x.d) y, x.a IS DISTINCT FROM x.b z FROM home.u JOIN v USING (a, b), t x, range(3) "
        "ORDER BY y, z",
        "WITH t AS (SELECT a, b FROM t), u (a, b) AS (SELECT * FROM t) "
        "SELECT u.* FROM u, (v JOIN t) WHERE u.a IN (SELECT a FROM c)",
        "SELECT k, v, d, m FROM (WITH c AS (TABLE t) SELECT a, b FROM c) s, c LATERAL VIEW explode(m) e AS k, v "
        "UNION ALL TABLE u",
        "SELECT t.from, b FROM VALUES (1, 2), (3, 4) AS t(`from`, b)"]
    spark.sql("CREATE DATABASE home")
    spark.sql("USE home")
    for name in "tuvc":
        spark.sql(f"CREATE VIEW {name} AS SELECT 1 a, 2 b, DATE'2020-01-01' d, map(7, 8) m")
    for number, query in enumerate(queries):
        spark.sql(f"CREATE VIEW query{number} AS {query}")

    spark.sql("USE default")
    found = [sorted(row[:2] for row in spark.table(f"home.query{number}").collect()) for number in range(len(queries))]
    assert found == [[(2020, True)] * 3, [(1, 2)], [(1, 2), (7, 8)], [(1, 2), (3, 4)]]


def test_an_expression_ends_outside_brackets_cases_strings_and_comments(spark):
    expression = "instr('a)', ')') + CASE WHEN named_struct('when', true).when THEN 5 END /* WHEN /* , */ */ - 1"
    spark.sql(f"CREATE TABLE defaulted (a INT DEFAULT {expression}, `when` INT) USING parquet")
    spark.sql("INSERT INTO defaulted (`when`) VALUES (0)")
    assert spark.table("defaulted").collect() == [(6, 0)]
