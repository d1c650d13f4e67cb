"""Turns a pip requirements file into a directory that a worker can install from.

The directory has requirements.txt and constraints.txt without comments or includes, and links to the local packages. Equal sets
of requirements give equal directories.
"""
from __future__ import annotations

import json
import os
import re
import sys
from collections.abc import Iterator
from urllib.parse import unquote

from _millrace.jobs.errors import DependencyError

PACKAGE_SUFFIXES = (".whl", ".tar.gz", ".tgz", ".tar.bz2", ".tar", ".zip")
# The worker has these. The full pyspark package would hide its pyspark-client.
PROVIDED = {"pyspark": "the workers have pyspark-client", "millrace": "the workers have Millrace"}
LONG_OPTIONS = {"-r": "--requirement", "-c": "--constraint", "-f": "--find-links", "-e": "--editable"}
# A URL with a login or a token. The user name of an SSH URL is no secret.
CREDENTIALS = re.compile(r"https?://[^/\s]*@|://[^/\s:]*:(?!\d+/)\S*@|://\S*[?&][\w-]*(token|key|signature|sig|password)=", re.I)
REQUIREMENT = re.compile(r"([A-Za-z0-9][\w.-]*)\s*(\[[^]]*\])?\s*($|[<>;@(]|[=!~]=|--)")
LOCATION = re.compile(r"(?:[\w.-]+\s*(?P<extras>\[[^]]*\])?\s*@\s*(?=file:|[./]))?(?P<path>.*?)(?P<suffix>\[[^]]*\])?"
                      r"(?P<rest>\s*;.*|\s+--.*)?")


def read_lines(path: str) -> Iterator[tuple[int, str]]:
    """The logical lines with their numbers."""
    with open(path, "rb") as file:
        data = file.read()
    # Another encoding can only matter in a comment.
    text = data.decode(json.detect_encoding(data), errors="replace")
    pending = ""
    for number, line in enumerate([*text.splitlines(), ""], 1):
        line = re.sub(r"(^|\s)#.*", "", line).rstrip()
        if line.endswith("\\"):
            pending += line[:-1]
            continue
        line, pending = (pending + line).strip(), ""
        if line:
            yield number, line


class Requirements:
    def __init__(self) -> None:
        self.options: list[str] = []
        self.lines: dict[str, set[str]] = {"--requirement": set(), "--constraint": set()}
        # The local packages, by their file names.
        self.packages: dict[str, str] = {}

    def read(self, path: str, kind: str = "--requirement", parents: tuple[str, ...] = ()) -> None:
        if os.path.realpath(path) in parents:
            raise DependencyError(f"{path} includes itself")
        if path.endswith((".toml", ".yml", ".yaml", ".py", "Pipfile", "poetry.lock", "uv.lock")):
            raise DependencyError(f"{path} is not a pip requirements file; export one, such as with `pip freeze`")
        try:
            lines = list(read_lines(path))
        except OSError as error:
            raise DependencyError(f"cannot read {path}: {error.strerror}") from None
        for number, line in lines:
            try:
                self.add(line, path, kind, (*parents, os.path.realpath(path)))
            except DependencyError as error:
                raise DependencyError(f"{path}:{number}: {error}") from None

    def add(self, line: str, path: str, kind: str, parents: tuple[str, ...]) -> None:
        if CREDENTIALS.search(line) or "${" in line:
            raise DependencyError("the line has credentials or a variable; every reader of the job can read its requirements, so "
                                  "set the index and its login in /etc/pip.conf on the workers")
        if "\0" in line or "\ufffd" in line:
            raise DependencyError("the line is not valid text; save the file as UTF-8")
        directory = os.path.dirname(path)
        if not (option := re.fullmatch(r"(--[\w-]+|-\w)[\s=]*(.*)", line)):
            return self.add_requirement(line, path, kind)
        name, value = LONG_OPTIONS.get(option[1], option[1]), option[2].strip("\"'").replace("\\", "/")
        if name == "--editable":
            raise DependencyError("a job cannot have an editable package; build it with `pip wheel`, and list the wheel")
        if name in self.lines:
            if "://" in value:
                raise DependencyError(f"{option[1]} with a URL is not supported; download the file, and give its path")
            self.read(os.path.join(directory, value), name, parents)
        elif name == "--find-links" and "://" not in value and not os.path.isabs(value):
            self.add_directory(find(value, [directory, ""]))
        else:
            self.options.append(line)

    def add_requirement(self, line: str, path: str, kind: str) -> None:
        named, location = REQUIREMENT.match(line), LOCATION.fullmatch(line)
        assert location is not None
        source = location["path"].replace("\\", "/")
        name = (named[1] if named else "").lower()
        if source.endswith(".whl") and not (named and named[3] == "@"):
            name = os.path.basename(source).partition("-")[0].lower()
        if name in PROVIDED:
            print(f"millrace: warning: {path}: {name} is not installed, because {PROVIDED[name]}", file=sys.stderr)
            return
        if source.startswith("file:"):
            source = unquote(re.sub(r"^file:(//(localhost)?)?", "", source).partition("#")[0])
        if "://" in source:
            self.lines[kind].add(line)
        elif "/" in source or source.startswith(".") or source.endswith(PACKAGE_SUFFIXES):
            file = self.add_package(find(source, ["", os.path.dirname(path)]))
            self.lines[kind].add(f"./{file}{location['extras'] or location['suffix'] or ''}{location['rest'] or ''}")
        elif named:
            self.lines[kind].add(" ".join(line.split()))
        else:
            raise DependencyError(f"{line[:80]!r} is not a valid requirement; write NAME or NAME==VERSION")

    def add_directory(self, directory: str) -> None:
        if not os.path.isdir(directory):
            raise DependencyError(f"{directory} is not a directory of wheels")
        for name in os.listdir(directory):
            if name.endswith(PACKAGE_SUFFIXES) and not name.startswith("."):
                self.add_package(os.path.join(directory, name))
        self.options.append("--find-links .")

    def add_package(self, path: str) -> str:
        if not os.path.isfile(path) or not path.endswith(PACKAGE_SUFFIXES):
            raise DependencyError(f"{path} is not a wheel or a source archive; build it with `pip wheel`, and list the wheel")
        name = os.path.basename(path)
        if not os.path.samefile(self.packages.setdefault(name, path), path):
            raise DependencyError(f"{self.packages[name]} and {path} have the same name; remove one")
        return name

    def write(self, directory: str) -> None:
        for name, lines in [("requirements.txt", [*self.options, *sorted(self.lines["--requirement"])]),
                            ("constraints.txt", sorted(self.lines["--constraint"]))]:
            with open(os.path.join(directory, name), "w", encoding="utf-8") as file:
                file.writelines(f"{line}\n" for line in lines)
        for name, path in self.packages.items():
            os.symlink(os.path.abspath(path), os.path.join(directory, name))


def find(path: str, directories: list[str]) -> str:
    for directory in directories:
        if os.path.exists(found := os.path.join(directory, path)):
            return found
    raise DependencyError(f"{path} does not exist on this machine; give the path of a wheel, or write NAME==VERSION")
