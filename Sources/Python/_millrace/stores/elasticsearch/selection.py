"""Translates filters into clauses that select at least the documents that satisfy them. The query applies the filters again.

Rows come from `_source`, but a clause searches the index. So a field is searched only if its mapping indexes values unchanged.
"""
from __future__ import annotations

import datetime
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import TypedDict

from pyspark.sql import datasource as api
from pyspark.sql import types

from _millrace.stores.elasticsearch.mapping import children
from _millrace.stores.servers.selection import ORDERS, PATTERNS, TIMES, Translator, enclosing_range, values_of

Clause = dict[str, object]
INTEGER_BITS = {"byte": 8, "short": 16, "integer": 32, "long": 64}
# The parameters of a mapping that do not change which values are indexed, apart from `ignore_above`.
NEUTRAL = {"type", "fields", "format", "ignore_above", "doc_values", "store", "meta", "norms", "fielddata", "analyzer",
           "search_analyzer", "eager_global_ordinals", "coerce", "copy_to"}
# The server compiles a pattern or a range of strings into an automaton of limited size.
PATTERN_MAX = 100


class FieldMapping(TypedDict, total=False):
    """The parts of a mapping that select a clause."""

    type: str
    enabled: bool
    fields: dict[str, FieldMapping]


def all_mappings(mappings: Sequence[Mapping[str, object]]) -> Iterator[Mapping[str, object]]:
    """These mappings, and those of their fields at every depth. A template's fields are among them once a document has one."""
    for mapping in mappings:
        yield mapping
        for members in (mapping.get("properties"), mapping.get("fields")):
            if isinstance(members, dict):
                yield from all_mappings(list(members.values()))


def exists(path: str) -> Clause:
    return {"exists": {"field": path}}


def any_of(*clauses: Clause) -> Clause:
    return {"bool": {"should": list(clauses)}}


def excluding(clause: Clause, *required: Clause) -> Clause:
    return {"bool": {"must_not": [clause], "filter": list(required)}}


def comparison(test: api.Filter, path: str) -> Clause | None:
    if isinstance(test, (api.EqualTo, api.In)):
        return {"terms": {path: values_of(test)}}
    if isinstance(test.value, bool) or (isinstance(test.value, str) and not 0 < len(test.value) <= PATTERN_MAX):
        return None

    if isinstance(test, api.StringStartsWith):
        return {"prefix": {path: test.value}}
    if isinstance(test, PATTERNS):
        text = re.sub(r"[*?\\]", r"\\\g<0>", test.value)
        return {"wildcard": {path: f"*{text}*" if isinstance(test, api.StringContains) else f"*{text}"}}
    return {"range": {path: {ORDERS[type(test)]: test.value}}}


def rounded_comparison(test: api.Filter, kind: types.DataType, path: str) -> Clause | None:
    bounds: dict[str, object] = {}
    for side, bound in (enclosing_range(test, kind) or {}).items():
        if isinstance(bound, datetime.datetime):
            bounds.update({side: bound.isoformat(timespec="milliseconds"), "format": "strict_date_optional_time"})
        elif abs(bound) < 1e38:
            bounds[side] = bound
    return {"range": {path: bounds}} if bounds else None


class Clauses(Translator[Clause]):
    """`mappings` has those of all indexes. With `nulls_empty`, an empty string is read as NULL."""

    def __init__(self, schema: types.StructType, mappings: list[FieldMapping], nulls_empty: bool) -> None:
        super().__init__(schema)
        self.mappings = mappings
        self.nulls_empty = nulls_empty

        parts = list(all_mappings(mappings))
        # Whether a document can have fields that its mapping lacks.
        self.has_unmapped = any(each.get("dynamic") in (False, "false", "runtime") for each in parts)
        # Whether the index has only values that the same field has in `_source`.
        self.can_exclude = not any("copy_to" in each or "_source" in each for each in parts)

    def combine(self, parts: list[Clause], needs_all: bool) -> Clause:
        return {"bool": {"filter": parts}} if needs_all else any_of(*parts)

    def mapping_of(self, names: tuple[str, ...]) -> FieldMapping | None:
        """None unless the indexes agree on a plain mapping."""
        found = self.mappings
        for name in names:
            if "*" in name or any(each.get("type", "object") != "object" or each.get("enabled") is False for each in found):
                return None
            count = len(found)
            found = children(found).get(name, [])
            if self.has_unmapped and len(found) < count:
                return None
        return found[0] if found and set(found[0]) <= NEUTRAL and found.count(found[0]) == len(found) else None

    def test(self, test: api.Filter, kind: types.DataType, is_negated: bool) -> Clause | None:
        field = self.mapping_of(test.attribute)
        if not field or (not self.can_exclude and (is_negated or isinstance(test, api.IsNull))):
            return None

        path = ".".join(test.attribute)
        stored = field.get("type", "object")
        if stored in ("keyword", "text") and kind == types.StringType():
            return self.string_test(test, field, path, is_negated)

        is_integer = stored in INTEGER_BITS and isinstance(kind, types.IntegralType)
        is_exact = is_integer or (stored == "boolean" and kind == types.BooleanType())
        is_time = stored == "date" and isinstance(kind, TIMES)
        is_fraction = stored in ("float", "double") and isinstance(kind, (types.FloatType, types.DoubleType))
        if not (is_exact or is_time or is_fraction):
            return None
        if not values_of(test):
            # The server indexes an empty string as false.
            is_null = None if stored == "boolean" else excluding(exists(path))
            return is_null if isinstance(test, api.IsNull) else exists(path)

        if not is_exact:
            return None if is_negated else rounded_comparison(test, types.FloatType() if stored == "float" else kind, path)
        if is_integer and any(isinstance(value, int) and value.bit_length() >= INTEGER_BITS[stored] for value in values_of(test)):
            return None
        clause = comparison(test, path)
        return excluding(clause, exists(path)) if clause and is_negated else clause

    def string_test(self, test: api.Filter, field: FieldMapping, path: str, is_negated: bool) -> Clause | None:
        """Analyzed text is searched through its keyword field. A value that is not indexed there can satisfy any test."""
        present = [] if "ignore_above" in field else [exists(path)]
        if isinstance(test, api.IsNotNull):
            return next(iter(present), None)

        fields = {path: field, **{f"{path}.{name}": each for name, each in field.get("fields", {}).items()}}
        keyword = next((name for name, each in fields.items() if each.get("type") == "keyword" and set(each) <= NEUTRAL), None)
        if not keyword:
            return None
        if isinstance(test, api.IsNull):
            missing = excluding(exists(keyword))
            return any_of(missing, {"term": {keyword: ""}}) if self.nulls_empty else missing

        if not (clause := comparison(test, keyword)):
            return None
        if is_negated:
            return excluding(clause, *present)
        return clause if keyword == path and present else any_of(clause, excluding(exists(keyword), *present))
