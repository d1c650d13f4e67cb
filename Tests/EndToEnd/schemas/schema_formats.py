"""SQL, `produce` and `consume` exchange records with Confluent's three serializers."""
import json
from datetime import UTC, date, datetime, time
from decimal import Decimal

from confluent_kafka.schema_registry import Schema, SchemaReference, header_schema_id_serializer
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
        site.fails(f"INSERT INTO {name} SELECT 1 AS addde", f"{name}-value", "would drop the field 'added'")
    equal(site.read("a")[0], row | {"day": date(2026, 3, 1), "seen": datetime.fromtimestamp(1.5, UTC)})
    site.registry.register_schema("u-key", Schema('"string"', "AVRO"))
    upserts = table("u", "k STRING, n INT, PRIMARY KEY (k) NOT ENFORCED", connector="upsert-kafka",
                    **{"key.format": "avro-confluent", "value.fields-include": "EXCEPT_KEY"})
    for number in 1, 2:
        site.sql(upserts + f"INSERT INTO u VALUES ('a', {number})")
    equal(site.sql(upserts + "SELECT * FROM u"), [{"k": "a", "n": 2}])
    equal(site.lines("consume", "u", "-e", "--decode", "-f", "%k\\n"), ["a", "a"])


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


for check in avro, records_in_a_union, protobuf, json_schema, derived_schemas, references_headers_and_versions, bad_records:
    check()
print("schema_formats: ok")
