"""The system's own copy of the checkout.

SwiftPM keeps what it has compiled only if the paths, sizes and modification times of all inputs are the same. The copy
therefore has the checkout's absolute path, and keeps the times.
"""
import os
import shutil
import subprocess
from pathlib import Path

from .system import System, remove

NOT_SOURCES = (".build", ".venv")
BUILDS = ("release", "quick/release")
# What the optimized and the quick build consist of, in .build.
BUILD_FILES = ("build.db", "plugin-tools.*", "plugins", "release", "release.yaml", "workspace-state.json", "*-linux-*/release",
               "quick")
# The compiled modules hide a missing header, so this compiles everything that includes one.
COMPILE_C = """
MILLRACE_ONLY=Sources/C/ swift build --scratch-path /tmp/build
for header in Sources/C/*/shim.h; do clang -fsyntax-only -x c-header "$header"; done
"""


def copy(source: Path, names: list[Path], target: Path) -> None:
    target.mkdir(parents=True, exist_ok=True)
    subprocess.run(["cp", "--archive", "--no-preserve=ownership", "--reflink=auto", "--parents", "-t", target, "--", *names],
                   cwd=source, check=True)


def copy_sources(checkout: Path, system: System) -> None:
    """Replace the copy's sources. Its .build and .venv stay."""
    target = system.inside(checkout)
    # The process ids in an earlier demo's directory belong to another namespace.
    for path in [*target.glob("*"), target / ".build/demo"]:
        if path.name not in NOT_SOURCES:
            remove(path)
    copy(checkout, [Path(path.name) for path in checkout.iterdir() if path.name not in NOT_SOURCES], target)


def build_time(checkout: Path) -> int:
    """When a build last changed; 0 if there is none."""
    return max((path.stat().st_mtime_ns for name in BUILDS for path in (checkout / ".build" / name).glob("*")), default=0)


def copy_build(checkout: Path, system: System) -> None:
    """Copy the builds without their executables, so that they are linked against the system's libraries."""
    source, target = checkout / ".build", system.inside(checkout) / ".build"
    names = [path.relative_to(source) for pattern in BUILD_FILES for path in source.glob(pattern)]
    for name in names:
        remove(target / name)
    copy(source, names, target)
    for path in [path for name in BUILDS for path in (target / name).glob("*")]:
        if path.is_file() and os.access(path, os.X_OK) and not path.name.endswith("-tool"):
            path.unlink()
    copy_headers(source, system)


def copy_headers(build: Path, system: System) -> None:
    """Replace the system's headers with those that the C objects were compiled from. COMPILE_C has checked its own.

    Any update of libc6-dev would otherwise recompile the C targets, and with them every Swift module.
    """
    words = {word for name in BUILDS for file in build.glob(f"{name}/C*.build/**/*.d") for word in file.read_text().split()}
    for header in {Path(word).resolve() for word in words if word.startswith("/")}:
        if header.is_relative_to("/usr") and header.is_file() and system.inside(header).resolve().is_relative_to(system.root):
            if system.inside(header).is_file():
                shutil.copy2(header, system.inside(header))
