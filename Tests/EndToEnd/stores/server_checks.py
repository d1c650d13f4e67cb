"""What the programs that test MySQL, MongoDB and OpenSearch share. They run under `millrace spark submit`."""
import contextlib
import importlib
import os

import pyarrow
from pyspark.sql import SparkSession

from _millrace.stores.base import Context, Options
from _millrace.stores.batches import arrow_schema
from _millrace.stores.call import STORES
from stores.store_checks import SCHEMA, as_json, order

spark = SparkSession.builder.config("spark.sql.session.timeZone", "Europe/Paris").getOrCreate()
ORDERS = [order(number) for number in range(20)]
HOSTILE = "'); DROP TABLE t; -- \\' \" ` %s {x} $ne \0 \n\x1a 🙂\\"


def orders():
    return spark.createDataFrame(ORDERS, SCHEMA)


def table(frame, key="id"):
    """The rows in order, with timestamps in UTC."""
    return frame.orderBy(key).toArrow().to_pylist(maps_as_pydicts="strict")


@contextlib.contextmanager
def fails(*texts):
    try:
        yield
    except Exception as error:
        assert all(text in str(error) for text in texts) and "Traceback" not in str(error), error
    else:
        raise AssertionError(f"no error with {texts}")


def save(frame, options, mode="append", **more):
    frame.write.save(mode=mode, **{**options, **more})


def load(options, **more):
    return spark.read.load(**{**options, **more})


def order_stream(directory):
    """A stream of files, and a function that adds a file with these orders."""
    os.mkdir(directory)

    def add(numbers):
        with open("next.json", "w") as file:
            file.writelines(as_json(order(number)) + "\n" for number in numbers)
        os.rename(file.name, f"{directory}/{numbers[0]}.json")

    return spark.readStream.schema(SCHEMA).json(directory), add


def store(name, options, **context):
    """A store as its process creates it."""
    module, kind = STORES[name]
    values = {key: value for key, value in options.items() if key != "format"}
    return getattr(importlib.import_module(f"_millrace.stores.{module}"), kind)(
        Options(options["format"], values), Context(options["format"], **context))


def sql_writer(name, options, columns, key, **context):
    """The writer of a SQL job, and a function that gives it upserts and deleted keys."""
    schema = spark.createDataFrame([], columns).schema
    writer, arrow = store(name, options, key=key, is_sql=True, **context).streamWriter(schema, False), arrow_schema(schema)

    def as_table(rows, names):
        return pyarrow.Table.from_pylist([dict(zip(names, row, strict=True)) for row in rows], arrow).select(names)

    return writer, lambda upserts, deletions, step: writer.apply(as_table(upserts, arrow.names), as_table(deletions, key), step)
