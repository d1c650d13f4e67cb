"""The commands `spark-submit` and `pyspark`."""
from __future__ import annotations

import importlib
import importlib.util
import os
import shlex
import sys
from collections.abc import Callable
from typing import Any, NoReturn

from _millrace import libraries
from _millrace.spark.installation import Installation, engine_choice
from _millrace.spark.link import SetupError
from _millrace.wheel.submit_flags import SubmitFlags, executable, local_path


def execute(*words: str) -> NoReturn:
    try:
        os.execvp(words[0], words)
    except OSError as error:
        raise SetupError(f"cannot start {words[0]}: {error.strerror}") from None


def hand_over(command: str, installation: Installation | None) -> NoReturn:
    """Run Spark's own launcher. pip has replaced its copy in `bin` by ours, but the package has another."""
    homes = [os.environ.get("SPARK_HOME")]
    # An installation with PYSPARK_HADOOP_VERSION has downloaded its own distribution.
    homes += [f"{installation.directory}/spark-distribution", installation.directory] if installation else []
    candidates = [(f"{home}/bin/{command}", home) for home in homes if home and os.path.isdir(f"{home}/jars")]
    candidates += [(f"{directory}/{command}", "") for directory in os.get_exec_path()]
    for path, home in candidates:
        if os.access(path, os.X_OK) and not is_own_launcher(path):
            os.environ.update({"SPARK_HOME": home} if home else {})
            execute(path, *sys.argv[1:])
    if installation is None or installation.client is None:
        raise SetupError(f"{sys.executable} has no PySpark client; install it with "
                         f"`{shlex.quote(sys.executable)} -m pip install {libraries.requirement('pyspark-client')} 'pandas<3'`")
    raise SetupError(f"cannot find Spark's own {command}; set SPARK_HOME, or set MILLRACE_SPARK=1 to use Millrace")


def is_own_launcher(path: str) -> bool:
    with open(path, "rb") as file:
        return __name__.encode() in file.read(4096)


def launch(command: str, run: Callable[[SubmitFlags], NoReturn]) -> NoReturn:
    try:
        spec = importlib.util.find_spec("pyspark")
        installation = Installation(spec.origin) if spec and spec.origin else None
        if installation and installation.is_mixed and installation.full != installation.client:
            raise SetupError(installation.describe_mixture())
        if not (installation.uses_millrace if installation else engine_choice()):
            hand_over(command, installation)
        flags = SubmitFlags(sys.argv[1:])
        if flags.values.keys() & {"--help", "-h"}:
            execute(executable(), "spark", "submit", "--help")
        if "--version" in flags.values:
            print(f"PySpark version {importlib.import_module('pyspark').__version__}, on", end=" ", flush=True)
            execute(executable(), "--version")
        if remote := flags.values.get("--remote"):
            os.environ["SPARK_REMOTE"] = remote
        run(flags)
    except (SetupError, ValueError) as error:
        sys.exit(f"millrace: error: {error}")


def warn_of_flags(flags: SubmitFlags) -> None:
    for name in flags.values.keys() - {"--remote"}:
        print(f"millrace: warning: {name} is ignored: the program is a client of SPARK_REMOTE", file=sys.stderr)


def run_program(flags: SubmitFlags) -> NoReturn:
    if not flags.program:
        raise SetupError("no program was given; run `spark-submit [FLAGS] PROGRAM.py [ARGUMENT...]`")
    program = [local_path(flags.program[0]), *flags.program[1:]]
    python = os.environ.get("PYSPARK_PYTHON") or sys.executable
    if "SPARK_REMOTE" in os.environ:
        warn_of_flags(flags)
        execute(python, *program)
    interpreter = [] if "--python" in flags.values else ["--python", python]
    execute(executable(), "spark", "submit", *interpreter, *flags.translated(), *program)


def run_shell(flags: SubmitFlags) -> NoReturn:
    if flags.program:
        raise SetupError(f"pyspark does not run programs; use `spark-submit {shlex.quote(flags.program[0])}`")
    if "SPARK_REMOTE" in os.environ:
        warn_of_flags(flags)
    name = [] if "--name" in flags.values else ["--name", "PySparkShell"]
    os.environ.update(PYSPARK_SUBMIT_ARGS=shlex.join([*name, *sys.argv[1:], "pyspark-shell"]),
                      OLD_PYTHONSTARTUP=os.environ.get("PYTHONSTARTUP", ""),
                      PYTHONSTARTUP=os.path.join(os.path.dirname(__file__), "shell_startup.py"))
    if driver := os.environ.get("PYSPARK_DRIVER_PYTHON"):
        execute(*shlex.split(driver), *shlex.split(os.environ.get("PYSPARK_DRIVER_PYTHON_OPTS", "")))
    execute(os.environ.get("PYSPARK_PYTHON") or sys.executable, "-i")


def start_shell(names: dict[str, Any]) -> None:
    """Define the variables of Spark's shell, and run the user's own startup file."""
    sql = importlib.import_module("pyspark.sql")
    try:
        spark = sql.SparkSession.builder.getOrCreate()
    except SetupError as error:
        sys.exit(f"millrace: error: {error}")
    names.update(SparkSession=sql.SparkSession, spark=spark, sql=spark.sql, sc=getattr(spark, "sparkContext", None))
    if names["sc"]:
        names.update(SparkContext=type(names["sc"]), SQLContext=sql.SQLContext, sqlContext=sql.SQLContext(names["sc"]))
        print(f"PySpark {spark.version} on Millrace. SparkContext available as 'sc'.")
    print("SparkSession available as 'spark'.")
    if os.path.isfile(path := os.environ.get("OLD_PYTHONSTARTUP", "")):
        with open(path, "rb") as file:
            exec(compile(file.read(), path, "exec", dont_inherit=True), names)


def submit() -> NoReturn:
    launch("spark-submit", run_program)


def shell() -> NoReturn:
    launch("pyspark", run_shell)
