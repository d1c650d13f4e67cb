"""Keeps the RDDs that later batches need, and stores them with each batch if the context resumes.

The names of the stored sets are a stored format: `context` has the summary and the values, `PART` the state of updateStateByKey,
and `PART@TIME` an RDD of a window. PART is a hash of the part's description, and its position among equal ones in the first run.
"""
from __future__ import annotations

import collections
import dataclasses
import hashlib
import json
import linecache
from collections.abc import Callable
from typing import Any

from _millrace.spark.rdd import blocks
from _millrace.spark.rdd.api import RDD
from _millrace.spark.rdd.datasets import Blocks, Computed, Dataset, Mapped, Stage, Values, fetch
from _millrace.spark.rdd.engine import BlockSet, Command
from _millrace.spark.rdd.sites import Site
from _millrace.spark.streaming import stored

VERSION = 1
SUMMARY = "context"
BUCKET_BYTES = 64 << 10
BUCKETS_MAX = 256


def digest(text: str) -> str:
    return hashlib.sha256(text.encode(errors="replace")).hexdigest()[:8]


@dataclasses.dataclass(eq=False)
class Part:
    """A node or a model that has state."""

    name: str
    # The digest of the line that has defined it.
    line: str


class Kept(Computed):
    """An RDD in the encoding of stored.py."""

    is_local = True

    def __init__(self, source: Dataset, store: Store) -> None:
        super().__init__(source)
        self.store, self.byte_count = store, 0

    def reader(self) -> Command:
        return self.store.reader()

    def did_compute(self, stage: Stage) -> None:
        self.store.add_classes(stage.classes)
        self.byte_count = stage.byte_count


class Store:
    def __init__(self, context: Any, is_durable: bool) -> None:
        self.context, self.engine, self.is_durable = context, context._engine, is_durable
        listed = context._session.conf.get(stored.PACKAGES_SETTING, None) or ""
        self.packages = tuple(listed.replace(",", " ").split())
        self.layout: list[str] = []
        self.parts: list[Part] = []
        self.classes: dict[str, type] = {}
        self.read_command: Command | None = None
        self.values: dict[Part, tuple[Callable[[], Any], Callable[[Any], None]]] = {}
        # The RDDs that are stored, by name.
        self.saved: dict[str, Dataset] = {}
        self.summary = b""

    def add_part(self, description: str, site: Site | None) -> Part:
        """Register a part of the program that has state."""
        line = linecache.getline(site.file, site.line).strip() if site else ""
        self.parts.append(Part(f"{digest(description)}.{self.layout.count(description)}", digest(line)))
        self.layout.append(description)
        return self.parts[-1]

    def rename_parts(self, earlier: dict[str, str]) -> None:
        """Parts with equal descriptions find their stored names by their lines of source code, and otherwise by elimination."""
        unused, unnamed = dict(earlier), []
        for part in self.parts:
            if name := next((name for name, line in unused.items() if (name[:8], line) == (part.name[:8], part.line)), None):
                part.name, _ = name, unused.pop(name)
            else:
                unnamed.append(part)
        for part in unnamed:
            if len({line for name, line in unused.items() if name[:8] == part.name[:8]}) > 1:
                description = self.layout[self.parts.index(part)]
                raise ValueError(f"[AMBIGUOUS_CHECKPOINT] the lines of several '{description}' operations "
                                 "have changed, so their states cannot be told apart; edit one of these lines in each upgrade")
            part.name = next((name for name in unused if name[:8] == part.name[:8]), part.name)
            unused.pop(part.name, None)

    def add_classes(self, names: set[str]) -> None:
        for name in names - self.classes.keys():
            self.classes[name], self.read_command = stored.resolve(name), None

    def reader(self) -> Command:
        self.read_command = self.read_command or Command(self.engine, [(stored.read, self.packages, self.classes)])
        return self.read_command

    def keep(self, rdd: RDD, like: RDD | None = None) -> RDD:
        """Return an RDD that is computed once. `like` is an earlier version of the same keyed state."""
        source, dataset = rdd._dataset, None
        if isinstance(source, Kept if self.is_durable else Computed):
            return rdd
        if self.is_durable:
            size = like._dataset.byte_count // max(like._dataset.count, 1) if like and isinstance(like._dataset, Kept) else 0
            buckets = min(1 << (size // (2 * BUCKET_BYTES)).bit_length(), BUCKETS_MAX)
            dataset = Kept(Mapped(source, self.engine.constant(stored.write, self.packages, buckets)), self)
        result = object.__new__(type(rdd))
        vars(result).update(vars(rdd))
        result._input = result._sealed = dataset or Computed(Mapped(source, self.engine.constant(blocks.write_elements)))
        result._steps = ()
        return result

    def save(self, run_id: str, rdds: dict[str, RDD], zero: int) -> None:
        """Compute the RDDs, and give the server the changes for the commit of the batch."""
        datasets: dict[str, Any] = {name: rdd._dataset for name, rdd in rdds.items()}
        sets = {name: dataset.materialize() for name, dataset in datasets.items() if self.saved.get(name) is not dataset}
        changes = {name: 0 for name in self.saved.keys() - datasets.keys()}
        self.saved = datasets
        if not self.is_durable or not self.layout:
            return
        names: set[str] = set()
        values = stored.dump(self.packages, names, [{part.name: save() for part, (save, _) in self.values.items()}])
        self.add_classes(names)
        header = json.dumps({"version": VERSION, "zero": zero, "classes": sorted(self.classes),
                             "parts": {part.name: part.line for part in self.parts}}).encode()
        if header + values != self.summary:
            sets[SUMMARY], self.summary = self.engine.upload([(0, header), (0, values)], 1), header + values
        changes.update({name: each.number for name, each in sets.items()})
        self.engine.call("keep", {"run": run_id, "keep": changes})

    def restore(self, run_id: str) -> tuple[int | None, dict[str, dict[str, RDD]]]:
        """Return the time before the first batch of the first run, and each part's RDDs by the rest of their names."""
        found: dict[str, dict[str, RDD]] = collections.defaultdict(dict)
        sets = {name: (BlockSet(self.engine, number), count, size)
                for name, (number, count, size) in self.engine.call("restored", {"run": run_id})["restored"].items()}
        if SUMMARY not in sets:
            return None, found
        raw = Mapped(Blocks(self.engine, sets.pop(SUMMARY)[0], [0]), self.engine.constant(blocks.write_blocks))
        header, values = (block for _, block in fetch(raw, [0]))
        if (summary := json.loads(header))["version"] != VERSION:
            raise ValueError(f"the checkpoint has state of format {summary['version']}, but this version of Millrace reads "
                             f"format {VERSION}; run the version that wrote it")
        self.add_classes(set(summary["classes"]))
        self.rename_parts(summary["parts"])
        loaded = stored.StateUnpickler(values, self.packages, self.classes).load()[0]
        for part, (_, load) in self.values.items():
            if part.name in loaded:
                load(loaded[part.name])
        for name, (blockset, count, size) in sets.items():
            dataset = self.saved[name] = Kept(Values(self.engine, [()] * count), self)
            dataset.stored, dataset.source, dataset.byte_count = blockset, None, size
            # It has no partitioner, because this run can have other partitions and another Python, with other hashes.
            found[name.partition("@")[0]][name.partition("@")[2]] = RDD(self.context, dataset)
        return summary["zero"], found
