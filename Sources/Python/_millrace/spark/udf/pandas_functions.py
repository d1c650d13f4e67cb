"""Call pandas functions. Values pass through Arrow arrays and PySpark's converters, so they have the dtypes of Spark.

This module is loaded only for a function that requires it.
"""
from __future__ import annotations

import contextlib
import functools
import inspect
import itertools
import struct
from array import array
from collections.abc import Iterator, Sequence
from typing import Any

import numpy
import pandas
import pyarrow
from pyspark.sql import conversion, types
from pyspark.sql.pandas import types as pandas_types

from _millrace.functions.arrays import encode, read_array
from _millrace.functions.values import BadValue, Reader
from _millrace.spark.udf import task_context
from _millrace.spark.udf.iterators import IteratorCall, check_length
from _millrace.spark.udf.values import from_python, raw_type

SERIES, SERIES_ITERATOR, FRAME_ITERATOR = 200, 204, 205
# For these types, PySpark's converters change nothing in what Arrow produces or accepts.
NUMPY_TYPES = {"boolean": "?", "byte": "i1", "short": "i2", "integer": "i4", "long": "i8", "float": "f4", "double": "f8"}
# Older clients always use UTC.
ZONE: dict[str, Any] = {"timezone": "UTC"} if "timezone" in inspect.signature(pandas_types.to_arrow_type).parameters else {}


def raw_arrow_type(kind: Any) -> Any:
    """The Arrow type with numbers in place of dates and times."""
    if pyarrow.types.is_map(kind):
        return pyarrow.map_(raw_arrow_type(kind.key_type), raw_arrow_type(kind.item_type))
    if pyarrow.types.is_list(kind):
        return pyarrow.list_(raw_arrow_type(kind.value_type))
    if pyarrow.types.is_struct(kind):
        return pyarrow.struct([field.with_type(raw_arrow_type(field.type)) for field in kind])
    if pyarrow.types.is_temporal(kind):
        return pyarrow.int32() if kind.bit_width == 32 else pyarrow.int64()
    return kind


def stored_type(kind: Any) -> Any:
    """As in Spark, a pandas function gets a vector as the struct that stores it."""
    if isinstance(kind, types.UserDefinedType):
        return kind.sqlType()
    if isinstance(kind, types.ArrayType):
        return types.ArrayType(stored_type(kind.elementType), kind.containsNull)
    if isinstance(kind, types.MapType):
        return types.MapType(stored_type(kind.keyType), stored_type(kind.valueType), kind.valueContainsNull)
    if isinstance(kind, types.StructType):
        return types.StructType([types.StructField(field.name, stored_type(field.dataType), field.nullable) for field in kind])
    return kind


def as_type(values: pyarrow.Array | pyarrow.ChunkedArray, kind: pyarrow.DataType) -> pyarrow.Array:
    if isinstance(values, pyarrow.ChunkedArray):
        values = pyarrow.concat_arrays(values.chunks or [pyarrow.array([], kind)])
    return values if values.type == kind else values.cast(kind)


