"""Check that ELF files run on the oldest supported hosts: glibc 2.34 and GCC 11, as on RHEL 9."""
import os
import re
import subprocess
import sys
from pathlib import Path

# The libraries that every host has. All others are bundled.
HOST_LIBRARY = re.compile(r"(ld-linux.*|lib(c|m|dl|rt|pthread|resolv|util|z|gcc_s|stdc\+\+))\.so")
# The newest symbol versions of those libraries that manylinux_2_34 allows.
LIMITS = {"GLIBC": (2, 34), "GLIBCXX": (3, 4, 29), "CXXABI": (1, 3, 13), "GCC": (11, 0), "ZLIB": (1, 2, 9)}


def output(*command: str | Path) -> str:
    """Run a tool of this Python environment or of the host. Exit if it fails."""
    environment = {**os.environ, "LC_ALL": "C", "PATH": f"{Path(sys.executable).parent}:{os.environ.get('PATH', os.defpath)}"}
    try:
        result = subprocess.run(command, capture_output=True, text=True, env=environment, check=False)
    except OSError as error:
        sys.exit(f"package: cannot run {command[0]}: {error.strerror}")
    if result.returncode:
        sys.exit(f"package: {' '.join(map(str, command))} exited with code {result.returncode}:\n{result.stderr}")
    return result.stdout


def is_too_new(version: str) -> bool:
    """A version without a number, such as GLIBC_ABI_DT_RELR, marks a feature that the oldest hosts lack."""
    family, _, number = version.partition("_")
    if version in ("CXXABI_TM_1", "CXXABI_FLOAT128"):
        return False
    return family not in LIMITS or not number[:1].isdigit() or tuple(map(int, number.split("."))) > LIMITS[family]


def too_new(file: Path) -> list[str]:
    """Describe each version that the file requires of a host library and that is above the limit, with its symbols."""
    needs = re.findall(r"required from (\S+):\n((?: +0x.*\n)+)", output("objdump", "--private-headers", file))
    versions = [line.split()[-1] for library, lines in needs if HOST_LIBRARY.match(library) for line in lines.splitlines()]
    faults = []
    for version in filter(is_too_new, versions):
        symbols = re.findall(rf"\(?{re.escape(version)}\)? +(\S+)\n", output("objdump", "--dynamic-syms", file))
        faults.append(f"{file.name} requires {version}" + (f" for {', '.join(symbols)}" if symbols else ""))
    return faults


def builds_releases() -> bool:
    """Whether this is Debian 12, where Package.swift links portable executables."""
    release = Path("/etc/debian_version")
    return release.exists() and release.read_text().startswith("12.")


def oldest_glibc(files: list[Path]) -> str:
    """Return the glibc version that the files require. On Debian 12, exit if they exceed the limits."""
    faults = [fault for file in files for fault in too_new(file)]
    limit = ".".join(map(str, LIMITS["GLIBC"]))
    if not faults:
        return limit
    if builds_releases():
        sys.exit(f"package: these symbols do not exist on hosts with glibc {limit} and GCC 11:\n  " + "\n  ".join(faults)
                 + "\nAvoid them or replace them in Sources/C/CMillracePortable, and build again.")
    own = (os.confstr("CS_GNU_LIBC_VERSION") or "").removeprefix("glibc ")
    print(f"package: warning: the result requires glibc {own} and this host's libstdc++; "
          "build on Debian 12 for older hosts", file=sys.stderr)
    return own
