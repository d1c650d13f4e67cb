"""Iceberg tables, read by pyiceberg and DuckDB."""


def test_tables_from_sql_swift_pyspark_and_table_create(script):
    script("iceberg_sink.py", timeout=400)
