"""Translates the condition of replaceWhere from Spark SQL to the library's SQL.

It accepts only the forms that have the same meaning in both: a column that is compared with constants, and AND, OR and NOT.
"""
from __future__ import annotations

import decimal
import re
from typing import Any, NoReturn

from pyspark.sql.types import CharType

from _millrace.stores.char_types import declared_length
from _millrace.stores.delta import schemas
from _millrace.stores.delta.log import EPOCH, parse_time
from _millrace.stores.errors import StoreError

TOKEN = re.compile(r"""\s*('[^'\\]*'|"[^"\\]*"|`(?:[^`]|``)+`|-?\d+(?:\.\d+)?(?![\w.])|\w+|<=>|[<>=!]=|<>|\S)""")
COMPARISONS = {"=": "=", "==": "=", "!=": "<>", "<>": "<>", "<": "<", "<=": "<=", ">": ">", ">=": ">="}


def identifier(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'


class Translator:
    def __init__(self, text: str, schema: Any, time_zone: str) -> None:
        self.text, self.schema, self.time_zone = text, schema, time_zone
        self.tokens: list[str] = TOKEN.findall(text)[::-1]

    def refuse(self) -> NoReturn:
        raise StoreError.unsupported(f"the condition {self.text!r} in replaceWhere", "compare columns with constants of their "
                                     "types (=, <, IN, BETWEEN, IS NULL, AND, OR, NOT), or use DeltaTable.merge")

    def next(self) -> str:
        return self.tokens.pop() if self.tokens else self.refuse()

    def take(self, word: str) -> bool:
        found = bool(self.tokens) and self.tokens[-1].upper() == word
        if found:
            self.tokens.pop()
        return found

    def expect(self, word: str) -> None:
        if not self.take(word):
            self.refuse()

    def translate(self) -> str:
        result = self.joined("OR")
        return self.refuse() if self.tokens else result

    def joined(self, word: str) -> str:
        parts: list[str] = []
        while not parts or self.take(word):
            parts.append(self.joined("AND") if word == "OR" else self.term())
        return "(" + f" {word} ".join(parts) + ")"

    def term(self) -> str:
        if self.take("NOT"):
            return f"(NOT {self.term()})"
        if self.take("("):
            inner = self.joined("OR")
            self.expect(")")
            return inner
        name = self.next()
        if not (field := schemas.find(self.schema, name[1:-1].replace("``", "`") if name[0] == "`" else name)):
            self.refuse()
        if length := declared_length(field):
            # Stored values can have their padding or not.
            return f"({self.test(f'rtrim({identifier(field.name)})', CharType(length))})"
        return f"({self.test(identifier(field.name), field.dataType)})"

    def test(self, column: str, kind: Any) -> str:
        if self.take("IS"):
            negation = "NOT " * self.take("NOT")
            self.expect("NULL")
            return f"{column} IS {negation}NULL"
        negation = "NOT " * self.take("NOT")
        if self.take("BETWEEN"):
            low = self.constant(kind)
            self.expect("AND")
            return f"{negation}({column} >= {low} AND {column} <= {self.constant(kind)})"
        if self.take("IN"):
            values: list[str] = []
            while self.take("," if values else "("):
                values.append(self.constant(kind))
            self.expect(")")
            return f"{column} {negation}IN ({', '.join(values)})"
        operator = COMPARISONS.get(self.next())
        return f"{column} {operator} {self.constant(kind)}" if operator and not negation else self.refuse()

    def constant(self, kind: Any) -> str:
        name = kind.typeName()
        if name in ("date", "timestamp"):
            self.take(name.upper())
        token = self.next()
        is_text = len(token) > 1 and token[0] in "'\""
        value = token[1:-1] if is_text else token
        is_number = re.fullmatch(r"-?[0-9]+(\.[0-9]+)?", value)
        if name in ("string", "char") and is_text:
            return "'" + (value.rstrip(" ") if name == "char" else value).replace("'", "''") + "'"
        if name == "boolean" and value.upper() in ("TRUE", "FALSE"):
            return value.upper()
        if name in schemas.INTEGER_DIGITS and is_number and not is_number[1]:
            return str(int(value))
        if name == "decimal" and is_number and len(is_number[1] or ".") - 1 <= kind.scale:
            return f"CAST('{decimal.Decimal(value):f}' AS DECIMAL({kind.precision}, {kind.scale}))"
        if name == "date" and is_text:
            return f"'{parse_time(value, 'UTC').date()}'"
        if name in ("timestamp", "timestamp_ntz") and is_text:
            time = parse_time(value, self.time_zone if name == "timestamp" else "UTC")
            return f"'{(time.astimezone(EPOCH.tzinfo) if name == 'timestamp' else time.replace(tzinfo=None)).isoformat()}'"
        self.refuse()
