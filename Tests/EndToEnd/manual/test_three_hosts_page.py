"""The PostgreSQL job of the three-host tutorial, on a local cluster. hosts/three_hosts_tutorial.py runs the other blocks."""
import json

from harness import ROOT
from harness.markdown import code_blocks
from harness.postgres_server import PostgresServer

from manual.page_shell import PageShell

PYTHON = ROOT / ".venv/spark/bin/python"


def test_sales_reach_postgresql(millrace, directory):
    page = (ROOT / "docs/start/three-hosts.md").read_text()
    program, submit, count = (code for label, code in code_blocks(page) if label.endswith(" postgres"))
    sales = [{"id": number, "city": "Oslo", "total": 10 * number} for number in (1, 2, 3)]
    (directory / "sales").write_text("".join(f"{json.dumps(sale)}\n" for sale in sales))

    with PostgresServer(password="tutorial-password", tls=True) as server:
        shell = PageShell(directory, server, [millrace, PYTHON], "archive")
        shell.environment["PYSPARK_PYTHON"] = str(PYTHON)
        shell.run("""psql postgres -c "CREATE USER loader PASSWORD '$PGPASSWORD'" -c 'CREATE DATABASE shop OWNER loader'""")
        (directory / "password.txt").write_text(f"{server.password}\n")
        program = program.replace("db.example.com", f"127.0.0.1:{server.port}")
        (directory / "archive.py").write_text(program.replace("verify-full", f"verify-full&sslrootcert={server.certificate}"))
        try:
            shell.run('millrace local up --dir cluster --secure --workers 1\neval "$(millrace local env --dir cluster)"')
            shell.run("millrace topic create sales\nmillrace produce sales sales")
            # A local worker reads cluster/secrets itself.
            shell.run(submit.replace("millrace cluster deploy cluster --user admin\n", ""))
            shell.wait_for(count.replace("db.example.com", "127.0.0.1 -At"), "3|3|60\n")
        finally:
            shell.attempt("millrace local down --dir cluster")
