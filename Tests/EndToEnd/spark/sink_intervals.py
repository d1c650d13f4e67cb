"""The default intervals of file sinks, and the release of replaced views."""
import os
import time
from pathlib import Path

import pyarrow.dataset
from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()


def put(directory, *names):
    Path(directory).mkdir(exist_ok=True)
    for name in names:
        Path("unfinished").write_text(name)
        os.rename("unfinished", f"{directory}/{name}")


def written(directory):
    files = [str(path) for path in Path(f"{directory}-out").glob("*.parquet")]
    return "".join(sorted(row["value"] for row in pyarrow.dataset.dataset(files).to_table().to_pylist()))


def wait_for(directory, text):
    """The limit is below the sink's interval."""
    deadline = time.monotonic() + 45
    while written(directory) != text:
        assert time.monotonic() < deadline, f"{directory} has {written(directory)}"
        time.sleep(0.05)


def writer(directory, rows):
    return rows.writeStream.format("parquet").options(checkpointLocation=f"{directory}-state", path=f"{directory}-out")


# The first rows do not wait. Later ones wait until the program asks for them.
put("paced", "a")
query = writer("paced", spark.readStream.text("paced")).start()
wait_for("paced", "a")
follower = writer("chained", spark.readStream.schema("value STRING").parquet("paced-out")).start()
put("paced", "b")
time.sleep(1.5)
assert written("paced") == "a"

assert not query.awaitTermination(0.1) and written("paced") == "ab"
put("paced", "c")
assert not spark.streams.awaitAnyTermination(0.1) and written("paced") == "abc"
put("paced", "d")
follower.stop()
assert written("chained") == "abcd"
put("paced", "e")
query.processAllAvailable()
assert written("paced") == "abcde"

put("limited", "a", "b", "c")
writer("limited", spark.readStream.option("maxFilesPerTrigger", 1).text("limited")).start()
wait_for("limited", "abc")

put("explicit", "a")
writer("explicit", spark.readStream.text("explicit")).trigger(processingTime="100 milliseconds").start()
wait_for("explicit", "a")
put("explicit", "b")
wait_for("explicit", "ab")

first = spark.range(3)
first.createOrReplaceTempView("latest")
spark.catalog.cacheTable("latest")
first.createOrReplaceTempView("latest")
assert first.storageLevel.useMemory
spark.range(4).createOrReplaceTempView("latest")
assert not first.storageLevel.useMemory

# The test checks that the exit writes this row.
put("limited", "d")
