"""A query continues from a checkpoint of 0.4.0 even if it now has other states or rules.

A test runs a query that stores what 0.4.0 stored, and then gives its claim the form of that version.
"""
import json
from decimal import Decimal

import pytest
from confluent_kafka import Producer
from spark.test_checkpoints import job_of, read
from spark.watermark_cases import CASES, inputs, write_events

WARNING = "pins a plan in which filtered rows advance the watermark"


@pytest.fixture(scope="module")
def spark_flags():
    return CASES.flags


@pytest.fixture
def frames(spark, tmp_path):
    return inputs(spark, tmp_path)


@pytest.fixture
def resume(tmp_path):
    def run(frame, mode="append"):
        """Return the rows and the last progress."""
        rows = []
        writer = frame.writeStream.outputMode(mode).foreachBatch(lambda batch, _: rows.extend(map(tuple, batch.collect())))
        query = writer.trigger(availableNow=True).start(checkpointLocation=str(tmp_path / "checkpoint"))
        query.awaitTermination()
        return sorted(rows), query.lastProgress

    return run


@pytest.fixture
def downgrade(shared_node, tmp_path):
    def rewrite(old="", new=""):
        topic = job_of(tmp_path / "checkpoint") + ".triggers"
        claim = json.loads(read(topic).where("string(key) = 'query'").orderBy("offset").collect()[-1].value)
        del claim["pins"], claim["isReleased"], claim["inputs"], claim["watermarkStreams"]

        producer = Producer(shared_node.librdkafka())
        producer.produce(topic, json.dumps(claim).replace(old, new), "query")
        assert producer.flush(60) == 0

    return rewrite


@pytest.fixture
def three_streams(spark, frames, tmp_path):
    """Builds a query that reads the events twice, the second time with a filter."""
    events = frames["events"]
    write_events(tmp_path / "third/first", [("a", 1, [], 2000)])
    third = spark.readStream.schema(events.schema).json(str(tmp_path / "third")).withWatermark("t", "0 seconds")

    def query(is_filtered):
        second = events.where("k NOT IN (SELECT name FROM allowed)") if is_filtered else events
        return events.union(second).union(frames["others"]).union(third).dropDuplicates(["t"]).selectExpr("bigint(t)")

    return query


def test_an_edited_filter_gives_no_stream_the_watermark_of_another(three_streams, resume, tmp_path):
    resume(three_streams(is_filtered=False))

    for time, is_filtered in [(600, True), (660, False)]:
        for name, ahead in [("events", 0), ("others", 3000), ("third", 3000)]:
            write_events(tmp_path / name / str(time), [("a", 1, [], time + ahead)])
        rows, progress = resume(three_streams(is_filtered))
        assert rows == [(time,), (time + 3000,)]
        assert f"00:{time // 60}:00" in progress["eventTime"]["watermark"]


def test_each_stream_keeps_its_stored_watermark(spark_server, three_streams, resume, downgrade, tmp_path):
    # In 0.4.0, the subquery stayed above the watermark, so both readers of the events shared one.
    resume(three_streams(is_filtered=False))
    downgrade()
    warnings = spark_server.output().count(WARNING)

    for time, watermark in [(600, "00:10:00"), (1500, "00:16:40")]:
        write_events(tmp_path / f"events/{time}", [("a", 1, [], time)])
        rows, progress = resume(three_streams(is_filtered=True))
        assert rows == [(time,)]
        assert watermark in progress["eventTime"]["watermark"]

    assert spark_server.output().count(WARNING) > warnings


def test_a_query_with_the_same_states_gets_the_filters_of_spark(frames, resume, downgrade, tmp_path):
    query = frames["events"].where("k IN (SELECT name FROM allowed)").dropDuplicates(["t"])
    resume(query)
    downgrade()

    write_events(tmp_path / "events/second", [("a", 1, [], 600), ("z", 1, [], 900)])
    assert "00:10:00" in resume(query)[1]["eventTime"]["watermark"]


def test_a_text_with_a_fraction_is_still_divided(frames, resume):
    query = frames["others"].selectExpr("concat(v, '.5') / 2")
    assert resume(query)[0] == [(0.75,)]


def test_regression_means_continue_from_stored_moments(frames, resume, downgrade, tmp_path):
    def query(name):
        return frames["events"].selectExpr(f"{name}(0, v * 0.5) a", f"{name}(0, v) b")

    resume(query("regr_sxx"), "complete")
    downgrade("REGR_SXX", "REGR_AVGX")

    write_events(tmp_path / "events/second", [("a", 5, [], 600)])
    assert resume(query("regr_avgx"), "complete")[0] == [(Decimal("1.375"), 2.75)]


def test_a_wrong_key_keeps_its_state_and_new_rows_get_the_key_of_spark(spark_server, frames, resume, downgrade, tmp_path):
    def query(key):
        return frames["events"].where("v = 77").selectExpr(f"{key} AS k").groupBy("k").count()

    # 0.4.0 did not divide an emoji at an empty match.
    write_events(tmp_path / "events/second", [("😀", 77, [], 600)])
    resume(query("concat('-', k, '-')"), "complete")
    downgrade("CONCAT('-', k, '-')", "REGEXP_REPLACE(k, 'x*', '-')")
    warnings = spark_server.output().count("new rows start a group")

    for count, time in enumerate((660, 720), 1):
        write_events(tmp_path / f"events/{time}", [("😀", 77, [], time)])
        assert resume(query("regexp_replace(k, 'x*', '-')"), "complete")[0] == [("-?-?-", count), ("-😀-", 1)]
    assert spark_server.output().count("new rows start a group") == warnings + 1


@pytest.mark.parametrize("keys", [[], ["k"]])
def test_the_partitions_of_a_pandas_step_do_not_change_later_state(frames, resume, downgrade, tmp_path, keys):
    def query(events):
        return events.mapInPandas(lambda tables: tables, "k string, v long").where("k = 'new'").groupBy("k").sum("v")

    # 0.4.0 ignored the repartition of a stream.
    events = frames["events"].select("k", "v")
    write_events(tmp_path / "events/second", [("new", 2, [], 600)])
    resume(query(events), "complete")
    downgrade()

    write_events(tmp_path / "events/third", [("new", 5, [], 660)])
    assert resume(query(events.repartition(2, *keys)), "complete")[0] == [("new", 7)]


@pytest.mark.parametrize("is_released", [True, False])
def test_a_released_join_keeps_its_keys(frames, resume, downgrade, tmp_path, is_released):
    def query(condition):
        left = frames["events"].selectExpr("k", "v")
        right = frames["others"].selectExpr("k AS rk", "v AS rv")
        return left.join(right).where(f"k = rk AND ({condition})")

    # 0.4.0 stored the rows by k alone, as for a condition without a common part.
    write_events(tmp_path / "events/second", [("new", 70, [], 6000)])
    resume(query("v = rv + 9000 OR v < 0" if is_released else "v = rv AND (v = 70 OR rv = 80)"))
    if is_released:
        downgrade()

    for time in (6060, 6120):
        write_events(tmp_path / f"others/{time}", [("new", 70, [], time)])
        assert resume(query("(v = rv AND v = 70) OR (v = rv AND rv = 80)"))[0] == [("new", 70, "new", 70)]
