"""SQL, `produce` and `consume` exchange records with Confluent's three serializers."""
import io
import json
import threading
from datetime import UTC, date, datetime, time
from decimal import Decimal
from http.server import BaseHTTPRequestHandler, HTTPServer
from uuid import UUID

import fastavro
from confluent_kafka.schema_registry import (
    Schema,
    SchemaReference,
    header_schema_id_serializer,
    topic_record_subject_name_strategy,
)
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from schema_support import Site, compile_proto, equal, record, table

site = Site()
MOMENT = datetime(1969, 12, 31, 23, 59, 58, 123456, UTC)
PROTO = """syntax = "proto3"; package shop;
import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto"; import "google/protobuf/struct.proto";
import "item.proto";
message Other { int32 x = 1; }
message Sale {
  enum State { NEW = 0; PAID = 5; }
  sint64 id = 1; int32 n = 2; uint64 big = 3; optional string note = 4; State state = 5; repeated Item items = 6;
  map<int32, string> names = 7; google.protobuf.Timestamp at = 8; google.protobuf.Int32Value wrapped = 9;
  oneof way { string card = 10; fixed32 cash = 11; } repeated float scores = 12; Sale parent = 13;
  google.protobuf.Struct more = 14; google.protobuf.Value free = 15;
}"""


def copies(topic, values, deserializer=None, *flags):
    """The commands and a SQL sink write the records again, in the registered schema."""
    site.create(f"{topic}2", f"{topic}3")
    lines = site.run("consume", topic, "-e", "--decode").stdout
    site.run("produce", f"{topic}2", "--schema", f"{topic}-value:1", *flags, stdin=lines)
    equal(site.read(f"{topic}2", deserializer), values)
    site.run("sql", "--bounded", f"INSERT INTO {topic} SELECT * FROM {topic}")
    equal(site.read(topic, deserializer), values * 2)
    equal(site.registry.get_versions(f"{topic}-value"), [1])


def avro():
    schema = record(
        "shop.Order", id="long", note=["null", "string"], ok="boolean", ratio="float", raw="bytes",
        price={"type": "bytes", "logicalType": "decimal", "precision": 10, "scale": 2},
        day={"type": "int", "logicalType": "date"},
        at={"type": "long", "logicalType": "timestamp-micros"}, clock={"type": "int", "logicalType": "time-millis"},
        state={"type": "enum", "name": "State", "symbols": ["NEW", "PAID"]}, either=["int", "null", "string"],
        items={"type": "array", "items": record("Item", sku="string", tags={"type": "map", "values": "double"})},
        chain=record("Link", next=["null", "Link"]))
    order = {"id": -2**63, "note": 'é "\n', "ok": True, "ratio": 0.5, "raw": b"\xff\0", "price": Decimal("-1.28"),
             "day": date(1969, 1, 2), "at": MOMENT, "clock": time(1, 2, 3), "state": "PAID", "either": "7",
             "items": [{"sku": "a", "tags": {"k": 1.5}}, {"sku": "", "tags": {}}], "chain": {"next": {"next": None}}}
    orders = [order, order | {"note": None, "either": 7, "items": []}]
    site.send("orders", site.avro(schema), orders)
    shown = order | {"raw": "/wA=", "day": "1969-01-02", "at": "1969-12-31T23:59:58.123456Z", "clock": "01:02:03"}
    equal(site.lines("consume", "orders", "-e", "--decode")[0], shown)
    equal(site.sql("SELECT * FROM orders")[0],
          shown | {"either": {"int": None, "string": "7"}, "chain": {"next": '{"next":null}'}})
    equal(site.sql("SELECT SUM(price) AS p, MAX(o.either.`int`) AS e FROM orders o"), [{"p": Decimal("-2.56"), "e": 7}])
    copies("orders", orders)
    site.fails(table("orders", "id INT") + "SELECT * FROM orders", "field 'id'", "does not fit INT")
    site.fails(table("orders", "price DECIMAL(9, 1)") + "SELECT * FROM orders", "-1.28 does not fit")
    assert "no field 'nite'" in site.run("sql", "--bounded", table("orders", "nite STRING") + "SELECT * FROM orders").stderr


def records_in_a_union():
    schema = record("Event", what=[record("Created", id="int"), record("Deleted", id="int")])
    site.send("changes", site.avro(schema), [{"what": ("Deleted", {"id": 1})}])
    copies("changes", [{"what": {"id": 1}}])
    equal(len({each.value() for each in site.messages("changes") + site.messages("changes2")}), 1)


