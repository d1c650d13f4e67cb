"""Write sample tables with pyiceberg, and record what it reads from them and what it computes.

    .venv/test/bin/python Tests/MillraceIcebergTests/Samples/record.py [NAME...]

To add a table, add a function to TABLES. The tests read every table in `warehouse/db`, and its `expected.json`.
"""
import base64
import json
import shutil
import sys
from datetime import UTC, date, datetime, time
from decimal import Decimal
from pathlib import Path

import pyarrow as pa
import pyarrow.fs
from pyiceberg import types
from pyiceberg.catalog.noop import NoopCatalog
from pyiceberg.conversions import to_bytes
from pyiceberg.exceptions import ResolveError, ValidationError
from pyiceberg.io.pyarrow import PyArrowFileIO
from pyiceberg.partitioning import UNPARTITIONED_PARTITION_SPEC
from pyiceberg.schema import Schema
from pyiceberg.table import CommitTableResponse, Table
from pyiceberg.table.metadata import new_table_metadata
from pyiceberg.table.sorting import UNSORTED_SORT_ORDER
from pyiceberg.table.update import update_table_metadata
from pyiceberg.transforms import BucketTransform, parse_transform
from pyiceberg.utils.datetime import date_to_days, datetime_to_micros, time_to_micros

SAMPLES = Path(__file__).resolve().parent


class SampleFileIO(PyArrowFileIO):
    """Stores the path /warehouse below this directory, so that the samples name no path of one machine."""

    def _initialize_fs(self, scheme, netloc=None):
        return pyarrow.fs.SubTreeFileSystem(str(SAMPLES), super()._initialize_fs("file"))

    @staticmethod
    def parse_location(location, properties=None):
        return "file", "", location.lstrip("/")


class SampleCatalog(NoopCatalog):
    """Writes the versions of one table as the `hadoop` catalog does, and keeps the requests that a REST catalog would get."""

    def __init__(self, name, schema, **properties):
        super().__init__("samples")
        self.properties["py-io-impl"] = f"{__name__}.SampleFileIO"
        self.directory, self.requests = SAMPLES / "warehouse/db" / name, []
        shutil.rmtree(self.directory, ignore_errors=True)
        for part in ("metadata", "data"):
            (self.directory / part).mkdir(parents=True)
        metadata = new_table_metadata(schema, UNPARTITIONED_PARTITION_SPEC, UNSORTED_SORT_ORDER, f"/warehouse/db/{name}",
                                      properties)
        self.table = Table(("db", name), metadata, self.write(metadata), SampleFileIO(), self)

    def write(self, metadata):
        path = self.directory / f"metadata/v{len(self.requests) + 1}.metadata.json"
        path.write_text(metadata.model_dump_json() + "\n")
        return f"/{path.relative_to(SAMPLES)}"

    def commit_table(self, table, requirements, updates):
        self.requests.append({"requirements": [*map(plain, requirements)], "updates": [*map(plain, updates)]})
        metadata = update_table_metadata(table.metadata, updates, metadata_location=table.metadata_location)
        return CommitTableResponse(metadata=metadata, metadata_location=self.write(metadata))

    def append(self, *rows):
        self.table.append(pa.Table.from_pylist(list(rows), self.table.schema().as_arrow()))


def plain(model):
    return json.loads(model.model_dump_json())


def schema(*fields, **columns):
    """Optional columns after the given fields, with the types in Iceberg's JSON."""
    fields = [*fields, *({"id": 50 + index, "name": name, "type": kind, "required": False}
                         for index, (name, kind) in enumerate(columns.items()))]
    return Schema.model_validate({"type": "struct", "fields": fields})


def struct(**columns):
    return {"type": "struct", "fields": [{"id": 70 + index, "name": name, "type": kind, "required": False}
                                         for index, (name, kind) in enumerate(columns.items())]}


def list_of(kind):
    return {"type": "list", "element-id": 80, "element": kind, "element-required": False}


def map_of(key, value):
    return {"type": "map", "key-id": 90, "key": key, "value-id": 91, "value": value, "value-required": False}


