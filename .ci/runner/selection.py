"""Chooses the tests of a run."""
from dataclasses import dataclass, field

from .areas import AREAS, area_of
from .catalog import Group


@dataclass
class Selection:
    tiers: set[str]
    areas: set[str] = field(default_factory=lambda: set(AREAS))
    # Whether the core of the other areas runs too.
    has_whole_core: bool = False
    text: str = ""
    # Names of tasks that do not run, because they have a result already.
    omitted: set[str] = field(default_factory=set)

    @property
    def has_whole_tiers(self) -> bool:
        return self.areas == set(AREAS) and not self.text and not self.omitted

    def apply(self, groups: list[Group]) -> list[Group]:
        return [group for group in groups if group.tier in self.tiers and group.matches(self.text)
                and (area_of(group.name) in self.areas or self.has_whole_core and group.tier == "core")]
