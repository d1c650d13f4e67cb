"""Makes the client convert the values of a list by the rules of classic PySpark."""
from __future__ import annotations

import contextlib
import contextvars
from collections.abc import Callable, Iterator

import pandas
import pyarrow
from pyspark.errors import PySparkValueError
from pyspark.sql.conversion import LocalDataToArrowConversion
from pyspark.sql.pandas.types import _deduplicate_field_names, to_arrow_schema
from pyspark.sql.types import StructField, StructType

from _millrace.functions.values import BadValue
from _millrace.spark.classic.patching import wraps
from _millrace.spark.rows import RowConverter
from _millrace.spark.udf.pandas_functions import ZONE

# None outside of `createDataFrame`.
verification: contextvars.ContextVar[bool | None] = contextvars.ContextVar("verification", default=None)


@contextlib.contextmanager
def converting(is_verified: bool) -> Iterator[None]:
    token = verification.set(is_verified)
    try:
        yield
    except BadValue as error:
        raise PySparkValueError(str(error)) from None
    finally:
        verification.reset(token)


def rows_of(table: pandas.DataFrame, zone: str) -> list[tuple[object, ...]]:
    """A time of pandas without a zone is in the session's, whereas that of a list is in the host's."""
    def plain(value: object) -> object:
        if isinstance(value, pandas.Timestamp):
            return (value if value.tz else value.tz_localize(zone, ambiguous=False)).to_pydatetime(warn=False)
        return None if value is pandas.NaT else value

    return [tuple(map(plain, row)) for row in table.to_dict("split")["data"]]


def install_lists() -> None:
    @wraps(LocalDataToArrowConversion, "convert")
    def convert(original: Callable[..., pyarrow.Table], data: list[object], schema: StructType, *more: object) -> pyarrow.Table:
        is_verified = verification.get()
        if is_verified is None or not len(schema):
            return original(data, schema, *more)

        columns = RowConverter(schema, is_verified, uses_str=True, accepts_equal=True).columns(data)
        fields = [StructField(field.name, _deduplicate_field_names(field.dataType), field.nullable) for field in schema]
        return pyarrow.Table.from_arrays(columns, schema=to_arrow_schema(StructType(fields), **ZONE))
