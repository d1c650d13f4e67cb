"""MERGE, UPDATE and DELETE by copy-on-write. The server evaluates every expression.

Each finds the files that have a changed row, and then replaces these files. It starts again after a conflict with another writer.
"""
from __future__ import annotations

import contextlib
import dataclasses
import functools
import random
import time
from collections.abc import Callable, Iterator
from typing import Any, Protocol

from pyspark.sql import types
from pyspark.sql.connect import functions
from pyspark.storagelevel import StorageLevel

from _millrace.stores.errors import StoreError
from _millrace.tables import assignments as columns
from _millrace.tables.alignment import fitted, reporting_casts
from _millrace.tables import lookup
from _millrace.tables.assignments import Path, quoted
from _millrace.tables.names import Name

FILE = "__millrace_file"
ROW, MATCH, CLAUSE = "__millrace_row", "__millrace_match", "__millrace_clause"
ATTEMPTS = 10
ACTIONS = {"update": "num_updated_rows", "delete": "num_deleted_rows", "insert": "num_inserted_rows"}


class Conflict(StoreError):
    """Another writer has changed what the operation has read."""


class FileTable(Protocol):
    """A table whose rows are in immutable files."""

    def pin(self) -> Any:
        """Fix the current snapshot for the other two methods, and return its StructType."""

    def rows(self, files: list[str] | None = None) -> Any:
        """A DataFrame of all files, or of those given. After the table's columns it has the string FILE, which names the file.

        A table with the true attribute `numbers_rows` also gives ROW, the row's position in its file. A merge then runs faster.
        """

    def replace(self, files: list[str], rows: Any, operation: str, metrics: dict[str, int]) -> None:
        """Atomically replace the files, of which there may be none, by the rows of a DataFrame, or raise Conflict.

        The rows have the table's columns, and after them those that a merge adds. The operation is MERGE, UPDATE or DELETE.
        """


@dataclasses.dataclass
class Clause:
    # matched, not_matched or not_matched_by_source.
    kind: str
    # update, delete or insert.
    action: str
    condition: Any = None
    # Pairs of Columns. None is `*`.
    assignments: list[tuple[Any, Any]] | None = None


@dataclasses.dataclass
class Merge:
    target_alias: str | Name | None
    source: Any
    condition: Any
    clauses: list[Clause]
    evolves_schema: bool = False


class Rewrite:
    """The expressions of some clauses, for one snapshot."""

    def __init__(self, request: Any, target: FileTable, alias: str | Name | None, clauses: list[Clause]) -> None:
        self.request, self.target, self.alias, self.clauses = request, target, alias, clauses
        self.schema = self.old_schema = target.pin()
        self.values: dict[int, dict[Path, Any]] = {}
        self.evolves = False

    def rows(self, files: list[str] | None) -> Any:
        rows = self.target.rows(files)
        if isinstance(self.alias, Name):
            return self.request.frame(lookup.named(self.alias, self.request.relation(rows)))
        return rows.alias(self.alias) if self.alias else rows

    def pairs(self, clause: Clause) -> list[tuple[Path, Any]]:
        client = self.request.spark.client
        qualifier = self.alias.parts if isinstance(self.alias, Name) else [self.alias or ""]
        return [(columns.assigned_path(left, client, qualifier, self.old_schema), right)
                for left, right in clause.assignments or []]

    def resolve(self, number: int, pairs: list[tuple[Path, Any]], kinds: list[Any]) -> None:
        columns.check_paths([path for path, _ in pairs], self.schema)
        self.values[number] = {
            tuple(map(str.lower, path)): columns.convert(value, kinds[index], columns.type_at(self.schema, path), quoted(*path),
                                                         self.evolves) for index, (path, value) in enumerate(pairs)}

    def numbers(self, kind: str) -> list[int]:
        return [number for number, clause in enumerate(self.clauses) if clause.kind == kind]

    def choice(self, kind: str) -> Any:
        """The number of the first clause of this kind that applies to a row, or -1."""
        result = functions.lit(-1)
        for number in reversed(self.numbers(kind)):
            condition = self.clauses[number].condition
            result = functions.lit(number) if condition is None else functions.when(condition, number).otherwise(result)
        return result

    def result(self, frame: Any, kind: str, choice: Any, old: Any = None) -> Any:
        """The rows after the clauses of one kind. The DataFrame `old` has the table's columns, unless the rows are new."""
        chosen, numbers = functions.col(CLAUSE), self.numbers(kind)
        frame = frame.select("*", choice.alias(CLAUSE))
        for number in [-1] if old is None else [number for number in numbers if self.clauses[number].action == "delete"]:
            frame = frame.where(chosen != number)
        outputs = []
        for field in self.schema:
            before = None if old is None else columns.find(self.old_schema, field.name)
            value = kept = (columns.convert(old._col(quoted(field.name)), before.dataType, field.dataType, field.name, True)
                            if before else columns.null(field.dataType))
            for number in numbers:
                new = columns.assigned(kept, field.dataType, self.values.get(number, {}), (field.name.lower(),))
                value = value if new is kept else functions.when(chosen == number, fitted(new, field)).otherwise(value)
            outputs.append(value.alias(field.name))
        return frame.select(*outputs)