def protobuf():
    compile_proto(site.dir, "item", 'syntax = "proto3"; package shop; message Item { string sku = 1; }')
    kind = compile_proto(site.dir, "sale", PROTO).Sale
    fields = {"id": -5, "n": -1, "big": 2**64 - 1, "note": "", "state": "PAID", "items": [{"sku": "a"}], "cash": 2**32 - 1,
              "scores": [0.5, 2]}
    sales = [kind(**fields, names={0: "x"}, at=MOMENT, wrapped={"value": 0}, more={"a": [1, None]}),
             kind(parent={"n": 1}, free={"bool_value": True})]
    site.send("sales", ProtobufSerializer(kind, site.registry), sales)
    first, second = site.sql("SELECT * FROM sales")
    equal(first, fields | {"names": {"0": "x"}, "at": "1969-12-31T23:59:58.123456Z", "wrapped": 0, "card": None, "parent": None,
                           "free": None, "more": '{"a":[1.0,null]}'})
    equal([second[name] for name in ("id", "note", "state", "items", "wrapped")], [0, None, "NEW", [], None])
    copies("sales", sales, ProtobufDeserializer(kind), "--message", "Sale")


def json_schema():
    schema = json.dumps({"title": "Visit", "type": "object", "required": ["id"], "$defs": {"text": {"type": "string"}},
                         "properties": {"id": {"type": "integer", "minimum": 0}, "page": {"$ref": "#/$defs/text"},
                                        "free": {"type": "object"}, "any": {}, "level": {"enum": [1, 2]}}})
    visits = [{"id": 1, "page": "/", "free": {"a": 1}, "any": "12"}, {"id": 2, "any": [1], "level": 2}]
    site.send("visits", JSONSerializer(schema, site.registry), visits)
    equal(site.sql("SELECT id + 1 AS n, page FROM visits"), [{"n": 2, "page": "/"}, {"n": 3, "page": None}])
    copies("visits", visits, JSONDeserializer(schema))
    error = site.run("produce", "visits3", "--schema", "visits-value", stdin='{"id":-1}\n\n{"id":3}\n', status=1).stderr
    assert "minimum" in error and "stored 1 record" in error and "1 record failed" in error, error


def derived_schemas():
    columns = "id BIGINT, price DECIMAL(6, 2), `day` DATE, seen TIMESTAMP_LTZ(3), tags ARRAY<STRING>, place ROW<x DOUBLE>"
    values = "1, 2.50, DATE '2026-03-01', TO_TIMESTAMP_LTZ(1500, 3), ARRAY['a'], ROW(1.5e0)"
    row = {"id": 1, "price": 2.5, "day": "2026-03-01", "seen": "1970-01-01T00:00:01.500Z", "tags": ["a"], "place": {"x": 1.5}}
    for name, kind in ("a", "avro-confluent"), ("p", "proto-registry"), ("j", "json-registry"):
        site.create(name)
        site.sql(table(name, columns, kind) + f"INSERT INTO {name} SELECT {values}")
        site.sql(table(name, f"added BIGINT, {columns}", kind) + f"INSERT INTO {name} SELECT 9, {values}")
        equal(site.sql(f"SELECT * FROM {name}"), [row | {"added": None}, row | {"added": 9}])
        site.fails(table(name, f"added STRING, {columns}", kind) + f"INSERT INTO {name} SELECT 'x', {values}", "compatible")
        first = "id" if name == "a" else "added"
        site.fails(f"INSERT INTO {name} SELECT 1 AS addde", f"{name}-value", f"would drop the field '{first}'")
    equal(site.read("a")[0], row | {"day": date(2026, 3, 1), "seen": datetime.fromtimestamp(1.5, UTC)})
    site.registry.register_schema("u-key", Schema('"string"', "AVRO"))
    upserts = table("u", "k STRING, n INT, PRIMARY KEY (k) NOT ENFORCED", connector="upsert-kafka",
                    **{"key.format": "avro-confluent", "value.fields-include": "EXCEPT_KEY"})
    for number in 1, 2:
        site.sql(upserts + f"INSERT INTO u VALUES ('a', {number})")
    equal(site.sql(upserts + "SELECT * FROM u"), [{"k": "a", "n": 2}])
    equal(site.lines("consume", "u", "-e", "--decode", "-f", "%k\\n"), ["a", "a"])


