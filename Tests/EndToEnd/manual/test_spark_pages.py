"""The PySpark tutorial and the examples of the reference pages, run as written."""
import os
import re

import pytest
from harness import ROOT
from harness.markdown import code_blocks

PYTHON = ROOT / ".venv/spark/bin/python"
END_OF_BLOCK = "end of block"


def blocks(page):
    return code_blocks((ROOT / "docs/pyspark" / page).read_text())


@pytest.mark.core
def test_tutorial(millrace, directory, run):
    """Each text block is part of the output of the commands before it. Rows of a topic have no fixed order."""
    commands, shown = [], {}
    # test_readme.py runs the last section.
    page, _ = (ROOT / "docs/start/tutorial.md").read_text().split("\n## Kill a node")
    for label, code in code_blocks(page):
        if label == "python":
            (directory / code.splitlines()[0].removeprefix("# ")).write_text(code)
        elif label == "sh":
            commands.append(code.replace("/tmp/shop", str(directory / "cluster")))
        else:
            shown[len(commands) - 1] = code
    result = run("bash", "-ec", f"echo {END_OF_BLOCK}\n".join(commands), cwd=directory, timeout=300,
                 env={"PATH": f"{millrace.parent}:{PYTHON.parent}:{os.environ['PATH']}", "PYSPARK_PYTHON": str(PYTHON)})
    outputs = result.stdout.split(f"{END_OF_BLOCK}\n")
    assert len(shown) == 4
    for index, text in shown.items():
        if text.startswith("+"):
            assert text in outputs[index]
        else:
            assert sorted(re.findall(r"(?m)^2026-03-02 .*", outputs[index])) == text.splitlines()


@pytest.mark.slow
def test_rdd_and_dstream_pages(millrace, cluster, directory, run):
    node = cluster()
    (directory / "lines.txt").write_text("to be or  not to\n")
    run(millrace, "produce", "lines", directory / "lines.txt", "-b", node.bootstrap)
    (_, dstreams), (_, rdds), (_, shown) = blocks("dstreams.md")
    (directory / "app.py").write_text(rdds + dstreams.replace("ssc.awaitTermination()", "ssc.stop(stopGraceFully=True)"))
    output = run(millrace, "spark", "submit", "-b", node.bootstrap, "--python", PYTHON, "app.py", cwd=directory).stdout
    assert output.startswith(shown)
    assert set(re.findall(r"(?m)^\(.*", output)) == {"('to', 2)", "('be', 1)", "('or', 1)", "('not', 1)"}


@pytest.mark.core
def test_learning_page(millrace, cluster, directory, run):
    page = blocks("learning.md")
    (directory / "app.py").write_text("".join(code for label, code in page if label == "python"))
    output = run(millrace, "spark", "submit", "-b", cluster().bootstrap, "--python", PYTHON, "app.py", cwd=directory).stdout
    assert [code in output for label, code in page if label == "text"] == [True, True, True], output


@pytest.mark.slow
@pytest.mark.parametrize("page, count, shown", [
    ("starting.md", 1, ["|Oslo|         42|"]),
    ("dataframes.md", 1, ["|Oslo|"]),
    ("python-functions.md", 3, ["example.org|", "|     9|    81|"]),
    ("differences.md", 1, ["|  0|    4|\n|  1|    3|"]),
])
def test_examples_without_a_cluster(millrace, directory, run, page, count, shown):
    programs = [code for label, code in blocks(page) if label == "python"]
    (directory / "app.py").write_text("".join(programs[:count]))
    output = run(millrace, "spark", "submit", "--python", PYTHON, "app.py", cwd=directory).stdout
    assert all(text in output for text in shown), output


@pytest.mark.slow
def test_streaming_page(millrace, cluster, directory, run):
    node = cluster()
    (directory / "orders.txt").write_text("apple\npear\n")
    run(millrace, "produce", "orders", directory / "orders.txt", "-b", node.bootstrap)
    (directory / "app.py").write_text(blocks("streaming.md")[0][1] + """
print([row.value.decode() for row in spark.read.format("kafka").option("subscribe", "counts").load().collect()])
""")
    assert run(millrace, "spark", "submit", "-b", node.bootstrap, "--python", PYTHON, "app.py", cwd=directory).stdout == "['2']\n"