class Column:
    """The conversions of one column."""

    def __init__(self, kind: Any, zone: str) -> None:
        self.kind = kind
        self.zone = zone
        self.raw = raw_type(kind)
        self.dtype = numpy.dtype(NUMPY_TYPES[kind.typeName()]) if kind.typeName() in NUMPY_TYPES else None

        self.arrow = pandas_types.to_arrow_type(kind, **ZONE)
        self.raw_arrow = raw_arrow_type(self.arrow)
        self.load = pandas_types._create_converter_to_pandas(stored_type(kind), timezone=zone, struct_in_pandas="dict")
        self.store = pandas_types._create_converter_from_pandas(kind, timezone=zone)
        if isinstance(kind, types.UserDefinedType):
            # A function can also return the dicts that it has received.
            store, serialize = pandas_types._create_converter_from_pandas(kind.sqlType(), timezone=zone), from_python(kind)
            self.store = lambda series: store(pandas.Series(
                [value if isinstance(value, dict) else serialize(value) for value in series.where(series.notna(), None)],
                dtype=object))

    def read(self, reader: Reader) -> pyarrow.Array:
        return read_array(reader, self.arrow)

    def to_series(self, values: pyarrow.Array, name: str | None = None) -> pandas.Series:
        if self.dtype is not None and isinstance(values, pyarrow.Array):
            return pandas.Series(values.to_numpy(zero_copy_only=False, writable=True), name=name, copy=False)

        series = self.load(values.to_pandas(date_as_object=True, coerce_temporal_nanoseconds=True))
        return series.rename(name) if name else series

    def from_arrow(self, values: pyarrow.Array) -> list[object]:
        return list(values.cast(self.arrow).cast(self.raw_arrow).to_pylist())

    def from_series(self, series: pandas.Series) -> pyarrow.Array:
        """The result shares no memory that the function could change later."""
        values = self.from_usual_dtype(series)
        return self.from_any_dtype(series) if values is None else values

    def from_usual_dtype(self, series: pandas.Series) -> pyarrow.Array | None:
        """None if the general rules must convert the values, or report why they cannot."""
        dtype = series.dtype
        if not isinstance(dtype, numpy.dtype):
            return None
        if self.dtype is not None and dtype == self.dtype:
            return pyarrow.array(series.values.copy(), self.arrow, from_pandas=True)

        with contextlib.suppress(Exception):
            if dtype.kind == "O" and isinstance(self.kind, (types.StringType, types.DateType, types.DecimalType)):
                return as_type(pyarrow.array(series.values, self.arrow, from_pandas=True), self.arrow)
            if dtype.kind == "M" and isinstance(self.kind, types.TimestampType):
                instants = series.array.tz_localize(self.zone, ambiguous=False).asi8.copy()
                return pyarrow.array(instants.view(dtype), self.arrow, from_pandas=True)
        return None

    def from_any_dtype(self, series: pandas.Series) -> pyarrow.Array:
        if isinstance(series.dtype, pandas.CategoricalDtype):
            series = series.astype(series.dtype.categories.dtype)
        try:
            converted = self.store(series)
            mask = None if hasattr(converted.array, "__arrow_array__") else converted.isnull()
            try:
                values = pyarrow.Array.from_pandas(converted, mask=mask, type=self.arrow)
            except pyarrow.ArrowInvalid:
                values = pyarrow.Array.from_pandas(converted, mask=mask)
            return pyarrow.concat_arrays([as_type(values, self.arrow)])
        except MemoryError:
            raise
        except (pyarrow.ArrowException, TypeError, ValueError, OverflowError) as error:
            name = f" '{series.name}'" if isinstance(series.name, str) else ""
            raise BadValue(f"cannot convert the result{name} with dtype {series.dtype} to {self.kind.simpleString()}: {error}; "
                           "return values of the declared type") from None


class GroupColumn:
    """A column of many groups. It is converted to pandas once, because each conversion has a high fixed cost.

    NULLs change the dtype of integers, Booleans and nested values. That must not affect the other groups.
    """

    def __init__(self, column: Column, values: pyarrow.Array) -> None:
        self.column = column
        self.values = values
        self.is_nested = pyarrow.types.is_nested(values.type)
        self.has_gaps = column.dtype is not None and column.dtype.kind != "f" and values.null_count > 0

    @functools.cached_property
    def shared(self) -> pandas.Series:
        if self.is_nested:
            return pandas.Series(numpy.empty(len(self.values), object))
        zero = False if pyarrow.types.is_boolean(self.values.type) else 0
        return self.column.to_series(self.values.fill_null(zero) if self.has_gaps else self.values)

    def separate(self, start: int, size: int) -> pandas.Series | None:
        """The values of a group; None if `shared` has them."""
        if self.is_nested or not size or (self.has_gaps and self.values.slice(start, size).null_count):
            return self.column.to_series(self.values.slice(start, size))
        return None

    def series(self, start: int, size: int) -> pandas.Series:
        if self.column.dtype is not None or size == len(self.values):
            return self.column.to_series(self.values.slice(start, size))

        own = self.separate(start, size)
        return self.shared.iloc[start:start + size].copy().reset_index(drop=True) if own is None else own

    def value(self, row: int) -> object:
        own = self.separate(row, 1)
        return self.shared.iat[row] if own is None else own.iat[0]


