"""Record the new cases of cases.txt: their results on Apache Spark, and the plans that pyspark-client builds.

    .ci/deps pyspark
    PYTHONPATH=Tests/EndToEnd .venv/pyspark/bin/python Tests/SparkTests/Plans/record.py [TEXT]

With TEXT, the cases that contain it are recorded again; '' selects all. The results come from classic PySpark and go
into cases.txt. The plans come from a second process in .venv/spark and go into requests.tsv. That client is connected
to the same Spark, because it requests settings and schemas while it builds a plan.
"""
import ast
import base64
import datetime
import decimal
import json
import logging
import os
import re
import socket
import subprocess
import sys
import tempfile
import time
import warnings
from pathlib import Path

import numpy
from harness.recorded import Recording
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession, Window, functions, types

HERE = Path(__file__).resolve().parent
CASES, REQUESTS = HERE / "cases.txt", HERE / "requests.tsv"
CLIENT_PYTHON = HERE.parents[2] / ".venv/spark/bin/python"
DEFINITION = re.compile(r"def (\w+) = (.*)")


def evaluate(case, spark, definitions):
    """Run the statements of a case, and return the value of the last one."""
    names = {"spark": spark, "F": functions, "T": types, "col": functions.col, "lit": functions.lit, "Window": Window,
             "datetime": datetime, "Decimal": decimal.Decimal, "numpy": numpy}

    def value(source):
        tree = ast.parse(source)
        for node in ast.walk(tree):
            if isinstance(node, ast.Name) and node.id in definitions and node.id not in names:
                names[node.id] = value(definitions[node.id])
        last = ast.Expression(tree.body.pop().value)
        exec(compile(tree, CASES.name, "exec"), names)
        return eval(compile(last, CASES.name, "eval"), names)

    return value(case)


def session_for(case, spark):
    """A case with several statements may create views or change settings."""
    return spark.newSession() if len(ast.parse(case).body) > 1 else spark


def type_text(kind, nullable=True):
    if isinstance(kind, types.StructType):
        text = f"struct<{fields_text(kind)}>"
    elif isinstance(kind, types.ArrayType):
        text = f"array<{type_text(kind.elementType, kind.containsNull)}>"
    elif isinstance(kind, types.MapType):
        text = f"map<{type_text(kind.keyType)}, {type_text(kind.valueType, kind.valueContainsNull)}>"
    else:
        text = kind.simpleString()
    return text if nullable else text + "!"


def fields_text(struct):
    return ", ".join(f"{field.name}: {type_text(field.dataType, field.nullable)}" for field in struct)


def rows_line(case, rows):
    texts = ["(" + ", ".join("NULL" if cell is None else str(cell) for cell in row) + ")" for row in rows]
    return "rows " + (" ".join(texts if case.endswith("# ordered") else sorted(texts)) or "none")


def outcome(case, spark, definitions):
    from py4j.protocol import Py4JJavaError

    try:
        result = evaluate(case, session_for(case, spark), definitions)
        if not hasattr(result, "schema"):
            return [rows_line(case, result if case.endswith("# ordered") else [[result]])]
        schema = f"{'stream' if result.isStreaming else 'schema'} {fields_text(result.schema)}".strip()
        if result.isStreaming or case.endswith("# schema only"):
            return [schema]
        # The cells of show(), after a row of column names.
        shown = result._jdf.getRows(1000, 0)
        return [schema, rows_line(case, [[shown.apply(index).mkString(", ")] for index in range(1, shown.size())])]
    except PySparkException as error:
        condition = (error.getCondition() or "").partition(".")[0]
        return ["error " + (condition if re.match("[A-Z]", condition) else type(error).__name__)]
    except Py4JJavaError as error:
        condition = re.match(r"\[([A-Z_]+)", error.java_exception.getMessage() or "")
        return ["error " + (condition[1] if condition else error.java_exception.getClass().getSimpleName())]


class LastRequest(Exception):
    """Ends a case at the request for its result."""


