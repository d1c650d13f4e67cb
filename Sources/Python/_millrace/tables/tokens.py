"""Splits a statement into tokens, and reads them. Queries, expressions and types stay text, which the server parses."""
from __future__ import annotations

import re
from collections.abc import Callable
from typing import NamedTuple, TypeVar

from _millrace.stores.errors import StoreError
from _millrace.tables import names

Item = TypeVar("Item")
TOKEN = re.compile(r"""(?P<space>\s+|--[^\n]*)|(?P<comment>/\*)
    |(?P<string>[rR]'[^']*'|[rR]"[^"]*"|'(?:[^'\\]|\\.|'')*'|"(?:[^"\\]|\\.|"")*")|(?P<quoted>`(?:[^`]|``)*`)
    |(?P<word>\w+)|(?P<symbol>::|.)""", re.VERBOSE | re.DOTALL)
ESCAPES = {"0": "\0", "b": "\b", "n": "\n", "r": "\r", "t": "\t", "Z": "\x1a", "%": "\\%", "_": "\\_"}


class Token(NamedTuple):
    # "word", "quoted", "string", "symbol" or "end". A number with a point is several tokens.
    kind: str
    text: str
    start: int
    end: int

    @property
    def keyword(self) -> str:
        return self.text.upper() if self.kind in ("word", "symbol") else ""

    @property
    def is_name(self) -> bool:
        return self.kind in ("word", "quoted")


def comment_end(text: str, start: int) -> int:
    """Comments can be nested."""
    depth = 0
    for mark in re.compile(r"/\*|\*/").finditer(text, start):
        depth += 1 if mark[0] == "/*" else -1
        if depth == 0:
            return mark.end()
    raise names.error("UNCLOSED_BRACKETED_COMMENT", "A comment is not closed. Add */ at its end.", "parse")


def tokenize(text: str) -> list[Token]:
    """The tokens without the last semicolons, and then the end."""
    tokens, position = [], 0
    while match := TOKEN.match(text, position):
        position = comment_end(text, position) if match.lastgroup == "comment" else match.end()
        if match.lastgroup not in ("space", "comment"):
            tokens.append(Token(str(match.lastgroup), match[0], match.start(), position))
    while tokens and tokens[-1].keyword == ";":
        tokens.pop()
    return [*tokens, Token("end", "", len(text), len(text))]


def string_value(text: str) -> str:
    def unescape(match: re.Match[str]) -> str:
        if (code := match[1]) is None:
            return text[0]
        return ESCAPES.get(code, code) if len(code) == 1 else chr(int(code, 8) if code[0].isdigit() else int(code[1:], 16))

    if text[0] in "rR":
        return text[2:-1]
    value = re.sub(r"\\(u[0-9a-fA-F]{4}|U00(?:0[0-9a-fA-F]|10)[0-9a-fA-F]{4}|[01][0-7]{2}|.)|" + text[0] * 2, unescape,
                   text[1:-1], flags=re.DOTALL)
    return value.encode("utf-16", "surrogatepass").decode("utf-16", "replace")


def string_literal(value: str) -> str:
    """The server would replace a reference such as ${name} even inside a string."""
    return "'" + value.replace("\\", "\\\\").replace("'", "\\'").replace("${", "$\\{") + "'"


def edited(text: str, edits: list[tuple[int, int, str]]) -> str:
    """Replace ranges of a text. They are in order, and do not overlap."""
    parts, position = [], 0
    for start, end, replacement in edits:
        parts += [text[position:start], replacement]
        position = end
    return "".join(parts) + text[position:]


