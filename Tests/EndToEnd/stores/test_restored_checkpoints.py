"""Sinks that are ahead of a checkpoint which has returned to a backup."""
import contextlib
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest
from harness.spark_session import serving, settings
from harness.waiting import wait_for_value
from pyspark.errors import PySparkException

from stores.number_stream import NumberStream
from stores.test_lost_batches import Lake, table, tables  # noqa: F401
from stores.test_sql_stores import ORDERS, options


@pytest.fixture(scope="module")
def spark_server(millrace, shared_directory):
    """Without a cluster, a checkpoint is a directory that can be copied."""
    with serving(millrace, shared_directory, python=sys.executable) as server:
        yield server


class Backup:
    def __init__(self, path, name="backup"):
        self.path = Path(path)
        self.saved = shutil.copytree(path, self.path.with_name(name))

    def restore(self):
        shutil.rmtree(self.path)
        shutil.copytree(self.saved, self.path)


class Files:
    def __init__(self, directory):
        self.path = directory / "files"
        self.options = {"format": "csv", "path": str(self.path)}

    def ids(self):
        return sorted(int(line) for file in self.path.glob("part-*") for line in file.read_text().split())


def refusal(stream, batches, **arguments):
    """Run the stream, and return the option that its error advises."""
    with pytest.raises(PySparkException, match="is ahead of the query's checkpoint") as error:
        stream.run(**arguments)

    return {"acceptRepeatedBatches": re.search(rf'\.option\("acceptRepeatedBatches", "({batches}@.+?)"\)', str(error.value))[1]}


def check_rollbacks(stream, ids, writer, **given):
    """The query drops duplicates, so a second 0 shows that its state was lost."""
    stream.run(0, writer=writer, **given)
    backup = Backup(stream.directory / "checkpoint")
    stream.run(1, writer=writer, **given)

    # The new batch 1 has other rows.
    backup.restore()
    (stream.input / "more.csv").write_text("0\n2\n")
    accepted = refusal(stream, "1-1", writer=writer, **given)
    assert refusal(stream, "1-1", writer=writer, **given) == accepted
    assert ids() == [0, 1]

    stream.run(writer=writer, **given, **accepted)
    stream.run(3, writer=writer, **given, **accepted)
    assert ids() == [0, 1, 1, 2, 3]

    backup.restore()
    later = refusal(stream, "[12]-3", writer=writer, **given, **accepted)
    assert ids() == [0, 1, 1, 2, 3]

    stream.run(4, writer=writer, **given, **later)
    assert ids() == [0, 1, 1, 1, 2, 2, 3, 3, 4]


@tables("sqlite", "postgresql", "mariadb", "delta", "iceberg")
def test_a_stream_stops_until_its_table_is_accepted(spark, table):  # noqa: F811
    stream = NumberStream(spark)
    check_rollbacks(stream, table.ids, stream.rows.distinct().writeStream, **table.options)


def test_a_stream_stops_until_its_files_are_accepted(spark, directory):
    stream = NumberStream(spark)
    files = Files(directory)
    check_rollbacks(stream, files.ids, stream.rows.distinct().writeStream, **files.options)


def append(lake):
    def write(rows, number):
        rows.write.save(mode="append", txnAppId="numbers", txnVersion=number, **lake.options)

    return write


def test_a_function_stops_until_its_delta_versions_are_accepted(spark, directory):
    stream = NumberStream(spark)
    lake = Lake("delta", directory)
    check_rollbacks(stream, lake.ids, stream.rows.distinct().writeStream.foreachBatch(append(lake)))


def test_a_function_stops_if_its_delta_table_has_lost_a_version(spark, directory):
    stream = NumberStream(spark)
    lake = Lake("delta", directory)
    writer = stream.rows.writeStream.foreachBatch(lambda rows, number: None if rows.isEmpty() else append(lake)(rows, number))
    # The empty batch leaves a gap, which is no loss.
    stream.run(0, -1, 2, writer=writer)
    lake.back_up()
    stream.run(3, 4, writer=writer)

    lake.restore()
    with pytest.raises(PySparkException, match='lacks the versions 3-4.*"acceptLostBatches", "3-4"'):
        stream.run(5, writer=writer)
    assert lake.ids() == [0, 2]

    lake.options["acceptLostBatches"] = "3-4"
    stream.run(writer=writer)
    assert lake.ids() == [0, 2, 5]


def test_a_merge_in_a_function_is_not_skipped(spark, directory):
    stream = NumberStream(spark)
    lake = Lake("delta", directory)
    spark.range(0).write.save(**lake.options)

    def merge(rows, number):
        rows.createOrReplaceTempView("batch")
        rows.sparkSession.conf.set("spark.databricks.delta.write.txnAppId", "numbers")
        rows.sparkSession.conf.set("spark.databricks.delta.write.txnVersion", number)
        rows.sparkSession.sql(f"MERGE INTO delta.`{lake.path}` t USING batch s ON t.id = s.id WHEN NOT MATCHED THEN INSERT *")

    writer = stream.rows.writeStream.foreachBatch(merge)
    stream.run(0, writer=writer)
    backup = Backup(stream.directory / "checkpoint")
    stream.run(1, writer=writer)

    backup.restore()
    (stream.input / "more.csv").write_text("2\n")
    stream.run(writer=writer, **refusal(stream, "1-1", writer=writer))
    assert lake.ids() == [0, 1, 2]

    lake.back_up()
    stream.run(3, writer=writer)
    lake.restore()
    with pytest.raises(PySparkException, match="lacks the versions 3-3.*write.acceptLostBatches"):
        stream.run(4, writer=writer)

    with settings(spark, {"spark.databricks.delta.write.acceptLostBatches": "3-3"}):
        stream.run(writer=writer)
    assert lake.ids() == [0, 1, 2, 4]


