"""Build the Python wheel: the PEP 517 backend of pyproject.toml, and a script for deploy/package.

The executables are the wheel's scripts, which pip installs unchanged:

    PREFIX/bin/millrace, PREFIX/bin/millrace-sql, PREFIX/bin/millrace-registry, PREFIX/bin/millrace-simulate
    PREFIX/libexec/millrace/        libraries, including that of environment.c, and time zones
    PREFIX/share/millrace/kafka/    the scripts with the names of Kafka's tools
    PREFIX/share/millrace/site/     the manual, from deploy/site

`pip install --target` would discard a directory named lib.
"""
import argparse
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import prerequisites
from assemble import ROOT, pack, write_python_files
from bundle import bundle
from portability import output

PROGRAMS = ("millrace", "millrace-sql", "millrace-registry", "millrace-simulate")
EXECUTABLES_VARIABLE = "MILLRACE_WHEEL_EXECUTABLES"
# Compression takes most of the time, so tests that do not check the size set this level to 0.
COMPRESSION_VARIABLE = "MILLRACE_WHEEL_COMPRESSION"


class UnsupportedOperation(Exception):
    """PEP 517's name for the error of a backend that cannot build a source archive."""


def write_site(directory: Path) -> None:
    if prerequisites.mkdocs_is_too_old():
        print(f"millrace: warning: the wheel omits the manual, which requires MkDocs {prerequisites.MKDOCS}", file=sys.stderr)
    elif subprocess.run([sys.executable, ROOT / "deploy/site", directory], stdout=subprocess.DEVNULL, check=False).returncode:
        sys.exit("millrace: cannot build the manual for the wheel; the errors are above")


def function_symbols(executable: Path) -> list[str]:
    symbols = (line.split() for line in output("nm", "--defined-only", "--no-sort", executable).splitlines())
    return [words[2] for words in symbols if len(words) == 3 and words[1] in "tTW"]


def copy_stripped(executable: Path, target: Path) -> None:
    """Keep only the symbols of functions, for stack traces and profiles.

    The simulator needs none, because its seed repeats a failure in any build.
    """
    functions = ["main"] if executable.name == "millrace-simulate" else function_symbols(executable)

    with tempfile.NamedTemporaryFile("w") as kept:
        print(*functions, sep="\n", file=kept, flush=True)
        output("objcopy", "--strip-all", f"--keep-symbols={kept.name}", executable, target)
    target.chmod(0o755)


def write_wheel(executables: Path, out: Path) -> str:
    """Return the name of the new file in `out`."""
    if missing := [name for name in PROGRAMS if not (executables / name).is_file()]:
        sys.exit(f"package: {executables} does not contain {', '.join(missing)}; run make build")
    identity = output(executables.absolute() / "millrace", "--version")
    if "quick build" in identity and os.environ.get("MILLRACE_TEST_PACKAGE") != "1":
        sys.exit(f"package: {executables} has the quick build, which is not optimized; run make package")

    version = identity.split()[1]
    out.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="millrace-wheel-") as work:
        tree, licenses = Path(work, "tree"), Path(work, "licenses")
        prefix = tree / f"millrace-{version}.data/data"
        (prefix / "bin").mkdir(parents=True)
        for name in PROGRAMS:
            copy_stripped(executables / name, prefix / "bin" / name)
        glibc = bundle(prefix, prefix / "libexec/millrace", licenses, first_on_path=True)
        (prefix / "bin").rename(prefix.with_name("scripts"))
        shutil.copytree(ROOT / "deploy/kafka", prefix / "share/millrace/kafka")
        subprocess.run([ROOT / "deploy/time-zones", prefix], check=True)
        write_site(prefix / "share/millrace/site")
        tag = f"py3-none-manylinux_{glibc.replace('.', '_')}_{os.uname().machine}"
        info = write_python_files(tree, version, tag)
        licenses.rename(info / "licenses")
        wheel = out / f"millrace-{version}-{tag}.whl"
        pack(tree, info, wheel, int(os.environ.get(COMPRESSION_VARIABLE, "9")))
    return wheel.name


def compile_executables() -> Path:
    print("millrace: compiling the executables; the first build takes about 25 minutes on two cores", flush=True)
    environment = {**os.environ, "MILLRACE_ONLY": ",".join(PROGRAMS)}
    if status := subprocess.run([ROOT / ".ci/build", "-c", "release"], cwd=ROOT, env=environment, check=False).returncode:
        sys.exit(f"millrace: swift build exited with code {status}; its errors are above")
    return ROOT / ".build/release"


def build_wheel(wheel_directory: str, config_settings: object = None, metadata_directory: str | None = None) -> str:
    """The version is known only after the build, so there is no hook that prepares the metadata."""
    built = os.environ.get(EXECUTABLES_VARIABLE)
    if built and not os.path.isabs(built):
        sys.exit(f"millrace: {EXECUTABLES_VARIABLE} is {built}; use an absolute path, because pip builds in another directory")
    prerequisites.check(compiles=not built)
    return write_wheel(Path(built) if built else compile_executables(), Path(wheel_directory))


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    raise UnsupportedOperation("Millrace has no source distribution; build a wheel, or install from the Git repository")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("executables", type=Path, help="the directory of the executables")
    parser.add_argument("out", type=Path, help="the directory for the wheel")
    options = parser.parse_args()
    write_wheel(options.executables, options.out)


if __name__ == "__main__":
    main()
