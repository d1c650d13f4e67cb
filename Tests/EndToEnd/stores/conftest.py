"""Fixtures of the tests of the stores."""
import pytest


@pytest.fixture
def s3_endpoint():
    """The URL of a local S3 server that has the bucket `lake`."""
    from harness.moto_server import Moto  # slow to import

    with Moto() as moto:
        moto.client("s3").create_bucket(Bucket="lake")
        yield moto.endpoint
