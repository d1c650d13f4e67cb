"""Run the PySpark programs of a fixture again: those of the parts `dstreams`, `warehouse`, `models` and `lakes`.

A program gets the argument `write` from the release, and `resume` from the current build.
Each line of its output is JSON: a name and a list of rows.
"""
import collections
import json
import shutil
import subprocess

from broker.upgrade_cluster import FILES, TEST_PYTHON, same_rows


def run(cluster, name, step, expected):
    command = [cluster.program, "spark", "submit", "-b", cluster.bootstrap, "--python", TEST_PYTHON, name, step]
    result = subprocess.run(command, cwd=FILES, capture_output=True, text=True, timeout=400, check=False)
    assert result.returncode == 0, result.stderr

    found = collections.defaultdict(list)
    for key, rows in map(json.loads, result.stdout.splitlines()):
        found[key] += rows
    same_rows(f"the output of {name}", found, expected)


def write(writer, program, written, resumed):
    """Add a program to the archive, and run it on the release."""
    shutil.copy(program, FILES)
    run(writer, program.name, "write", written)
    writer.expected.setdefault("programs", {})[program.name] = resumed


def check(cluster):
    """Only the programs can read their state, and they change it."""


def resume(cluster):
    for name, expected in cluster.expected["programs"].items():
        run(cluster, name, "resume", expected)
