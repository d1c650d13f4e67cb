"""Compare the registry's verdicts on generated Avro schemas with those of Apache's library, Debian's python3-avro.

    /usr/bin/python3 avro_verdicts.py URL SEED WRITERS
"""
import copy
import itertools
import json
import random
import sys

import avro.errors
import avro.schema
from avro.compatibility import ReaderWriterCompatibilityChecker, SchemaCompatibilityType
from harness.registry import RegistryAPI, document

PRIMITIVES = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"]
api, rng, numbers = RegistryAPI(sys.argv[1]), random.Random(sys.argv[2]), itertools.count()


def new_field(depth):
    field = {"name": f"f{next(numbers)}", "type": new_type(depth)}
    if rng.random() < 0.3 and not isinstance(field["type"], list):
        field.update(type=["null", field["type"]], default=None)
    return field


def new_type(depth):
    name = f"T{next(numbers)}"
    kind = rng.choice(PRIMITIVES + ["enum", "fixed", "n.Root"] + ["record", "array", "map", "union"] * depth)
    match kind:
        case "enum":
            return {"type": kind, "name": name, "symbols": ["A", "B", "C"], **rng.choice([{}, {"default": "A"}])}
        case "fixed":
            return {"type": kind, "name": name, "size": 4}
        case "record":
            return {"type": kind, "name": name, "fields": [new_field(depth - 1) for _ in range(2)]}
        case "array" | "map":
            return {"type": kind, "items" if kind == "array" else "values": new_type(depth - 1)}
        case "union":
            return [new_type(depth - 1) for _ in range(rng.randint(1, 3))]
    return kind


def mutate(schema):
    if rng.random() < 0.1:
        return rng.choice([new_type(1), [schema, new_type(0)]])
    if isinstance(schema, str):
        return rng.choice(PRIMITIVES[2:])
    if isinstance(schema, list):
        return rng.choice([schema[0], schema[1:] or schema, [*schema, new_type(0)], [mutate(schema[-1]), *schema[:-1]]])
    if "name" in schema and rng.random() < 0.15:
        # Apache's Python library does not qualify aliases with the namespace, although the specification does.
        return schema | rng.choice([{"name": "New"}, {"name": "New", "aliases": [f"n.{schema['name']}"]}, {"namespace": "m"}])
    match schema["type"]:
        case "enum":
            return schema | {"symbols": ["A", *rng.sample("BCD", rng.randint(1, 3))]}
        case "fixed":
            return schema | {"size": rng.choice([4, 8])}
        case "array" | "map":
            return {key: value if key == "type" else mutate(value) for key, value in schema.items()}
    first, *others = rng.sample(schema["fields"], len(schema["fields"]))
    changed = [{"name": first["name"], "type": mutate(copy.deepcopy(first["type"]))}]
    renamed = first | {"name": "renamed", "aliases": rng.choice([[], [first["name"]]])}
    return schema | {"fields": others + rng.choice([[], [first, new_field(1)], [renamed], *[changed] * 4])}


def valid(generate, *arguments):
    while True:
        text = json.dumps(generate(*arguments))
        # Apache's Python library accepts a union that repeats a named type, which the specification forbids.
        if text.count('"n.Root"') > 1 or text.endswith('"n.Root"]'):
            continue
        try:
            return text, avro.schema.parse(text)
        except avro.errors.AvroException:
            continue


counts = {True: 0, False: 0}
for index in range(int(sys.argv[3])):
    subject = f"avro-{sys.argv[2]}-{index}"
    old, writer = valid(lambda: {"type": "record", "name": "Root", "namespace": "n", "fields": [new_field(2) for _ in range(3)]})
    api.register(subject, old)
    for _ in range(20):
        new, reader = valid(mutate, json.loads(old))
        expected = ReaderWriterCompatibilityChecker().get_compatibility(reader, writer).compatibility
        verdict = api.ok("POST", f"/compatibility/subjects/{subject}/versions?verbose=true", document(new))
        assert verdict["is_compatible"] == (expected is SchemaCompatibilityType.compatible), (old, new, verdict)
        counts[verdict["is_compatible"]] += 1
assert min(counts.values()) > sum(counts.values()) / 5, counts
print(counts)