def types_of(frame: Any, pairs: list[tuple[Path, Any]]) -> list[Any]:
    return [field.dataType for field in frame.select(*[value for _, value in pairs]).schema] if pairs else []


class MergeRewrite(Rewrite):
    """A matched clause sees both sides. The other kinds see only the side that has the row."""

    def __init__(self, request: Any, target: FileTable, merge: Merge, source_schema: Any) -> None:
        super().__init__(request, target, merge.target_alias, merge.clauses)
        self.source, self.condition, self.source_schema = merge.source, merge.condition, source_schema
        self.evolves = merge.evolves_schema
        rows = self.rows([])
        scopes = {"matched": rows.join(self.source, self.condition), "not_matched": self.source, "not_matched_by_source": rows}
        found = {}
        for number, clause in enumerate(self.clauses):
            if clause.action != "delete" and clause.assignments is None:
                found[number] = self.star(clause)
            elif clause.action != "delete":
                pairs = self.pairs(clause)
                found[number] = pairs, types_of(scopes[clause.kind], pairs)
        for pairs, _ in found.values() if self.evolves else []:
            for path, _ in pairs:
                if kind := columns.type_at(source_schema, path):
                    self.schema = columns.widened(self.schema, columns.nested(path, kind))
        for number, (pairs, kinds) in found.items():
            self.resolve(number, pairs, kinds)

    def star(self, clause: Clause) -> tuple[list[tuple[Path, Any]], list[Any]]:
        names = (self.source_schema if self.evolves else self.old_schema).names
        if missing := [name for name in names if not columns.find(self.source_schema, name)]:
            raise StoreError(f"[DELTA_MERGE_UNRESOLVED_EXPRESSION] Cannot resolve {missing[0]} in the {clause.action.upper()} "
                             f"clause. The source has the columns {', '.join(self.source_schema.names)}. Assign the columns by "
                             "name, or enable schema evolution.", "analysis")
        return ([((name,), self.source._col(quoted(name))) for name in names],
                [columns.type_at(self.source_schema, [name]) for name in names])

    def tally(self) -> list[Any]:
        """For each file and clause: the number of its rows, and the most source rows that match one of them."""
        rows = self.rows(None)
        if not getattr(self.target, "numbers_rows", False):
            rows = rows.select("*", functions.monotonically_increasing_id().alias(ROW))
        matches = rows.join(self.source, self.condition)
        found = matches.select(FILE, ROW, self.choice("matched").alias(CLAUSE)).groupBy(FILE, ROW).agg(
            functions.max(CLAUSE).alias(CLAUSE), functions.count("*").alias(MATCH)).select(FILE, CLAUSE, MATCH)
        if self.numbers("not_matched_by_source"):
            alone = self.rows(None).join(self.source, self.condition, "left_anti")
            found = found.union(alone.select(FILE, self.choice("not_matched_by_source"), functions.lit(0)))
        return list(found.groupBy(FILE, CLAUSE).agg(functions.count("*"), functions.max(MATCH)).collect())

    def changed(self, files: list[str]) -> list[Any]:
        """The DataFrames that replace the files."""
        rows, choice = self.rows(files), self.choice("matched")
        if not self.numbers("not_matched_by_source"):
            joined = rows.join(self.source.select("*", functions.lit(True).alias(MATCH)), self.condition, "left")
            return [self.result(joined, "matched", functions.when(functions.col(MATCH), choice).otherwise(-1), rows)]
        alone = self.rows(files)
        return [self.result(rows.join(self.source, self.condition), "matched", choice, rows),
                self.result(alone.join(self.source, self.condition, "left_anti"), "not_matched_by_source",
                            self.choice("not_matched_by_source"), alone)]

    def inserted(self, matched_files: list[str]) -> Any:
        alone = self.source.join(self.rows(matched_files), self.condition, "left_anti") if matched_files else self.source
        return self.result(alone, "not_matched", self.choice("not_matched"))

    def check_matches(self, tally: list[Any]) -> None:
        matched = [self.clauses[number] for number in self.numbers("matched")]
        only_deletes = len(matched) == 1 and matched[0].action == "delete" and matched[0].condition is None
        only_inserts = len(self.numbers("not_matched")) == len(self.clauses)
        if not only_deletes and not only_inserts and any(most > 1 for *_, most in tally):
            raise StoreError("[DELTA_MULTIPLE_SOURCE_ROW_MATCHING_TARGET_ROW_IN_MERGE] Cannot merge, because multiple source "
                             "rows match the same row of the table. Keep one source row for each key, for example with "
                             "dropDuplicates.", "unsupported")

    def run(self) -> dict[str, int]:
        counts = dict.fromkeys(ACTIONS.values(), 0)
        self.check_matches(tally := self.tally())
        for _, number, count, _ in tally:
            if number >= 0:
                counts[ACTIONS[self.clauses[number].action]] += count
        files = sorted({file for file, number, *_ in tally if number >= 0})
        parts = self.changed(files) if files else []
        with contextlib.ExitStack() as caches:
            if self.numbers("not_matched"):
                inserted = self.inserted(sorted({file for file, *_, most in tally if most}))
                # Finding these rows reads the table, and they are both counted and written.
                caches.enter_context(evaluated_once(inserted))
                counts["num_inserted_rows"] = inserted.count()
                parts += [inserted] if counts["num_inserted_rows"] else []
            if parts:
                self.target.replace(files, functools.reduce(lambda first, second: first.union(second), parts), "MERGE", counts)
        return counts


