"""The cluster and the files of one round of a soak test."""
import atexit
import contextlib
import shutil

from harness.cluster import Cluster


@contextlib.contextmanager
def soak_round(millrace, directory):
    """Yield replacements for the fixtures `cluster` and `directory`. Only a failed round leaves its files."""
    work = directory / "round"
    work.mkdir()

    with contextlib.ExitStack() as stack:
        def start(nodes=1, **options):
            cluster = Cluster(str(millrace), str(work / "cluster"), nodes, **options)
            atexit.unregister(cluster.end)
            stack.callback(cluster.end)
            return cluster

        yield start, work

    shutil.rmtree(work)
