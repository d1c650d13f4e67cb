"""Reads a table or a query, with the types of Spark's MySQL dialect."""
from __future__ import annotations

import contextlib
import datetime
import decimal
import re
from collections.abc import Iterator
from typing import Any, Protocol

import pyarrow
from pyarrow import compute
from pyspark.sql import types
from pyspark.sql.datasource import Filter, InputPartition

from _millrace.stores.base import Context, Options
from _millrace.stores.batches import BATCH_ROWS, MESSAGE_BYTES, arrow_schema
from _millrace.stores.errors import StoreError
from _millrace.stores.filters import FilteredReader
from _millrace.stores.mysql import custom_types
from _millrace.stores.mysql.address import Address
from _millrace.stores.mysql.connection import Connection, error_number, pymysql, quote, reporting, table_parts
from _millrace.stores.mysql.selection import Condition, Conditions
from _millrace.stores.servers import texts, zones

CODE = pymysql.constants.FIELD_TYPE
BINARY_CHARSET, UNSIGNED_FLAG = 63, 32
# The errors for a string that the character set of its column lacks.
MIXED_COLLATIONS = (1267, 1270, 1271, 3854, 3988)
# The types of a signed and of an unsigned column.
NUMBERS = {CODE.TINY: (types.ByteType(), types.ShortType()), CODE.SHORT: (types.ShortType(), types.IntegerType()),
           CODE.INT24: (types.IntegerType(), types.IntegerType()), CODE.LONG: (types.IntegerType(), types.LongType()),
           CODE.LONGLONG: (types.LongType(), types.DecimalType(20, 0)), CODE.FLOAT: (types.FloatType(), types.DoubleType()),
           CODE.DOUBLE: (types.DoubleType(), types.DoubleType())}


class ResultField(Protocol):
    """PyMySQL's description of a column."""

    name: str
    type_code: int
    scale: int