def sinks_keep_the_meaning_of_fields():
    def logical(kind, name, /, **more):
        return {"type": kind, "logicalType": name, **more}

    money = logical("fixed", "decimal", name="Money", size=5, precision=10, scale=2)
    first = record("shop.Bill", price=(["null", logical("bytes", "decimal", precision=10, scale=2)], {"default": None}),
                   lines={"type": "array", "items": record("Line", cost=money, at=logical("long", "timestamp-millis"))},
                   ref=(logical("string", "uuid"), {"doc": "kept"}), seen=logical("long", "timestamp-nanos"))
    site.registry.register_schema("bills-value", Schema(json.dumps(first), "AVRO"))
    site.create("bills")
    ref = UUID(int=1)

    def insert(price="12.5", at=".123", added=False, kind="DECIMAL(12, 4)"):
        columns = f"price {kind}, lines ARRAY<ROW<cost DECIMAL(9, 3), `at` TIMESTAMP(6){', n INT' * added}>>, ref STRING"
        moment = f"TIMESTAMP '1970-01-01 00:00:01{at}'"
        return (table("bills", columns + ", seen TIMESTAMP(3)") + f"INSERT INTO bills SELECT {price}, "
                f"ARRAY[ROW(1.5, {moment}{', 7' * added})], '{ref}', TIMESTAMP '1970-01-01 00:00:01'")

    for added in False, True:
        site.sql(insert(added=added))
        site.fails(insert(price="12.501", added=added), "field 'price'", "decimal(10, 2)")
        site.fails(insert(at=".1234", added=added), "field 'lines.at'", "timestamp-millis")
        equal(site.registry.get_versions("bills-value"), [1, 2][:1 + added])
    site.fails(insert(price="'12.5'", added=True, kind="STRING"), "field 'price'", "has the type decimal(10, 2)")
    second = json.loads(site.registry.get_latest_version("bills-value").schema.schema_str)
    assert second["fields"][1]["type"]["items"]["fields"].pop()["name"] == "n"
    equal(second["fields"], first["fields"])
    # The first version alone decodes the first record, as a consumer without the registry would.
    bill = {"price": Decimal("12.50"), "lines": [{"cost": Decimal("1.50"), "at": datetime.fromtimestamp(1.123, UTC)}],
            "ref": ref, "seen": 10**9}
    equal(fastavro.schemaless_reader(io.BytesIO(site.messages("bills")[0].value()[5:]), first), bill)
    equal(site.read("bills")[1], bill | {"lines": [bill["lines"][0] | {"n": 7}]})
    (site.dir / "bill.avsc").write_text(json.dumps(first).replace("timestamp-millis", "timestamp-micros"))
    refusal = site.run("schema", "check", "bills-value", site.dir / "bill.avsc", status=2)
    assert "reading timestamp-millis as timestamp-micros changes the values" in refusal.stdout + refusal.stderr, refusal


def all_record_types_and_versions():
    for schema, value in [(record("shop.Created", id="int", item="string"), {"id": 1, "item": "tea"}),
                          (record("shop.Paid", id="long", cents="int"), {"id": 2**40, "cents": 5})]:
        site.send("mixed", site.avro(schema, **{"subject.name.strategy": topic_record_subject_name_strategy}), [value])
    equal(site.sql("SELECT * FROM mixed"), [{"id": 1, "item": "tea", "cents": None}, {"id": 2**40, "item": None, "cents": 5}])
    for subject, name in ("mixed-shop.Sent", "shop.Sent"), ("mixed-other.Topic", "Unrelated"):
        site.registry.register_schema(subject, Schema(json.dumps(record(name, **{name[-4:].lower(): "int"})), "AVRO"))
    script = site.run("table", "create", "mixed", "--warehouse", site.dir, "--print").stdout
    assert "`sent` INT" in script and "ated" not in script, script
    # Only the first version has the field `city`.
    assert "`city` STRING" in site.run("table", "create", "users", "--warehouse", site.dir, "--print").stdout
    warned = table("mixed", "id BIGINT, item STRING", **{"scan.new-fields": "warn"}) + "SELECT * FROM mixed"
    error = site.run("sql", "--bounded", warned).stderr
    assert "the field 'cents'" in error and f"mixed --schema-registry {site.cluster.registry_url} --sample 0:1" in error, error


