"""Checks which files a stream lists again, skips for their age and forgets."""
import os
import time
from pathlib import Path

from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
DAY = 86_400


def put(path, day, text=None):
    Path(path).parent.mkdir(exist_ok=True)
    Path("unfinished").write_text(text or Path(path).name)
    os.utime("unfinished", (day * DAY,) * 2)
    os.rename("unfinished", path)


def batches(directory, during=lambda names: None, **options):
    seen = []

    def add(batch, _):
        seen.append("".join(row.value for row in batch.collect()))
        during(seen[-1])

    stream = spark.readStream.options(**options).text(directory)
    query = stream.writeStream.foreachBatch(add).option("checkpointLocation", f"{directory}-state").start()
    query.processAllAvailable()
    query.stop()
    return seen


# The first batch takes files of any age. Later ones take those within 7 days of the newest file.
put("aged/a", 100)
put("aged/b", 200)
assert batches("aged", maxFileAge="7d") == ["ab"]
put("aged/too-old", 192)
put("aged/c", 194)
put("aged/d", 300)
assert batches("aged", maxFileAge="7d") == ["cd"]
put("aged/e", 301)
assert batches("aged", maxFileAge="12h") == ["e"]
# A higher limit does not bring back the forgotten files, but a new modification time does.
put("aged/a", 302)
assert batches("aged", maxFileAge="1000d") == ["a"]
# Without a limit, the files before the stored cutoff count as read. Later ones are read, whatever their age.
put("aged/f", 303)
assert batches("aged") == ["f"]
put("aged/g", 1)
assert batches("aged") == ["g"]
assert batches("aged") == []

# A wrong clock on the writer's host does not hide the later files.
today = time.time() / DAY
put("future/a", today + 1000)
assert batches("future", maxFileAge="7d") == ["a"]
put("future/b", today - 1)
assert batches("future", maxFileAge="7d") == ["b"]

put("unlimited/a", 300)
assert batches("unlimited") == ["a"]
put("unlimited/b", 1)
assert batches("unlimited") == ["b"]

# No age applies by default, also with many files.
for number in range(10_001):
    put(f"many/{number}", 300, "x")
assert batches("many") == ["x" * 10_001]
for name, day in [("a", 200), ("b", 100), ("c", today), ("d", 100), ("e", today - 6)]:
    put(f"many/{name}", day)
    assert batches("many") == [name], name

# Among many files, old ones are forgotten once they are deleted.
for name in [*range(10_001), "c"]:
    os.remove(f"many/{name}")
put("many/f", 100)
assert batches("many") == ["f"]
put("many/0", 300)
put("many/c", today)
assert batches("many") == ["0"]

for name, day in zip("abc", (100, 200, 300), strict=True):
    put(f"latest/{name}", day)
assert batches("latest", latestFirst=True, maxFilesPerTrigger=1, maxFileAge="7d") == ["c", "b", "a"]

# A file that arrives during a backlog waits for the next listing, unless a waiting file has changed.
for directory, options, change, expected in [
        ("cached", {}, lambda: None, "abcx"),
        ("uncached", {"maxCachedFiles": 0}, lambda: None, "axbc"),
        ("removed", {}, lambda: os.remove("removed/b"), "axc"),
        ("replaced", {}, lambda: put("replaced/b", 102.5, "B"), "axBc")]:
    for name, day in zip("abc", (100, 102, 103), strict=True):
        put(f"{directory}/{name}", day)

    def arrive(names, directory=directory, change=change):
        if names == "a":
            put(f"{directory}/x", 101)
            change()

    assert batches(directory, arrive, maxFilesPerTrigger=1, **options) == list(expected), directory

try:
    batches("aged", maxFileAge="a week")
except PySparkException as error:
    assert "maxFileAge must be" in str(error), error
    print("ok")
