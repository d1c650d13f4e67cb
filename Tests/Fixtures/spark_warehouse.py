"""The program of write_warehouse.py. The release creates tables and views. Both builds add rows, and then read everything."""
import json
import sys
from pathlib import Path

from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

IS_RESUMED = sys.argv[1] == "resume"
FILES = Path.cwd()
FORMATS = ["parquet", "csv", "json", "delta", "iceberg"]
# The catalog stores these texts, so every later parser must accept them.
VIEWS = {
    "starred": "AS SELECT * FROM widened",
    "totals": """(letter COMMENT 'the partition', total) AS
        WITH all_rows AS (SELECT * FROM in_parquet UNION ALL SELECT * FROM `shop`.in_csv) -- a comment
        SELECT k, CAST(sum(price) AS DOUBLE) FROM all_rows GROUP BY 1 HAVING count(*) > 1""",
    "ranked": """AS SELECT t.letter, rank() OVER (ORDER BY total DESC) AS `the rank`, 'it\\'s' || "!" AS quoted
        FROM totals t WHERE EXISTS (SELECT 1 FROM in_json j WHERE j.k = t.letter)""",
    "exploded": """AS SELECT id, CASE WHEN x % 2 = 0 THEN day + INTERVAL 1 DAY END AS next
        FROM in_json LATERAL VIEW explode(transform(array(0, 1), n -> n + id)) e AS x""",
    "by_path": f"AS SELECT id FROM parquet.`{FILES}/external`",
    "first_version": "AS SELECT id FROM in_delta VERSION AS OF 1",
}
spark = SparkSession.builder.config("spark.sql.session.timeZone", "UTC").getOrCreate()
sql = spark.sql


def report(name, rows):
    print(json.dumps([name, rows], default=str))


def create_tables():
    sql("CREATE DATABASE shop COMMENT 'the shop' WITH DBPROPERTIES ('team' = 'sales')")
    sql(f"CREATE DATABASE moved LOCATION '{FILES}/moved'")
    sql("CREATE TABLE lines (value STRING) USING text")
    sql("CREATE TABLE moved.nested (id BIGINT, tags ARRAY<BIGINT>, sizes MAP<STRING, BIGINT>, place STRUCT<x: BIGINT>)")

    sql("USE shop")
    for name in FORMATS:
        options = "OPTIONS (sep '|', header 'true')" if name == "csv" else ""
        sql(f"CREATE TABLE in_{name} (id BIGINT, price DECIMAL(9, 2), day DATE, k STRING) USING {name} {options} "
            "PARTITIONED BY (k)")
    sql(f"CREATE TABLE outside (id BIGINT) USING parquet LOCATION '{FILES}/external'")
    sql("CREATE TABLE described (id BIGINT COMMENT 'the key', code VARCHAR(3) DEFAULT 'new', pad CHAR(2)) "
        "USING parquet COMMENT 'with defaults' TBLPROPERTIES ('tier' = 'gold')")
    sql("CREATE TABLE renamed USING parquet AS SELECT -1L AS id")
    sql("ALTER TABLE renamed RENAME TO widened")

    url = f"jdbc:sqlite:{FILES}/shop.db"
    spark.range(0).write.jdbc(url, "ids")
    sql(f"CREATE TABLE in_jdbc USING jdbc OPTIONS (url '{url}', dbtable 'ids')")


def create_views():
    for name, text in VIEWS.items():
        sql(f"CREATE VIEW {name} {text}")
    sql("ALTER TABLE widened ADD COLUMNS (added STRING)")
    sql("USE default")


def insert(ids):
    for name in FORMATS:
        sql(f"INSERT INTO shop.in_{name} SELECT id, id + 0.25, date_add(DATE '2024-02-10', int(id)), if(id % 2 = 0, 'a', 'b') "
            f"FROM {ids}")
    for table in ("outside", "in_jdbc", "widened (id)"):
        sql(f"INSERT INTO shop.{table} SELECT id FROM {ids}")
    sql(f"INSERT INTO shop.described (id, pad) SELECT id, 'x' FROM {ids}")
    sql(f"INSERT INTO default.lines SELECT 'line ' || id FROM {ids}")
    sql(f"INSERT INTO moved.nested SELECT id, array(id), map('n', id), named_struct('x', id) FROM {ids}")


def report_catalog():
    report("databases", sql("SHOW DATABASES").collect())
    report("views", [row.viewName for row in sql("SHOW VIEWS IN shop").collect()])
    report("properties", sql("SHOW TBLPROPERTIES shop.described").collect())
    report("partitions", sql("SHOW PARTITIONS shop.in_csv").collect())
    report("columns", sql("DESCRIBE shop.described").collect() + sql("DESCRIBE shop.totals").collect())
    report("comments", [spark.catalog.getDatabase("shop").description, spark.catalog.getTable("shop.described").description])
    report("database", [row for row in sql("DESCRIBE DATABASE EXTENDED shop").collect() if row[0] == "Properties"])

    try:
        sql("INSERT INTO shop.described (id, code) VALUES (99, 'long')")
    except PySparkException as error:
        report("too long", ["EXCEED_LIMIT_LENGTH" in str(error)])


def drop_tables():
    """Only the files of a managed table are deleted."""
    for table, directory in {"shop.outside": "external", "moved.nested": "moved/nested"}.items():
        existed = Path(directory).exists()
        sql(f"DROP TABLE {table}")
        report("files", [[table, existed, Path(directory).exists()]])


if IS_RESUMED:
    insert("range(4, 7)")
else:
    create_tables()
    insert("range(4)")
    create_views()

report_catalog()
for each in ["lines", "moved.nested", *(f"shop.{row.tableName}" for row in sql("SHOW TABLES IN shop").collect())]:
    report(each, spark.table(each).collect())

if IS_RESUMED:
    drop_tables()
