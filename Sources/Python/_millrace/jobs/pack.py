"""Checks a job's dependencies on the submitter's machine. The arguments are DIRECTORY =REQUIREMENTS|'' [ARCHIVE...].

The empty DIRECTORY gets the normalized requirements.
"""
import sys

from _millrace.jobs import archives
from _millrace.jobs.errors import FAILED, DependencyError
from _millrace.jobs.requirements import Requirements


def main(arguments: list[str]) -> None:
    directory, path, *archive_paths = arguments
    try:
        if path:
            requirements = Requirements()
            requirements.read(path.removeprefix("="))
            requirements.write(directory)
        for archive in archive_paths:
            archives.check(archive)
    except DependencyError as error:
        print(f"millrace: {error}", file=sys.stderr)
        sys.exit(FAILED)
