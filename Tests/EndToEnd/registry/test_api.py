"""The registry's REST API, its stored format and its limits."""
import base64
import json
import random
import re
import select
import socket

import pytest
from confluent_kafka import Producer
from harness.registry import RegistryAPI, document

DECIMAL = """syntax = "proto3"; import "confluent/meta.proto"; import "confluent/type/decimal.proto";
import "google/type/date.proto"; import "google/type/datetime.proto";
message M { confluent.type.Decimal d = 1 [(confluent.field_meta) = {params: [{key: "scale", value: "2"}]}];
  google.type.Date day = 2; map<string, M> more = 3; oneof o { int32 a = 4; E e = 5; } enum E { X = 0; } }"""


def record(name="R", **fields):
    return {"type": "record", "name": name, "fields": [{"name": key, "type": value} for key, value in fields.items()]}


def restart(brokers):
    brokers.local("kill", "registry")
    return RegistryAPI(json.loads(brokers.local("start", "registry", "-o", "json"))["registry"]["url"])


def test_confluent_client_and_serializers(script):
    script("confluent_clients.py")


@pytest.mark.core
def test_identity_deletion_and_modes(cluster):
    brokers = cluster(registry=True)
    api = RegistryAPI(brokers.registry_url)
    cluster_id = Producer(brokers.librdkafka()).list_topics(timeout=60).cluster_id
    assert api.get("/v1/metadata/id")["scope"]["clusters"]["kafka-cluster"] == cluster_id
    assert re.fullmatch(r"\d+(\.\d+){3}", api.get("/v1/metadata/version")["version"])
    assert api.register("a", record("n.R", x="int")) == 1
    assert api.register("b/ü", json.dumps(record(x={"type": "int"}) | {"namespace": "n"}, indent=2, sort_keys=True)) == 1
    assert api.register("a", record("n.R", x="int") | {"doc": "text"}) == 2
    assert api.register("user", ["n.R"], references=[{"name": "n.R", "subject": "a", "version": 1}]) == 3
    assert api.register("json", {"type": "string", "title": "t"}, "JSON") == 4
    assert api.register("avro", {"type": "string", "title": "t"}) == 5
    reordered = document({"title": "t", "type": "string"}, "JSON")
    assert api.ok("POST", "/subjects/json?normalize=true", reordered)["id"] == 4
    for code, *request in [
        (40401, "GET", "/subjects/x/versions"), (40402, "GET", "/subjects/a/versions/3"), (40403, "GET", "/schemas/ids/9"),
        (40403, "POST", "/subjects/json", reordered), (40405, "DELETE", "/subjects/a?permanent=true"),
        (40407, "DELETE", "/subjects/a/versions/2?permanent=true"), (40408, "GET", "/config/a"), (404, "GET", "/associations/x"),
        (40901, "POST", "/subjects/a/versions", document(record("n.R", x="int", y=["null", "int"]))),
        (42202, "GET", "/subjects/a/versions/0"), (42203, "PUT", "/config", {"compatibility": "SOME"}),
        (42205, "POST", "/subjects/x/versions", document('"int"', id=7)), (42206, "DELETE", "/subjects/a"),
        (422, "GET", "/subjects/:.context:a/versions"), (422, "POST", "/subjects/x/versions", document('"int"', ruleSet={})),
        (422, "PUT", "/config", {"alias": "a"}), (400, "POST", "/subjects/x/versions", b"{"),
    ]:
        assert api.error(*request) == code, request
    assert api.ok("DELETE", "/subjects/a/versions/latest") == 2
    assert api.get("/schemas/ids/2/schema")["doc"] == "text"
    assert api.register("a", record("n.R", x="int") | {"doc": "text"}) == 2
    api.ok("PUT", "/mode/old", {"mode": "IMPORT"})
    assert api.error("POST", "/subjects/old/versions", document('"int"', id=1)) == 42205
    assert api.register("old", '"int"', id=100, version=7) == 100
    assert api.ok("DELETE", "/subjects/old") == api.ok("DELETE", "/subjects/old?permanent=true") == [7]
    api.ok("PUT", "/mode/a", {"mode": "READONLY"})
    api = restart(brokers)
    assert api.get("/subjects/a/versions") == [1, 3]
    assert api.error("GET", "/schemas/ids/100") == 40403
    assert api.error("DELETE", "/subjects/a/versions/3") == 42205
    assert api.register("old", '"int"') == 101


