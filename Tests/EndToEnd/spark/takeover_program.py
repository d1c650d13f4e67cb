"""Copies the files of ROOT/in to ROOT/out, one for each batch, and prints the query's id and the output's values.

    takeover_program.py ROOT [read]

With Apache Spark's interpreter, `takeover_program.py ROOT record` writes recorded/takeover.json.
"""
import json
import sys
from pathlib import Path

from pyspark.sql import SparkSession

RECORDED = Path(__file__).with_name("recorded") / "takeover.json"
# Spark compacts its logs at batch 9.
FILES_OF_SPARK = 12


def add(root, numbers):
    (root / "in").mkdir(parents=True, exist_ok=True)
    for number in numbers:
        (root / "in" / f"é {number:02}+%.csv").write_text(f"{number},k {number % 2}\n")


def source(spark, root, scheme=""):
    return spark.readStream.option("maxFilesPerTrigger", 1).csv(f"{scheme}{root}/in", "n int, key string")


def copy(spark, root, **options):
    writer = source(spark, root).writeStream.partitionBy("key").trigger(availableNow=True)
    query = writer.start(str(root / "out"), "json", **{"checkpointLocation": str(root / "checkpoint"), **options})
    query.awaitTermination()
    return query


def values(spark, root):
    return sorted(row.n for row in spark.read.json(str(root / "out"), "n int").collect())


def restore(root):
    """Write the recorded files."""
    for name, text in json.loads(RECORDED.read_text()).items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text.replace("/ROOT", str(root)))


def record(spark, root):
    add(root, range(FILES_OF_SPARK))
    copy(spark, root)

    files = {str(path.relative_to(root)): path.read_text().replace(str(root), "/ROOT")
             for path in sorted(root.rglob("*")) if path.is_file() and path.suffix != ".crc"}
    RECORDED.write_text(json.dumps(files, indent=0, ensure_ascii=False) + "\n")


def main(directory, action="copy"):
    settings = {"spark.ui.enabled": False, "spark.driver.host": "127.0.0.1"}
    spark = SparkSession.builder.master("local[1]").config(map=settings).getOrCreate()
    root = Path(directory)
    if action == "record":
        record(spark, root)
    else:
        print(json.dumps([None if action == "read" else str(copy(spark, root).id), values(spark, root)]))


if __name__ == "__main__":
    main(*sys.argv[1:])
