"""The README's commands, as the steps of `make test-fresh`."""
import re
import runpy
import shlex
from dataclasses import dataclass
from pathlib import Path

# A user's installation from Git. In a new system, the first try stops and prints the packages that it needs.
INSTALL_FROM_GIT = """
apt-get install -y git python3-venv
requirement="millrace[spark] @ git+file://localhost$PWD"
cd /tmp
python3 -m venv venv
. venv/bin/activate

if ! pip install "$requirement" >first-try.txt 2>&1; then
    cat first-try.txt
    apt-get install -y $(sed -n 's/.*sudo apt-get install //p' first-try.txt)
    pip install -v "$requirement"
fi
"""


@dataclass(frozen=True)
class Step:
    script: str
    minutes: int
    # Text that the output must contain.
    expected: tuple[str, ...] = ()
    is_default: bool = True


def steps(checkout: Path, test_filter: str) -> dict[str, Step]:
    """The steps by name, in the README's order. Blocks that build or install have the label `bash`."""
    code_blocks = runpy.run_path(str(checkout / "Tests/EndToEnd/harness/markdown.py"))["code_blocks"]
    introduction, *sections = (checkout / "README.md").read_text(encoding="utf-8").split("\n## ")
    [pyspark], [job], [sql] = ([text for text in sections if text.startswith(f"Quick start: {title}")]
                               for title in ("PySpark", "a job on a cluster", "streaming SQL"))
    prerequisites, targets = (code for _, code in code_blocks(introduction))
    demo, test = (line.partition("#")[0].strip() for line in targets.splitlines())
    package, install_wheel = code_blocks(pyspark)[0][1].split("\n", 1)
    [(_, sql_commands)] = code_blocks(sql)

    def save_and_run(section: str) -> str:
        [name] = re.findall(r"Save this as `(.+?)`", section)
        code = dict(code_blocks(section))
        return f"cat >{name} <<'END'\n{code['python']}END\n{code['sh']}"

    quick_starts = save_and_run(pyspark) + save_and_run(job)
    results = ("JFK|    2", '{"origin":"EWR","delay":50.0}', '{"origin":"JFK","delay":39.0}')

    return {
        "prerequisites": Step(prerequisites, 15),
        "demo": Step(demo, 120),
        "test": Step(f"{test} F={shlex.quote(test_filter)}" if test_filter else test, 240),
        "package": Step(package, 120),
        "pyspark": Step(install_wheel + quick_starts, 10, results),
        "sql": Step(install_wheel + sql_commands, 10, ("JFK           2", '{"origin":"JFK","delay":75}')),
        # It needs a system of its own, because the other steps install the packages that it must ask for.
        "git": Step(INSTALL_FROM_GIT + quick_starts, 120, results, is_default=False),
    }
