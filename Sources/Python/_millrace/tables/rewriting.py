"""Changes the text of a statement before it is parsed: variables, parameters, IDENTIFIER, AS OF and the names of tables."""
from __future__ import annotations

import dataclasses
import json
import re
from collections.abc import Callable
from typing import Any

from pyspark.sql.connect.types import proto_schema_to_pyspark_data_type

from _millrace.stores.errors import StoreError
from _millrace.tables import names
from _millrace.tables.lookup import OPTIONS_PREFIX
from _millrace.tables.tokens import Cursor, edited, string_literal

LITERALS = {"byte": "CAST({} AS TINYINT)", "short": "CAST({} AS SMALLINT)", "integer": "{}", "long": "{}L", "boolean": "{}",
            "float": "CAST('{!r}' AS FLOAT)", "double": "CAST('{!r}' AS DOUBLE)", "date": "date_from_unix_date({})",
            "timestamp": "timestamp_micros({})"}
# After a table, these words end the list of a FROM clause.
AFTER_FROM = ("WHERE", "GROUP", "HAVING", "ORDER", "SORT", "CLUSTER", "DISTRIBUTE", "LIMIT", "OFFSET", "UNION", "INTERSECT",
              "EXCEPT", "MINUS", "WINDOW", "QUALIFY", "SELECT", "VALUES", "LATERAL VIEW")
AFTER_TABLE = (*AFTER_FROM, "JOIN", "INNER", "LEFT", "RIGHT", "FULL", "CROSS", "NATURAL", "SEMI", "ANTI", "ON", "USING", "WHEN")
TRAVELS = {f"{prefix}{word} AS OF": option for prefix in ("FOR ", "") for word, option in [
    ("VERSION", "versionAsOf"), ("SYSTEM_VERSION", "versionAsOf"), ("TIMESTAMP", "timestampAsOf"),
    ("SYSTEM_TIME", "timestampAsOf")]}


def with_variables(request: Any, text: str) -> str:
    """Replace references to settings, as Variables.swift does. References to secrets remain."""
    if "${" not in text or request.settings.get("spark.sql.variable.substitute", "").lower() == "false":
        return text

    def value(match: re.Match[str]) -> str:
        return str(request.spark.conf.get(match[1], ""))

    return re.sub(r"\$\{(?:(?:spark|sparkconf|hivevar|hiveconf):|(?!\w+:))(\S+?)\}", value, text)


def literal_text(literal: Any) -> str:
    kind = literal.WhichOneof("literal_type")
    value = getattr(literal, kind)
    if kind in LITERALS:
        text = LITERALS[kind].format(value)
        # Two minus signs would start a comment.
        return f" {text}" if text[0] == "-" else text
    if kind == "string":
        return string_literal(value)
    if kind == "binary":
        return f"X'{value.hex()}'"
    if kind == "decimal" and re.fullmatch(r"[-+]?[\d.]+(E[-+]?\d+)?", value.value):
        return f" {value.value}BD"
    if kind == "day_time_interval":
        return f"make_dt_interval(0, 0, {value // 60_000_000}, {value % 60_000_000}E-6BD)"
    if kind == "null":
        return "NULL" if value.HasField("null") else f"CAST(NULL AS {proto_schema_to_pyspark_data_type(value).simpleString()})"
    if kind == "array":
        return f"array({', '.join(map(literal_text, value.elements))})"
    raise StoreError.unsupported(f"a parameter of the type {kind} in this statement", "pass a string, and cast it")


def parameter_text(expression: Any) -> str:
    if expression.HasField("literal"):
        return literal_text(expression.literal)
    call = expression.unresolved_function
    if call.function_name.isidentifier():
        return f"{call.function_name}({', '.join(map(parameter_text, call.arguments))})"
    raise names.error("INVALID_SQL_ARG", "An argument of sql() is not valid. Pass a value, or a call of array, map or struct.")


def with_parameters(text: str, sql: Any) -> str:
    """Replace the markers by escaped literals, so that each clause can be evaluated alone."""
    named = {**{key: literal_text(value) for key, value in sql.args.items()},
             **{key: parameter_text(value) for key, value in sql.named_arguments.items()}}
    positional = [*map(literal_text, sql.pos_args), *map(parameter_text, sql.pos_arguments)][::-1]
    cursor, edits = Cursor(text if named or positional else ""), []
    while not cursor.is_done:
        token, following = cursor.take(), cursor.peek()
        if token.keyword == "?" and positional:
            edits.append((token.start, token.end, f" {positional.pop()} "))
        elif token.keyword == ":" and following.start == token.end and following.text in named:
            # The other case is a field in STRUCT<name:type>.
            if not re.match(r"[\w`]", text[token.start - 1:token.start]):
                edits.append((token.start, cursor.take().end, f" {named[following.text]} "))
    return edited(text, edits)


def evaluate(request: Any, expression: str) -> str:
    """The value of a constant expression as a string."""
    cursor = Cursor(expression)
    if cursor.peek().kind == "string" and len(cursor.tokens) == 2:
        return cursor.string()
    if (value := request.sql(f"SELECT CAST(({expression}) AS STRING)").collect()[0][0]) is None:
        raise StoreError(f"{expression} is NULL, but the statement requires a value", "analysis")
    return str(value)


