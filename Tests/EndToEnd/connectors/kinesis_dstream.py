"""Run kinesis_dstream_program.py against moto: twice with `spark submit`, or with --job on a worker."""
import argparse
import json
import os
import re
import subprocess
from pathlib import Path

from harness import ROOT
from harness.cluster import Cluster
from harness.live_files import assert_not_stored
from harness.moto_server import CREDENTIALS, Moto
from harness.waiting import wait_for_value

KEY = CREDENTIALS["aws-secret-access-key"]
PROGRAM = ["--python", ROOT / ".venv/spark/bin/python", Path(__file__).with_name("kinesis_dstream_program.py")]


def millrace(noun, verb, *arguments):
    """Return all that the command prints, which must not have the secret key."""
    result = subprocess.run([options.millrace, noun, verb, "-b", cluster.bootstrap, *arguments], cwd=options.dir, text=True,
                            env={**os.environ, "MILLRACE_SECRETS_DIR": str(secrets)}, capture_output=True, timeout=90)
    assert result.returncode == 0 and KEY not in result.stdout + result.stderr, result
    return result.stdout + result.stderr


def put(numbers):
    """The records have one partition key, so "end" is the last to arrive."""
    records = [*({"click": number, "city": "Tromsø"} for number in numbers), "end"]
    moto.client("kinesis").put_records(StreamName="clicks", Records=[
        {"PartitionKey": "key", "Data": json.dumps(record).encode("utf-16")} for record in records])
    return records


def check(output, expected):
    found = [json.loads(text) for text in re.findall(r"\brecord (.*)", output)]
    assert found == expected, output
    assert "does not support STS roles" in output and "Scan `spark-kinesis`" in output and '"numInputRows"' in output, output


def run_twice():
    for numbers in (range(100), range(100, 130)):
        expected = put(numbers)
        check(millrace("spark", "submit", *PROGRAM, moto.endpoint, "counter"), expected)


def run_as_job():
    expected = put(range(10))
    millrace("job", "submit", "--name", "clicks", *PROGRAM, "--", moto.endpoint, "counter")
    check(wait_for_value("the program's report", lambda: millrace("job", "logs", "clicks"), lambda text: "reported" in text,
                         interval=0.5), expected)
    wait_for_value("the plan", lambda: millrace("job", "describe", "clicks", "-o", "json"),
                   lambda text: re.search(r'"plan": ?"[^"]', text), interval=0.5)
    assert "StreamingContext" in millrace("job", "describe", "clicks")


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", type=Path, required=True)
parser.add_argument("--job", action="store_true")
options = parser.parse_args()
cluster = Cluster(options.millrace, str(options.dir / "cluster"), 1, workers=int(options.job))
secrets = Moto.write_secrets(options.dir / "cluster/secrets/clicks")

with Moto() as moto:
    moto.client("kinesis").create_stream(StreamName="clicks", ShardCount=2)
    (run_as_job if options.job else run_twice)()
    # These are the logs of the processes, and the segments of all topics.
    assert_not_stored(KEY, options.dir / "cluster", "*.log")
print("kinesis_dstream: ok")
