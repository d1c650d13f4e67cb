"""The lakehouse tutorial, run as written. A command that is followed by its output is repeated until the job has caught up."""
import argparse
import os
import subprocess
import sys
from functools import partial
from pathlib import Path

from harness import ROOT
from harness.markdown import code_blocks
from harness.postgres_server import PostgresServer, program
from harness.waiting import wait_for_value

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", type=Path, required=True)
parser.add_argument("--dir", type=Path, required=True)
options = parser.parse_args()

with PostgresServer(password="superuser", settings={"wal_level": "logical", "fsync": "off"}) as server:
    page = (ROOT / "docs/connectors/lakehouse-tutorial.md").read_text()
    blocks = code_blocks(page.replace("5432", str(server.port)).replace("/tmp/lakehouse", str(options.dir / "lakehouse")))
    path = [*(str(Path(each).parent) for each in (options.millrace, sys.executable, program("psql"))), os.environ["PATH"]]
    environment = {**os.environ, "PATH": ":".join(path), "PGHOST": "127.0.0.1", "PGPORT": str(server.port),
                   "PGUSER": server.USER, "PGPASSWORD": server.password}
    (options.dir / "variables").touch()

    def shell(code):
        return subprocess.run(["bash", "-ec", f". ./variables\n{code}export -p > variables"], cwd=options.dir, env=environment,
                              capture_output=True, text=True, timeout=120, check=False)

    assert [label for label, _ in blocks].count("text") == 3
    for (label, code), (next_label, shown) in zip(blocks, [*blocks[1:], ("", "")], strict=True):
        if label in ("sql", "python"):
            (options.dir / code.split()[1]).write_text(code)
        elif next_label == "text":
            wait_for_value(shown, partial(shell, code), lambda result, shown=shown: result.stdout.endswith(shown), interval=0.5,
                           details=lambda: shell("millrace job logs shop\n").stdout)
        elif label == "sh":
            result = shell(code)
            assert result.returncode == 0 and "ERROR" not in result.stderr, result
print("lakehouse_tutorial: ok")
