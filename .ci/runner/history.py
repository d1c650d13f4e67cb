"""What `make check` has covered. It is a tracked file, so CI selects the same tests as a local run of the same commit."""
import json
import subprocess
from dataclasses import asdict, dataclass

from .areas import ALWAYS, AREAS, area_of, areas_with
from .tasks import ROOT, Cost

PATH = ROOT / "Tests/checked.json"
SLICES = 12
# The recorded CPU seconds that `.ci/run` spends on changed areas.
CI_SECONDS = 500


def git(*arguments: str) -> str | None:
    result = subprocess.run(["git", "-C", ROOT, *arguments], capture_output=True, text=True, check=False)
    return None if result.returncode else result.stdout


def changed_areas(commit: str) -> set[str]:
    """The areas that differ from a commit, also by uncommitted changes. All of them if the clone lacks the commit."""
    changed = git("diff", "--name-only", "--no-renames", "-z", commit, "--")
    if changed is None:
        return set(AREAS)
    untracked = git("ls-files", "--others", "--exclude-standard", "-z") or ""
    return areas_with((changed + untracked).split("\0"))


@dataclass(frozen=True)
class History:
    # The commit of the last `make check`, and that of the one before. CI tests the changes since `base`.
    checked: str
    base: str
    next_slice: int
    # The areas that CI has run, least recently first.
    run_in_ci: list[str]

    @classmethod
    def read(cls) -> "History":
        return cls(**json.loads(PATH.read_text()))

    def write(self) -> None:
        PATH.write_text(json.dumps(asdict(self), indent=2) + "\n")

    def areas_for_ci(self, changed: set[str], costs: dict[str, Cost]) -> list[str]:
        """The changed areas whose recorded costs fit into CI's time. `make check` runs all of them."""
        chosen, left = [], float(CI_SECONDS)
        for area in [*sorted(changed - set(self.run_in_ci)), *(area for area in self.run_in_ci if area in changed)]:
            cpu = sum(cost.cpu for name, cost in costs.items()
                      if cost.tier == "area" and area_of(name) == area and name not in ALWAYS)
            if 0 < cpu <= left:
                chosen.append(area)
                left -= cpu
        return chosen

    def advanced(self, head: str, ci_areas: list[str]) -> "History":
        """The history after `make check` has passed at `head`."""
        return History(checked=head, base=self.base if head == self.checked else self.checked,
                       next_slice=self.next_slice % SLICES + 1,
                       run_in_ci=[area for area in self.run_in_ci if area not in ci_areas] + ci_areas)