def requests_of(case, spark, definitions):
    """The requests that the client sends for a case, as KIND:NAME:BASE64."""
    from pyspark.errors.exceptions.connect import SparkConnectGrpcException

    spark = session_for(case, spark)
    client, requests = spark.client, []
    original = type(client)

    def add(kind, content, name=""):
        requests.append(f"{kind}:{name}:{base64.b64encode(content).decode()}")

    def to_table(plan, observations):
        add("collect", plan.root.SerializeToString())
        raise LastRequest

    def execute_command(command, observations=None):
        if command.HasField("checkpoint_command"):
            result = original.execute_command(client, command, observations)
            relation_id = result[1]["checkpoint_command_result"]._plan._relation_id
            add("checkpoint", command.checkpoint_command.relation.SerializeToString(), relation_id)
            return result
        if command.HasField("sql_command"):
            add("sql", command.sql_command.input.SerializeToString())
        elif command.HasField("create_dataframe_view"):
            add("view", command.create_dataframe_view.SerializeToString())
        return original.execute_command(client, command, observations)

    def execute(request):
        if request.plan.command.HasField("register_function"):
            add("function", request.plan.command.register_function.SerializeToString())
        return original._execute(client, request)

    def cache_artifacts(blobs):
        hashes = original.cache_artifacts(client, blobs)
        for name, blob in zip(hashes, blobs, strict=True):
            add("artifact", blob, name)
        return hashes

    def config(operation):
        for pair in operation.set.pairs:
            add("setting", pair.value.encode(), pair.key)
        return original.config(client, operation)

    vars(client).update(to_table=to_table, execute_command=execute_command, _execute=execute,
                        cache_artifacts=cache_artifacts, config=config)
    try:
        evaluate(case, spark, definitions).collect()
    except LastRequest:
        pass
    except SparkConnectGrpcException:
        # Spark has refused a command, which is then the last request.
        if not requests:
            raise
    return requests


def run_client(port):
    cases, definitions = json.load(sys.stdin)
    spark = SparkSession.builder.remote(f"sc://127.0.0.1:{port}").getOrCreate()
    recorded = {}
    for case in cases:
        try:
            recorded[case] = requests_of(case, spark, definitions)
        except Exception as error:
            print(f"the client cannot build {case}: {error!r:.300}", file=sys.stderr)
    print(json.dumps(recorded), flush=True)
    # The client can hang at exit while it releases its sessions.
    os._exit(0)


def start_spark(port, directory):
    os.environ.update(PYSPARK_PYTHON=sys.executable, SPARK_LOCAL_IP="127.0.0.1")
    spark = SparkSession.builder.master("local[1]").config(map={
        "spark.plugins": "org.apache.spark.sql.connect.SparkConnectPlugin",
        "spark.connect.grpc.binding.address": "127.0.0.1", "spark.connect.grpc.binding.port": port,
        "spark.ui.enabled": False, "spark.ui.showConsoleProgress": False, "spark.log.level": "OFF",
        "spark.driver.extraJavaOptions": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC",
        "spark.sql.shuffle.partitions": 1, "spark.sql.session.timeZone": "UTC", "spark.sql.warehouse.dir": directory,
    })
    return spark.getOrCreate()


def record(selection):
    recording = Recording(CASES)
    definitions = dict(match.groups() for case in recording.cases if (match := DEFINITION.match(case.source)))
    requests = {case: rest for case, *rest in (line.split("\t") for line in REQUESTS.read_text("utf-8").splitlines())}
    cases = {case.source: case.spark for case in recording.cases if not DEFINITION.match(case.source)}
    chosen = [case for case, results in cases.items()
              if not results or case not in requests or selection is not None and selection in case]
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
    with tempfile.TemporaryDirectory() as directory, start_spark(port, directory) as spark:
        client = subprocess.run([CLIENT_PYTHON, __file__, "--client", str(port)], input=json.dumps([chosen, definitions]),
                                stdout=subprocess.PIPE, text=True, check=True)
        built = json.loads(client.stdout)
        for case in [case for case in built if not case.endswith("# written by hand")]:
            try:
                cases[case][:] = outcome(case, spark, definitions)
            except Exception as error:
                print(f"classic PySpark cannot run {case}: {error!r:.300}", file=sys.stderr)
                del built[case]
    requests |= built
    recording.write()
    REQUESTS.write_text("".join("\t".join([case, *requests[case]]) + "\n" for case in cases if case in requests), "utf-8")
    print(f"recorded {len(built)} of {len(chosen)} cases")
    return len(built) == len(chosen)


if __name__ == "__main__":
    logging.disable()
    warnings.simplefilter("ignore")
    os.chdir(HERE)
    os.environ.update(TZ="UTC", PYTHONPATH=str(HERE.parents[1] / "EndToEnd"))
    time.tzset()
    if sys.argv[1:2] == ["--client"]:
        run_client(sys.argv[2])
    sys.exit(0 if record(sys.argv[1] if len(sys.argv) > 1 else None) else 1)
