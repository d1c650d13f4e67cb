"""Reads Tests/areas.toml."""
import re
import tomllib
from collections.abc import Iterable
from dataclasses import dataclass, field

from .tasks import ROOT


@dataclass(frozen=True)
class Area:
    name: str
    paths: list[str]
    swift: list[str] = field(default_factory=list)

    def contains(self, path: str) -> bool:
        return path.startswith((*self.paths, f"Tests/EndToEnd/{self.name}/", *(f"Tests/{target}/" for target in self.swift)))


@dataclass(frozen=True)
class SwiftRules:
    core: list[str] = field(default_factory=list)
    area: list[str] = field(default_factory=list)
    large: list[str] = field(default_factory=list)
    tools: list[str] = field(default_factory=list)
    programs: list[str] = field(default_factory=list)


_table = tomllib.loads((ROOT / "Tests/areas.toml").read_text())
ALWAYS: list[str] = _table["always"]
AREAS = {name: Area(name, **entry) for name, entry in _table["areas"].items()}
SWIFT_TARGETS = {target: SwiftRules(**_table["swift"].get(target, {})) for area in AREAS.values() for target in area.swift}
PACKAGE_TESTS = "Tests/Python"


def owner_of(task: str) -> str:
    """The directory or the Swift target that a task's name starts with."""
    return re.split(r"[./\[]", task)[0]


def area_of(task: str) -> str:
    if task == PACKAGE_TESTS:
        return "spark"
    owner = owner_of(task)
    return next((area.name for area in AREAS.values() if owner in area.swift), owner)


def areas_with(paths: Iterable[str]) -> set[str]:
    return {area.name for path in paths for area in AREAS.values() if area.contains(path)}