@tables("sqlite")
@pytest.mark.parametrize("kind", ["sqlite", "delta", "files", "function"])
def test_only_the_planned_batch_is_a_repeat(spark, directory, table, kind):  # noqa: F811
    stream = NumberStream(spark)
    sink = {"sqlite": table, "files": Files(directory)}.get(kind) or Lake("delta", directory)
    guarded = stream.rows.where("assert_true(id < 1) IS NULL").writeStream
    given = {} if kind == "function" else sink.options
    writer = stream.rows.writeStream
    if kind == "function":
        guarded.foreachBatch(append(sink))
        writer.foreachBatch(append(sink))

    with pytest.raises(PySparkException, match="USER_RAISED_EXCEPTION"):
        stream.run(0, 1, writer=guarded, **given)
    backup = Backup(stream.directory / "checkpoint")
    stream.run(writer=writer, **given)

    backup.restore()
    stream.run(2, writer=writer, **given)
    assert sink.ids() == [0, 1, 2]

    backup.restore()
    stream.run(writer=writer, **given, **refusal(stream, "1-2", writer=writer, **given))
    assert sink.ids() == [0, 1, 1, 2, 2]


@tables("sqlite")
def test_one_setting_continues_all_sinks_of_a_sql_job(millrace, cluster, directory, table):  # noqa: F811
    node = cluster()
    shell = millrace.with_name("millrace-sql")
    log = directory / "job.log"
    table.execute("CREATE TABLE numbers (id BIGINT)")
    files = Files(directory)
    lake = Lake("delta", directory)
    sinks = {"to_table": (table, options(connector="jdbc", url=table.options["url"], table_name="numbers")),
             "to_files": (files, options(connector="filesystem", path=files.path, format="csv",
                                         **{"csv.header": "false", "sink.rolling-policy.rollover-interval": "1 s"})),
             "to_delta": (lake, options(connector="delta", table_path=lake.path, **{"sink.commit-interval": "1 s"}))}

    def admin(*words, text=""):
        subprocess.run([millrace, *words, "-b", node.bootstrap], input=text.encode(), check=True, capture_output=True)

    def send(*numbers):
        admin("produce", "orders", text="".join(f'{{"id": {number}}}\n' for number in numbers))

    def expect(ids):
        wait_for_value(f"the rows {ids}", lambda: [sink.ids() for sink, _ in sinks.values()],
                       lambda found: found == [ids] * len(sinks), 60, details=log.read_text)

    @contextlib.contextmanager
    def running(setting=""):
        definitions = "".join(f"CREATE TABLE {name} (id BIGINT) WITH ({text});" for name, (_, text) in sinks.items())
        inserts = "".join(f"INSERT INTO {name} SELECT id FROM orders;" for name in sinks)
        (directory / "copy.sql").write_text(f"{setting} {ORDERS} {definitions} EXECUTE STATEMENT SET BEGIN {inserts} END;")
        bundle = subprocess.check_output([shell, "job-bundle", directory / "copy.sql", "--bootstrap-server", node.bootstrap])
        (directory / "copy.bundle").write_bytes(bundle.partition(b"\n")[2])

        command = [shell, "job-run", directory / "copy.bundle", "-b", node.bootstrap, "--name", "copy", "--lanes", "1"]
        work = tempfile.mkdtemp(dir=directory)
        with log.open("wb") as output, subprocess.Popen(command, cwd=work, stdout=output, stderr=output) as job:
            try:
                yield
            finally:
                job.terminate()

    def refused(setting=""):
        """Return the setting of the latest error, once all sinks have stopped."""
        def errors():
            return re.findall(r"sink (\w+) failed.*(SET 'pipeline.accept-repeated-rows' = '\d+';)", log.read_text())

        with running(setting):
            wait_for_value("all errors", errors, lambda found: dict(found).keys() == sinks.keys(), 60, details=log.read_text)
        return max(advice for _, advice in errors())

    @contextlib.contextmanager
    def stopped():
        node.local("stop")
        yield
        node.local("start")

    admin("topic", "create", "orders", "--partitions=1")
    with running():
        send(0)
        expect([0])
    with stopped():
        backup = Backup(node.description["nodes"][0]["data_dir"])
    with running():
        send(1)
        expect([0, 1])

    # These rows get the offsets that the sinks already have.
    with stopped():
        backup.restore()
    send(2, 3, 4, 5)
    setting = refused()
    expect([0, 1])

    with running(setting):
        expect([0, 1, 2, 3, 4, 5])
    with running(setting):
        send(6)
        expect([0, 1, 2, 3, 4, 5, 6])

    with stopped():
        backup.restore()
    assert refused(setting) != setting
