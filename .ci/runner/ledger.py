"""The results of a release check so far. It stores each one at once, so an interruption loses only the running tests."""
import json
import os
import shutil
from dataclasses import asdict, dataclass
from pathlib import Path

# Names the ledger's directory to the runs that `.ci/release-check` starts.
VARIABLE = "MILLRACE_LEDGER"


@dataclass(frozen=True)
class Entry:
    # A test's tier, or "part" for a whole make target.
    tier: str
    passed: bool


class Ledger:
    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.path = directory / "results.json"

    @classmethod
    def of_environment(cls) -> "Ledger | None":
        """The tests do not inherit the variable."""
        return cls(Path(name)) if (name := os.environ.pop(VARIABLE, None)) else None

    @property
    def entries(self) -> dict[str, Entry]:
        stored = json.loads(self.path.read_text()) if self.path.exists() else {}
        return {name: Entry(**entry) for name, entry in stored.items()}

    def add(self, name: str, entry: Entry, log: Path | None = None) -> None:
        """The log of a failure is copied, because the next run deletes it."""
        self.save(self.entries | {name: entry})
        if log and not entry.passed:
            shutil.copy(log, self.directory)

    def save(self, entries: dict[str, Entry]) -> None:
        self.directory.mkdir(parents=True, exist_ok=True)
        temporary = self.path.with_suffix(".new")
        temporary.write_text(json.dumps({name: asdict(entry) for name, entry in entries.items()}, indent=1))
        temporary.replace(self.path)
