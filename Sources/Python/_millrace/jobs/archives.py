"""Checks and unpacks the archives of --archives. The arguments are the job's directory and the archives' names."""
from __future__ import annotations

import contextlib
import functools
import os
import shutil
import stat
import sys
import tarfile
import zipfile
from collections.abc import Callable, Iterator
from typing import IO, NamedTuple

from _millrace.jobs.errors import FAILED, DependencyError

MAX_BYTES = 8 << 30
MAX_ENTRIES = 500_000


class Entry(NamedTuple):
    name: str
    kind: str  # file, directory, symlink, hardlink or special
    mode: int
    size: int
    target: str
    open: Callable[[], IO[bytes] | None]


def tar_entries(path: str) -> Iterator[Entry]:
    with tarfile.open(path) as archive:
        for member in archive:
            kinds = {"file": member.isfile(), "directory": member.isdir(), "symlink": member.issym(), "hardlink": member.islnk()}
            kind = next((kind for kind, applies in kinds.items() if applies), "special")
            yield Entry(member.name, kind, member.mode, member.size, member.linkname,
                        functools.partial(archive.extractfile, member))
        # tarfile takes a missing header for the end.
        archive.fileobj.seek(archive.offset)
        if archive.fileobj.read(tarfile.BLOCKSIZE) != bytes(tarfile.BLOCKSIZE):
            raise DependencyError("it is truncated or damaged")
        # gzip verifies its checksum at the end.
        while archive.fileobj.read(1 << 20):
            pass


def zip_entries(path: str) -> Iterator[Entry]:
    with zipfile.ZipFile(path) as archive:
        for member in archive.infolist():
            # Some Windows programs separate directories by backslashes.
            name, mode = member.filename.replace("\\", "/"), member.external_attr >> 16
            kind = "directory" if name.endswith("/") else "symlink" if stat.S_ISLNK(mode) else "file"
            with archive.open(member) as content:
                target = os.fsdecode(content.read(4096)) if kind == "symlink" else ""
            yield Entry(name, kind, mode, member.file_size, target, functools.partial(archive.open, member))


def inner_path(name: str) -> str:
    parts = [part for part in name.split("/") if part not in ("", ".")]
    if name.startswith("/") or ".." in parts:
        raise DependencyError(f"its entry {name!r} is outside the archive's directory")
    return "/".join(parts)


def checked_entries(path: str) -> Iterator[Entry]:
    """No entry is written through a link, so a link may point anywhere, as the interpreter of a packed environment does."""
    if os.path.isfile(path) and tarfile.is_tarfile(path):
        entries = tar_entries(path)
    elif zipfile.is_zipfile(path):
        entries = zip_entries(path)
    else:
        raise DependencyError("it is not a complete zip or tar file; pass other files and directories with --files")
    kinds, total = {"": "directory"}, 0
    for count, entry in enumerate(entries, 1):
        name = parent = inner_path(entry.name)
        while parent:
            parent = os.path.dirname(parent)
            if kinds.setdefault(parent, "directory") != "directory":
                raise DependencyError(f"its entry {name!r} is below {parent!r}, which is a link or a file")
        if entry.kind == "special":
            raise DependencyError(f"its entry {name!r} is a device or a pipe")
        if entry.kind == "hardlink":
            entry = entry._replace(target=inner_path(entry.target))
            if kinds.get(entry.target) != "file":
                raise DependencyError(f"its entry {name!r} is a hard link to something other than a file in the archive")
        if name in kinds and (kinds[name] != entry.kind or entry.kind.endswith("link")):
            raise DependencyError(f"it has two different entries {name!r}")
        kinds[name], total = entry.kind, total + entry.size
        if total > MAX_BYTES or count > MAX_ENTRIES:
            raise DependencyError(f"its contents exceed {MAX_BYTES >> 30} GiB or {MAX_ENTRIES} entries")
        yield entry._replace(name=name)


@contextlib.contextmanager
def naming(archive: str) -> Iterator[None]:
    try:
        yield
    except Exception as error:  # each decompressor has its own classes
        raise DependencyError(f"--archives: cannot unpack {archive}: {error}") from None


def check(path: str) -> None:
    with naming(path):
        for entry in checked_entries(path):
            if entry.kind == "file" and (content := entry.open()):
                while content.read(1 << 20):
                    pass


def unpack(path: str, directory: str) -> None:
    with naming(os.path.basename(path)):
        os.mkdir(directory)
        for entry in checked_entries(path):
            target = os.path.join(directory, entry.name)
            os.makedirs(target if entry.kind == "directory" else os.path.dirname(target), exist_ok=True)
            if entry.kind == "symlink":
                os.symlink(entry.target, target)
            elif entry.kind == "hardlink":
                os.link(os.path.join(directory, entry.target), target)
            elif entry.kind == "file" and (content := entry.open()):
                with content, open(target, "wb") as file:
                    shutil.copyfileobj(content, file, 1 << 20)
                os.chmod(target, 0o700 if entry.mode & 0o111 else 0o600)


def main(arguments: list[str]) -> None:
    directory, *names = arguments
    os.chdir(directory)
    try:
        for name in names:
            unpack(f".millrace/archives/{name}", name)
            os.unlink(f".millrace/archives/{name}")
    except DependencyError as error:
        print(f"millrace: error: {error}", file=sys.stderr)
        sys.exit(FAILED)