class MySQLReader(FilteredReader):
    def __init__(self, address: Address, options: Options, context: Context, planned: types.StructType | None = None) -> None:
        self.address, self.initial_statement = address, options.text("sessionInitStatement")
        options.refuse("prepareQuery", "put the WITH clause into the option query")
        table, query = options.text("dbtable"), options.text("query")
        if bool(table) == bool(query):
            raise StoreError("reading requires either the jdbc option dbtable or the option query", "argument")
        if parts := table_parts(table or ""):
            self.source = ".".join(map(quote, parts))
        else:
            self.source = table or f"({(query or '').strip().rstrip(';')}\n) AS result"
        self.action = f"cannot read the table {self.source}" if parts else "cannot run the query"
        self.prefers_local = options.flag("preferTimestampNTZ")
        self.has_booleans, self.has_year_dates = options.flag("tinyInt1isBit", True), options.flag("yearIsDateType", True)
        self.nulls_zero = options.choice("zeroDateTimeBehavior", ["EXCEPTION", "CONVERT_TO_NULL", "convertToNull"],
                                         "EXCEPTION") != "EXCEPTION"
        self.planned = {field.name: field.dataType for field in planned or ()}
        self.describe(self.result_fields(table or ""), custom_types.custom_schema(options))
        self.parts = context.predicates or self.ranges(options)
        self.takes_filters = options.flag("pushDownPredicate", True)
        self.takes_limit = options.flag("pushDownLimit", True)
        self.condition: Condition | None = None

    def result_fields(self, table: str) -> list[ResultField]:
        """A `dbtable` with spaces or commas is a join or has an alias, unless a table has that name."""
        with self.connected() as connection, connection.link.cursor() as cursor:
            try:
                cursor.execute(f"SELECT * FROM {self.source}\nWHERE 1 = 0")
            except pymysql.MySQLError:
                if table == self.source or not re.search(r"[\s,]", table.strip()) or not connection.link.open:
                    raise
                self.source = table
                cursor.execute(f"SELECT * FROM {self.source}\nWHERE 1 = 0")
            return list(cursor._result.fields)

    def describe(self, fields: list[ResultField], custom: dict[str, types.DataType]) -> None:
        self.codes: dict[str, int] = {}
        self.schema = types.StructType()
        # The columns whose values can differ from the server's.
        self.retyped: set[str] = set()

        for field in fields:
            if field.name in self.codes:
                raise StoreError(f"[COLUMN_ALREADY_EXISTS] several tables of the join have a column {field.name}; join with "
                                 "USING, or select the columns in the option query", "analysis")
            natural = self.spark_type(field)
            kind = custom.get(field.name.lower()) or self.with_declared_scale(natural, field)
            if kind != natural or (isinstance(kind, types.DecimalType) and kind.scale < field.scale):
                self.retyped.add(field.name)

            self.codes[field.name] = field.type_code
            self.schema.add(field.name, kind)

    def with_declared_scale(self, kind: types.DataType, field: ResultField) -> types.DataType:
        """A decimal with over 38 digits loses fractional ones only if a value needed the room when the table was loaded."""
        if not isinstance(kind, types.DecimalType) or kind.scale == field.scale:
            return kind

        exact = types.DecimalType(kind.precision, field.scale)
        if self.planned:
            return exact if self.planned.get(field.name) == exact else kind

        limit = 10 ** (exact.precision - exact.scale)
        with self.connected() as connection, connection.link.cursor() as cursor:
            found = cursor.execute(f"SELECT 1 FROM {self.source}\nWHERE ABS({quote(field.name)}) >= {limit} LIMIT 1")
        return kind if found else exact

    def is_unix_time(self, name: str) -> bool:
        """Whether a column is read as an instant, which is not ambiguous when clocks go back."""
        return self.address.keeps_instants and self.codes[name] == CODE.TIMESTAMP and name not in self.retyped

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
            digits = field.length - (field.scale > 0) - (not is_unsigned)
            return custom_types.decimal_type(max(digits, field.scale, 1), field.scale)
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

    def pushFilters(self, filters: list[Filter]) -> list[Filter]:
        codes = {name: code for name, code in self.codes.items() if name not in self.retyped}
        conditions = Conditions(self.schema, codes, self.address)
        selected = conditions.select(filters if self.takes_filters else [])

        self.filters = [each for each, condition in selected.items() if self.can_compare(condition)]
        if self.filters:
            self.condition = conditions.combine([selected[each] for each in self.filters], needs_all=True)
        return [each for each in filters if each not in self.filters]

    def can_compare(self, condition: Condition) -> bool:
        if all(value.isascii() for value in condition.values if isinstance(value, str)):
            return True

        with self.connected() as connection:
            try:
                source = self.source.replace("%", "%%")
                connection.run(f"SELECT 1 FROM {source}\nWHERE {condition.text} LIMIT 0", *condition.values)
            except pymysql.MySQLError as error:
                if error_number(error) in MIXED_COLLATIONS:
                    return False
                raise
        return True

    def push_limit(self, limit: int) -> None:
        self.limit = limit if self.takes_limit else None

    def statement(self, columns: str, part: str) -> Condition:
        rows = f"{self.source}\nWHERE {part}"
        if self.condition or self.limit:
            # A predicate of the program can end with any clause.
            rows = f"(SELECT * FROM {rows}\n) AS part"

        text = f"SELECT {columns} FROM {rows}".replace("%", "%%")
        if self.condition:
            text += f" WHERE {self.condition.text}"
        if self.limit:
            text += f" LIMIT {self.limit}"
        return Condition(text, self.condition.values if self.condition else ())

    def prune(self, names: list[str]) -> None:
        self.schema = types.StructType([self.schema[name] for name in names])

    def partitions(self) -> list[InputPartition]:
        return list(map(InputPartition, self.parts))

    def local_paths(self, partitions: list[InputPartition]) -> set[str]:
        return self.address.tls.files()

    def expression(self, field: Any) -> str:
        """The server's text for a FLOAT has only six digits."""
        column = quote(field.name)
        if self.is_unix_time(field.name):
            return f"CAST(UNIX_TIMESTAMP({column}) * 1000000 AS SIGNED)"
        if field.name in self.retyped and not field.dataType.typeName().startswith(("date", "timestamp")):
            return f"{column} + 0" if self.codes[field.name] == CODE.BIT and field.dataType != types.BinaryType() else column
        if isinstance(field.dataType, types.BooleanType):
            return f"{column} <> 0"
        return {CODE.FLOAT: f"{column} * 1e0",
                CODE.YEAR: f"CONCAT({column}, '-01-01')" if self.has_year_dates else column,
                CODE.TIME: f"CONCAT('1970-01-01 ', {column})"}.get(self.codes[field.name], column)

    def read(self, partition: InputPartition) -> Iterator[Any]:
        schema, columns = arrow_schema(self.schema), ", ".join(map(self.expression, self.schema)) or "1"
        with self.connected() as connection:
            # The query can pause between batches.
            connection.run("SET SESSION net_write_timeout = 86400")
            cursor = connection.link.cursor(pymysql.cursors.SSCursor)
            cursor.execute(*self.statement(columns, partition.value))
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
            is_zero = pyarrow.types.is_temporal(field.type) and values[0][:1] == "0"
            advice = "add zeroDateTimeBehavior=CONVERT_TO_NULL to the URL, or " if is_zero and not self.nulls_zero else ""
            raise StoreError(f"{self.action}: the value {values[0][:60]!r} in column {field.name} does not fit the type "
                             f"{self.schema[field.name].dataType.simpleString()}; {advice}give the column another type, such "
                             "as STRING, in the option customSchema") from None

    def convert(self, values: Any, field: Any) -> Any:
        kind = field.type
        if field.name in self.retyped:
            values = [None if value is None else custom_types.converted(value, field) for value in values]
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
        if self.is_unix_time(field.name):
            return array.cast(pyarrow.int64()).cast(kind)
        return zones.to_instant(array, self.address.zone) if kind == zones.INSTANT else array.cast(kind)
