"""Translates the command line of Spark's launchers to that of `millrace spark submit`."""
from __future__ import annotations

import os
import shlex
import sys
from pathlib import Path

from _millrace.spark.link import SetupError

SWITCHES = {"--supervise", "--verbose", "-v", "--load-spark-defaults", "--version", "--help", "-h", "--tls"}
# `millrace spark submit` ignores Spark's other flags for Java and clusters.
IGNORED = {"--class", "--proxy-user", "--principal", "--keytab", "--driver-default-class-path"}


class SubmitFlags:
    """The flags, each with its value or None, and the program with its arguments."""

    def __init__(self, words: list[str]) -> None:
        self.flags: list[tuple[str, str | None]] = []
        self.program = list(words)
        while self.program and self.program[0].startswith("-"):
            name, equals, value = self.program.pop(0).partition("=")
            if name == "--":
                break
            if not equals and name not in SWITCHES:
                if not self.program:
                    raise SetupError(f"{name} requires a value")
                value = self.program.pop(0)
            self.flags.append((name, None if name in SWITCHES else value))
        self.values = dict(self.flags)

    def translated(self) -> list[str]:
        words = []
        for name, value in self.flags:
            if name in ("--kill", "--status"):
                raise SetupError(f"Millrace does not support {name}; use `millrace job cancel` or `millrace job list`")
            if name in IGNORED:
                print(f"millrace: warning: {name} is ignored: the program runs on this machine without a JVM", file=sys.stderr)
            elif name == "--files":
                words += ["--conf", "spark.files=" + ",".join(map(checked_file, filter(None, (value or "").split(","))))]
            else:
                words += ["--verbose" if name == "-v" else name, *([] if value is None else [value])]
        return words


def local_path(url: str) -> str:
    return url.removeprefix("file://").removeprefix("local://")


def checked_file(url: str) -> str:
    if not os.path.exists(local_path(url).partition("#")[0]):
        raise SetupError(f"--files: {url} does not exist on this machine; give the path of a local file")
    return local_path(url)


def executable() -> str:
    for prefix in Path(__file__).absolute().parents:
        if (prefix / "libexec/millrace").is_dir() and (prefix / "bin/millrace").is_file():
            return str(prefix / "bin/millrace")
    raise SetupError(f"cannot find bin/millrace in a directory above {__file__}; reinstall Millrace's wheel")


def server_command() -> list[str]:
    """The command for this process's own server. As in Spark, its flags are in PYSPARK_SUBMIT_ARGS."""
    words = shlex.split(os.environ.get("PYSPARK_SUBMIT_ARGS", ""))
    flags = SubmitFlags([word for word in words if word != "pyspark-shell"])
    if flags.program:
        raise SetupError("PYSPARK_SUBMIT_ARGS must have only flags and pyspark-shell; put quotes around a value with spaces")
    # The program's name is the default prefix of its checkpoint topics.
    script = getattr(sys.modules["__main__"], "__file__", None) or ""
    name = os.path.basename(script).removesuffix(".py") if script.endswith(".py") and "__main__" not in script else "spark"
    defaults = [word for flag, value in [("--name", name), ("--python", sys.executable)] if flag not in flags.values
                for word in (flag, value)]
    return [executable(), "spark", "submit", *defaults, *flags.translated(), os.devnull]
