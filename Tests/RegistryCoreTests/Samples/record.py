"""Record which schemas can read the data of which others, according to libraries that are not Millrace's.

    /usr/bin/python3 Tests/RegistryCoreTests/Samples/record.py avro
    .venv/test/bin/python Tests/RegistryCoreTests/Samples/record.py json protobuf

The nth character of a schema's `reads` is `y` if it can read the nth schema's data, `-` if it cannot, and `?` if the
registry may give either verdict.
"""
import json
import sys
import tempfile
from pathlib import Path


def record(*fields, name="R", namespace="n", **attributes):
    return {"type": "record", "name": name, "namespace": namespace, "fields": list(fields), **attributes}


def field(name, kind, **attributes):
    return {"name": name, "type": kind, **attributes}


def enum(symbols, name="E", **attributes):
    return {"type": "enum", "name": name, "symbols": list(symbols), **attributes}


AVRO = [
    "null", "boolean", "int", "long", "float", "double", "bytes", "string", {"type": "int", "logicalType": "date"},
    ["int"], ["null", "int"], ["long", "null"], ["int", "string"], ["null", "double", "bytes"],
    {"type": "array", "items": "int"}, {"type": "array", "items": ["null", "long"]},
    {"type": "map", "values": "int"}, {"type": "map", "values": "double"},
    {"type": "fixed", "name": "F", "size": 4}, {"type": "fixed", "name": "F", "size": 8},
    {"type": "fixed", "name": "G", "size": 4, "aliases": ["F"]},
    enum("AB"), enum("CBA"), enum("AC", default="A"), enum("AB", name="D"), ["null", enum("AB")],
    record(), record(field("a", "int")), record(field("a", "long")), record(field("a", "int", default=0)),
    record(field("a", "int"), field("b", ["null", "string"])),
    record(field("b", ["null", "string"], default=None), field("a", "int")),
    record(field("c", "int", aliases=["a"])), record(field("a", "int"), namespace="m"), record(field("a", "int"), name="S"),
    record(field("a", "int"), name="S", aliases=["n.R"]), ["null", record(field("a", "long"))],
    record(field("a", "int"), field("next", ["null", "n.R"], default=None)),
    record(field("a", "long"), field("next", ["null", "n.R"], default=None)),
    record(field("a", {"type": "array", "items": record(field("e", enum("AB")), name="Inner")})),
    record(field("a", {"type": "array", "items": record(field("e", enum("ABC")), name="Inner")})),
]

TEXT, INTEGER, NUMBER = {"type": "string"}, {"type": "integer"}, {"type": "number"}


def closed(**properties):
    return {"type": "object", "properties": properties, "additionalProperties": False}


def tree(leaf):
    return {"$ref": "#/$defs/node", "$defs": {"node": closed(a=leaf, next={"$ref": "#/$defs/node"})}}


# Within a group, the verdict must be exact. Between groups, the registry need not find the proof of compatibility.
JSON_GROUPS = [
    [True, False, TEXT, INTEGER, NUMBER, {"type": ["null", "string"]}, {"anyOf": [TEXT, NUMBER]}, {"const": "a"},
     {"enum": ["a", "b"]}, {"enum": ["a", 1]}],
    [TEXT | {"minLength": 1}, TEXT | {"minLength": 2}, TEXT | {"maxLength": 1}, TEXT | {"maxLength": 2}],
    [NUMBER | {"minimum": 0}, NUMBER | {"exclusiveMinimum": 0}, NUMBER | {"maximum": 2}, INTEGER | {"multipleOf": 2},
     INTEGER | {"multipleOf": 4}],
    [{"type": "array"} | more for more in ({}, {"items": INTEGER}, {"items": NUMBER}, {"uniqueItems": True}, {"minItems": 1},
                                           {"prefixItems": [INTEGER], "items": TEXT})],
    [{"type": "object"}, {"type": "object", "properties": {"a": TEXT}}, closed(), closed(a=TEXT), closed(a=TEXT, b=TEXT),
     closed(a=TEXT) | {"required": ["a"]}, closed(a=INTEGER), closed() | {"patternProperties": {"^a": TEXT}},
     {"type": "object", "additionalProperties": TEXT}, tree(INTEGER), tree(NUMBER)],
]
# Whenever one of the schemas accepts something that another refuses, one of these must show it.
DOCUMENTS = [
    None, True, "", "a", "b", "ab", "abc", -4, -1, 0, 0.5, 1, 2, 4, 4.5, [], [1], [1, 1], [1, 2], [0.5], ["a"], [1, "a"],
    [1, "a", "a"], {}, {"a": "x"}, {"a": 1}, {"a": 0.5}, {"b": "x"}, {"b": 1}, {"ab": "x"}, {"next": {}},
    {"next": {"a": 0.5}},
]

PROTOBUF_TYPES = ("int32 int64 uint32 uint64 sint32 sint64 bool E fixed32 sfixed32 fixed64 sfixed64 float double string "
                  "bytes").split()


def avro_verdicts():
    """Apache Avro's own checker decides."""
    from avro.compatibility import ReaderWriterCompatibilityChecker, SchemaCompatibilityType
    from avro.schema import parse

    def reads(reader, writer):
        result = ReaderWriterCompatibilityChecker().get_compatibility(parse(reader), parse(writer))
        return "y" if result.compatibility is SchemaCompatibilityType.compatible else "-"

    texts = [json.dumps(schema) for schema in AVRO]
    return [(reader, [reads(reader, writer) for writer in texts]) for reader in texts]


def json_verdicts():
    """A reader must accept every document that is valid for the writer, according to the jsonschema package."""
    from jsonschema import Draft202012Validator

    schemas = [(schema, group, {json.dumps(each) for each in DOCUMENTS if Draft202012Validator(schema).is_valid(each)})
               for group in JSON_GROUPS for schema in group]
    return [(json.dumps(reader), ["-" if written - read else "y" if other is group else "?" for _, other, written in schemas])
            for reader, group, read in schemas]


def protobuf_verdicts():
    """Google's library must read the value 1 unchanged, and write the same bytes for it."""
    from google.protobuf import descriptor_pb2, message_factory
    from grpc_tools import protoc

    def compiled(text):
        with tempfile.TemporaryDirectory() as directory:
            Path(directory, "m.proto").write_text(text)
            assert protoc.main(["protoc", f"-I{directory}", f"-o{directory}/out", "m.proto"]) == 0
            files = descriptor_pb2.FileDescriptorSet.FromString(Path(directory, "out").read_bytes()).file
        return message_factory.GetMessages(files)["M"]

    texts = [f'syntax = "proto3"; message M {{ {kind} a = 1; enum E {{ X = 0; Y = 1; }} }}' for kind in PROTOBUF_TYPES]
    classes = [compiled(text) for text in texts]
    ones = [{"string": "1", "bytes": b"1", "bool": True}.get(kind, 1) for kind in PROTOBUF_TYPES]
    payloads = [message(a=one).SerializeToString() for message, one in zip(classes, ones, strict=True)]
    return [(text, ["y" if message.FromString(payload).a == one and payload == own else "-" for payload in payloads])
            for text, message, one, own in zip(texts, classes, ones, payloads, strict=True)]


if __name__ == "__main__":
    for kind in sys.argv[1:]:
        verdicts = {"avro": avro_verdicts, "json": json_verdicts, "protobuf": protobuf_verdicts}[kind]()
        lines = [json.dumps({"reads": "".join(reads), "schema": schema}) for schema, reads in verdicts]
        Path(__file__).with_name(f"{kind}.json").write_text("[\n" + ",\n".join(lines) + "\n]\n")
