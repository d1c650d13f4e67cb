"""Files, Delta tables and Iceberg tables accept the same buckets and logins, and renew those logins in a running stream."""
import io
import itertools
import re
import sys
import urllib.error
import urllib.request

import pytest
from connectors.aws_signatures import verify
from harness.google_metadata import MetadataServer
from harness.iceberg import Lake
from harness.moto_server import Moto
from harness.ports import free_port
from harness.spark_session import settings
from werkzeug.datastructures import EnvironHeaders

from stores.location_checks import FORMATS, NOTE, check_location, ids
from stores.test_delta import stored

GATEWAY = "/storage/v1/S3"
SECRETS = {"access.key": "aws-access-key-id", "secret.key": "aws-secret-access-key", "session.token": "aws-session-token"}
REFERENCES = {key: "${secret:" + name + "}" for key, name in SECRETS.items()}


class Gate:
    """Accepts only the latest key or token. Under a name with googleapis.com, it has the headers of Cloud Storage."""

    def __init__(self, secrets):
        self.secrets = secrets
        self.metadata = MetadataServer()
        self.numbers = itertools.count()
        self.conditional = []
        # The path that all requests must start with.
        self.prefix = ""
        self.rotate()

    def rotate(self):
        number = next(self.numbers)
        key = (f"DUMMYKEY{number}", f"dummy-secret/{number}", f"dummy-session+{number}")
        written = Moto.write_secrets(self.secrets.with_name(f"key-{number}"), dict(zip(SECRETS.values(), key, strict=True)))

        self.secrets.with_name("link").symlink_to(written)
        self.secrets.with_name("link").rename(self.secrets)
        self.key = key
        self.metadata.revoke()

    def check_google(self, environ, login):
        if not (self.metadata.accepts(login.removeprefix("Bearer ")) or "Credential=GOOGDUMMY/" in login):
            return 401, b"<Error><Code>AuthenticationRequired</Code></Error>"
        if environ["QUERY_STRING"].startswith("delete") or "HTTP_X_AMZ_COPY_SOURCE" in environ:
            return 400, b"<Error><Code>NotImplemented</Code></Error>"
        # The manual's role, roles/storage.objectAdmin, lacks storage.buckets.get.
        if environ["REQUEST_METHOD"] == "HEAD" and "/" not in environ["PATH_INFO"].strip("/"):
            return 403, b""

        environ.pop("HTTP_IF_NONE_MATCH", None)
        if environ.get("HTTP_X_GOOG_IF_GENERATION_MATCH") == "0":
            environ["HTTP_IF_NONE_MATCH"] = "*"
        if source := environ.get("HTTP_X_GOOG_COPY_SOURCE"):
            environ["HTTP_X_AMZ_COPY_SOURCE"] = source

        # moto selects the service and the bucket by these.
        environ["HTTP_HOST"] = "127.0.0.1"
        environ["HTTP_AUTHORIZATION"] = "AWS4-HMAC-SHA256 Credential=a/20260101/us-east-1/s3/aws4_request"
        return None

    def check(self, environ):
        if not environ["PATH_INFO"].startswith(self.prefix):
            return 400, b"<Error><Code>InvalidURI</Code></Error>"

        login = environ["HTTP_AUTHORIZATION"]
        if "googleapis" in environ["HTTP_HOST"]:
            return self.check_google(environ, login)
        # The tests' own clients.
        if re.search("Credential=(dummy|DUMMYKEYID)", login):
            return None

        body = environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0))
        environ["wsgi.input"] = io.BytesIO(body)
        if environ.get("HTTP_X_AMZ_SECURITY_TOKEN") != self.key[2]:
            return 400, f"<Error><Code>ExpiredToken</Code><Message>{login}</Message></Error>".encode()
        return verify(environ["REQUEST_METHOD"], environ["RAW_URI"], EnvironHeaders(environ), body, *self.key[:2])

    def wrap(self, application):
        def serve(environ, start_response):
            if error := self.check(environ):
                start_response(f"{error[0]} Error", [("Content-Length", str(len(error[1])))])
                return [error[1]]

            for name in ("PATH_INFO", "RAW_URI", "REQUEST_URI"):
                environ[name] = environ[name].removeprefix(self.prefix)

            if environ.get("HTTP_IF_NONE_MATCH") == "*":
                self.conditional.append(environ["PATH_INFO"])
            return application(environ, start_response)

        return serve


@pytest.fixture(scope="module")
def gate(shared_directory):
    return Gate(shared_directory / "secrets")


@pytest.fixture(scope="module")
def moto(gate):
    with Moto(gate.wrap) as server:
        server.client("s3").create_bucket(Bucket="lake")
        yield server


