"""Reads a table or a query, with the types of Spark's MySQL dialect."""
from __future__ import annotations

import contextlib
import datetime
import decimal
from collections.abc import Iterator
from typing import Any

import pyarrow
from pyarrow import compute
from pyspark.sql import types
from pyspark.sql.datasource import DataSourceReader, InputPartition

from _millrace.stores.base import Context, Options
from _millrace.stores.batches import BATCH_ROWS, MESSAGE_BYTES, arrow_schema
from _millrace.stores.errors import StoreError
from _millrace.stores.mysql.address import Address
from _millrace.stores.mysql.connection import Connection, pymysql, quote, reporting, table_parts
from _millrace.stores.servers import texts, zones

CODE = pymysql.constants.FIELD_TYPE
BINARY_CHARSET, UNSIGNED_FLAG = 63, 32
# The types of a signed and of an unsigned column.
NUMBERS = {CODE.TINY: (types.ByteType(), types.ShortType()), CODE.SHORT: (types.ShortType(), types.IntegerType()),
           CODE.INT24: (types.IntegerType(), types.IntegerType()), CODE.LONG: (types.IntegerType(), types.LongType()),
           CODE.LONGLONG: (types.LongType(), types.DecimalType(20, 0)), CODE.FLOAT: (types.FloatType(), types.DoubleType()),
           CODE.DOUBLE: (types.DoubleType(), types.DoubleType())}


