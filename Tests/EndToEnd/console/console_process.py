"""Runs `millrace console` for the tests that need no browser."""
import contextlib
import json
import subprocess


def console_command(cluster):
    return [cluster.program, "console", "-b", cluster.bootstrap, *(["--ca", cluster.ca] if cluster.ca else []), "-o", "json"]


@contextlib.contextmanager
def running_console(cluster, log, *flags, port=0):
    """Yield the process and the URL that it prints. Its standard error goes to the file `log`."""
    command = [*console_command(cluster), "--listen", f"127.0.0.1:{port}", *flags]
    with log.open("ab") as stderr, subprocess.Popen(command, stdout=subprocess.PIPE, stderr=stderr) as process:
        try:
            line = process.stdout.readline()
            assert line, log.read_text()
            yield process, json.loads(line)["url"]
        finally:
            process.kill()
