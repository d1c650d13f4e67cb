"""Derives the Swift declarations of Spark Connect's messages from the descriptors of pyspark-client and graphframes-py.

Run it with .venv/spark/bin/python and names such as `Join` or `Join.JoinType`, to print their declarations for
Sources/Spark/SparkPlans/Proto. test_protocol.py checks the existing declarations.
"""
import ast
import importlib
import importlib.util
import os
import re
import sys
import textwrap
from pathlib import Path

from google.protobuf import descriptor_pool

SOURCES = Path(__file__).resolve().parents[3] / "Sources/Spark"
PYSPARK = Path(importlib.util.find_spec("pyspark").origin).parent
MESSAGE_PROTOCOLS = {"ProtoField", "UnaryRelation", "SessionRequest", "SessionResponse"}
PACKAGES = {"Proto": "spark.connect", "GraphProto": "org.graphframes.connect.proto"}
# The declarations outside these packages. All map entries have the same fields.
FOREIGN = {"Google.Status": "google.rpc.Status", "Google.ErrorInfo": "google.rpc.ErrorInfo",
           "Google.AnyMessage": "google.protobuf.Any", "ProtoMapEntry": "spark.connect.SQL.ArgsEntry"}
# The files of Millrace's own messages, which the client's descriptors do not have.
OWN = {"BoundFrames", "ModelUpdate", "PlanRecipe", "PlanTape", "QueryDefinition", "SplitFeed", "RelationSketch"}
ACRONYMS = {"id": "ID", "ids": "IDs", **{word: word.upper() for word in "ddl df json ltz na ntz udf udtf url".split()}}
KEYWORDS = {"extension", "func", "in", "operator", "struct", "try"}


def load_descriptors():
    for module in ("pyspark.sql.connect.proto.base_pb2", "google.rpc.status_pb2", "google.rpc.error_details_pb2",
                   "graphframes.connect.proto.graphframes_pb2"):
        importlib.import_module(module)


def camel_case(name):
    first, *rest = re.sub(r"(?<=[a-z])(?=[A-Z])", "_", name).lower().split("_")
    return first + "".join(ACRONYMS.get(word, word.capitalize()) for word in rest)


def evaluation_types():
    """The values of `PythonUDF.eval_type`, which the client defines in Python."""
    classes = {node.name: node for node in ast.parse((PYSPARK / "util.py").read_text()).body if isinstance(node, ast.ClassDef)}
    return {camel_case(node.target.id.removeprefix("SQL_")): node.value.value
            for node in classes["PythonEvalType"].body if isinstance(node, ast.AnnAssign)}


def expected(name):
    """Whether a Swift type stands for a message, and its numbers by case name. Enum values lose their common prefix."""
    if name == "Proto.PythonEvalType":
        return False, evaluation_types()
    scope, _, rest = name.partition(".")
    pool, full_name = descriptor_pool.Default(), FOREIGN.get(name) or f"{PACKAGES[scope]}.{rest}"
    try:
        return True, {camel_case(field.name): field.number for field in pool.FindMessageTypeByName(full_name).fields}
    except KeyError:
        values = pool.FindEnumTypeByName(full_name).values
    start = os.path.commonprefix([value.name for value in values]).rfind("_") + 1
    return False, {camel_case(value.name[start:]): value.number for value in values}


def declaration(name):
    is_message, numbers = expected(f"Proto.{name}")
    cases = " ".join(f"{f'`{case}`' if case in KEYWORDS else case}={numbers[case]}," for case in sorted(numbers, key=numbers.get))
    indent = 4 * name.count(".") + 8
    lines = textwrap.wrap(cases.replace("=", "\0=\0"), 100 - indent - len("case "))
    body = "".join(f"    case {line.rstrip(',')}\n" for line in lines).replace("\0", " ")
    return f"package enum {name.split('.')[-1]}: Int, {'ProtoField' if is_message else 'ProtoEnum'} {{\n{body}}}"


def declared(source):
    """Yield the qualified name, the protocol and the numbers by case name of each enum with integer raw values."""
    scopes = []
    tokens = r"(?:enum|extension) ([\w.]+)(?:: Int, (\w+))? \{|\{|\}|\bcase ([^\n{}]*)"
    for token in re.finditer(tokens, re.sub(r'"(?:\\.|[^"\\\n])*"|//.*', "", source)):
        if token[0].endswith("{"):
            scopes.append((token[1], token[2], {}))
        elif token[0] == "}":
            name = ".".join(scope[0] or "" for scope in scopes)
            _, protocol, numbers = scopes.pop()
            if protocol in MESSAGE_PROTOCOLS | {"ProtoEnum"}:
                yield name, protocol, numbers
        elif scopes and scopes[-1][1]:
            for case in token[3].replace("`", "").split(","):
                label, _, number = case.partition("=")
                scopes[-1][2][label.strip()] = int(number) if number else None


if __name__ == "__main__":
    load_descriptors()
    print("\n".join(map(declaration, sys.argv[1:])))
