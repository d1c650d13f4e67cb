"""The package starts from an archive in memory, whatever the user's files and directories are."""
import ast
import os
import re
import socket
import struct
import subprocess
import sys

from launching import PACKAGE, ROOT, integers, results, run

from _millrace.__main__ import ROLES

CALL = b"C" + struct.pack("<II", 0, 1) + integers(1)
FAILING = {"spark/syntax.py": "def main(arguments):\n    return 1 / len(arguments)\n"}


def test_the_launcher_and_the_entry_point_have_the_same_roles():
    swift = (PACKAGE.parents[1] / "SQL/SQLPython/PythonLauncher.swift").read_text()
    assert set(re.search(r"enum Role: String \{\s+case (.*)", swift)[1].split(", ")) == set(ROLES)


def test_every_file_has_the_syntax_of_python_3_9_and_initializers_import_nothing():
    for path in PACKAGE.rglob("*.py"):
        tree = ast.parse(path.read_text(), path, feature_version=(3, 9))
        assert (path.parent / "__init__.py").exists(), path
        assert path.name != "__init__.py" or len(tree.body) == 1, path


def test_a_process_imports_only_its_role_and_writes_no_file(worker, tmp_path):
    (tmp_path / "udf.py").write_text(
        "import os, sys\n"
        "def check(n: int) -> int:\n"
        "    assert not [name for name in sys.modules if 'spark' in name or name in ('numpy', 'pandas')]\n"
        "    assert 'memfd' not in ' '.join(os.path.realpath(f'/proc/self/fd/{n}') for n in os.listdir('/proc/self/fd'))\n"
        "    return n + 1\n")
    process = worker("sql", ".", env={"HOME": str(tmp_path), "TMPDIR": str(tmp_path), "PYTHONDONTWRITEBYTECODE": ""})
    assert process.send(b"Ludf.check").startswith(b"Sscalar")
    assert process.send(CALL) == results(2)
    assert os.listdir(tmp_path) == ["udf.py"]


def test_the_package_can_exceed_the_limits_of_arguments(worker, tmp_path):
    (tmp_path / "udf.py").write_text("import pkgutil\ndef size(n: int) -> int: return len(pkgutil.get_data('_millrace', 'big'))")
    process = worker("sql", ".", files={"big": "x" * (8 << 20)})
    process.send(b"Ludf.size")
    assert process.send(CALL) == results(8 << 20)


def test_other_files_neither_replace_the_package_nor_are_hidden_by_it(worker, tmp_path):
    installed = tmp_path / "installed"
    for path in [installed / "_millrace/__init__.py", tmp_path / "_millrace.py", tmp_path / "struct.py", tmp_path / "pickle.py"]:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("raise SystemExit('the wrong module was imported')")
    names = ["millrace", "sql", "spark", "functions", "values", "worker", "importer", "tracebacks", "sql_udf_values"]
    for name in names:
        (tmp_path / f"{name}.py").write_text("ONE = 1")
    total = " + ".join(f"{name}.ONE" for name in names)
    (tmp_path / "udf.py").write_text(f"import {', '.join(names)}\ndef count(n: int) -> int: return {total}")
    process = worker("sql", ".", env={"PYTHONPATH": str(installed)})
    process.send(b"Ludf.count")
    assert process.send(CALL) == results(len(names))


def test_a_traceback_has_the_files_and_lines_of_the_package(tmp_path):
    # The interpreter's own hook would take the lines from this file.
    (tmp_path / "syntax.py").write_text("wrong line\n" * 2)
    error = run("syntax", files=FAILING).stderr
    assert f'File "{ROOT}/spark/syntax.py", line 2, in main\n    return 1 / len(arguments)\n' in error
    assert re.search(rf'File "{ROOT}/importer.py", line \d+, in start\n    main\(\)\n', error), error
    assert "wrong line" not in run("syntax", files=FAILING, env={"PYTHONPATH": str(tmp_path)}).stderr


def test_a_traceback_of_a_thread_has_the_lines_of_the_package():
    source = ("import threading\nfrom _millrace import tracebacks\ndef fail():\n    raise ValueError('broken')\n"
              "def main(arguments):\n    tracebacks.install_thread_hook()\n    threading.Thread(target=fail, name='t').start()\n")
    error = run("syntax", files={"spark/syntax.py": source}).stderr
    assert error.startswith("Exception in thread t:") and "in fail\n    raise ValueError('broken')\n" in error


def test_the_source_tree_runs_as_a_module(tmp_path):
    (tmp_path / "good.py").write_text("print('not run')")
    (tmp_path / "bad.py").write_text("\ndef f(:\n")

    def start(*arguments):
        result = subprocess.run([sys.executable, "-B", "-m", "_millrace", *arguments], cwd=tmp_path, capture_output=True,
                                text=True, env={"PYTHONPATH": str(PACKAGE.parent)})
        return result.returncode, result.stdout + result.stderr

    assert start("syntax", "good.py") == (0, "")
    assert start("syntax", "good.py", "bad.py") == (3, "bad.py:2: SyntaxError: invalid syntax\n")
    assert start("unknown") == (1, f"usage: python -m _millrace {'|'.join(ROLES)} [ARGUMENT...]\n")


def test_a_program_gets_its_arguments_and_the_classic_imports_and_sees_only_its_own_frames(tmp_path):
    (tmp_path / "app.py").write_text(
        "import pickle, sys, findspark, pyspark.mllib.tree, pyspark.streaming\n"
        "from pyspark import SparkConf, SparkContext, SparkFiles\n"
        "from pyspark.broadcast import Broadcast\n"
        "assert SparkContext is pyspark.context.SparkContext\n"
        "assert b'pyspark.broadcast' in pickle.dumps(Broadcast(1))\n"
        "print(__name__, sys.argv, SparkConf().get('my.key'), flush=True)\n"
        "pyspark.mllib.tree.RandomForest()\n")
    server, link = socket.socketpair()
    with server, link, socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        for message in [b"", b"sc://127.0.0.1:%d" % reserved.getsockname()[1], b"my.key=a=b"]:
            server.sendall(b"%010d%s" % (len(message), message))
        # The program waits for its server only if that is its child.
        result = run("program", link.fileno(), "program", os.getpid(), "app.py", "-c", descriptors=[link.fileno()], cwd=tmp_path)
    assert (result.returncode, result.stdout) == (1, "__main__ ['app.py', '-c'] a=b\n"), result.stderr
    traceback = result.stderr.rpartition("Traceback")[2]
    assert traceback.count('File "') == 1 and "Forest()" in traceback and "does not support pyspark.mllib" in traceback
