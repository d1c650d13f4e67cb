"""Runs the function of `foreachBatch` or `foreach` for a client of `millrace spark serve`.

Descriptor 3 is the link to the server. It sends the Python paths, its URL, the function's kind and Python version, and the
function's pickle. This process replies `ready` or an error, and then receives the query's run id.
"""
import os
import sys

from _millrace.spark import client
from _millrace.spark.link import Link, SetupError, exit_now


def main(arguments: list[str]) -> None:
    link = Link(3)
    client.prepare_process()
    try:
        client.load()
        from _millrace.spark.classic import install, sessions, streams

        paths, url = link.receive_list(), link.receive().decode()
        (kind, version), pickled = link.receive_list(), link.receive()
        own = "{}.{}".format(*sys.version_info)
        if version != own:
            raise SetupError(f"the client runs Python {version}, but {sys.executable} is Python {own}; start "
                             "`millrace spark serve` with --python set to the client's interpreter")
        os.environ["SPARK_REMOTE"] = url
        install.install(url, {}, paths)
        session = sessions.get_session({})
        session.release_session_on_close = False
        try:
            function = streams.unpickle(kind, pickled)
        except Exception as error:
            raise SetupError(f"{type(error).__name__}: {error}; install the packages that it uses for {sys.executable} "
                             "(in a job, with --requirements), or add your own modules with --py-files") from None
    except SetupError as error:
        link.socket.sendall(str(error).encode())
        os._exit(1)
    link.socket.sendall(b"ready")
    try:
        run_id = link.receive().decode()
    except SetupError as error:
        sys.exit(f"millrace: error: {error}")
    link.on_close(exit_now)
    streams.run_batches(session, run_id, function)