def check_clauses(clauses: list[Clause]) -> None:
    if not clauses:
        raise StoreError("[DELTA_MERGE_MISSING_WHEN] A merge requires at least one WHEN clause.", "analysis")
    for number, clause in enumerate(clauses):
        if clause.condition is None and any(later.kind == clause.kind for later in clauses[number + 1:]):
            raise StoreError(f"[NON_LAST_{clause.kind.upper()}_CLAUSE_OMIT_CONDITION] Only the last WHEN "
                             f"{clause.kind.upper().replace('_', ' ')} clause of a merge can omit its condition.", "analysis")


@reporting_casts()
def retried(operation: Callable[[], dict[str, int]]) -> dict[str, int]:
    for attempt in range(ATTEMPTS - 1):
        with contextlib.suppress(Conflict):
            return operation()
        time.sleep(random.uniform(0, 0.02 * 2 ** attempt))
    return operation()


def metrics(request: Any, counts: dict[str, int]) -> Any:
    return request.spark.range(1).select(*[functions.lit(count).cast(types.LongType()).alias(name)
                                           for name, count in counts.items()])


@contextlib.contextmanager
def evaluated_once(source: Any) -> Iterator[None]:
    """A cache is never evicted, so all passes see the same rows."""
    is_own = source.storageLevel == StorageLevel.NONE
    if is_own:
        source.persist()
    try:
        yield
    finally:
        if is_own:
            source.unpersist()


def merge(request: Any, target: FileTable, merge: Merge) -> Any:
    check_clauses(merge.clauses)
    schema = merge.source.schema
    with evaluated_once(merge.source):
        counts = retried(lambda: MergeRewrite(request, target, merge, schema).run())
    return metrics(request, {"num_affected_rows": sum(counts.values()), **counts})


def change_rows(request: Any, target: FileTable, alias: str | Name | None, clause: Clause) -> dict[str, int]:
    rewrite = Rewrite(request, target, alias, [clause])
    pairs = rewrite.pairs(clause)
    rewrite.resolve(0, pairs, types_of(rewrite.rows([]), pairs))
    rows = rewrite.rows(None)
    tally = (rows if clause.condition is None else rows.where(clause.condition)).groupBy(FILE).count().collect()
    files, count = sorted(file for file, _ in tally), sum(count for _, count in tally)
    if files:
        rows = rewrite.rows([] if clause.action == "delete" and clause.condition is None else files)
        target.replace(files, rewrite.result(rows, "matched", rewrite.choice("matched"), rows), clause.action.upper(),
                       {ACTIONS[clause.action]: count})
    return {"num_affected_rows": count}


def update(request: Any, target: FileTable, alias: str | Name | None, condition: Any,
           assignments: list[tuple[Any, Any]]) -> Any:
    clause = Clause("matched", "update", condition, assignments)
    return metrics(request, retried(lambda: change_rows(request, target, alias, clause)))


def delete(request: Any, target: FileTable, alias: str | Name | None, condition: Any) -> Any:
    return metrics(request, retried(lambda: change_rows(request, target, alias, Clause("matched", "delete", condition))))
