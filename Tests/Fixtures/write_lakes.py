"""The part `lakes`: the checkpoints of spark_lakes.py. A query that lost its position would copy the first rows again."""
from pathlib import Path

from broker import upgrade_programs


def output(count):
    return {source: list(range(count)) for source in ("delta", "iceberg")}


def write(writer):
    upgrade_programs.write(writer, Path(__file__).with_name("spark_lakes.py"), written=output(4), resumed=output(7))
