"""The repository's targets and Swift files, for the static checks."""
import functools
import json
import re
import subprocess
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


@functools.cache
def targets():
    """The targets of Package.swift, in the order of their rows."""
    # A scratch directory of its own avoids waiting for the lock of a running build.
    with tempfile.TemporaryDirectory() as scratch:
        command = ["swift", "package", "--package-path", ROOT, "--scratch-path", scratch, "dump-package"]
        return json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)["targets"]


@functools.cache
def swift_files(directory):
    """The path from the root and the lines of each Swift file below a directory."""
    return [(str(path.relative_to(ROOT)), path.read_text(encoding="utf-8").split("\n"))
            for path in sorted((ROOT / directory).rglob("*.swift"))]


def directories_of(target):
    """A target's directory, and those that it has links to."""
    links = [path for path in (ROOT / target["path"]).iterdir() if path.is_symlink()]
    return [target["path"], *(str(link.resolve().relative_to(ROOT)) for link in links)]


def module_of(path):
    """The module directory of a path such as Sources/Broker/Storage/Log.swift."""
    return path.split("/")[2]


def matching_lines(pattern, code_only=False):
    """PATH:LINE for each line in Sources that matches. `code_only` ignores comments."""
    search = re.compile(pattern).search
    return [f"{path}:{number}" for path, lines in swift_files("Sources") for number, line in enumerate(lines, 1)
            if search(line.partition("//")[0] if code_only else line)]
