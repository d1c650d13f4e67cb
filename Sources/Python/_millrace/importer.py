"""Imports this package from memory, so that it needs no readable or writable directory. boot.py runs this file."""
from __future__ import annotations

import os
import sys
from importlib.machinery import ModuleSpec, SourceFileLoader

PACKAGE = "_millrace"
# The package's files by their absolute paths, which need not exist.
files: dict[str, bytes] = {}


class Loader(SourceFileLoader):
    def get_data(self, path: str) -> bytes:
        if path not in files:
            raise FileNotFoundError(path)
        return files[path]

    def path_stats(self, path: str) -> dict[str, object]:
        raise OSError("bytecode is neither read nor written")


class Finder:
    """Precedes the other finders, so that no file on `sys.path` replaces a module of the package."""

    def __init__(self, root: str) -> None:
        self.root = root

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        top, *rest = name.split(".")
        if top != PACKAGE:
            return None
        base = os.path.join(self.root, *rest)
        for file, locations in [(f"{base}/__init__.py", [base]), (f"{base}.py", None)]:
            if file in files:
                spec = ModuleSpec(name, Loader(name, file), origin=file)
                spec.has_location, spec.submodule_search_locations = True, locations
                return spec
        raise ModuleNotFoundError(f"No module named {name!r}", name=name)


def start(parts: list[bytes]) -> None:
    root = os.fsdecode(parts[0])
    files.update({f"{root}/{os.fsdecode(parts[index])}": parts[index + 1] for index in range(1, len(parts), 2)})
    # Tracebacks get this file's lines from its loader.
    globals()["__loader__"] = Loader(__name__, f"{root}/importer.py")
    sys.meta_path.insert(0, Finder(root))
    from _millrace.__main__ import main

    main()
