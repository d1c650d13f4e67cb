"""Runs one case of iceberg_tables_program.py. DuckDB must then read the rows that the program has expected."""
import argparse
import contextlib
import json
import pickle
import subprocess
import sysconfig
from pathlib import Path

import duckdb

from harness import ROOT

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--millrace", required=True, type=Path)
parser.add_argument("--dir", required=True, type=Path)
parser.add_argument("--bootstrap", required=True)
parser.add_argument("--case", required=True)
options = parser.parse_args()
root, settings = options.dir.resolve(), {}


def without_conditions(application):
    def serve(environ, start_response):
        if "unconditional" in environ["PATH_INFO"]:
            environ.pop("HTTP_IF_NONE_MATCH", None)
        return application(environ, start_response)

    return serve


def start_servers(stack):
    """Of the catalog's first commits, two are applied but report an error or a conflict, and one is refused with 503."""
    from connectors.rest_catalog import CREDENTIAL, RestCatalog
    from harness.iceberg import Lake
    from harness.moto_server import Moto

    moto, catalog = stack.enter_context(Moto(without_conditions)), RestCatalog(root)
    moto.client("s3").create_bucket(Bucket="lake")
    catalog.faults = [("now", 500), ("never", 503), ("now", 409)]
    settings.update(endpoint=moto.endpoint, uri=catalog.uri, moved=catalog.moved_uri, credential=CREDENTIAL)
    return Lake(moto).duckdb, catalog


def local_reader():
    """harness.iceberg would also import pyiceberg, which takes a second."""
    reader = duckdb.connect(config={"autoinstall_known_extensions": False, "threads": 1})
    for name in ("avro", "iceberg"):
        package = Path(sysconfig.get_path("purelib"), f"duckdb_extension_{name}")
        reader.load_extension(str(next(package.rglob("*.duckdb_extension"))))
    return reader


with contextlib.ExitStack() as stack:
    reader, catalog = start_servers(stack) if options.case == "remote" else (local_reader(), None)
    subprocess.run([options.millrace, "spark", "submit", "-b", options.bootstrap, "--python", ROOT / ".venv/test/bin/python",
                    Path(__file__).with_name("iceberg_tables_program.py").resolve(), options.case, json.dumps(settings)],
                   cwd=root, check=True, timeout=500)
    expected = pickle.loads((root / "expected").read_bytes())
    assert expected
    for location, query, rows in expected:
        place = location if "/" in location else str(catalog.files[location])
        found = reader.execute(query.replace("TABLE", "iceberg_scan($place)"), {"place": place}).fetchall()
        assert sorted(found, key=repr) == sorted(rows, key=repr), f"{location}: {query}: {found!r:.2000}, not {rows!r:.2000}"
print(f"{options.case}: ok")
