"""Finds the collection that the options of either generation of Spark's connector name, and connects to it."""
from __future__ import annotations

import contextlib
import json
import re
import urllib.parse
from collections.abc import Iterator, Mapping
from typing import Any

from _millrace.stores.base import Context, Options, require
from _millrace.stores.errors import StoreError
from _millrace.stores.servers.network import exemption_advice, unverified_address

pymongo = require("pymongo", "mongodb")
bson = require("bson", "mongodb")
json_util = require("bson.json_util", "mongodb")

# The prefixes of the options for each use, from the weakest to the strongest.
PREFIXES = {"read": ("spark.mongodb.", "spark.mongodb.input.", "spark.mongodb.read.", ""),
            "write": ("spark.mongodb.", "spark.mongodb.output.", "spark.mongodb.write.", "")}
PREFIX = re.compile(r"(spark\.mongodb\.(?:input\.|output\.|read\.|write\.)?)?(.*)", re.DOTALL)
URI = re.compile(r"mongodb(?:\+srv)?://[^/?]*(?:/([^?]*))?(?:\?(.*))?")
HOSTS = re.compile(r"(?<=[/@])[^/?@]+(?=[/?])")
# A URI with a password, without `+srv`, which verifies the server by default.
LOGIN = re.compile(r"(mongodb://[^/?@:]*:[^/?@]+@)([^/?]*)(.*)", re.DOTALL)
SEED = re.compile(r"(?:^|(?<=,))(?:\[([^]]*)\]|([^:,]+))")
FINAL_DOT = re.compile(r"\.(?=[:,]|$)")
JSON_TOKEN = re.compile(r""""(?:[^"\\]|\\.)*"|'((?:[^'\\]|\\.)*)'|([$\w.]+)(?=\s*:)"""
                        r"""|(?:new\s+)?(ObjectId|ISODate|Date|NumberLong|NumberInt|NumberDecimal|UUID)"""
                        r"""\(\s*["']?([^"')]*)["']?\s*\)|/((?:[^/\\\n]|\\.)+)/([imsxu]*)""")
CONSTRUCTORS = {"ObjectId": "$oid", "ISODate": "$date", "Date": "$date", "NumberLong": "$numberLong", "NumberInt": "$numberInt",
                "NumberDecimal": "$numberDecimal", "UUID": "$uuid"}
NOT_JSON = (ValueError, TypeError, LookupError, ArithmeticError, RecursionError, bson.errors.BSONError)
UNAUTHORIZED, AUTHENTICATION_FAILED = 13, 18


def extended_value(members: dict[str, object]) -> object:
    """PyMongo would take any object with $regex for a pattern, and drop its other operators."""
    is_condition = "$regex" in members and not set(members) <= {"$regex", "$options"}
    return members if is_condition else json_util.object_hook(members)


def parse_json(text: str, has_patterns: bool = False) -> Any:
    """Extended JSON, in which the shell's single quotes, bare names, constructors and optionally /patterns/ are allowed."""
    def standard(match: re.Match[str]) -> str:
        if match[5] and has_patterns:
            return json.dumps({"$regularExpression": {"pattern": match[5], "options": match[6]}})
        if match[1] is not None:
            return '"' + re.sub(r"""\\.|\"""", lambda found: {"\\'": "'", '"': '\\"'}.get(found[0], found[0]), match[1]) + '"'
        if match[3]:
            is_day = "Date" in match[3] and "T" not in match[4]
            return f'{{"{CONSTRUCTORS[match[3]]}": "{match[4]}{"T00:00:00Z" * is_day}"}}'
        return f'"{match[2]}"' if match[2] else match[0]

    return json.loads(JSON_TOKEN.sub(standard, text), object_hook=extended_value)


def scoped(options: Options, settings: Mapping[str, str], use: str) -> Options:
    """The options for reading or for writing, without prefixes. A URI sets the database and the collection in its scope."""
    found: dict[str, str] = {}
    for source in ({key: value for key, value in settings.items() if key.startswith("spark.mongodb.")}, options):
        for prefix in PREFIXES[use]:
            scope = {match[2]: source[key] for key in source if (match := PREFIX.fullmatch(key.lower()))
                     and (match[1] or "") == prefix}
            if uri := scope.pop("uri", None):
                scope.setdefault("connection.uri", uri)
            if match := URI.fullmatch(scope.get("connection.uri", "").strip()):
                database, _, collection = urllib.parse.unquote(match[1] or "").partition(".")
                found.update({name: value for name, value in (("database", database), ("collection", collection)) if value})
            found.update(scope)
    return Options(options.store, found)


