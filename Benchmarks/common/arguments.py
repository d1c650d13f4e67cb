"""The argument parser and the argument types that the suites share."""
import argparse
import shutil
import sys
from collections.abc import Callable, Sequence
from pathlib import Path


def suite_parser(description: str | None, epilog: str | None = None) -> argparse.ArgumentParser:
    suite = Path(sys.argv[0]).parent.name.replace("_", "-")
    return argparse.ArgumentParser(prog=f"Benchmarks/run {suite}", description=description, epilog=epilog,
                                   formatter_class=argparse.RawDescriptionHelpFormatter)


def names(kind: str, choices: Sequence[str]) -> Callable[[str], list[str]]:
    """Return the type of a comma-separated list of `choices`. `kind` names one of them in the error."""
    def parse(text: str) -> list[str]:
        for name in text.split(","):
            if name not in choices:
                raise argparse.ArgumentTypeError(f"unknown {kind} '{name}'; choose from {', '.join(choices)}")
        return text.split(",")

    return parse


def positive(text: str) -> int:
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"'{text}' is not a positive integer")
    return int(text)


def interpreter(text: str) -> str:
    path = shutil.which(text)
    if not path:
        raise argparse.ArgumentTypeError(f"'{text}' is not an executable; give the path of a Python interpreter")
    return str(Path(path).absolute())
