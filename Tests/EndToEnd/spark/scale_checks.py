"""Run the queries of scale_program.py under a memory limit, and print their cost. test_scale.py describes the variables."""
import os
import sys
import time
from pathlib import Path

from harness.large_queries import STATEFUL, LargeInput

MILLRACE, BROKER, DIRECTORY = sys.argv[1:]
RECORDS, SETTINGS = int(os.environ.get("RECORDS", 500_000)), os.environ.get("SETTINGS", "")
KNOWN = ["copy", *STATEFUL, "killed_deduplication"]
# The killed deduplication checks the same result as the uninterrupted one.
DEFAULT = [query for query in KNOWN if query != "deduplication"]
QUERIES = os.environ["QUERIES"].split(",") if os.environ.get("QUERIES") else DEFAULT
# Long ids make 500,000 records larger than their limit.
LIMIT, ID_LENGTH = (1 << 30, 32) if RECORDS > 500_000 else (512 << 20, 1200)


def killed_deduplication(data):
    """The kill comes while the second half of the results is written. The figures are those of the restart."""
    try:
        data.run("deduplication", SETTINGS, LIMIT, kill_when=lambda: data.written() > RECORDS * 0.52)
        run = data.run("deduplication", SETTINGS, LIMIT)
        data.check("deduplication")
    finally:
        data.delete_results()
    # A small input can end between two checks.
    assert 0 < run.value < RECORDS or RECORDS < 500_000, f"the restart read {run.value} records"
    return run


def main():
    assert set(QUERIES) <= set(KNOWN), f"QUERIES is {QUERIES}; choose from {KNOWN}"
    started, failures = time.monotonic(), 0
    data = LargeInput(MILLRACE, BROKER, Path(DIRECTORY), RECORDS, ID_LENGTH)
    print(f"\ngenerated {RECORDS:,} records in {time.monotonic() - started:.1f} s")
    print(f"{'query':<22}{'seconds':>9}{'server CPU':>12}{'peak resident MiB':>19}{'peak data MiB':>15}", flush=True)
    for query in QUERIES:
        try:
            run = killed_deduplication(data) if query == "killed_deduplication" else data.measure(query, SETTINGS, LIMIT)
            print(f"{query:<22}{run.seconds:9.1f}{run.cpu:12.1f}{run.resident_mib:19.0f}{run.data_mib:15.0f}", flush=True)
        except AssertionError as error:
            print(f"{query:<22}FAILED: {error}", flush=True)
            failures += 1
    sys.exit(failures)


main()