class MySQLReader(DataSourceReader):  # type: ignore[misc]
    def __init__(self, address: Address, options: Options, context: Context) -> None:
        self.address, self.initial_statement = address, options.text("sessionInitStatement")
        options.refuse("customSchema", "cast the columns after load()")
        options.refuse("prepareQuery", "put the WITH clause into the option query")
        table, query = options.text("dbtable"), options.text("query")
        if bool(table) == bool(query):
            raise StoreError("reading requires either the jdbc option dbtable or the option query", "argument")
        if parts := table_parts(table or ""):
            self.source = ".".join(map(quote, parts))
        elif table and not table.lstrip().startswith("("):
            raise options.invalid("dbtable", "TABLE, DATABASE.TABLE, or a subquery with an alias")
        else:
            self.source = table or f"({(query or '').strip().rstrip(';')}\n) AS result"
        self.action = f"cannot read the table {self.source}" if parts else "cannot run the query"
        self.prefers_local = options.flag("preferTimestampNTZ")
        self.has_booleans, self.has_year_dates = options.flag("tinyInt1isBit", True), options.flag("yearIsDateType", True)
        self.nulls_zero = options.choice("zeroDateTimeBehavior", ["EXCEPTION", "CONVERT_TO_NULL", "convertToNull"],
                                         "EXCEPTION") != "EXCEPTION"
        with self.connected() as connection, connection.link.cursor() as cursor:
            cursor.execute(f"SELECT * FROM {self.source}\nWHERE 1 = 0")
            fields = cursor._result.fields
        self.codes = {field.name: field.type_code for field in fields}
        self.schema = types.StructType([types.StructField(field.name, self.spark_type(field)) for field in fields])
        self.filters = context.predicates or self.ranges(options)

    @contextlib.contextmanager
    def connected(self) -> Iterator[Connection]:
        with contextlib.closing(Connection(self.address)) as connection, reporting(self.action):
            if self.initial_statement:
                connection.run(self.initial_statement)
                connection.reset_encoding()
            yield connection

    def spark_type(self, field: Any) -> Any:
        code, is_unsigned = field.type_code, bool(field.flags & UNSIGNED_FLAG)
        if field.length == 1 and (code == CODE.BIT or (code == CODE.TINY and self.has_booleans and not is_unsigned)):
            return types.BooleanType()
        if code in NUMBERS:
            return NUMBERS[code][is_unsigned]
        if code in (CODE.DECIMAL, CODE.NEWDECIMAL):
            return types.DecimalType(min(max(field.length - (field.scale > 0) - (not is_unsigned), field.scale, 1), 38),
                                     field.scale)
        if code in (CODE.DATE, CODE.NEWDATE, CODE.YEAR):
            return types.DateType() if code != CODE.YEAR or self.has_year_dates else types.ShortType()
        if code in (CODE.TIMESTAMP, CODE.DATETIME, CODE.TIME):
            return types.TimestampNTZType() if self.prefers_local and code != CODE.TIMESTAMP else types.TimestampType()
        is_binary = code in (CODE.BIT, CODE.GEOMETRY) or field.charsetnr == BINARY_CHARSET
        return types.BinaryType() if is_binary and code not in (CODE.JSON, CODE.NULL) else types.StringType()

    def ranges(self, options: Options) -> list[str]:
        """The conditions of `partitionColumn`. Each row satisfies one of them, whatever the bounds."""
        given, count = options.text("partitionColumn"), options.number("numPartitions", 1, 1)
        bounds = [options.text(name) or "" for name in ("lowerBound", "upperBound")]
        if not given:
            return ["1 = 1"]
        name = next((name for name in self.codes if name.lower() == given.strip("`").lower()), None)
        kind = self.schema[name].dataType if name else None
        is_number = isinstance(kind, types.NumericType)
        if not name or not (is_number or isinstance(kind, (types.DateType, types.TimestampType, types.TimestampNTZType))):
            raise options.invalid("partitionColumn", "a column with numbers, dates or timestamps")
        try:
            lower, upper = (int(bound) if is_number else int((datetime.datetime.fromisoformat(bound) - zones.EPOCH)
                                                            .total_seconds()) for bound in bounds)
        except (ValueError, TypeError):
            raise StoreError("the jdbc option partitionColumn requires lowerBound and upperBound, as integers or as times such "
                             "as 2026-01-31 00:00:00", "argument") from None
        points = sorted({lower + (upper - lower) * number // count for number in range(1, count)})
        cuts = [str(point) if is_number else f"'{zones.EPOCH + datetime.timedelta(seconds=point)}'" for point in points]
        if not cuts or self.codes[name] == CODE.YEAR:
            return ["1 = 1"]
        column = quote(name)
        inner = [f"{column} >= {cuts[index]} AND {column} < {cut}" for index, cut in enumerate(cuts[1:])]
        return [f"{column} < {cuts[0]} OR {column} IS NULL", *inner, f"{column} >= {cuts[-1]}"]

    def prune(self, names: list[str]) -> None:
        self.schema = types.StructType([self.schema[name] for name in names])

    def partitions(self) -> list[InputPartition]:
        return list(map(InputPartition, self.filters))

    def expression(self, field: Any) -> str:
        """The server's text for a FLOAT has only six digits, and that for a TIMESTAMP is ambiguous when clocks go back."""
        column = quote(field.name)
        if isinstance(field.dataType, types.BooleanType):
            return f"{column} <> 0"
        return {CODE.FLOAT: f"{column} * 1e0", CODE.TIMESTAMP: f"CAST(UNIX_TIMESTAMP({column}) * 1000000 AS SIGNED)",
                CODE.YEAR: f"CONCAT({column}, '-01-01')" if self.has_year_dates else column,
                CODE.TIME: f"CONCAT('1970-01-01 ', {column})"}.get(self.codes[field.name], column)

    def read(self, partition: InputPartition) -> Iterator[Any]:
        schema, columns = arrow_schema(self.schema), ", ".join(map(self.expression, self.schema)) or "1"
        with self.connected() as connection:
            # The query can pause between batches.
            connection.run("SET SESSION net_write_timeout = 86400")
            cursor = connection.link.cursor(pymysql.cursors.SSCursor)
            cursor.execute(f"SELECT {columns} FROM {self.source}\nWHERE {partition.value}")
            count = 16
            while rows := cursor.fetchmany(count):
                arrays = [self.column(values, field) for values, field in zip(zip(*rows), schema)]  # noqa: B905
                batch = pyarrow.record_batch(arrays or [pyarrow.nulls(len(rows))], schema.names or [""])
                count = min(max(len(rows) * MESSAGE_BYTES // (batch.nbytes + 1), 1), 4 * count, BATCH_ROWS)
                yield batch

    def column(self, values: Any, field: Any) -> Any:
        try:
            return self.convert(values, field)
        except (pyarrow.ArrowInvalid, ArithmeticError):
            if len(values) > 1:
                return pyarrow.concat_arrays([self.column([value], field) for value in values])
            is_zero = pyarrow.types.is_temporal(field.type) and values[0].startswith("0")
            advice = "add zeroDateTimeBehavior=CONVERT_TO_NULL to the URL, or " if is_zero and not self.nulls_zero else ""
            raise StoreError(f"{self.action}: the value {values[0][:60]!r} in column {field.name} does not fit the type "
                             f"{self.schema[field.name].dataType.simpleString()}; {advice}cast the column to CHAR in the "
                             "option query") from None

    def convert(self, values: Any, field: Any) -> Any:
        kind = field.type
        array = pyarrow.array(values, kind if pyarrow.types.is_binary(kind) else pyarrow.string())
        if pyarrow.types.is_decimal(kind) and kind.precision == 38:
            # Arrow's parser does not detect every overflow.
            return pyarrow.array([value and decimal.Decimal(value) for value in values], kind)
        if not pyarrow.types.is_temporal(kind):
            return array.cast(kind)
        if texts.has_match(array, "^0$|^0000-0[01]"):
            if not self.nulls_zero:
                raise ArithmeticError
            array = compute.if_else(compute.match_substring_regex(array, "^0$|^0000-0[01]"), None, array)
        if self.codes[field.name] == CODE.TIMESTAMP:
            return array.cast(pyarrow.int64()).cast(kind)
        return zones.to_instant(array, self.address.zone) if kind == zones.INSTANT else array.cast(kind)
