"""`.ci/lint` on a scratch tree."""
import subprocess

from source_tree import ROOT

FAULTY_FILES = {
    "Sources/New.swift": "let  spaced=1\n",
    "Tests/unused.py": "import os\n",
    "deploy/unquoted": "#!/bin/sh\nrm $1\n",
    "deploy/untyped": "#!/usr/bin/env python3\ndef double(x):\n    return 2 * x\n",
}


def lint(root, files, exempt):
    for path, text in {**files, ".ci/lint-exempt.txt": "\n".join(exempt)}.items():
        (root / path).parent.mkdir(parents=True, exist_ok=True)
        (root / path).write_text(text)
    return subprocess.run([ROOT / ".ci/lint", root], capture_output=True, text=True, timeout=120)


def test_each_tool_rejects_a_fault_in_a_new_file(tmp_path):
    result = lint(tmp_path, FAULTY_FILES, exempt=[])
    assert result.returncode == 1
    for tool in ["swift format", "ruff", "shellcheck", "mypy"]:
        assert f"lint: {tool} failed" in result.stdout


def test_exempt_files_and_untyped_tests_pass(tmp_path):
    result = lint(tmp_path, {**FAULTY_FILES, "Tests/untyped.py": "def double(x):\n    return 2 * x\n"}, exempt=FAULTY_FILES)
    assert result.returncode == 0, result


def test_an_exemption_for_a_deleted_file_is_rejected(tmp_path):
    result = lint(tmp_path, {}, exempt=["deleted.py"])
    assert result.returncode == 1 and "deleted.py does not exist" in result.stderr