class Cursor:
    """A position in a statement. A phrase is keywords or symbols that are separated by spaces."""

    def __init__(self, text: str) -> None:
        self.text, self.tokens, self.index = text, tokenize(text), 0

    def peek(self, distance: int = 0) -> Token:
        return self.tokens[min(self.index + distance, len(self.tokens) - 1)]

    def take(self) -> Token:
        token = self.peek()
        self.index += token.kind != "end"
        return token

    @property
    def is_done(self) -> bool:
        return self.peek().kind == "end"

    def sees(self, *phrases: str) -> str | None:
        """The first of the phrases that is next."""
        for phrase in phrases:
            if all(self.peek(distance).keyword == word for distance, word in enumerate(phrase.split())):
                return phrase
        return None

    def accept(self, *phrases: str) -> str | None:
        phrase = self.sees(*phrases)
        self.index += len((phrase or "").split())
        return phrase

    def expect(self, *phrases: str) -> str:
        if phrase := self.accept(*phrases):
            return phrase
        raise self.error(" or ".join(phrases))

    def finish(self) -> None:
        if not self.is_done:
            raise self.error("the end of the statement")

    def error(self, expected: str) -> StoreError:
        token = self.peek()
        # A string can be a password.
        near = {"end": "end of input", "string": "a string"}.get(token.kind, f"'{token.text[:60]}'")
        line, column = self.text.count("\n", 0, token.start) + 1, token.start - self.text.rfind("\n", 0, token.start) - 1
        return names.error("PARSE_SYNTAX_ERROR", f"Syntax error at or near {near}: expected {expected} (line {line}, pos "
                           f"{column}).", "parse")

    def identifier(self) -> str:
        if not self.peek().is_name:
            raise self.error("a name")
        token = self.take()
        return token.text if token.kind == "word" else token.text[1:-1].replace("``", "`")

    def name(self) -> list[str]:
        parts = [self.identifier()]
        while self.accept("."):
            parts.append(self.identifier())
        return parts

    def string(self) -> str:
        """Adjacent strings are joined."""
        if self.peek().kind != "string":
            raise self.error("a string")
        value = ""
        while self.peek().kind == "string":
            value += string_value(self.take().text)
        return value

    def separated(self, read: Callable[[], Item]) -> list[Item]:
        items = [read()]
        while self.accept(","):
            items.append(read())
        return items

    def enclosed(self, read: Callable[[], Item]) -> list[Item]:
        self.expect("(")
        items = self.separated(read)
        self.expect(")")
        return items

    def since(self, start: Token) -> str:
        return self.text[start.start:self.tokens[self.index - 1].end]

    def until(self, *stops: str, nests_angles: bool = False) -> str:
        """The text up to a phrase or a closing bracket, outside of brackets and CASE expressions."""
        start, closers = self.peek(), list[str]()
        pairs = {"(": ")", "[": "]", **({"<": ">"} if nests_angles else {"CASE": "END"})}
        while not self.is_done:
            is_field = self.index > 0 and self.tokens[self.index - 1].keyword == "."
            word = "" if is_field and self.peek().kind == "word" else self.peek().keyword
            if word and not closers and (word in (")", "]") or self.sees(*stops)):
                break
            if word in pairs:
                closers.append(pairs[word])
            elif word in (")", "]") and word in closers:
                # CASE can also be the name of a column.
                while closers.pop() != word:
                    pass
            elif closers[-1:] == [word]:
                closers.pop()
            self.take()
        if self.peek() is start:
            raise self.error("a type" if nests_angles else "an expression")
        return self.since(start)

    def rest(self) -> str:
        if self.is_done:
            raise self.error("a query")
        start, self.index = self.peek(), len(self.tokens) - 1
        return self.since(start)

    def constant(self) -> str:
        """The text of a string, a number or a boolean."""
        if self.peek().kind == "string":
            return self.string()
        start, text = self.index, self.until(",")
        if not re.fullmatch(r"true|false|[-+]?[\d.]+", text, re.IGNORECASE):
            self.index = start
            raise self.error("a string, a number, true or false")
        return text.lower()

    def key(self) -> str:
        return string_value(self.take().text) if self.peek().kind == "string" else ".".join(self.name())

    def properties(self) -> dict[str, str]:
        def pair() -> tuple[str, str]:
            key = self.key()
            self.accept("=")
            return key, self.constant()

        return dict(self.enclosed(pair))

    def partition(self) -> dict[str, str | None]:
        """An optional PARTITION clause: each column's expression, or None for a column without a value."""
        def pair() -> tuple[str, str | None]:
            return self.identifier(), self.until(",") if self.accept("=") else None

        pairs = self.enclosed(pair) if self.accept("PARTITION") else []
        names.check_distinct([name for name, _ in pairs])
        return dict(pairs)

    def alias(self, *following: str) -> str | None:
        """An optional alias, before one of these keywords."""
        if self.accept("AS") or self.peek().is_name and not self.sees(*following):
            return self.identifier()
        return None