class Target:
    def __init__(self, options: Options, context: Context) -> None:
        self.uri = (options.text("connection.uri", default="mongodb://localhost:27017/") or "").strip()
        if not (match := URI.fullmatch(self.uri)):
            raise StoreError("the option connection.uri is not valid; use mongodb://USER:PASSWORD@HOST:PORT/?NAME=VALUE, and "
                             "percent-encode the user and the password", "argument")
        self.parameters = {name.lower() for name, _ in urllib.parse.parse_qsl(match[2] or "")}
        has_mode = any(name.startswith(("tls", "ssl")) for name in self.parameters)
        # The hosts that must be verified, because the URI has a password and no TLS option.
        self.guarded: list[str] = []
        if not has_mode and (login := LOGIN.fullmatch(self.uri)):
            self.uri = login[1] + SEED.sub(self.guard, login[2]) + (login[3] or "/")
        if has_mode or self.guarded:
            # PyMongo would look for a final dot in the certificate.
            self.uri = HOSTS.sub(lambda hosts: FINAL_DOT.sub("", hosts[0]), self.uri, 1)
        self.database = options.required("database", example="shop")
        self.name = options.required("collection", example="orders")
        if self.name == "*" or "," in self.name:
            raise StoreError.unsupported("several collections in the option collection", "use one at a time, and union them")
        self.is_legacy = context.format in ("mongo", "com.mongodb.spark.sql", "com.mongodb.spark.sql.defaultsource")
        self.comment = options.text("comment")
        options.refuse("mongoClientFactory", "put the connection's settings into connection.uri")
        options.accept("localThreshold", "keep_alive_ms")

    def guard(self, seed: re.Match[str]) -> str:
        host = seed[1] or seed[2]
        address = host if host.endswith(".sock") and "%" in host else unverified_address(host)
        if address is None:
            self.guarded.append(host)
        return seed[0] if address in (None, host) else f"[{address}]" if ":" in str(address) else str(address)

    def __str__(self) -> str:
        return f"{self.database}.{self.name}"

    def connect(self) -> Any:
        """The collection. Its client must be closed. As in Spark, a UUID is binary, whatever the URI says."""
        defaults = {"serverSelectionTimeoutMS": 10_000, "appName": "millrace", **({"tls": True} if self.guarded else {})}
        client = pymongo.MongoClient(self.uri, datetime_conversion="DATETIME_AUTO", unicode_decode_error_handler="replace",
                                     uuidRepresentation="unspecified",
                                     **{name: value for name, value in defaults.items() if name.lower() not in self.parameters})
        return client[self.database][self.name]

    @contextlib.contextmanager
    def reporting(self, verb: str) -> Iterator[None]:
        errors, action = pymongo.errors, f"cannot {verb} the collection {self}"
        try:
            yield
        except errors.BulkWriteError as error:
            rejected = error.details["writeErrors"]
            cause = (rejected or error.details["writeConcernErrors"])[0]["errmsg"][:500]
            advice = "correct or filter the row, or change the collection" if rejected else "check the replica set's members"
            raise StoreError(f"{action}: {cause}; {advice}", "argument" if rejected else "runtime") from None
        except errors.ConnectionFailure as error:
            cause = re.split(r" \(configured timeouts|, Timeout:", str(error))[0]
            advice = "; " + exemption_advice("tls=false in the URI", self.guarded) if self.guarded else ""
            raise StoreError(f"{action}: {cause}; check that the server runs, and connection.uri{advice}") from None
        except errors.OperationFailure as error:
            is_denied = error.code in (UNAUTHORIZED, AUTHENTICATION_FAILED)
            advice = "; check the user, the password and authSource in connection.uri, and the user's roles" * is_denied
            raise StoreError(f"{action}: {(error.details or {}).get('errmsg', error)}{advice}",
                             "analysis" if is_denied else "runtime") from None
        except (errors.PyMongoError, bson.errors.BSONError, ValueError) as error:
            raise StoreError(f"{action}: {error}", "argument") from None
