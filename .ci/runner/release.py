"""The parts of `make release-check`, and the commits on which they have passed."""
import json
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from .areas import AREAS

# A tracked file, so that another clone can continue a check.
RESULTS = "Tests/release-check.json"


@dataclass(frozen=True)
class Part:
    name: str
    # The arguments of make.
    arguments: list[str]
    # A change in this area makes the part due again.
    area: str | None = None


PARTS = [
    *(Part(area, ["test", "RELEASE=1", f"AREA={area}"], area) for area in sorted(AREAS)),
    *(Part(f"slow-{area}", ["test-slow", f"AREA={area}"]) for area in sorted(AREAS)),
    Part("soak", ["soak", "MINUTES=60"]),
    Part("fresh", ["test-fresh"]),
    Part("git", ["test-fresh", "STEPS=git", "COLD=1", "DIR=/var/tmp/millrace-git"]),
]


class Progress:
    """Stores each result at once, so that an interrupted check loses only its current part."""

    def __init__(self, path: Path, version: str, changed_since: Callable[[str], set[str]]) -> None:
        self.path = path
        self.version = version
        self.changed_since = changed_since

        versions: dict[str, dict[str, str]] = json.loads(path.read_text()) if path.exists() else {}
        self.commits = versions.get(version, {})

    def save(self) -> None:
        temporary = self.path.with_suffix(".json.new")
        temporary.write_text(json.dumps({self.version: self.commits}, indent=2, sort_keys=True) + "\n")
        temporary.replace(self.path)

    def forget(self, names: set[str]) -> None:
        self.commits = {name: commit for name, commit in self.commits.items() if name not in names}
        self.save()

    def is_due(self, part: Part) -> bool:
        return part.name not in self.commits or part.area in self.changed_since(self.commits[part.name])

    def run(self, parts: list[Part], commit: str, passes: Callable[[Part], bool]) -> None:
        """A failure ends the run, because the next part would delete its logs."""
        for part in filter(self.is_due, parts):
            self.forget({part.name})
            if not passes(part):
                return

            self.commits[part.name] = commit
            self.save()

    def describe(self, part: Part) -> str:
        if part.name not in self.commits:
            return "not passed"
        return f"passed on {self.commits[part.name][:8]}" + ", and has changed since" * self.is_due(part)