@pytest.mark.core
def test_avro_defaults_must_fit_their_types(cluster):
    api = RegistryAPI(cluster(registry=True).registry_url)
    decimal = {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}
    valid = [(decimal, "\0"), (decimal, ""), ({"type": "long", "logicalType": "timestamp-millis"}, 0), (["int", "null"], None),
             ("double", 0), ("double", "NaN"), ({"type": "map", "values": "int"}, {}), (record("Inner", a="int"), {"a": 1}),
             ({"type": "string", "logicalType": "uuid"}, ""), ({"type": "fixed", "name": "F", "size": 1}, "ÿ")]
    for kind, default in [*valid, ("string", None), ("int", "many")]:
        schema = record() | {"fields": [{"name": "x", "type": kind, "default": default}]}
        status, response = api.call("POST", "/compatibility/subjects/s/versions", document(schema))
        assert status == (200 if (kind, default) in valid else 422), (schema, response)
    assert api.error("POST", "/subjects/s/versions", document(schema)) == 42201
    api.ok("PUT", "/mode", {"mode": "IMPORT"})
    assert api.register("s", schema, id=5) == 5


@pytest.mark.core
def test_records_of_another_registry_keep_their_ids(cluster):
    brokers = cluster(registry=True)
    producer = Producer(brokers.librdkafka())
    for key, value in [
        ({"keytype": "SCHEMA", "subject": "a", "version": 2}, document(DECIMAL, "PROTOBUF", id=41)),
        ({"keytype": "SCHEMA", "subject": "b", "version": 1}, {"id": 42, "schema": '"int"', "deleted": False}),
        ({"keytype": "DELETE_SUBJECT", "subject": "b"}, {"subject": "b", "version": 1}),
        ({"keytype": "CONFIG", "subject": None}, {"compatibilityLevel": "FULL"}), ({"keytype": "FUTURE"}, 1), ("invalid", 1),
        ({"keytype": "NOOP", "subject": "millrace.highest.id"}, {"id": 50}),
    ]:
        producer.produce("_schemas", json.dumps(value), json.dumps(key))
    assert producer.flush(60) == 0
    api = RegistryAPI(brokers.registry_url)
    assert (api.get("/subjects"), api.get("/config")) == (["a"], {"compatibilityLevel": "FULL"})
    assert [api.register("a", DECIMAL, "PROTOBUF"), api.register("c", '"int"'), api.register("c2", '"long"')] == [41, 42, 51]


@pytest.mark.core
def test_invalid_schemas_are_refused_and_nothing_is_fetched(cluster):
    api = RegistryAPI(cluster(registry=True).registry_url)
    with socket.create_server(("127.0.0.1", 0)) as remote:
        for kind, schema, cause in [
            ("JSON", {"$ref": f"http://127.0.0.1:{remote.getsockname()[1]}/a.json"}, "never fetches"),
            ("JSON", {"type": "text"}, "not valid for type"), ("JSON", '{"not":' * 101 + "{}" + "}" * 101, "100 levels"),
            ("AVRO", "[" * 100_000, "100 levels"), ("AVRO", record() | {"doc": "x" * 2**20}, "larger than"),
            ("AVRO", record(x="Missing"), "Missing"), ("XML", "<a/>", "schemaType"), ("PROTOBUF", " ", "empty"),
            ("PROTOBUF", "message M {" * 50_000, "100 levels"), ("PROTOBUF", 'import "a.proto";', "requires a reference"),
            ("PROTOBUF", "message M {\n int32 }", "line 2"), ("PROTOBUF", 'edition = "2023";', "editions"),
        ]:
            _, response = api.call("POST", "/subjects/s/versions", document(schema, kind))
            assert response["error_code"] == 42201 and cause in response["message"], response
        assert not select.select([remote], [], [], 0)[0]
    assert api.register("large", record() | {"doc": '"' * 500_000}) == 1
    descriptor = base64.b64decode(api.get(f"/schemas/ids/{api.register('s', DECIMAL, 'PROTOBUF')}?format=serialized")["schema"])
    assert b"scale" in descriptor
    rng = random.Random(1)
    for original in [descriptor, DECIMAL.encode()] * 150:
        damaged = bytearray(original)
        damaged[rng.randrange(len(damaged))] = rng.randrange(128)
        text = (base64.b64encode(damaged) if original is descriptor else damaged).decode()
        assert api.call("POST", "/compatibility/subjects/s/versions", document(text, "PROTOBUF"))[0] in (200, 422)
    api.headers["Origin"] = api.url
    assert api.error("DELETE", "/subjects/s") == 403
