"""Attaches the test's process to one Spark Connect server after another. Tests use it through spark_session.py."""
import contextlib
import os
import sys

import pyspark
from _millrace.spark import attached, shared
from _millrace.spark.classic.context import add_python_path
from _millrace.spark.link import SetupError
from pyspark import cloudpickle

from harness import ROOT


def pickle_tests_by_value():
    """As with a program's `__main__`, the process of a udf then need not import the file that defines it."""
    for name, module in list(sys.modules.items()):
        path = getattr(module, "__dict__", {}).get("__file__") or ""
        if path.startswith(f"{ROOT}/Tests/EndToEnd/") and name == module.__name__:
            cloudpickle.register_pickle_by_value(module)


class Server(attached.Attachment):
    def __init__(self):
        super().__init__(lambda: ["/bin/sh", "-c", 'exec "$@" >>"$0" 2>&1', str(self.log), *self.words, os.devnull])
        self.words, self.log = None, None

    def session(self):
        """The current session, or a new one if it was stopped."""
        return pyspark.sql.SparkSession.builder.getOrCreate()

    def output(self):
        """The standard output and error of the server and of its Python processes."""
        return self.log.read_text(errors="replace")

    def connect(self):
        try:
            url, self.settings, self.paths = super().connect()
        except SetupError as error:
            raise RuntimeError(f"{error}\n{self.output()}") from None
        return url, self.settings, self.paths

    def replace(self):
        """The client can be adapted only once, so give it the next server and forget the previous one."""
        self.restart()
        submitted = attached.classic("sessions").submitted_settings
        for state in (submitted, shared.added_files, shared.added_paths, shared.local_properties, shared.AddedModules.paths):
            state.clear()

        submitted.update(self.settings)
        shared.inherited_environment = dict(os.environ)
        pyspark.SparkContext._checkpoint_directory = None
        for path in reversed(self.paths):
            add_python_path(path)

    @contextlib.contextmanager
    def running(self, command, log):
        assert self.words is None, "this process already has a server"
        self.words, self.log = [*map(str, command)], log
        try:
            if self.server:
                self.replace()
            else:
                self.start()
            pickle_tests_by_value()
            yield
            assert not self.server.is_lost, f"the server {self.server.ending()}\n{self.output()[-3000:]}"
        finally:
            self.words = None
            with contextlib.ExitStack() as stack:
                stack.callback(self.stop)
                for session in attached.classic("sessions").sessions:
                    stack.callback(session.stop)


server = Server()
