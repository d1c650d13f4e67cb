"""The entry point of every Python process that PythonLauncher.swift starts: `python -m _millrace ROLE [ARGUMENT...]`."""
import gc
import importlib
import sys

from _millrace import tracebacks

# The module whose `main` takes each role's arguments.
ROLES = {
    "sql": "_millrace.sql.worker",
    "udf": "_millrace.spark.udf.worker",
    "source": "_millrace.stores.worker",
    "tables": "_millrace.tables.worker",
    "hdfs": "_millrace.stores.hdfs.worker",
    "program": "_millrace.spark.program",
    "sink": "_millrace.spark.sink",
    "syntax": "_millrace.spark.syntax",
    "version": "_millrace.spark.version",
    "pack": "_millrace.jobs.pack",
    "unpack": "_millrace.jobs.archives",
    "prepare": "_millrace.jobs.prepare",
}


def main() -> None:
    if len(sys.argv) < 2 or sys.argv[1] not in ROLES:
        sys.exit(f"usage: python -m _millrace {'|'.join(ROLES)} [ARGUMENT...]")
    role, *arguments = sys.argv[1:]
    del sys.argv[1:]
    tracebacks.install_hook()
    # The imports create many objects and no garbage, so collections would only slow the start and the exit.
    gc.disable()
    module = importlib.import_module(ROLES[role])
    gc.freeze()
    gc.enable()
    module.main(arguments)


if __name__ == "__main__":
    main()
