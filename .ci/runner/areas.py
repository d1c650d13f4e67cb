"""Reads Tests/areas.toml."""
import re
import tomllib
from dataclasses import dataclass, field

from .tasks import ROOT


@dataclass(frozen=True)
class SwiftRules:
    core: list[str] = field(default_factory=list)
    area: list[str] = field(default_factory=list)
    tools: list[str] = field(default_factory=list)
    programs: list[str] = field(default_factory=list)


_table = tomllib.loads((ROOT / "Tests/areas.toml").read_text())
# The Swift test targets of each area.
AREAS: dict[str, list[str]] = _table["areas"]
SWIFT_TARGETS = {target: SwiftRules(**_table["swift"].get(target, {})) for targets in AREAS.values() for target in targets}
PACKAGE_TESTS = "Tests/Python"


def owner_of(task: str) -> str:
    """The directory or the Swift target that a task's name starts with."""
    return re.split(r"[./\[]", task)[0]


def area_of(task: str) -> str:
    if task == PACKAGE_TESTS:
        return "spark"
    owner = owner_of(task)
    return next((area for area, targets in AREAS.items() if owner in targets), owner)