class Frame:
    """The conversions between the fields of a struct and a pandas DataFrame."""

    def __init__(self, fields: Sequence[Any], zone: str) -> None:
        self.names, self.columns = [field.name for field in fields], [Column(field.dataType, zone) for field in fields]

    def to_frame(self, arrays: Sequence[Any]) -> Any:
        return self.assemble([column.to_series(arrays[index]) for index, column in enumerate(self.columns)])

    def assemble(self, columns: list[pandas.Series]) -> pandas.DataFrame:
        frame = pandas.DataFrame(dict(enumerate(columns)))
        frame.columns = self.names
        return frame

    def from_frame(self, frame: Any, evaluation: int) -> list[pyarrow.Array]:
        """Columns match by name, or by position if none of their labels is a string.

        As in Spark, an iterator function may return more columns after those of the schema, and a scalar function anywhere.
        """
        if not isinstance(frame, pandas.DataFrame):
            raise BadValue(f"the result must be a pandas.DataFrame, not {type(frame).__name__}")
        labels = frame.columns.tolist()
        if not labels:
            return self.without_rows

        is_named = any(isinstance(label, str) for label in labels)
        if len(labels) > len(self.names) and evaluation in (SERIES, SERIES_ITERATOR, FRAME_ITERATOR):
            is_anywhere = is_named and evaluation == SERIES
            frame = frame.loc[:, frame.columns.isin(self.names)] if is_anywhere else frame.iloc[:, :len(self.names)]
        kept = frame.columns.tolist()
        if len(kept) != len(self.names) or (is_named and set(kept) != set(self.names)):
            raise BadValue(f"the result has the columns {labels}, but its schema has {self.names}")
        if not len(frame):
            return self.without_rows

        return [column.from_series(frame[self.names[index]] if is_named else frame.iloc[:, index])
                for index, column in enumerate(self.columns)]

    @functools.cached_property
    def without_rows(self) -> list[pyarrow.Array]:
        return [pyarrow.array([], column.arrow) for column in self.columns]


@functools.cache
def result_conversions(kind: Any) -> tuple[Column, Any]:
    return Column(kind, "UTC"), conversion.LocalDataToArrowConversion._create_converter(kind)


def arrow_results(kind: Any, results: list[Any]) -> list[Any]:
    """Convert the results of a `udf` to raw values by the rules of Spark with Arrow."""
    column, convert = result_conversions(kind)
    try:
        values = list(map(convert, results))
        try:
            return column.from_arrow(pyarrow.array(values, column.arrow))
        except pyarrow.ArrowInvalid:
            return column.from_arrow(pyarrow.array(values))
    except (pyarrow.ArrowException, AssertionError, TypeError, ValueError, OverflowError) as error:
        raise BadValue(f"cannot convert a result to {kind.simpleString()}: {str(error) or 'it has another type'}; return values "
                       "of the declared type") from None


def joined(parts: list[list[pyarrow.Array]]) -> list[pyarrow.Array]:
    """The columns of consecutive parts."""
    return parts[0] if len(parts) == 1 else [pyarrow.concat_arrays(list(column)) for column in zip(*parts, strict=True)]


def chained(parts: list[list[pyarrow.Array]]) -> list[pyarrow.Array | pyarrow.ChunkedArray]:
    """Unlike with `joined`, a column can have more than 2 GiB of strings."""
    return parts[0] if len(parts) == 1 else list(map(pyarrow.chunked_array, zip(*parts, strict=True)))


def select_rows(arguments: Sequence[pandas.Series], rows: Sequence[int] | slice) -> tuple[pandas.Series, ...]:
    return tuple(values.iloc[rows].reset_index(drop=True) for values in arguments)


def partition_runs(batches: Iterator[pandas.Series]) -> Iterator[tuple[int, object]]:
    """Divide the inputs of an iterator function wherever their last Series, the partition, changes."""
    for *arguments, partitions in batches:
        start = 0
        for partition, run in itertools.groupby(partitions):
            end = start + len(list(run))
            values = select_rows(arguments, slice(start, end))
            yield partition, values[0] if len(values) == 1 else values
            start = end


