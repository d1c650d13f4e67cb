"""Runs a file of tests with this program's own session, such as that of a job with several processes.

    hosted_tests.py FILE [SEED...]

The tests get the fixture `spark` and the parameter `seed`, but nothing of conftest.py.
"""
import os
import sys
from pathlib import Path

import pytest
from pyspark.sql import SparkSession


class Host:
    def __init__(self, seeds):
        self.seeds = seeds

    def pytest_configure(self, config):
        config.seeds = self.seeds

    @pytest.fixture(scope="session")
    def spark(self):
        return SparkSession.builder.getOrCreate()


def main(file, *seeds):
    # The program runs in a user's environment, which lacks the libraries that the tests compare with.
    sys.path += map(str, Path(file).parents[3].glob(".venv/test/lib/*/site-packages"))
    os.environ["PYTEST_DISABLE_PLUGIN_AUTOLOAD"] = "1"
    sys.exit(int(pytest.main(["-q", "--noconftest", "--capture=sys", file], plugins=[Host([*map(int, seeds)])])))


if __name__ == "__main__":
    main(*sys.argv[1:])
