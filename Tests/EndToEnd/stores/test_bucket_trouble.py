"""A program outlasts errors and broken transfers of its bucket, but reports a wrong endpoint at once."""
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.marks import slow
from harness.moto_server import Moto, refusing_socket

from stores.location_checks import FORMATS, ids

STATUSES = ["503 Slow Down", "429 Too Many Requests", "500 Error", "408 Timeout"]


class Trouble:
    def __init__(self):
        self.until = 0
        self.refused = 0
        # The objects whose download was cut off; None leaves all downloads whole.
        self.cut = None
        self.lock = threading.Lock()

    def wrap(self, application):
        def serve(environ, start_response):
            if time.monotonic() < self.until:
                environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0))
                with self.lock:
                    self.refused += 1
                start_response(STATUSES[self.refused % len(STATUSES)], [("Content-Length", "0")])
                return []

            body = b"".join(application(environ, start_response))
            path = environ["PATH_INFO"]
            if self.cut is None or environ["REQUEST_METHOD"] != "GET" or not path.endswith(".parquet") or path in self.cut:
                return [body]

            self.cut.add(path)
            return [body[:len(body) // 2]]

        return serve


@pytest.fixture(scope="module")
def trouble():
    return Trouble()


@pytest.fixture(scope="module")
def spark_python():
    return sys.executable


@pytest.fixture(scope="module")
def spark_flags(trouble):
    with Moto(trouble.wrap) as moto:
        moto.client("s3").create_bucket(Bucket="lake")
        login = {"endpoint": moto.endpoint, "access.key": "dummy", "secret.key": "dummy"}
        yield [word for key, value in login.items() for word in ("--conf", f"spark.hadoop.fs.s3a.{key}={value}")]


@pytest.mark.parametrize("seconds", [6, slow(65)])
def test_reads_and_appends_outlast_errors(spark, trouble, seconds):
    def url(kind):
        return f"s3a://lake/errors{seconds}/{kind}"

    def append_and_read(kind):
        spark.range(3, 6).write.save(url(kind), kind, "append")
        return ids(spark.read.load(url(kind), kind))

    for kind in FORMATS:
        spark.range(3).write.save(url(kind), kind)

    trouble.until, trouble.refused = time.monotonic() + seconds, 0
    with ThreadPoolExecutor() as threads:
        assert list(threads.map(append_and_read, FORMATS)) == 3 * [list(range(6))]
    assert trouble.refused > len(FORMATS)


@pytest.mark.parametrize("kind", FORMATS)
def test_a_download_that_is_cut_off_is_repeated(spark, trouble, kind):
    spark.range(3).write.save(f"s3a://lake/cut/{kind}", kind)

    trouble.cut = cut = set()
    try:
        assert ids(spark.read.load(f"s3a://lake/cut/{kind}", kind)) == [0, 1, 2] and cut
    finally:
        trouble.cut = None


@pytest.mark.parametrize("kind", FORMATS)
def test_an_endpoint_that_has_never_responded_is_reported_without_the_wait(spark, kind):
    started = time.monotonic()
    with refusing_socket() as reserved, pytest.raises(Exception, match="(?s)cannot connect to .*check the endpoint"):
        spark.read.load("s3a://lake/t", kind, **{"fs.s3a.endpoint": f"http://127.0.0.1:{reserved.getsockname()[1]}"}).collect()
    assert time.monotonic() - started < 60
