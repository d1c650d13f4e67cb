"""Reads Iceberg tables with pyiceberg and DuckDB."""
import sysconfig
from pathlib import Path
from uuid import UUID

import duckdb
from pyiceberg.table import StaticTable


def ordered(rows):
    return sorted(rows, key=lambda row: [(value is None, value if isinstance(value, int) else str(value)) for value in row])


def plain(value):
    """DuckDB returns a UUID as text."""
    return [*map(plain, value)] if isinstance(value, list) else str(value) if isinstance(value, UUID) else value


def tuples(table):
    return ordered(zip(*(plain(column.to_pylist()) for column in table.columns), strict=True))


class Lake:
    """A location is a table's directory or one of its metadata files. Buckets are those of `moto`."""

    def __init__(self, moto=None):
        self.duckdb, self.properties = duckdb.connect(config={"autoinstall_known_extensions": False, "threads": 1}), {}
        self.duckdb.execute("SET TimeZone = 'UTC'")
        for name in ["avro", "iceberg", *(["httpfs"] if moto else [])]:
            [path] = Path(sysconfig.get_path("purelib"), f"duckdb_extension_{name}").rglob("*.duckdb_extension")
            self.duckdb.load_extension(str(path))
        if moto:
            self.properties = {"s3.endpoint": moto.endpoint, "s3.region": "us-east-1",
                               "s3.access-key-id": "dummy", "s3.secret-access-key": "dummy"}
            self.duckdb.execute(f"SET http_proxy = ''; CREATE SECRET (TYPE s3, KEY_ID 'dummy', SECRET 'dummy', USE_SSL false, "
                                f"REGION 'us-east-1', URL_STYLE 'path', ENDPOINT '127.0.0.1:{moto.port}')")

    def table(self, location):
        assert self.properties or "://" not in str(location), "a bucket requires moto"
        return StaticTable.from_metadata(str(location), self.properties)

    def rows(self, location, where=None):
        """The sorted rows, on which both readers must agree; None if the table does not exist."""
        try:
            table = self.table(location)
        except FileNotFoundError:
            return None
        first = tuples(table.scan(row_filter=where or "true").to_arrow())
        query = f"FROM iceberg_scan(?) WHERE {where or 'true'}"
        second = tuples(self.duckdb.execute(query, [table.metadata_location]).to_arrow_table())
        # NaN equals itself only as text.
        assert first == second or repr(first) == repr(second), f"pyiceberg: {first!r:.2000}\nDuckDB: {second!r:.2000}"
        return first