@pytest.fixture(scope="module")
def spark_python():
    return sys.executable


@pytest.fixture(scope="module")
def spark_flags(gate, moto):
    return ["--secrets-dir", str(gate.secrets), "--conf", f"spark.hadoop.fs.s3a.endpoint={moto.endpoint}"]


@pytest.fixture(scope="module")
def spark_environment(gate):
    """The gate has pointed GCE_METADATA_HOST at its stand-in."""
    return {"MILLRACE_GCP_SERVICE_ACCOUNT": "true", "AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": ""}


def logged_in(spark, moto, login):
    # libcurl takes every name below `localhost` for the loopback address.
    google = {"endpoint": f"http://storage.googleapis.com.localhost:{moto.port}"}
    logins = {"secrets": REFERENCES, "account": google, "hmac": {**google, "access.key": "GOOGDUMMY", "secret.key": "dummy"}}
    return settings(spark, {f"spark.hadoop.fs.s3a.{key}": value for key, value in logins[login].items()})


def keys(moto, prefix):
    return [each["Key"] for each in moto.client("s3").list_objects_v2(Bucket="lake", Prefix=prefix).get("Contents", [])]


@pytest.mark.parametrize("kind", FORMATS)
@pytest.mark.parametrize(("scheme", "login"), [("gs", "account"), pytest.param("gs", "hmac", marks=pytest.mark.slow),
                                               pytest.param("s3a", "secrets", marks=pytest.mark.slow)])
def test_streams_continue_when_their_login_expires(spark, moto, gate, directory, kind, scheme, login):
    with logged_in(spark, moto, login):
        check_location(spark, kind, f"{scheme}://lake/{login}/{kind}", directory, gate.rotate)

    commits = {f"/lake/{key}" for key in keys(moto, f"{login}/{kind}/") if key.endswith(".json")}
    assert len(commits) >= (0 if kind == "parquet" else 4) and commits <= set(gate.conditional)
    if (scheme, kind) == ("s3a", "iceberg"):
        assert Lake(moto).rows("s3://lake/secrets/iceberg") == [(7, NOTE)]


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["delta", "iceberg"])
def test_a_large_file_is_uploaded_in_parts(spark, moto, kind):
    rows = spark.range(0, 200_000, 1, 1).selectExpr("id", "unhex(sha2(string(id), 512)) hash")
    with logged_in(spark, moto, "secrets"):
        rows.write.save(f"s3a://lake/large/{kind}", kind, "append")
        stored = spark.read.load(f"s3a://lake/large/{kind}", kind)

        assert stored.where("hash = unhex(sha2(string(id), 512))").count() == 200_000


def test_a_namespace_needs_only_permissions_for_objects(spark, moto):
    values = {"spark.sql.catalog.names.type": "hadoop", "spark.sql.catalog.names.warehouse": "gs://lake/names"}
    with logged_in(spark, moto, "account"), settings(spark, values):
        spark.sql("CREATE NAMESPACE names.db")
        spark.sql("CREATE NAMESPACE IF NOT EXISTS names.db")
        assert keys(moto, "names/") == ["names/db/"]
        assert spark.sql("SHOW NAMESPACES IN names").collect() == [("db",)]

        spark.sql("DROP NAMESPACE names.db")
        assert spark.sql("SHOW NAMESPACES IN names").collect() == []


@pytest.mark.slow
def test_statements_delete_objects_in_cloud_storage(spark, moto):
    values = {"spark.sql.catalog.cloud.type": "hadoop", "spark.sql.catalog.cloud.warehouse": "gs://lake/w&h",
              "spark.databricks.delta.retentionDurationCheck.enabled": "false"}
    with logged_in(spark, moto, "account"), settings(spark, values):
        spark.sql("CREATE TABLE cloud.db.t USING iceberg AS SELECT id FROM range(3)")
        spark.range(0, 3, 1, 1).write.save("gs://lake/vacuumed", "delta")
        for table in ("cloud.db.t", "delta.`gs://lake/vacuumed`"):
            spark.sql(f"DELETE FROM {table} WHERE id = 1")
            assert ids(spark.table(table)) == [0, 2]

        spark.sql("DROP TABLE cloud.db.t")
        spark.sql("VACUUM delta.`gs://lake/vacuumed` RETAIN 0 HOURS")

    assert keys(moto, "w&h/db/t/") == []
    assert len(keys(moto, "vacuumed/part-")) == 1