def json_defaults():
    def schema(**more):
        inner = {"type": "object", "properties": {"a": {"type": "string", "default": "x"}, "b": {"default": 1}}, **more}
        return json.dumps({"title": "T", "type": "object", "$defs": {"inner": inner},
                           "properties": {"list": {"type": "array", "items": {"$ref": "#/$defs/inner"}}}})

    site.send("filled", JSONSerializer(schema(), site.registry), [{"list": [{}, {"a": "y"}]}])
    site.registry.register_schema("filled-value", Schema(schema(required=["a"]), "JSON"))
    equal(site.sql("SELECT * FROM filled"), [{"list": [{"a": "x", "b": None}, {"a": "y", "b": None}]}])


def redirects_and_unreadable_subjects():
    class Front(BaseHTTPRequestHandler):
        def do_GET(self):
            status, body = 307, b""
            if self.path.startswith(("/denied/subjects", "/invalid/subjects/orders-value/versions/")):
                denied = self.path.startswith("/denied")
                status, body = (403, b'{"error_code": 40301}') if denied else (200, b'{"id": 9, "schema": "{"}')
            self.send_response(status)
            self.send_header("Location", f"{site.cluster.registry_url}/{self.path.split('/', 2)[2]}")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

    with HTTPServer(("127.0.0.1", 0), Front) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        url = f"http://127.0.0.1:{server.server_port}"
        for path, warning in ("moved", ""), ("denied", "40301"), ("invalid", "cannot use schema 9"):
            done = site.run("sql", "--bounded", "--schema-registry", f"{url}/{path}", "SELECT MAX(price) FROM orders")
            assert "-1.28" in done.stdout and warning in done.stderr, done
        done = site.run("schema", "list", "--schema-registry", f"{url}/moved", status=None,
                        variables={"MILLRACE_SCHEMA_REGISTRY_LOGIN": "user:password"})
        assert done.returncode and f"redirects to {site.cluster.registry_url}" in done.stderr, done
        server.shutdown()


def references_headers_and_versions():
    site.registry.register_schema("a/place", Schema(json.dumps(record("Place", city="string")), "AVRO"))
    schema = Schema(json.dumps(record("User", name="string", home="Place")), "AVRO", [SchemaReference("Place", "a/place", 1)])
    in_header = AvroSerializer(site.registry, schema, conf={"schema.id.serializer": header_schema_id_serializer})
    site.send("users", in_header, [{"name": "Ann", "home": {"city": "Oslo"}}])
    equal(site.sql("SELECT u.home.city FROM users u"), [{"city": "Oslo"}])
    later = record("User", title=("string", {"aliases": ["name"]}), home=record("Place", zip=("int", {"default": 7})))
    site.send("users", site.avro(later), [{"title": "Bo", "home": {"zip": 1}}])
    equal(site.sql("SELECT * FROM users"), [{"title": "Ann", "home": {"zip": 7}}, {"title": "Bo", "home": {"zip": 1}}])
    equal(site.sql(table("users", "name STRING") + "SELECT * FROM users"), [{"name": "Ann"}, {"name": "Bo"}])


def bad_records():
    good = site.messages("orders")[0].value()
    cases = ("cut", good[:-3], "truncated"), ("plain", b"{}", "prefix"), ("lost", b"\0\0\0\1\0x", "no schema 256")
    for name, value, cause in cases:
        site.send(name, None, [good, value, good])
        site.fails(table(name, "id BIGINT") + f"SELECT * FROM {name}", f"{name}-0@1", cause)
        lenient = table(name, "id BIGINT", **{"avro-confluent.ignore-parse-errors": "true"})
        equal(site.sql(lenient + f"SELECT COUNT(*) AS n FROM {name}"), [{"n": 2}])
        done = site.run("consume", name, "-e", "--decode", status=1)
        assert len(done.stdout.splitlines()) == 2 and f"{name}-0@1" in done.stderr and cause in done.stderr, done


for check in (avro, records_in_a_union, protobuf, json_schema, derived_schemas, sinks_keep_the_meaning_of_fields,
              references_headers_and_versions, all_record_types_and_versions, json_defaults, redirects_and_unreadable_subjects,
              bad_records):
    check()
print("schema_formats: ok")
