"""`make test-fresh` runs rarely, so this checks that it still finds the README's commands."""
import subprocess

from source_tree import ROOT


def test_readme_has_the_steps_of_test_fresh(monkeypatch):
    monkeypatch.syspath_prepend(ROOT / ".ci")
    from fresh.readme import steps

    scripts = {name: step.script for name, step in steps(ROOT, "a b").items()}
    assert [scripts[name] for name in ("demo", "test", "package")] == ["make demo", "make test F='a b'", "make package"]
    assert "apt-get install" in scripts["prerequisites"]
    for name in ("pyspark", "sql", "git"):
        assert scripts[name].index("pip install") < scripts[name].index("millrace job submit")
        subprocess.run(["bash", "-n", "-c", scripts[name]], check=True)