def internal(value):
    """A value as Iceberg stores it, and as the sink receives it."""
    match value:
        case datetime():
            return datetime_to_micros(value)
        case date():
            return date_to_days(value)
        case time():
            return time_to_micros(value)
        case Decimal():
            return int(value.scaleb(-value.as_tuple().exponent))
        case bytes():
            return base64.b64encode(value).decode()
    return value


ID = {"id": 1, "name": "id", "type": "long", "required": True}


def history(name):
    """Appends and deletions, with each Avro codec, and a tag in the last version."""
    catalog = SampleCatalog(name, schema(ID, city="string"))
    catalog.append({"id": 1, "city": "Oslo"}, {"id": 2, "city": "Oslo"})
    catalog.table.transaction().set_properties({"write.avro.compression-codec": "zstd"}).commit_transaction()
    catalog.append({"id": 3, "city": "Lima"})
    catalog.table.transaction().set_properties({"write.avro.compression-codec": "null"}).commit_transaction()
    catalog.table.delete("id = 1")
    catalog.table.delete("id = 3")
    catalog.append({"id": 4, "city": None})
    catalog.table.manage_snapshots().create_tag(catalog.table.snapshots()[-2].snapshot_id, "audit").commit()
    return catalog, {}


def upgraded(name):
    """A manifest of format version 1, and two partition specs."""
    catalog = SampleCatalog(name, schema(ID, city="string"), **{"format-version": "1"})
    for city in ("Lima", "null"):
        (catalog.directory / f"data/city={city}").mkdir()
    catalog.append({"id": 1, "city": "Oslo"})
    catalog.table.transaction().upgrade_table_version(2).commit_transaction()
    catalog.table.update_spec().add_identity("city").commit()
    catalog.append({"id": 2, "city": "Lima"}, {"id": 3, "city": None})
    return catalog, {}


def bucketed(name):
    """An empty table with a bucket transform."""
    catalog = SampleCatalog(name, schema(ID, city="string"))
    catalog.table.update_spec().add_field("id", BucketTransform(4)).commit()
    return catalog, {}


def scalars(name):
    """One file with each type whose bounds the sink writes."""
    columns = {
        "flag": ("boolean", True, False), "small": ("int", -2**31, 256), "big": ("long", 2**63 - 1, -1),
        "single": ("float", -1.5, -0.25), "precise": ("double", 1e300, -2.5), "day": ("date", date(1969, 12, 31), DAY),
        "clock": ("time", time(22, 31, 8), time(0)), "local": ("timestamp", INSTANT, datetime(1969, 1, 1)),
        "instant": ("timestamptz", INSTANT.replace(tzinfo=UTC), datetime(1970, 1, 1, tzinfo=UTC)),
        "price": ("decimal(9, 2)", Decimal("14.20"), Decimal("-1.28")),
        "amount": ("decimal(18, 2)", Decimal("1.28"), Decimal("-1.29")),
        "word": ("string", "iceberg", "über"), "long_text": ("string", "a" * 40, "é" * 40),
        "blob": ("binary", b"\0\1\2\3", b"\xff"), "unset": ("int", None, None),
    }
    catalog = SampleCatalog(name, schema(**{column: kind for column, (kind, *_) in columns.items()}),
                            **{"write.metadata.metrics.default": "truncate(32)"})
    rows = [{column: values[index] for column, values in columns.items()} for index in (1, 2)] + [{}]
    catalog.append(*rows)
    return catalog, {"rows": [{column: internal(value) for column, value in row.items()} for row in rows]}


def nested(name):
    """An empty table, and the result of merging other schemas into it by name."""
    catalog = SampleCatalog(name, schema(ID, n="int", big="long", f="float", price="decimal(9, 2)", at="timestamp",
                                         point=struct(x="int"), tags=list_of("int"), counts=map_of("string", "int")))
    # pyiceberg accepts another scale for a decimal, which the specification forbids. SchemaTests has those cases.
    changes = [
        {}, {"n": "long"}, {"big": "int"}, {"f": "double"}, {"price": "decimal(12, 2)"}, {"added": "date", "n": "int"},
        {"point": struct(y="string", x="long")}, {"tags": list_of("long")}, {"counts": map_of("string", "long")},
        {"added": list_of(struct(a="int", b=map_of("string", "double")))},
        {"n": "string"}, {"n": "double"}, {"big": "double"}, {"at": "timestamptz"},
        {"point": struct(x="string")}, {"tags": list_of("string")}, {"counts": map_of("int", "int")},
    ]
    merges = []
    for columns in changes:
        incoming = schema(ID, **columns)
        try:
            merged = plain(catalog.table.update_schema().union_by_name(incoming)._apply())
        except (ResolveError, ValidationError, ValueError):
            merged = None
        merges.append({"incoming": plain(incoming), "merged": merged})
    return catalog, {"merges": merges}


