"""The operations on HDFS that files and tables share."""
from __future__ import annotations

import contextlib
import functools
import posixpath
import re
import uuid
from collections.abc import Iterator, Mapping

from _millrace.stores.errors import missing_library

try:
    import hdfs_native
except ModuleNotFoundError as missing:
    raise missing_library(missing, "hdfs") from None

# The library reports most of the NameNode's exceptions only as text.
ERRORS: dict[str, type[OSError]] = {"FileNotFoundException": FileNotFoundError, "FileAlreadyExistsException": FileExistsError}
RENAME_ATTEMPTS = 5


class Cluster:
    """A NameNode or a nameservice. Paths are absolute, and all errors are OSErrors."""

    def __init__(self, access: Mapping[str, str]) -> None:
        settings = dict(access)
        self.root = settings.pop("root")

        with self.reporting("connect to", ""):
            self.client = hdfs_native.Client(self.root, settings)

    @contextlib.contextmanager
    def reporting(self, action: str, path: str) -> Iterator[None]:
        try:
            yield
        # The library's exception classes depend on its version.
        except Exception as error:  # noqa: BLE001
            # A Java stack trace can follow.
            cause = re.split(r"\n|\\n", str(error))[0]
            kind = next((kind for name, kind in ERRORS.items() if isinstance(error, kind) or name in cause), OSError)

            if "Permission denied" in cause:
                cause += "; change the permissions, or choose the user with the variable HADOOP_USER_NAME"
            elif kind is OSError and "Exception" not in cause:
                cause += "; check the NameNode's RPC address, and that this host can reach it and the DataNodes"
            raise kind(f"cannot {action} {self.root}{path}: {cause}") from None

    def status(self, path: str) -> hdfs_native.FileStatus | None:
        with contextlib.suppress(FileNotFoundError), self.reporting("look up", path):
            return self.client.get_file_info(path or "/")
        return None

    def children(self, path: str) -> list[hdfs_native.FileStatus] | None:
        """None if the path is not a directory."""
        with contextlib.suppress(FileNotFoundError), self.reporting("list", path):
            found = list(self.client.list_status(path or "/"))
            return None if len(found) == 1 and found[0].path.rstrip("/") == path else found
        return None

    def open(self, path: str) -> hdfs_native.FileReader:
        with self.reporting("read", path):
            return self.client.read(path)

    def create(self, path: str) -> hdfs_native.FileWriter:
        with self.reporting("write", path):
            return self.client.create(path, hdfs_native.WriteOptions(overwrite=True))

    def create_directory(self, path: str) -> None:
        with self.reporting("create", path):
            self.client.mkdirs(path or "/", create_parent=True)

    def delete(self, path: str, is_recursive: bool = False) -> None:
        with self.reporting("delete", path):
            self.client.delete(path, is_recursive)

    def rename(self, source: str, target: str, replaces: bool = True) -> bool:
        """False if the source does not exist. Another writer can remove an empty directory of the target at any time."""
        for _ in range(RENAME_ATTEMPTS):
            with contextlib.suppress(FileNotFoundError), self.reporting("write", target):
                self.client.rename(source, target, replaces)
                return True

            if self.status(source) is None:
                return False
            self.create_directory(posixpath.dirname(target))

        raise OSError(f"cannot write {self.root}{target}: another process keeps deleting its directory")

    def write(self, path: str, content: bytes, replaces: bool) -> bool:
        upload = Upload(self, path)
        upload.add(content)
        return upload.finish(replaces)


class Upload:
    """A file that has a hidden name until it is complete."""

    def __init__(self, cluster: Cluster, path: str) -> None:
        directory, name = posixpath.split(path)
        self.cluster = cluster
        self.path = path
        # A stream removes what a killed run has left by the start of its hidden names.
        self.temporary = posixpath.join(directory, f"{name if name.startswith('.') else ''}.{uuid.uuid4().hex}.tmp")
        self.file = cluster.create(self.temporary)

    @contextlib.contextmanager
    def discarding_on_error(self) -> Iterator[None]:
        try:
            yield
        except OSError:
            with contextlib.suppress(OSError):
                self.cluster.delete(self.temporary)
            raise

    def add(self, content: bytes) -> None:
        with self.discarding_on_error(), self.cluster.reporting("write", self.path):
            self.file.write(content)

    def finish(self, replaces: bool) -> bool:
        """False if the path exists and is not replaced."""
        with contextlib.suppress(*[] if replaces else [FileExistsError]), self.discarding_on_error():
            with self.cluster.reporting("write", self.path):
                self.file.close()

            if not self.cluster.rename(self.temporary, self.path, replaces):
                raise OSError(f"cannot write {self.cluster.root}{self.path}: another process has deleted {self.temporary}")
            return True
        return False


def connect(access: Mapping[str, str]) -> Cluster:
    """`access` has the root and the client's settings."""
    return shared_cluster(frozenset(access.items()))


@functools.lru_cache(maxsize=8)
def shared_cluster(access: frozenset[tuple[str, str]]) -> Cluster:
    return Cluster(dict(access))