def with_identifiers(request: Any, text: str) -> str:
    cursor, edits = Cursor(text if "IDENTIFIER" in text.upper() else ""), []
    while not cursor.is_done:
        start = cursor.take()
        # Otherwise, it is the name of a table with a list of columns.
        if start.keyword == "IDENTIFIER" and cursor.peek(1).kind == "string" and cursor.accept("("):
            parts = names.split(evaluate(request, cursor.until()))
            edits.append((start.start, cursor.take().end, ".".join(map(names.quote, parts))))
    return edited(text, edits)


def travel(request: Any, cursor: Cursor) -> dict[str, str]:
    """The read option of an optional clause AS OF."""
    if not (phrase := cursor.accept(*TRAVELS)):
        return {}
    if TRAVELS[phrase] == "versionAsOf":
        return {"versionAsOf": cursor.string() if cursor.peek().kind == "string" else cursor.take().text}
    start = cursor.peek()
    # An alias without AS can follow the expression, so its end is the first operand that no operator continues.
    while True:
        if cursor.accept("INTERVAL"):
            while cursor.peek().kind == "string" or re.fullmatch(
                    r"\d+|TO|(YEAR|MONTH|WEEK|DAY|HOUR|MINUTE|(MILLI|MICRO)?SECOND)S?", cursor.peek().keyword):
                cursor.take()
        elif not cursor.sees("(") and cursor.take().kind == "word" and cursor.peek().kind == "string":
            cursor.take()
        if cursor.accept("(") and not cursor.accept(")"):
            cursor.until()
            cursor.expect(")")
        if not cursor.accept("+", "-", "| |", "::"):
            return {"timestampAsOf": evaluate(request, f"CAST({cursor.since(start)} AS TIMESTAMP)")}


def with_versions(request: Any, text: str) -> str:
    """Move each clause AS OF into its table's name, from which `lookup.read_table` takes it."""
    cursor, edits = Cursor(text if re.search(r"\bOF\b", text, re.IGNORECASE) else ""), []
    while not cursor.is_done:
        if not cursor.peek().is_name:
            cursor.take()
            continue
        start, first = cursor.index, cursor.peek()
        last, end = cursor.identifier(), first.end
        is_restored = any(token.keyword == "RESTORE" for token in cursor.tokens[:min(start, 1)])
        if first.keyword not in ("FOR", "TO") and not is_restored and (options := travel(request, cursor)):
            has_alias = cursor.peek().is_name and not cursor.sees(*AFTER_TABLE)
            # The server would end the name at a backtick, and replace variables.
            suffix = json.dumps(options).replace("`", "\\u0060").replace("$", "\\u0024")
            edits.append((end, cursor.tokens[cursor.index - 1].end,
                          f".`{OPTIONS_PREFIX}{suffix}`" + ("" if has_alias else f" AS {names.quote(last)}")))
    return edited(text, edits)


@dataclasses.dataclass
class Scope:
    """The state of `with_tables` inside one pair of parentheses."""

    # The common table expressions that are visible.
    defined: set[str]
    # "select", "from", "with" or "".
    clause: str = ""
    # The common table expression that becomes visible after its query.
    pending: str = ""


def with_tables(text: str, replace: Callable[[list[str]], str]) -> str:
    """Replace the name of each table that a query reads, except for its own common table expressions."""
    cursor, scopes, edits, expects_table, previous = Cursor(text), [Scope(set())], [], False, ""
    while not cursor.is_done:
        scope, start = scopes[-1], cursor.peek()
        word = "" if previous == "." else start.keyword
        if expects_table and start.is_name and word not in ("SELECT", "WITH", "VALUES", "TABLE", "LATERAL"):
            parts, expects_table, previous = cursor.name(), False, ""
            if not cursor.sees("(") and (len(parts) > 1 or parts[0].lower() not in scope.defined):
                edits.append((start.start, cursor.tokens[cursor.index - 1].end, replace(parts)))
            continue
        if scope.clause == "with" and previous in ("WITH", ",") and start.is_name:
            scope.defined.add(scope.pending)
            scope.pending, previous = cursor.identifier().lower(), ""
            continue
        starts_join, expects_table = expects_table, False
        if word == "(":
            if scope.clause == "with" and previous == ")":
                scope.defined.add(scope.pending)
            scopes.append(Scope(set(scope.defined), "from" if starts_join else ""))
            expects_table = starts_join
        elif word == ")" and scopes[1:]:
            scopes.pop()
        elif word in ("SELECT", "WITH", "TABLE"):
            scope.defined.add(scope.pending)
            expects_table = word == "TABLE" and previous in ("", "(", ")", "ALL", "DISTINCT", *AFTER_FROM)
            scope.clause = scope.clause if word == "TABLE" else word.lower()
        elif word == "FROM" and scope.clause == "select" and previous != "DISTINCT" or word == "JOIN":
            scope.clause, expects_table = "from", True
        elif word == ",":
            expects_table = scope.clause == "from"
        elif word and scope.clause == "from" and cursor.sees(*AFTER_FROM):
            scope.clause = ""
        previous = cursor.take().keyword or "name"
    return edited(text, edits)
