"""The lakehouse tutorial, run as written. A command that is followed by its output is repeated until the job has caught up."""
import argparse
import sys
from pathlib import Path

from harness import ROOT
from harness.markdown import code_blocks
from harness.postgres_server import PostgresServer
from page_shell import PageShell

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", type=Path, required=True)
parser.add_argument("--dir", type=Path, required=True)
options = parser.parse_args()

with PostgresServer(password="superuser", settings={"wal_level": "logical", "fsync": "off"}) as server:
    page = (ROOT / "Examples/Lakehouse/README.md").read_text()
    blocks = code_blocks(page.replace("5432", str(server.port)).replace("/tmp/lakehouse", str(options.dir / "lakehouse")))
    shell = PageShell(options.dir, server, [options.millrace, sys.executable], "shop")
    assert [label for label, _ in blocks].count("text") == 3
    for (label, code), (next_label, shown) in zip(blocks, [*blocks[1:], ("", "")], strict=True):
        if label in ("sql", "python"):
            (options.dir / code.split()[1]).write_text(code)
        elif next_label == "text":
            shell.wait_for(code, shown)
        elif label == "sh":
            shell.run(code)
print("lakehouse_tutorial: ok")
