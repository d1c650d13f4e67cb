"""A pytest plugin that runs each test marked `private_host` with its own network, mounts and process ids.

The test and its fixtures run in a second pytest process, whose reports the first one shows as its own.
"""
import json
import os
import subprocess
import sys
import tempfile

import pytest

from harness import supervise

PRIVATE_HOST = ["unshare", "--net", "--pid", "--mount-proc", "--fork", "--kill-child"]
PRIVATE_HOST += ["--map-root-user"] if os.geteuid() else []


class ReportWriter:
    def __init__(self, config, descriptor):
        self.config, self.file = config, open(descriptor, "w")

    def pytest_runtest_logreport(self, report):
        data = self.config.hook.pytest_report_to_serializable(config=self.config, report=report)
        print(json.dumps(data), file=self.file, flush=True)


def pytest_addoption(parser):
    parser.addoption("--private-reports", type=int, metavar="FD", help="internal: run inside a private host, and report to FD")


def pytest_configure(config):
    if descriptor := config.getoption("--private-reports"):
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        os.set_inheritable(descriptor, False)
        config.pluginmanager.register(ReportWriter(config, descriptor))


def run_privately(item):
    config = item.config
    with tempfile.TemporaryFile("w+") as file:
        command = [*PRIVATE_HOST, sys.executable, "-IS", supervise.__file__, sys.executable, "-m", "pytest",
                   f"--tb={config.option.tbstyle}", f"--private-reports={file.fileno()}", item.nodeid]
        result = subprocess.run(command, cwd=config.rootpath, pass_fds=[file.fileno()], capture_output=True, text=True)
        file.seek(0)
        reports = [config.hook.pytest_report_from_serializable(config=config, data=json.loads(line)) for line in file]

    for report in reports:
        if isinstance(report.longrepr, list):  # JSON has no tuples
            report.longrepr = tuple(report.longrepr)

    if not reports or reports[-1].when != "teardown":
        cause = f"pytest exited with status {result.returncode} in its private host\n{result.stdout}{result.stderr}"
        reports.append(pytest.TestReport(item.nodeid, item.location, {}, "failed", cause, "call"))
    return reports


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_protocol(item, nextitem):
    if not item.get_closest_marker("private_host") or item.config.getoption("--private-reports"):
        return None
    if subprocess.run([*PRIVATE_HOST, "true"], capture_output=True).returncode:
        item.add_marker(pytest.mark.skip("requires permission to create namespaces"))
        return None

    item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
    for report in run_privately(item):
        item.ihook.pytest_runtest_logreport(report=report)
    # The previous test kept the fixtures of this test's module.
    item.session._setupstate.teardown_exact(nextitem)
    item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
    return True
