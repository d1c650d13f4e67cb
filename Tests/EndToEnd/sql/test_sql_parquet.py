"""Parquet tables in SQL, compared with pyarrow and DuckDB."""


def test_parquet_files_are_read_and_written_like_pyarrow_and_duckdb(script):
    script("sql_parquet.py", timeout=300)
