"""Start a stateful query on the directory of the argument, and print the seconds until its first batch is committed."""
import sys
import time

from pyspark.sql import SparkSession

lines = SparkSession.builder.getOrCreate().readStream.text(f"{sys.argv[1]}/in")

started = time.monotonic()
query = lines.distinct().writeStream.start(format="noop", checkpointLocation=f"{sys.argv[1]}/checkpoint")
query.processAllAvailable()
print(time.monotonic() - started, flush=True)

sys.stdin.read()
query.stop()
