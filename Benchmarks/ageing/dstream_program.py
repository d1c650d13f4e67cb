"""The suite's DStream, which keeps the count of each key in a file. The arguments are JOB DIRECTORY."""
import json
import sys
from pathlib import Path

from pyspark import SparkContext
from pyspark.streaming import StreamingContext
from pyspark.streaming.kafka import KafkaUtils

OUTPUT = Path(sys.argv[2], sys.argv[1])


def save(counts: list[tuple[str, int]]) -> None:
    draft = OUTPUT.with_suffix(".new")
    draft.write_text(json.dumps([{"key": key, "n": count} for key, count in counts]), encoding="utf-8")
    draft.replace(OUTPUT)


def main() -> None:
    context = StreamingContext(SparkContext.getOrCreate(), 1)
    context.checkpoint("dstream")

    records = KafkaUtils.createDirectStream(context, ["events"], {"auto.offset.reset": "smallest"})
    counts = records.map(lambda record: (record[0], 1)).updateStateByKey(lambda new, total: sum(new) + (total or 0))
    counts.foreachRDD(lambda rdd: save(rdd.collect()))

    context.start()
    context.awaitTermination()


if __name__ == "__main__":
    main()
