"""The README's commands, as the steps of `make test-fresh`."""
import re
import runpy
import shlex
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True)
class Step:
    script: str
    minutes: int
    # Text that the output must contain.
    expected: tuple[str, ...] = ()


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

    return {
        "prerequisites": Step(prerequisites, 15),
        "demo": Step(demo, 120),
        "test": Step(f"{test} F={shlex.quote(test_filter)}" if test_filter else test, 240),
        "package": Step(package, 120),
        "pyspark": Step(install_wheel + save_and_run(pyspark) + save_and_run(job), 10,
                        ("JFK|    2", '{"origin":"EWR","delay":50.0}', '{"origin":"JFK","delay":39.0}')),
        "sql": Step(install_wheel + sql_commands, 10, ("JFK           2", '{"origin":"JFK","delay":75}')),
    }