class SeriesFunction:
    """A scalar `pandas_udf`. It gets and returns a struct as a DataFrame."""

    def __init__(self, spec: Any) -> None:
        self.spec, result = spec, spec.results[0].dataType
        self.inputs = [Column(field.dataType, spec.zone) for field in spec.inputs]
        self.frames = [self.frame(stored_type(field.dataType)) for field in spec.inputs]
        self.result, self.result_frame = Column(result, spec.zone), self.frame(result)
        self.call: IteratorCall | None = None
        # That of the running iterator function.
        self.partition: int | None = None

    def frame(self, kind: Any) -> Frame | None:
        return Frame(kind.fields, self.spec.zone) if isinstance(kind, types.StructType) else None

    def run(self, reader: Reader) -> bytes:
        count = reader.number()
        if self.spec.evaluation == SERIES_ITERATOR:
            # Such a request has one Series.
            batches = self.read_series(reader)
            self.call = self.call or IteratorCall(self.iterate_partitions if self.spec.hidden else self.iterate, self.response)
            task_context.enter(self.partition)
            return self.call.send([values[0] if len(values) == 1 else values for values, _ in batches],
                                  sum(size for _, size in batches))

        results: list[pyarrow.Array] = []
        done = 0
        while done < count and not (done and self.spec.stopwatch.must_pause()):
            for values, size in self.read_series(reader):
                result = self.apply_to_partitions(values[:-1], values[-1]) if self.spec.hidden else self.apply(values, size)
                results.append(result)
            done += 1
        return self.response(results, done)

    def apply(self, arguments: Sequence[object], size: int) -> pyarrow.Array:
        results = self.convert(self.spec.function(*arguments))
        check_length(len(results), size)
        return results

    def apply_to_partitions(self, arguments: Sequence[pandas.Series], partitions: pandas.Series) -> pyarrow.Array:
        results = []
        if partitions.nunique() == 1:
            self.spec.enter(int(partitions.iloc[0]))
            return self.apply(arguments, len(partitions))

        positions = partitions.groupby(partitions).indices
        for partition, rows in positions.items():
            self.spec.enter(int(partition))
            results.append(self.apply(select_rows(arguments, rows), len(rows)))
        return pyarrow.concat_arrays(results).take(numpy.concatenate(list(positions.values())).argsort())

    def read_series(self, reader: Reader) -> list[tuple[tuple[object, ...], int]]:
        """The arguments and the size of each call. Only the rows of a call in a branch can exceed the limit of one."""
        total = reader.number()
        arrays = [column.read(reader) for column in self.inputs]
        limit = self.spec.batch_rows
        return [(self.arguments([values[first:first + limit] for values in arrays]), min(limit, total - first))
                for first in range(0, total, limit)]

    def response(self, results: list[pyarrow.Array], series: int = 1) -> bytes:
        return struct.pack("<cI", b"R", series) + (encode(results) if results else b"")

    def arguments(self, arrays: list[Any]) -> tuple[Any, ...]:
        return tuple(frame.to_frame(arrays[index].flatten()) if frame else
                     self.inputs[index].to_series(arrays[index], f"_{index}") for index, frame in enumerate(self.frames))

    def convert(self, result: object) -> pyarrow.Array:
        if self.result_frame:
            fields = self.result_frame.from_frame(result, self.spec.evaluation)
            return pyarrow.StructArray.from_arrays(fields, fields=list(self.result.arrow))
        if isinstance(result, (str, bytes, dict, pandas.DataFrame)) or not hasattr(result, "__len__"):
            raise BadValue(f"the result must be a pandas.Series, not {type(result).__name__}")
        return self.result.from_series(result if isinstance(result, pandas.Series) else pandas.Series(result))

    def iterate(self, inputs: Iterator[object]) -> Iterator[pyarrow.Array]:
        for output in self.spec.function(inputs):
            yield self.convert(output)

    def iterate_partitions(self, inputs: Iterator[object]) -> Iterator[pyarrow.Array]:
        for partition, runs in itertools.groupby(partition_runs(inputs), lambda run: run[0]):
            self.partition = partition
            self.spec.enter(partition)
            yield from self.iterate(values for _, values in runs)

    def end_input(self) -> bytes:
        """Run the code after the generator's loop. The next trigger starts a new call."""
        call = self.call
        self.call = None
        task_context.enter(self.partition)
        return call.send([], 0) if call else self.response([])

    def abandon(self) -> None:
        if self.call:
            self.call.abandon()


class AggregateFunction:
    """A `pandas_udf` from Series to a scalar. Its argument is an array with a struct for each row of the group."""

    def __init__(self, spec: Any) -> None:
        kind = spec.inputs[0].dataType
        self.function = spec.function
        self.stopwatch = spec.stopwatch
        self.inputs = [Column(field.dataType, spec.zone) for field in kind.elementType]
        self.result = Column(spec.results[0].dataType, spec.zone)

    def run(self, reader: Reader) -> bytes:
        sizes = array("I", reader.take(4 * reader.number()))
        parts = []
        while reader.offset < len(reader.data):
            parts.append([column.read(reader) for column in self.inputs])
        columns = list(map(GroupColumn, self.inputs, chained(parts)))

        results = []
        start = 0
        for size in sizes:
            results.append(self.function(*[column.series(start, size) for column in columns]))
            start += size
            if self.stopwatch.must_pause():
                break

        values = self.result.from_arrow(self.result.from_series(pandas.Series(results, dtype=object)))
        return struct.pack("<cI", b"R", len(results)) + self.result.raw.write_column(values)
