"""Reads and writes the text files of RDDs."""
from __future__ import annotations

import bz2
import contextlib
import functools
import gzip
import os
import re
import shutil
import threading
import urllib.parse
from collections.abc import Callable, Iterable
from typing import Any, NoReturn

from pyspark.sql import SparkSession

from _millrace.disk import sync
from _millrace.jobs.output import check_output
from _millrace.spark.rdd import columns
from _millrace.spark.rdd.api import RDD
from _millrace.spark.rdd.blocks import Output, encode
from _millrace.spark.rdd.datasets import Dataset, Plan, Stage, fetch

PARTITION_BYTES = 32 << 20
# A number for a line's file. It is negative for a gzip file, which Hadoop does not split.
FILE_KEY = "shiftrightunsigned(xxhash64(input_file_name()), 1) * if(endswith(input_file_name(), '.gz'), -1, 1)"
# The name in a DataFrameWriter, the file's suffix and the compressor. Joined streams are a valid file of both formats.
CODECS: dict[str, tuple[str, str, Callable[[bytes], bytes]]] = {
    "": ("none", "", bytes), "GzipCodec": ("gzip", ".gz", gzip.compress), "BZip2Codec": ("bzip2", ".bz2", bz2.compress)}
# `in_batch` is set on the thread that runs the batches of a StreamingContext.
caller = threading.local()


class FileBlocks(Dataset):
    """The column blocks of files, which are read once, at the first use."""

    def __init__(self, engine: Any, create_frame: Callable[[], Any], count: int, action: str) -> None:
        from _millrace.spark.rdd.frames import divide

        read = self.read = functools.cache(lambda: divide(engine, create_frame(), count, PARTITION_BYTES, action))
        super().__init__(engine, lambda: read()[1])

    def compute(self, index: int, stage: Stage) -> Plan:
        return stage.read(self.read()[0], index)


def hadoop_name(pair: tuple[Any, Any]) -> tuple[Any, Any]:
    """`input_file_name` is a URL, while wholeTextFiles has a path."""
    name = urllib.parse.unquote(pair[0]).replace("file:///", "file:/", 1)
    return name if isinstance(pair[0], str) else name.encode(), pair[1]


def local_path(path: str) -> str | None:
    return None if re.match(r"(?!file:)[a-zA-Z][a-zA-Z0-9+.-]*:/", path) else os.path.abspath(re.sub(r"^file:(//)?", "", path))


def empty_files(patterns: list[str]) -> list[str]:
    """The URLs of the empty local files, for which a DataFrame has no row."""
    from _millrace.spark.classic.hadoop import children, expand_braces, find_matches

    matches = [match for pattern in filter(None, map(local_path, patterns))
               for each in expand_braces(pattern) for match in find_matches(each)]
    files = [file for match in matches for file in (children(match) if os.path.isdir(match) else [match])]
    return [f"file://{urllib.parse.quote(file)}" for file in files
            if os.path.basename(file)[0] not in "._" and os.path.isfile(file) and not os.path.getsize(file)]


def read_text(context: Any, name: str, count: int, is_decoded: bool, is_whole: bool) -> RDD:
    def create_frame() -> Any:
        # A comma inside the braces of a pattern does not separate paths.
        session, patterns = context._session, re.split(r",(?![^{]*})", name)
        selected = ["input_file_name()", "value"] if is_whole else ["value", FILE_KEY]
        frame = session.read.text(patterns, wholetext=is_whole).selectExpr(*selected)
        empty = [(url, "") for url in empty_files(patterns)] if is_whole else []
        return frame.union(session.createDataFrame(empty, "name string, value string")) if empty else frame

    blocks = FileBlocks(context._engine, create_frame, count, "divide" if is_whole else "split")
    rdd = RDD(context, blocks, steps=((columns.read_text, 1 + is_whole, is_decoded),))
    return (rdd.map(hadoop_name) if is_whole else rdd).setName(name)


def write_lines(index: int, elements: Iterable[Any], codec: str) -> Output:
    def join(batch: list[Any]) -> bytes:
        return b"\n".join([line if isinstance(line, bytes) else str(line).encode() for line in batch]) + b"\n"

    return ((index, CODECS[codec][2](block)) for block in encode(elements, join))


def refuse_existing(path: str) -> NoReturn:
    from _millrace.spark.classic.java import throw

    throw("org.apache.hadoop.mapred.FileAlreadyExistsException", f"Output directory {path} already exists; choose another one")


def require_scheme(session: SparkSession, path: str) -> None:
    """The server refuses a path that Spark would look for in HDFS."""
    from pyspark.errors import AnalysisException

    if {"HADOOP_CONF_DIR", "HADOOP_HOME"} & set(os.environ) or session.conf.get("spark.hadoop.fs.defaultFS", None):
        with contextlib.suppress(AnalysisException):
            session.read.text(path).inputFiles()


def save_text(rdd: RDD, path: str, codec_class: str | None, is_own: bool = False) -> None:
    """`is_own` means that the path belongs to one batch, so a repeated batch can replace all of it."""
    from pyspark.errors import AnalysisException

    from _millrace.spark.classic.refusals import refuse
    from _millrace.spark.rdd.frames import text_frame

    if (codec := (codec_class or "").rpartition(".")[2]) not in CODECS:
        refuse(f"the compression codec {codec_class}", "use org.apache.hadoop.io.compress.GzipCodec or BZip2Codec")
    if directory := local_path(path):
        require_scheme(rdd.ctx._session, path)
        check_output(directory, is_stream=is_own)
        return save_locally(rdd, directory, codec)
    try:
        text_frame(rdd.ctx._session, rdd).write.mode("overwrite" if is_own else "error").text(path, CODECS[codec][0])
    except AnalysisException as error:
        if error.getCondition() == "PATH_ALREADY_EXISTS":
            refuse_existing(path)
        raise


def save_locally(rdd: RDD, path: str, codec: str) -> None:
    """A new directory appears only when it is complete. As in Spark, a batch can replace the files of one that exists."""
    if (exists := os.path.lexists(path)) and not (getattr(caller, "in_batch", False) and os.path.isdir(path)):
        refuse_existing(path)
    parent, name = os.path.split(path)
    staging, (_, suffix, compress) = os.path.join(parent, f".{name}.tmp"), CODECS[codec]
    shutil.rmtree(staging, ignore_errors=True)
    os.makedirs(staging)
    try:
        files = [os.path.join(staging, f"part-{index:05d}{suffix}") for index in range(rdd.getNumPartitions())]
        for index, block in fetch(rdd._then(write_lines, codec)._dataset, range(len(files))):
            with open(files[index], "ab") as file:
                file.write(block)
        for part in files:
            if os.path.exists(part):
                sync(part)
            else:
                with open(part, "wb") as file:
                    file.write(compress(b""))
        open(os.path.join(staging, "_SUCCESS"), "wb").close()
        sync(staging)
        if exists:
            for file_name in [*map(os.path.basename, files), "_SUCCESS"]:
                shutil.move(os.path.join(staging, file_name), os.path.join(path, file_name))
        else:
            os.rename(staging, path)
        sync(path if exists else parent)
    finally:
        shutil.rmtree(staging, ignore_errors=True)
