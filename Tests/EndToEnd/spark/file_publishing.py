"""A file sink publishes a batch after its commit, or else when the query starts again."""
import os
from pathlib import Path

import pyarrow.dataset as ds
from pyspark.errors import StreamingQueryException
from pyspark.sql import SparkSession
from pyspark.sql import functions as F

spark = SparkSession.builder.getOrCreate()
# The paths of this many files exceed one record of the checkpoint.
COUNT, KEY = 600, "k" * 200


def add(name, numbers):
    Path("in", name).write_text("".join(f"{number}\n" for number in numbers))


def copy(key=KEY, path="out"):
    """Returns the query's error."""
    writer = spark.readStream.schema("n long").csv("in").withColumn("k", F.lit(key)).writeStream.partitionBy("k")
    try:
        writer.trigger(availableNow=True).start(path, "json", checkpointLocation="state", maxRecordsPerFile=1).awaitTermination()
    except StreamingQueryException as error:
        return str(error)
    return None


def check(count, hidden):
    assert sum(name.startswith(".") for name in os.listdir("out")) == hidden
    assert sorted(row.n for row in spark.read.schema("n long").json("out").collect()) == list(range(count))
    assert ds.dataset("out", format="json").count_rows() == count


Path("in").mkdir()
add("first", [0])
assert copy("a") is None
check(1, hidden=0)

# A path that cannot exist is refused before the commit, so an edit of the query helps.
add("second", range(1, COUNT + 1))
assert "use shorter names" in copy("k" * 300)
check(1, hidden=0)

obstacle = Path("out", f"k={KEY}")
obstacle.touch()
assert "publishes them when it starts again" in copy()
obstacle.unlink()
check(1, hidden=COUNT)
# The committed files belong to the directory that they were written to.
assert copy(path="other") is None
check(COUNT + 1, hidden=0)
assert os.listdir("other") == []

# 0.3.0 wrote visible files between the plan of a batch and its commit. They are replaced or removed.
add("third", [COUNT + 1])
assert "use shorter names" in copy("k" * 300)
[first] = Path("out/k=a").iterdir()
for number in ["c000", "c001"]:
    first.with_name(first.name.replace("part-00000", "part-00002").replace(".c000", f".{number}")).write_text('{"n":-1}\n')
assert copy("a") is None
check(COUNT + 2, hidden=0)
print("ok")
