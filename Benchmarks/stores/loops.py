"""The input, and the loops that a user would write with each store's library."""
import datetime
import decimal
import json
from collections.abc import Callable, Iterator
from pathlib import Path
from random import Random
from typing import Any

import bson
import deltalake
import pyarrow
import pyarrow.parquet
import urllib3

SCHEMA = pyarrow.schema([("id", "int64"), ("customer", "string"), ("quantity", "int32"), ("price", pyarrow.decimal128(12, 2)),
                         ("weight", "float64"), ("at", pyarrow.timestamp("us", "UTC")), ("note", "string")])
START = datetime.datetime(2026, 1, 1, tzinfo=datetime.UTC)


def generate(directory: Path, rows: int) -> Path:
    random, path = Random(1), directory / f"{rows}.parquet"
    with pyarrow.parquet.ParquetWriter(path, SCHEMA) as writer:
        for first in range(0, rows, 100_000):
            values = [(number, f"customer-{random.randrange(50_000)}", random.randrange(1, 20),
                       decimal.Decimal(random.randrange(10**6)).scaleb(-2), random.random(),
                       START + datetime.timedelta(milliseconds=137 * number), f"Größe {number}" if number % 3 else None)
                      for number in range(first, min(first + 100_000, rows))]
            writer.write_table(pyarrow.table(list(map(list, zip(*values, strict=True))), schema=SCHEMA))
    return path


def batches(file: Path) -> Iterator[Any]:
    yield from pyarrow.parquet.ParquetFile(file).iter_batches(5000)


def to_delta(server: Any, table: str, file: Path) -> None:
    deltalake.write_deltalake(table, pyarrow.RecordBatchReader.from_batches(SCHEMA, batches(file)))


def to_mysql(server: Any, table: str, file: Path) -> None:
    with server.connect(autocommit=False) as connection, connection.cursor() as cursor:
        cursor.execute(f"CREATE TABLE {table} (id BIGINT, customer LONGTEXT, quantity INT, price DECIMAL(12, 2), weight DOUBLE, "
                       "at DATETIME(6), note LONGTEXT)")
        for batch in batches(file):
            rows = list(zip(*batch.to_pydict().values(), strict=True))
            cursor.executemany(f"INSERT INTO {table} VALUES (%s, %s, %s, %s, %s, %s, %s)", rows)
        connection.commit()


def to_mongodb(server: Any, table: str, file: Path) -> None:
    with server.connect() as client:
        for batch in batches(file):
            client.shop[table].insert_many([{**row, "price": bson.Decimal128(row["price"])} for row in batch.to_pylist()])


def to_opensearch(server: Any, table: str, file: Path) -> None:
    def plain(value: Any) -> Any:
        return float(value) if isinstance(value, decimal.Decimal) else value.isoformat()

    encode = json.JSONEncoder(default=plain).encode
    with urllib3.PoolManager() as pool:
        for batch in batches(file):
            body = "".join(f'{{"index":{{}}}}\n{encode(row)}\n' for row in batch.to_pylist())
            pool.request("POST", f"{server.url}/{table}/_bulk?filter_path=errors", body=body.encode(),
                         headers={"Content-Type": "application/x-ndjson"})
    server.request("POST", f"/{table}/_refresh")


LOOPS: dict[str, Callable[[Any, str, Path], None]] = {
    "delta": to_delta, "mysql": to_mysql, "mongodb": to_mongodb, "opensearch": to_opensearch}


def count(store: str, server: Any, table: str) -> int:
    if store == "delta":
        return sum(batch.num_rows for batch in deltalake.DeltaTable(table).scan())
    if store == "mysql":
        return int(server.execute(f"SELECT COUNT(*) FROM {table}")[0][0])
    if store == "mongodb":
        with server.connect() as client:
            return int(client.shop[table].count_documents({}))
    server.request("POST", f"/{table}/_refresh")
    return int(server.request("GET", f"/{table}/_count")["count"])
