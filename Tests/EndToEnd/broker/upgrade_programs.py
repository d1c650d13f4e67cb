"""Run the PySpark programs of a fixture again: those of the parts `dstreams`, `warehouse`, `models` and `lakes`.

A program gets the argument `write` from the release, and `resume` from the current build.
Each line of its output is JSON: a name and a list of rows.
"""
import collections
import json
import shutil
import subprocess

from broker.upgrade_cluster import FILES, TEST_PYTHON, same_rows


def execute(command, variables=None):
    result = subprocess.run(command, cwd=FILES, env=variables, capture_output=True, text=True, timeout=400, check=False)
    assert result.returncode == 0, result.stderr
    return result


def rows_of(output):
    found = collections.defaultdict(list)
    for key, rows in map(json.loads, output.splitlines()):
        found[key] += rows
    return found


def run(cluster, name, step, expected):
    result = execute([cluster.program, "spark", "submit", "-b", cluster.bootstrap, "--python", TEST_PYTHON, name, step])
    same_rows(f"the output of {name}", rows_of(result.stdout), expected)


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
