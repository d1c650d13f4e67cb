"""The packages on other distributions, and `pip install` of the repository."""
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from harness import ROOT

PROGRAMS = ("millrace", "millrace-sql", "millrace-registry", "millrace-simulate")
PRINT_VERSION = '#include <stdio.h>\nint main(void) { puts("millrace 9.8.7"); }\n'
# What the backend reads besides the executables and the manual.
BUILD_FILES = ("pyproject.toml", "LICENSE", "Package.swift", ".ci", "deploy", "Sources/Python")
RELEASE = Path("/etc/debian_version")
on_debian_12 = pytest.mark.skipif(not RELEASE.exists() or not RELEASE.read_text().startswith("12."),
                                  reason="only Debian 12 builds portable packages")


def compile_programs(directory, source, *options):
    subprocess.run(["gcc", "-xc", "-", "-o", directory / "millrace", *options], input=source, text=True, check=True)
    for name in PROGRAMS[1:]:
        os.link(directory / "millrace", directory / name)
    return directory / "millrace"


@pytest.fixture
def checkout(directory):
    """A copy of the files that the backend reads, with uncommitted changes."""
    path = directory / "checkout"
    path.mkdir()
    subprocess.run(["cp", "-r", "--parents", *BUILD_FILES, path], cwd=ROOT, check=True)
    return path


@pytest.fixture
def pip_install(checkout, directory, run):
    """Commit the checkout, and install it from its Git URL into a new environment, without an index."""
    # The manual links to files throughout the repository.
    run("cp", "-r", *ROOT.glob("[!.]*"), checkout)

    def install(requirement="git+file://{}", status=0, **variables):
        run("sh", "-ec", "git init -q; git add .; git -c user.name=test -c user.email=test@example.com commit -qm test",
            cwd=checkout)
        run(sys.executable, "-m", "venv", "--without-pip", directory / "venv")
        return run(sys.executable, "-m", "pip", "--python", directory / "venv/bin/python", "install", "--no-compile",
                   requirement.format(checkout), status=status, timeout=1200,
                   env={"PIP_NO_INDEX": "1", "PIP_FIND_LINKS": str(ROOT / ".venv/wheels"), **variables})

    return install


@on_debian_12
@pytest.mark.needs("package")
def test_packaging_refuses_a_symbol_that_glibc_2_34_lacks(directory, run):
    source = "#include <stdlib.h>\n" + PRINT_VERSION.replace("puts(", "arc4random(); puts(")
    result = run(ROOT / "deploy/package", compile_programs(directory, source), directory / "out", "wheel", status=1)
    assert "millrace-sql requires GLIBC_2.36 for arc4random" in result.stderr
    assert not list((directory / "out").iterdir())


@on_debian_12
@pytest.mark.slow
@pytest.mark.needs("package")
def test_packaging_refuses_a_library_that_only_debian_12_has(directory, run):
    program = compile_programs(directory, PRINT_VERSION, "-Wl,--no-as-needed", "-lre2")
    result = run(ROOT / "deploy/package", program, directory / "out", "exact-deb", status=1)
    assert "the executables require libre2-9" in result.stderr and "deploy/debian/depends" in result.stderr
    assert not (directory / "out").exists()


@pytest.mark.parametrize("swift, message", [
    (None, "swift is not on PATH"),
    ("echo Swift version 5.10.1", "Swift 5.10 is older than 6.2"),
    ("echo libxml2.so.2: cannot open >&2; exit 127", "libxml2.so.2: cannot open"),
])
@pytest.mark.needs("package")
def test_backend_lists_everything_that_is_missing(checkout, directory, run, swift, message):
    deps = checkout / ".ci/deps"
    deps.write_text(deps.read_text().replace(" libre2-dev ", " libre2-dev libabsent-dev "))
    (directory / "dpkg-query").symlink_to(shutil.which("dpkg-query"))
    if swift:
        (directory / "swift").write_text(f"#!/bin/sh\n{swift}\n")
        (directory / "swift").chmod(0o755)
    result = run(sys.executable, "-c", "import backend; backend.build_wheel('.')", cwd=checkout / "deploy/wheel", status=1,
                 env={"PATH": str(directory)})
    assert message in result.stderr and "swift.org/install" in result.stderr
    assert result.stderr.endswith("sudo apt-get install libabsent-dev\n")


@pytest.mark.slow
@pytest.mark.needs("wheels")
def test_pip_shows_that_swift_is_missing(pip_install, directory):
    for name in ("git", "dpkg-query"):
        (directory / name).symlink_to(shutil.which(name))
    assert "swift is not on PATH. Install Swift" in pip_install(status=1, PATH=str(directory)).stderr


@pytest.mark.slow
@pytest.mark.compiles
@pytest.mark.needs("wheels")
def test_pip_compiles_the_repository(checkout, pip_install, directory, run):
    """Small programs replace the product, whose build takes 25 minutes."""
    for name in PROGRAMS:
        (checkout / f"Sources/{name}").mkdir()
        (checkout / f"Sources/{name}/main.c").write_text(PRINT_VERSION)
    static = 'linkerSettings: [.unsafeFlags(["-static-stdlib"])]'
    targets = ", ".join(f'.executableTarget(name: "{name}", {static})' for name in PROGRAMS)
    (checkout / "Package.swift").write_text("// swift-tools-version: 6.2\nimport PackageDescription\n"
                                            f'let package = Package(name: "millrace", targets: [{targets}])\n')
    assert "Successfully installed millrace-9.8.7" in pip_install().stdout
    for name in PROGRAMS:
        assert run(directory / "venv/bin" / name).stdout == "millrace 9.8.7\n"


@pytest.mark.slow
@pytest.mark.needs("wheels")
def test_pip_installs_the_repository_with_an_extra(pip_install, millrace, directory, run):
    pip_install("millrace[spark] @ git+file://localhost{}", MILLRACE_WHEEL_EXECUTABLES=str(millrace.parent),
                MILLRACE_WHEEL_COMPRESSION="0")
    prefix = directory / "venv"
    assert run(prefix / "bin/millrace", "--version").stdout == run(millrace, "--version").stdout
    assert "passed" in run(prefix / "bin/millrace", "simulate", "--seed=1", "--nodes=1").stdout
    (directory / "app.py").write_text("from pyspark.sql import SparkSession\n"
                                      "print(SparkSession.builder.getOrCreate().range(5).count())\n")
    assert run(prefix / "bin/spark-submit", directory / "app.py").stdout == "5\n"
    assert os.access(prefix / "share/millrace/kafka/bin/kafka-topics.sh", os.X_OK)
    assert (prefix / "share/millrace/site/index.html").is_file()


@on_debian_12
@pytest.mark.slow
@pytest.mark.needs("mount", "portable")
def test_archive_and_wheel_run_on_glibc_2_34(script):
    if not (ROOT / ".venv/old-system/packages.txt").exists():
        pytest.skip("requires x86-64 and micromamba (https://mamba.readthedocs.io); install it and run .ci/deps portable")
    script("old_glibc.py", timeout=1800, private_host=True)


@pytest.mark.slow
@pytest.mark.needs("mount", "portable")
def test_debian_package_installs_on_debian_13(script):
    assert (ROOT / ".venv/root-13/packages.txt").exists(), "run .ci/deps portable"
    script("newer_debian.py", timeout=900, private_host=True)
