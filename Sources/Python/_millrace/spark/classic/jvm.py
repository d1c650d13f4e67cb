"""The attributes through which classic programs reach the JVM: `_jvm`, `_jsc`, `_jsparkSession` and `_jdf`."""
from __future__ import annotations

import types
from typing import Any, NoReturn

from _millrace.spark.classic import hadoop, log4j
from _millrace.spark.classic.java import JavaObject
from _millrace.spark.classic.refusals import JVM, refuse, refuse_attribute

CLASSES = {
    "java.net.URI": hadoop.URI,
    "org.apache.hadoop.conf.Configuration": hadoop.Configuration,
    "org.apache.hadoop.fs.FileSystem": hadoop.FileSystem,
    "org.apache.hadoop.fs.Path": hadoop.Path,
    "org.apache.log4j.Level": log4j.Level,
    "org.apache.log4j.LogManager": log4j.Logger,
    "org.apache.log4j.Logger": log4j.Logger,
    "org.apache.logging.log4j.Level": log4j.Level,
    "org.apache.logging.log4j.LogManager": log4j.Logger,
    "org.slf4j.LoggerFactory": log4j.Logger,
}
# A program can use these names after `java_import`.
CLASSES.update({name.rpartition(".")[2]: member for name, member in CLASSES.items()})


class JavaPackage:
    """`_jvm` and its packages."""

    # The `java_import` of an installed Py4J sends its command here, and accepts this reply.
    _id, _gateway_client = "", types.SimpleNamespace(send_command=lambda command: "yv")

    def __init__(self, prefix: str = "") -> None:
        self._prefix = prefix

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        if (path := self._prefix + name) in CLASSES:
            return CLASSES[path]
        return JavaPackage(f"{path}.") if path.islower() else refuse_attribute(f"the Java class {path}", JVM)

    def __call__(self, *values: Any) -> NoReturn:
        refuse(f"the Java function {self._prefix[:-1]}", JVM)


class JavaContext(JavaObject):
    """SparkContext._jsc, through which programs set the endpoint and keys of S3. It is also its Hadoop configuration."""

    def __init__(self, session: Any) -> None:
        self._conf = session.conf

    def __getattr__(self, name: str) -> NoReturn:
        refuse_attribute(f"SparkContext._jsc.{name}", JVM)

    def hadoopConfiguration(self) -> JavaContext:
        return self

    sc = hadoopConfiguration

    def set(self, key: str, value: str) -> None:
        self._conf.set(f"spark.hadoop.{key}", value)

    def get(self, key: str, default: str | None = None) -> Any:
        return self._conf.get(f"spark.hadoop.{key}", default)


class JavaSession(JavaObject):
    """SparkSession._jsparkSession."""

    def __init__(self, session: Any) -> None:
        self._session = session

    def __getattr__(self, name: str) -> NoReturn:
        refuse_attribute(f"SparkSession._jsparkSession.{name}", JVM)

    def sql(self, text: str) -> JavaFrame:
        return JavaFrame(self._session.sql(text))

    def catalog(self) -> Any:
        return self._session.catalog

    def sessionState(self) -> Any:
        return types.SimpleNamespace(newHadoopConf=lambda: hadoop.Configuration(JavaContext(self._session)))


class JavaFrame(JavaObject):
    """DataFrame._jdf."""

    def __init__(self, frame: Any) -> None:
        self.frame, self.count, self.isEmpty, self.show = frame, frame.count, frame.isEmpty, frame.show

    def __getattr__(self, name: str) -> NoReturn:
        refuse_attribute(f"DataFrame._jdf.{name}", JVM)

    def sparkSession(self) -> JavaSession:
        return JavaSession(self.frame.sparkSession)

    def schema(self) -> Any:
        return self.frame.schema

    def showString(self, rows: int, truncate: int = 20, is_vertical: bool = False) -> Any:
        return self.frame._show_string(rows, truncate, is_vertical)
