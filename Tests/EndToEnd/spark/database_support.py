"""Fixtures for PySpark tests with PostgreSQL. They check that no output, error or record has the password."""
import pytest
from harness.live_files import assert_not_stored
from harness.postgres_server import PostgresServer
from pyspark.errors import PySparkException
from spark.frame_support import fails

# These characters have a meaning in a URL.
PASSWORD = "correct+horse&battery=%41"
URL_LOGIN = "?user=millrace&password=${secret:database}"


@pytest.fixture(scope="module")
def postgres():
    with PostgresServer(password=PASSWORD, settings={"fsync": "off", "wal_level": "logical"}) as server:
        yield server


@pytest.fixture(scope="module")
def url(postgres):
    return f"jdbc:postgresql://127.0.0.1:{postgres.port}/postgres"


@pytest.fixture(scope="module")
def secrets(shared_directory):
    path = shared_directory / "secrets"
    path.mkdir()
    (path / "database").write_text(PASSWORD + "\n")
    return path


@pytest.fixture(scope="module")
def spark_flags(secrets):
    return ["--secrets-dir", secrets, "--conf=spark.millrace.lanes=2", "--conf=spark.sql.session.timeZone=Europe/Oslo"]


@pytest.fixture(scope="module")
def shared_node(shared_cluster, shared_directory):
    yield shared_cluster()

    assert_not_stored("horse", shared_directory, "*.log")


@pytest.fixture(autouse=True)
def without_password(spark_server, capfd):
    yield
    assert "horse" not in capfd.readouterr().err + spark_server.output()


def refused(action, *words):
    assert "horse" not in str(fails(PySparkException, action, *words))
