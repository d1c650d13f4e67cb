"""Searches the directories of running servers. `Path.rglob` fails if a directory is removed during the search."""
import contextlib
import os
from pathlib import Path


def find_paths(directory, pattern):
    """The files and directories, at any depth, whose paths end with the pattern."""
    paths = (Path(parent, name) for parent, directories, files in os.walk(directory) for name in directories + files)
    return [path for path in paths if path.match(pattern)]


def read_files(directory, pattern):
    """The contents of the matching files, by path. A file that is removed before it is read is left out."""
    contents = {}
    for path in filter(Path.is_file, find_paths(directory, pattern)):
        with contextlib.suppress(FileNotFoundError):
            contents[path] = path.read_bytes()
    return contents


def assert_not_stored(secret, directory, pattern):
    contents = read_files(directory, pattern)
    assert contents, f"no file in {directory} matches {pattern}"

    leaks = [path for path, content in contents.items() if secret.encode() in content]
    assert not leaks, f"the secret is in {leaks}"
