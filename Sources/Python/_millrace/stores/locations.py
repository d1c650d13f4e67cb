"""Asks LocationResolver.swift for the endpoint and the login of a bucket, or for the NameNode of an HDFS URL.

In the middle of a request, the process sends `L`, some content, and keys and values. The reply has keys and values.

    Request   url                       the start of a URL, up to its path
              GROUP key                 a setting of the group session, catalog, options or offered
              create                    the key of an object that gets the content unless it exists
    Reply     root                      the URL's usual spelling
              region endpoint key secret    for a bucket; they lead to the server's relay as long as the process runs
              dfs.* hadoop.*            for HDFS
              warning                   for a local path
              created                   true or false
              error kind                the request has failed
"""
from __future__ import annotations

import dataclasses
import functools
import os
import re
import struct
from collections.abc import Mapping

from _millrace.functions import channel
from _millrace.functions.values import STRING, array_type
from _millrace.stores.errors import StoreError

S3_PREFIX = "fs.s3a."
# The relay holds a request while it waits for a bucket that is in trouble.
RELAY_SECONDS = 300
# These settings keep their references to secrets, so that the server can read a secret again when it changes.
LOGIN = re.compile(r"(fs\.s3a\.(.*\.)?(access\.key|secret\.key|session\.token)"
                   r"|\.s3\.(access-key-id|secret-access-key|session-token))$")
RELEVANT = re.compile(r"(spark\.)?(hadoop|d?fs|s3|client)\.")
URL = re.compile(r"((?!file:)[a-z][a-z0-9+-]*:(?://[^/]*|(?=/)))(.*)", re.IGNORECASE | re.DOTALL)


def ask(entries: Mapping[str, str], content: bytes = b"") -> dict[str, str]:
    parts = [content, *(text.encode() for entry in entries.items() for text in entry)]
    reader = channel.exchange(b"L" + b"".join(struct.pack("<I", len(part)) + part for part in parts))
    has_failed = reader.take(1) == b"E"
    words = array_type(STRING, False).read_nested(reader, False)

    if has_failed:
        raise StoreError(words[0], words[1])
    return {words[index]: words[index + 1] for index in range(0, len(words), 2)}


def split(location: str) -> tuple[str, str]:
    """The start of a URL, which is empty for this host, and an absolute path."""
    if url := URL.match(location):
        scheme, _, host = url[1].partition(":")
        scheme = re.sub("^s3[an]$", "s3", scheme.lower())
        return f"{scheme}:{host or '//'}", url[2].rstrip("/")

    path = re.sub(r"^file:(//localhost(?=/)|//(?=/))?", "", location, flags=re.IGNORECASE)
    if path != location and re.match("//[^/]", path) and not location[5:].startswith("///"):
        raise StoreError(f"'{location}' names a host; write file:///PATH with three slashes", "argument")
    return "", os.path.abspath(path)


def is_hdfs(location: str) -> bool:
    return location.lower().startswith("hdfs:/")


@dataclasses.dataclass(frozen=True)
class Settings:
    """The settings that can concern a location. Tasks carry these, and each process resolves them for itself."""

    entries: tuple[tuple[str, str], ...] = dataclasses.field(default=(), repr=False)

    def adding(self, **groups: Mapping[str, str]) -> Settings:
        added = {f"{group} {key}": value for group, values in groups.items() for key, value in values.items()
                 if RELEVANT.match(key)}
        return Settings(tuple(sorted({**dict(self.entries), **added}.items())))

    def access(self, location: str) -> Mapping[str, str]:
        return resolve(self, split(location)[0])

    def qualified(self, location: str) -> str:
        """The usual spelling of a location that a program has given. It names the NameNode."""
        root, path = split(location)
        if root:
            return split(resolve(self, root)["root"])[0] + path if root == "hdfs://" else root + path

        self.require_scheme(location)
        return path

    @property
    def has_default(self) -> bool:
        """Whether fs.defaultFS can be set."""
        return any("fs.default" in key for key, _ in self.entries) or bool({"HADOOP_CONF_DIR", "HADOOP_HOME"} & set(os.environ))

    def require_scheme(self, location: str) -> None:
        """Refuse a program's path that Spark would look for in HDFS."""
        if self.has_default and channel.loops and not re.search("^file:|:/", location):
            if refusal := ask({**dict(self.entries), "url": location})["refusal"]:
                raise StoreError(refusal, "argument")

    def explicit(self, location: str) -> str:
        """A spelling of a qualified location that `require_scheme` accepts."""
        return "file:" + location if self.has_default and location.startswith("/") else location

    def create(self, url: str, content: bytes, suffix: str = "") -> bool:
        """Create a file atomically, unless it exists. False can also answer a retry whose first attempt has succeeded.

        `suffix` is appended to the key in a bucket. A slash makes the object the marker of a directory.
        """
        root, path = split(url)
        if is_hdfs(url):
            from _millrace.stores.hdfs.client import connect

            return connect(self.access(url)).write(path, content, replaces=False)

        return ask({**dict(self.entries), "url": root, "create": path[1:] + suffix}, content)["created"] == "true"


@functools.lru_cache(maxsize=64)
def resolve(settings: Settings, root: str) -> Mapping[str, str]:
    reply = ask({**dict(settings.entries), "url": root})

    # A proxy cannot reach the server's relay.
    exempt = os.environ.get("NO_PROXY") or os.environ.get("no_proxy", "")
    if "endpoint" in reply and not {"127.0.0.1", "*"} & set(exempt.split(",")):
        os.environ["NO_PROXY"] = os.environ["no_proxy"] = f"{exempt},127.0.0.1".lstrip(",")
    return reply
