"""The parts `registry`, `share-group` and `tiered`. Each function takes the `Writer` of write.py."""
import json

from confluent_kafka import AcknowledgeType, Producer, ShareConsumer, TopicPartition
from harness.registry import document
from harness.tiered import TIERED
from harness.waiting import wait_until
from broker.upgrade_features import call_registry

from write_features import FIRST_TIMESTAMP


def avro(name, *fields, **more):
    fields = [dict(zip(("name", "type", "default"), field, strict=False)) for field in fields]
    return document(json.dumps({"type": "record", "name": name, "fields": fields}, separators=(",", ":")), **more)


def reference(name, subject):
    return {"references": [{"name": name, "subject": subject, "version": 1}]}


def register(subject, schema, result):
    return ["POST", f"/subjects/{subject}/versions", schema, result if result > 1000 else {"id": result}]


def get(path, result):
    return ["GET", path, None, result]


def order(*fields):
    return avro("Order", ("id", "long"), ("to", "Address"), *fields, **reference("Address", "address"))


def invoice(fields):
    text = f'syntax = "proto3"; import "money.proto"; message Invoice {{ {fields} }}'
    return document(text, "PROTOBUF", **reference("money.proto", "money"))


def user(**properties):
    schema = {"type": "object", "additionalProperties": False, "properties": {"name": {"$ref": "name.json"}, **properties}}
    return document(schema, "JSON", **reference("name.json", "name"))


def registry(writer):
    """Subjects of each type with references, settings, modes, an imported id and each kind of deletion."""
    schemas = [("address", avro("Address", ("city", "string"))), ("orders", order()), ("orders", order(("note", "string", ""))),
               ("money", document('syntax = "proto3"; message Money { int64 cents = 1; }', "PROTOBUF")),
               ("invoices", invoice("Money total = 1;")), ("name", document({"type": "string"}, "JSON")), ("users", user()),
               ("hidden", document('"int"')), ("loose", document('"string"')), ("loose", document('"bytes"'))]
    call_registry(writer, [
        *(register(subject, schema, number) for number, (subject, schema) in enumerate(schemas, 1)),
        register("frozen", schemas[0][1], 1),
        *(["PUT", path, body, body] for path, body in [
            ("/config", {"compatibility": "BACKWARD_TRANSITIVE"}), ("/config/orders", {"compatibility": "FULL"}),
            ("/config/loose", {"compatibility": "NONE"}), ("/config/users", {"compatibility": "NONE"}),
            ("/mode/frozen", {"mode": "READONLY"}), ("/mode/purged", {"mode": "IMPORT"})]),
        ["DELETE", "/config/users", None, {}], ["DELETE", "/subjects/hidden", None, [1]],
        ["DELETE", "/subjects/loose/versions/2", None, 2], register("purged", document('"double"', id=100, version=7), 100),
        ["DELETE", "/subjects/purged", None, [7]], ["DELETE", "/subjects/purged?permanent=true", None, [7]]])
    subjects = ["address", "frozen", "invoices", "loose", "money", "name", "orders", "users"]
    constant = [
        get("/subjects", subjects), get("/subjects?deleted=true", sorted([*subjects, "hidden"])),
        *(["POST", f"/subjects/{subject}", schema, {"id": number}] for number, (subject, schema) in enumerate(schemas[:7], 1)),
        get("/schemas/ids/1", {"schema": schemas[0][1]["schema"]}), get("/schemas/ids/8", {"schema": '"int"'}),
        get("/schemas/ids/2", reference("Address", "address")), get("/schemas/ids/100", 40403),
        get("/schemas/ids/5", {"schemaType": "PROTOBUF", **reference("money.proto", "money")}),
        get("/schemas/ids/7", {"schemaType": "JSON", **reference("name.json", "name")}),
        get("/config", {"compatibilityLevel": "BACKWARD_TRANSITIVE"}), get("/config/orders", {"compatibilityLevel": "FULL"}),
        get("/config/users", 40408), get("/mode/frozen", {"mode": "READONLY"}), get("/subjects/hidden/versions", 40401)]
    stopped = [*constant, get("/subjects/loose/versions", [1]), get("/subjects/loose/versions?deleted=true", [1, 2]),
               get("/subjects/address/versions/1/referencedby", [2, 3])]
    call_registry(writer, stopped)
    writer.expected["registry"] = {
        "stopped": stopped,
        "changes": [register("orders", schemas[2][1], 3), register("orders", avro("Order", ("id", "long")), 40901),
                    register("orders", order(("note", "string", ""), ("units", "int", 1)), 101),
                    register("invoices", invoice("int32 total = 1;"), 40901),
                    register("invoices", invoice("Money total = 1; Money tax = 2;"), 102),
                    register("users", user(name={"type": "integer"}), 40901),
                    register("users", user(age={"type": "integer"}), 103),
                    register("loose", document('"int"'), 8), register("frozen", avro("Address"), 42205),
                    ["DELETE", "/subjects/money", None, 42206]],
        "resumed": [*constant, get("/subjects/loose/versions", [1, 3]), get("/subjects/invoices/versions/2", {"id": 102}),
                    get("/subjects/address/versions/1/referencedby", [2, 3, 101])]}


