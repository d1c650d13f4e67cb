"""Writes the interpreter's major and minor version to descriptor 3, for the other processes of a job."""
import os
import sys


def main(_: list[str]) -> None:
    os.write(3, f"{sys.version_info.major}.{sys.version_info.minor}".encode())
