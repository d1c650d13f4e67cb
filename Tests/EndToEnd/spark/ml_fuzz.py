"""Damages models that Spark saved. Loading and using each must give a result or an error, and never a crash or a hang.

    export PYTHONPATH=..
    millrace spark submit ml_fuzz.py SEED ROUNDS
"""
import collections
import faulthandler
import json
import math
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path
from random import Random
from typing import Any

import pyarrow as pa
import pyarrow.parquet as pq
from pyspark.errors import PySparkException
from spark.ml_cases import SAVED_BY, model_class, unpacked
from spark.ml_data import session, temporary
from spark.ml_models import properties
from spark.ml_stages import STAGES

INTEGERS = [-1, 0, 1, 2, 3, 7, 127, 10**6, 2**31 - 1, -2**31]
FLOATS = [0.0, -1.0, 0.5, 3.0, 1e10, 1e308, -1e308, math.inf, math.nan]
JSON_VALUES = [None, True, "", "other", "é" * 3, -1, 0, 0.5, 1e308, 2**31 - 1, 2**63, [], [[]], [0], ["a"], {}]
ROUND_SECONDS = 60


def places(value: Any) -> Iterator[tuple[Any, Any]]:
    """The container and the key of each member. A long list contributes only its first and last members."""
    keys = list(value) if isinstance(value, dict) else sorted({0, len(value) - 1}) if isinstance(value, list) and value else []
    for key in keys:
        yield value, key
        yield from places(value[key])


def damage_json(random: Random, text: str) -> tuple[str, str]:
    document = json.loads(text)
    container, key = random.choice(list(places(document)))
    if random.random() < 0.25:
        del container[key]
        return json.dumps(document), f"no {key}"
    container[key] = random.choice(INTEGERS if type(container[key]) is int and random.random() < 0.7 else JSON_VALUES)
    return json.dumps(document), f"{key} = {container[key]!r}"


def changed(random: Random, value: Any) -> Any:
    if isinstance(value, tuple):
        # A map's entry and key cannot be NULL.
        return changed(random, value[0]) or 0, changed(random, value[1])
    if value is None or random.random() < 0.15:
        return None
    if isinstance(value, bool):
        return not value
    if isinstance(value, int):
        return random.choice([*INTEGERS, value - 1, value + 1])
    if isinstance(value, float):
        return random.choice(FLOATS)
    if isinstance(value, str):
        return damage_json(random, value)[0] if value.startswith("{") else random.choice(["", "a", "河"])
    if isinstance(value, list):
        return random.choice([[], value[1:], value[::-1], value + value[:1], value * 2])
    return None


def nullable(field: pa.Field) -> pa.Field:
    kind = field.type
    if pa.types.is_struct(kind):
        kind = pa.struct(map(nullable, kind))
    elif pa.types.is_list(kind):
        kind = pa.list_(nullable(kind.value_field))
    return pa.field(field.name, kind)


def damage_value(random: Random, table: pa.Table) -> tuple[pa.Table, str]:
    """This also changes the links between the nodes of a tree, and the sizes and indices of a vector."""
    while True:
        rows = table.to_pylist()
        number = random.randrange(len(rows))
        container, key = random.choice(list(places(rows[number])))
        container[key] = changed(random, container[key])
        try:
            result = pa.Table.from_pylist(rows, pa.schema(map(nullable, table.schema), table.schema.metadata))
            return result, f"row {number}: {key} = {container[key]!r:.200}"
        except (pa.ArrowException, OverflowError):
            # The column's type cannot hold the value.
            continue


def damage_table(random: Random, table: pa.Table) -> tuple[pa.Table, str]:
    column, row = random.randrange(table.num_columns), random.randrange(table.num_rows)
    name = table.column_names[column]
    match random.randrange(12):
        case 0:
            return table.rename_columns([f"{each}_" if each == name else each for each in table.column_names]), f"no {name}"
        case 1:
            value = random.choice(["a", 1, 1.5, True, [1], ["a"], [[0.5]], {"type": 1}])
            return table.set_column(column, name, pa.array([value] * table.num_rows)), f"{name} has the type of {value!r}"
        case 2:
            return pa.concat_tables([table.slice(0, row), table.slice(row + 1)]), f"no row {row}"
        case 3:
            return pa.concat_tables([table, table.slice(row, 1)]), f"row {row} twice"
    return damage_value(random, table)


def damage(random: Random, directory: Path) -> str:
    tables = sorted(directory.rglob("part-*.parquet"))
    path = random.choice(tables) if tables and random.random() < 0.7 else next(directory.glob("metadata/part-*"))
    content, choice = path.read_bytes(), random.random()
    if choice < 0.03:
        path.unlink()
        change = "deleted"
    elif choice < 0.1:
        position = random.randrange(len(content))
        ending = random.choice([b"", random.randbytes(1) + content[position + 1:]])
        path.write_bytes(content[:position] + ending)
        change = f"{'changed' if ending else 'truncated'} at byte {position}"
    elif path in tables:
        table, change = damage_table(random, pq.ParquetFile(path).read())
        pq.write_table(table, path)
    else:
        text, change = damage_json(random, content.decode())
        path.write_text(text)
    return f"{path.parent.name}: {change}"


def use(kind: Any, directory: Path, name: str) -> str:
    step = "load"
    try:
        model = kind.load(str(directory))
        step = "transform"
        model.transform(STAGES[name].input()).collect()
        step = "attributes"
        for attribute in properties(model, "params", "summary"):
            getattr(model, attribute)
    except PySparkException as error:
        assert "internal error" not in str(error).lower() and "StatusCode." not in str(error), error
        assert step != "load" or directory.name in str(error), f"the error does not name the model: {error}"
        return step
    return "result"


def fuzz(seed: int, rounds: int) -> collections.Counter[str]:
    """Return the number of rounds that ended at each step."""
    random, outcomes, faults = Random(seed), collections.Counter[str](), []
    # The client itself reads the metadata of a pipeline.
    models = [(version, name) for version, names in SAVED_BY.items() for name in names if not name.startswith("Pipeline")]
    for number in range(rounds):
        version, name = random.choice(models)
        source = unpacked(version)
        directory = Path(temporary(f"damaged-{seed}-{number}"))
        shutil.copytree(source / name, directory, ignore=shutil.ignore_patterns("*.crc"))
        description = f"fuzz {seed}.{number}: {source.name}/{name}/{damage(random, directory)}"
        print(description, file=sys.stderr, flush=True)
        faulthandler.dump_traceback_later(ROUND_SECONDS, exit=True)
        try:
            outcomes[use(model_class(source, name), directory, name)] += 1
        except Exception as error:
            faults.append(f"{description}: {error!r:.300}")
        faulthandler.cancel_dump_traceback_later()
        shutil.rmtree(directory)
    assert not faults, "\n".join(faults)
    # The exceptions of a server that has crashed are not clean errors.
    assert session().range(3).count() == 3
    assert outcomes["load"] and outcomes["result"], outcomes
    return outcomes


if __name__ == "__main__":
    print(dict(fuzz(*map(int, sys.argv[1:]))))
