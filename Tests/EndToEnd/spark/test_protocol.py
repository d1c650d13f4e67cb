"""The names and numbers of Spark Connect's fields, against the descriptors of the real client."""
import re

import pytest
from spark.proto_declarations import MESSAGE_PROTOCOLS, OWN, SOURCES, declared, expected, load_descriptors

CONFORMANCE = re.compile(rf"(?:enum|extension|struct) [\w.]+: .*\b(?:ProtoEnum|{'|'.join(MESSAGE_PROTOCOLS)})\b")
FILES = [path for path in sorted(SOURCES.rglob("*.swift")) if path.stem not in OWN and CONFORMANCE.search(path.read_text())]

pytestmark = pytest.mark.core


@pytest.fixture(scope="module", autouse=True)
def descriptors(shared_directory):
    """With `shared_directory`, one process loads them for all tests."""
    load_descriptors()


@pytest.mark.parametrize("path", FILES, ids=lambda path: path.stem)
def test_declarations_match_the_client(path):
    source = path.read_text()
    found = list(declared(source))
    assert len(found) == len(CONFORMANCE.findall(source)), "a declaration does not have the form `enum Name: Int, ProtoField {`"

    for name, protocol, numbers in found:
        is_message, wanted = expected(name)
        assert is_message == (protocol in MESSAGE_PROTOCOLS), f"{name} must not conform to {protocol}"
        assert numbers == wanted, name


def test_each_kind_of_declaration_is_found():
    found = {name for path in FILES for name, _, _ in declared(path.read_text())}
    assert found >= {"Proto.Relation", "Proto.Expression.Cast.EvalMode", "Proto.ExecutePlanResponse", "Google.Status",
                     "GraphProto.GraphFramesAPI"}