def share_group(writer):
    """A share group with accepted, rejected, released and unread records. The finished records have gaps between them."""
    def deliver(count, outcomes):
        with ShareConsumer({**writer.client, "group.id": "workers", "share.acknowledgement.mode": "explicit"}) as consumer:
            consumer.subscribe(["tasks"])
            messages = wait_until("the tasks", lambda: list(consumer.poll(0.2)))
            assert len(messages) == count, len(messages)
            for message in messages:
                consumer.acknowledge(message, outcomes.get(int(message.value()), AcknowledgeType.ACCEPT))
            assert not any(consumer.commit_sync().values())

    writer.create_topic("tasks", 1, {})
    writer.command("config", "set", "group", "workers", "share.auto.offset.reset=earliest", "share.delivery.count.limit=10")
    writer.send("tasks", [(None, str(number)) for number in range(30)])
    deliver(30, {**dict.fromkeys([5, 12, 13, 17], AcknowledgeType.RELEASE), 20: AcknowledgeType.REJECT})
    deliver(4, dict.fromkeys([5, 12, 13], AcknowledgeType.RELEASE))
    writer.send("tasks", [(None, str(number)) for number in range(30, 40)])
    writer.expected["share group"] = {"progress": ["share", 5, 13], "end": 40,
                                      "deliveries": [[5, 3], [12, 3], [13, 3], *([number, 1] for number in range(30, 40))]}


def tiered(writer):
    """A topic whose older segments are only in the store. They have an aborted transaction, and a start inside a segment."""
    writer.create_topic("archive", 1, TIERED)
    writer.command("config", "set", "topic", "archive", "internal.segment.bytes=20000")
    producer, records, offset = Producer({**writer.client, "transactional.id": "archiver", "batch.num.messages": 10}), [], 0
    producer.init_transactions(60)
    for numbers, commits in [(range(150), True), (range(150, 300), False), (range(300, 600), True)]:
        producer.begin_transaction()
        for number in numbers:
            producer.produce("archive", str(number).ljust(200), timestamp=FIRST_TIMESTAMP + number)
        assert producer.flush(60) == 0
        (producer.commit_transaction if commits else producer.abort_transaction)(60)
        records += [[offset + index, number] for index, number in enumerate(numbers) if commits]
        offset += len(numbers) + 1
    wait_until("the upload", lambda: local_start(writer) >= 500, interval=0.2)
    for result in writer.admin.delete_records([TopicPartition("archive", 0, 25)]).values():
        result.result(60)
    writer.expected["tiered"] = {"start": 25, "local start": 500, "end": offset, "records": records[25:],
                                 "first timestamp": FIRST_TIMESTAMP}


def local_start(writer):
    [topic] = json.loads(writer.command("topic", "describe", "archive", "-o", "json"))
    return topic["partitions"][0].get("local_start_offset") or 0


PARTS = {"registry": registry, "share-group": share_group, "tiered": tiered}
