"""The registry's compatibility verdicts."""
import pytest
from harness import soak
from harness.registry import RegistryAPI, document

TEXT, NUMBER = {"type": "string"}, {"type": "number"}


def closed(**properties):
    return {"type": "object", "properties": properties, "additionalProperties": False}


def tree(leaf):
    return {"$ref": "#/$defs/a%20node", "$defs": {"a node": closed(value=leaf, next={"$ref": "#"})}}


# Pairs in which the second schema accepts more than the first.
LOOSENED = [
    ({"type": "integer"}, NUMBER), (TEXT, {"type": ["null", "string"]}), (TEXT, {"oneOf": [NUMBER, TEXT]}), (False, True),
    ({"type": ["null", "string"]}, {"anyOf": [{"type": "null"}, NUMBER, TEXT]}), ({"oneOf": [TEXT]}, {"oneOf": [NUMBER, TEXT]}),
    ({"allOf": [TEXT, {"minLength": 1}]}, {"allOf": [TEXT]}), ({"const": "a"}, {"enum": ["a", "b"]}), ({"enum": ["a"]}, TEXT),
    ({"maxLength": 1}, {"maxLength": 2}), ({"exclusiveMinimum": 0}, {"minimum": 0}), ({"multipleOf": 0.3}, {"multipleOf": 0.1}),
    ({"maximum": 1, "exclusiveMaximum": True}, {"maximum": 1}), ({"pattern": "a"}, {}), ({"uniqueItems": True}, {}),
    (closed(a=TEXT), closed(a=TEXT, b=TEXT)), ({"properties": {"a": TEXT, "b": TEXT}}, {"properties": {"a": TEXT}}),
    (closed(), {"type": "object"}), ({"required": ["a"]}, {}), ({"dependencies": {"a": ["b"]}}, {}),
    (closed(x_a=TEXT), closed() | {"patternProperties": {"^x_": TEXT}}), ({"not": NUMBER}, {"not": {"type": "integer"}}),
    ({"items": [TEXT], "additionalItems": False}, {"prefixItems": [TEXT, NUMBER], "items": False}),
    ({"if": TEXT, "then": {"minLength": 2}}, {"if": TEXT, "then": {"minLength": 1}}), (tree({"type": "integer"}), tree(NUMBER)),
]
# The body of a message before and after, and whether that is backward and forward compatible.
PROTOBUF = [
    ("optional int32 a = 1;", "optional uint64 b = 1; repeated string c = 2;", True, True),
    ("optional bool a = 1;", "enum E { X = 0; } optional E a = 1;", True, True),
    ("optional string a = 1;", "repeated bytes a = 1;", True, True),
    ("map<string, int32> a = 1;", "map<string, int64> b = 1;", True, True),
    ("map<string, int32> a = 1;", "map<string, string> a = 1;", False, False),
    ("optional int32 a = 1;", "optional sint32 a = 1;", False, False),
    ("optional int32 a = 1;", "repeated int32 a = 1;", False, False),
    ("", "required int32 a = 1;", False, False),
    ("", "message Inner {}", True, False),
    ("", "} package other; message Second {", False, False),
    ("oneof o { int32 a = 1; }", "oneof o { int32 a = 1; int32 b = 2; }", True, False),
    ("optional int32 a = 1; optional int32 b = 2;", "oneof o { int32 a = 1; int32 b = 2; }", False, True),
]


def is_compatible(api, subject, schema, kind):
    return api.ok("POST", f"/compatibility/subjects/{subject}/versions", document(schema, kind))["is_compatible"]


@pytest.mark.slow
def test_json_schema_and_protobuf_changes(cluster):
    api = RegistryAPI(cluster(registry=True).registry_url)
    cases = [("JSON", old, new, True, False) for old, new in LOOSENED]
    cases += [("PROTOBUF", f"message M {{ {old} }}", f"message M {{ {new} }}", *verdicts) for old, new, *verdicts in PROTOBUF]
    for index, (kind, old, new, *verdicts) in enumerate(cases):
        for subject, writer, reader, expected in zip((f"b{index}", f"f{index}"), (old, new), (new, old), verdicts, strict=True):
            api.register(subject, writer, kind)
            assert is_compatible(api, subject, writer, kind), writer
            assert is_compatible(api, subject, reader, kind) == expected, (writer, reader)


@pytest.mark.core
def test_levels_select_the_direction_and_the_versions(cluster):
    api = RegistryAPI(cluster(registry=True).registry_url)
    api.ok("PUT", "/config", {"compatibility": "NONE"})
    for symbols in ("AB", "BC"):
        api.register("s", {"enum": list(symbols)}, "JSON")
    accepted = {"NONE": "ABC BC B D", "BACKWARD": "ABC BC", "BACKWARD_TRANSITIVE": "ABC", "FORWARD": "BC B",
                "FORWARD_TRANSITIVE": "B", "FULL": "BC", "FULL_TRANSITIVE": ""}
    for level, expected in accepted.items():
        api.ok("PUT", "/config/s", {"compatibility": level})
        found = [each for each in accepted["NONE"].split() if is_compatible(api, "s", {"enum": list(each)}, "JSON")]
        assert found == expected.split(), level


@pytest.mark.slow
@pytest.mark.needs("avro")
def test_avro_verdicts_equal_those_of_apache_avro(cluster, run, request):
    run("/usr/bin/python3", request.path.with_name("avro_verdicts.py"), cluster(registry=True).registry_url, 1, 40)


@pytest.mark.soak
@pytest.mark.needs("avro")
def test_avro_verdicts_for_more_seeds(cluster, run, request):
    url = cluster(registry=True).registry_url
    for seed in soak.seeds(2):
        run("/usr/bin/python3", request.path.with_name("avro_verdicts.py"), url, seed, 100)