TABLES = [history, upgraded, bucketed, scalars, nested]
# The examples of the specification's appendix B
DAY, INSTANT = date(2017, 11, 16), datetime(2017, 11, 16, 22, 31, 8, 1)


def snapshot_contents(table, snapshot):
    manifests = snapshot.manifests(table.io)
    entries = [{"status": int(entry.status), "snapshotID": entry.snapshot_id, "sequence": entry.sequence_number,
                "path": entry.data_file.file_path, "rows": entry.data_file.record_count,
                "size": entry.data_file.file_size_in_bytes, "specID": manifest.partition_spec_id,
                "partition": [entry.data_file.partition[index] for index in range(len(entry.data_file.partition))]}
               for manifest in manifests for entry in manifest.fetch_manifest_entry(table.io, discard_deleted=False)]
    data = [task.file.file_path for task in table.scan(snapshot_id=snapshot.snapshot_id).plan_files()]
    return {"id": snapshot.snapshot_id, "entries": entries,
            "files": [snapshot.manifest_list, *(manifest.manifest_path for manifest in manifests), *data]}


def transforms():
    """Each transform of values around the epoch, a leap day and the ends of a year."""
    instants = [INSTANT, datetime(1970, 1, 1), datetime(1969, 12, 31, 23, 59, 59, 999999), datetime(1969, 1, 1),
                datetime.min, datetime(2024, 2, 29, 23, 59, 59), datetime(2024, 3, 1), datetime.max]
    values = {"date": [each.date() for each in instants], "timestamp": instants, "timestamptz": instants,
              "time": [time(22, 31, 8), time(0)], "boolean": [True, False], "int": [34, -1, 256], "long": [34, -2**63, 2**63 - 1],
              "string": ["iceberg", "", "\u00e9", "e\u0301", "a\U0001f600\u00e9z"],
              "binary": [b"\0\1\2\3", b"", b"\xff" * 7],
              **{f"decimal({digits}, 2)": [*map(Decimal, ["14.20", "-0.05", "1.28", "0.00"])] for digits in (9, 25)}}
    cases = []
    for name in ("identity", "year", "month", "day", "hour", "bucket[1000]", "truncate[2]"):
        transform = parse_transform(name)
        for kind, inputs in values.items():
            source = types.IcebergType.model_validate(kind)
            if transform.can_transform(source):
                results = [transform.transform(source)(value if isinstance(value, Decimal | bytes) else internal(value))
                           for value in inputs]
                bounds = [internal(to_bytes(transform.result_type(source), pick(results))) for pick in (min, max)]
                cases.append({"transform": name, "type": kind, "inputs": [*map(internal, inputs), None],
                              "results": [*map(internal, results), None],
                              "summary": {"contains_null": True, "lower_bound": bounds[0], "upper_bound": bounds[1]}})
    return cases


def save(path, members):
    """Write lists with one line for each element."""
    lists = [f'"{name}": [\n' + ",\n".join(map(json.dumps, items)) + "\n]" for name, items in members.items()]
    path.write_text("{" + ",\n".join(lists) + "}\n")


if __name__ == "__main__":
    for build in TABLES:
        if build.__name__ in sys.argv[1:] or not sys.argv[1:]:
            catalog, more = build(build.__name__)
            snapshots = [snapshot_contents(catalog.table, snapshot) for snapshot in catalog.table.snapshots()]
            save(catalog.directory / "expected.json", {"snapshots": snapshots, "requests": catalog.requests, **more})
    save(SAMPLES / "transforms.json", {"cases": transforms()})