@pytest.mark.parametrize("kind", FORMATS)
@pytest.mark.parametrize(("url", "options", "message"), [
    ("abfss://lake/t", {}, "does not support abfss: URLs; use s3a://, gs:// or hdfs://"),
    ("s3a://lake/t", {}, "there are no credentials for s3a://lake"),
    ("s3a://id:password@lake/t", {}, "must not contain keys"),
    ("s3a://lake/t", {"fs.s3a.bucket.lake.acl.default": "Private"}, "does not support the setting fs.s3a.acl.default"),
    ("file://host/t", {}, "names a host"),
    ("hdfs:///t", {}, "set spark.hadoop.fs.defaultFS"),
])
def test_invalid_locations_have_the_same_errors(spark, kind, url, options, message):
    with pytest.raises(Exception, match=re.escape(message)):
        spark.read.load(url, kind, **options).collect()


def test_a_rejected_login_is_explained_and_the_relay_requires_its_key(spark, moto):
    with logged_in(spark, moto, "secrets"), pytest.raises(Exception, match="the session token has expired") as caught:
        spark.read.load("s3a://lake/t", "delta", **{"fs.s3a.session.token": "dummy-old"}).collect()
    assert "DUMMYKEY" not in str(caught.value)

    relay = re.search(r"http://127\.0\.0\.1:\d+", str(caught.value))[0]
    with pytest.raises(urllib.error.HTTPError, match="403"):
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"{relay}/lake/")


@pytest.mark.parametrize("character", ["[", *(pytest.param(each, marks=pytest.mark.slow) for each in "]|")])
def test_a_local_delta_path_at_which_the_librarys_writer_panics(spark, directory, character):
    real = directory / f"a{character}b"
    real.mkdir()
    (directory / "link").symlink_to(real)

    check_location(spark, "delta", f"{real}/t", directory)
    for statement in ("INSERT INTO {0} SELECT 8, note FROM {0}", "UPDATE {} SET id = 9 WHERE id = 8", "OPTIMIZE {}", "VACUUM {}"):
        spark.sql(statement.format(f"delta.`{directory}/link/t`"))

    real.rename(directory / "plain")
    assert sorted(stored(directory / "plain/t")) == [(7, NOTE), (9, NOTE)]


@pytest.mark.parametrize(("kind", "is_relayed"), [("delta", False), *(
    pytest.param(*each, marks=pytest.mark.slow) for each in [("delta", True), ("iceberg", False), ("parquet", False)])])
def test_an_endpoint_with_a_path(spark, moto, gate, directory, kind, is_relayed):
    login = REFERENCES if is_relayed else {"access.key": "dummy", "secret.key": "dummy"}
    values = {**login, "endpoint": moto.endpoint + GATEWAY}
    gate.prefix = GATEWAY
    try:
        with settings(spark, {f"spark.hadoop.fs.s3a.{key}": value for key, value in values.items()}):
            check_location(spark, kind, f"s3a://lake/gateway/{kind}{is_relayed}", directory)
    finally:
        gate.prefix = ""


def test_an_iceberg_stream_runs_with_catalog_settings_that_it_cannot_apply(spark, moto, directory):
    catalog = {"type": "hadoop", "warehouse": "s3a://lake/old", "s3.sse.type": "s3", "s3.acl": "private",
               "client.assume-role.arn": "dummy", "hadoop.fs.s3a.bucket.lake.acl.default": "Private"}
    spark.range(2).write.json(f"{directory}/in")

    with logged_in(spark, moto, "secrets"), settings(spark, {f"spark.sql.catalog.old.{key}": catalog[key] for key in catalog}):
        stream = spark.readStream.json(f"{directory}/in", "id long").writeStream.trigger(availableNow=True)
        stream.toTable("old.db.t", "iceberg", checkpointLocation=f"{directory}/checkpoint").awaitTermination()

    assert sorted(Lake(moto).rows("s3://lake/old/db/t")) == [(0,), (1,)]


def test_a_delta_table_in_a_bucket_can_have_those_characters(spark, moto):
    with logged_in(spark, moto, "secrets"):
        spark.range(2).write.save("s3a://lake/a[1]|b", "delta")

        assert ids(spark.read.load("s3a://lake/a[1]|b", "delta")) == [0, 1] and keys(moto, "a[1]|b/_delta_log/")


@pytest.mark.slow
def test_sql_writes_delta_with_the_options_and_secrets_of_files(spark, millrace, run, moto, gate):
    run(millrace, "sql", "-b", f"127.0.0.1:{free_port()}", "--secrets-dir", gate.secrets, f"""
        SET 'python.executable' = '{sys.executable}';
        CREATE TABLE t (id INT) WITH ('connector' = 'delta', 'table-path' = 's3://lake/sql', 'aws.endpoint' = '{moto.endpoint}');
        INSERT INTO t VALUES (1), (2);""")

    with logged_in(spark, moto, "secrets"):
        assert ids(spark.read.load("s3a://lake/sql", "delta")) == [1, 2]
