"""`make release-check`, in a small repository whose make targets only record their calls."""
import shutil
import subprocess

import pytest
from source_tree import ROOT

MAKEFILE = """
test test-slow soak test-fresh:
\t@echo $@ $(AREA) $(F) $(STEPS) >> .build/calls
\t@[ ! -e .build/$@-$(AREA) ] || . .build/$@-$(AREA)
"""


class Clone:
    def __init__(self, root):
        self.root = root
        shutil.copytree(ROOT / ".ci", root / ".ci")
        subprocess.run(["git", "init", "-q", root], check=True)

        self.write("Tests/areas.toml", (ROOT / "Tests/areas.toml").read_text())
        self.write(".gitignore", ".build\n__pycache__\n")
        self.write("Makefile", MAKEFILE)
        self.first = self.commit("CHANGELOG.md", "## 1.0.0\n")

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def commit(self, name, text):
        self.write(name, text)
        script = "git add . && git -c user.name=test -c user.email=test@example.com commit -qm change && git rev-parse HEAD"
        return subprocess.check_output(["sh", "-c", script], cwd=self.root, text=True)[:8]

    def check(self, *options):
        self.write(".build/calls", "")
        command = ["sh", "-c", 'export CHECK=$$ F=narrow; exec .ci/release-check "$@"', "sh", *options]
        self.result = subprocess.run(command, cwd=self.root, capture_output=True, text=True, timeout=120)
        return (self.root / ".build/calls").read_text().splitlines()


@pytest.fixture
def clone(tmp_path):
    return Clone(tmp_path)


@pytest.mark.parametrize("fault", ["exit 1", "kill $CHECK; exec sleep 600"])
def test_it_continues_after_a_failure_or_an_interruption(clone, fault):
    clone.write(".build/test-conformance", fault)
    assert clone.check() == ["test broker", "test conformance"]
    assert clone.result.returncode == 1
    assert "conformance       not passed" in clone.result.stdout

    clone.write(".build/test-conformance", "")
    calls = clone.check()
    assert calls[0] == "test conformance"
    assert calls[-4:] == ["test-slow stores", "soak", "test-fresh", "test-fresh git"]
    assert clone.result.returncode == 0


def test_committed_results_outlast_the_build_directory(clone):
    assert clone.check("--only", "broker,slow-sql") == ["test broker", "test-slow sql"]
    assert "Commit Tests/release-check.json" in clone.result.stdout

    clone.commit("notes.txt", "")
    subprocess.run(["git", "clean", "-qfdx"], cwd=clone.root, check=True)

    assert clone.check("--only", "broker,slow-sql") == []
    assert "Commit " not in clone.result.stdout
    assert clone.check("--only", "broker,soak") == ["soak"]


def test_a_fix_repeats_its_areas_and_a_new_version_everything(clone):
    everything = clone.check()
    fix = clone.commit("Sources/Registry/fix.txt", "")

    assert clone.check("--again", "soak") == ["test registry", "soak"]
    assert f"\nregistry          passed on {fix}\nschemas           passed on {clone.first}\n" in clone.result.stdout

    clone.commit("CHANGELOG.md", "## 1.1.0\n## 1.0.0\n")
    assert clone.check() == everything


def test_no_part_passes_with_uncommitted_changes(clone):
    clone.write(".build/test-broker", "touch edited")
    assert clone.check() == ["test broker"]
    assert clone.check() == []
    assert "edited" in clone.result.stderr

    (clone.root / "edited").unlink()
    assert clone.check() == ["test broker"]
