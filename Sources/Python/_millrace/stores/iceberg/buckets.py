"""Access to S3, with the settings of StoreAccess.swift and of an Iceberg catalog."""
from __future__ import annotations

import base64
import functools
import hashlib
import hmac
import os
import time
import urllib.parse
from collections.abc import Mapping
from typing import Any, NamedTuple

from _millrace.stores.base import require
from _millrace.stores.errors import StoreError

PREFIX = "fs.s3a."
# Hadoop's name for each setting of a catalog.
CATALOG_NAMES = {"s3.endpoint": "endpoint", "client.region": "endpoint.region", "s3.region": "endpoint.region",
                 "s3.access-key-id": "access.key", "s3.secret-access-key": "secret.key", "s3.session-token": "session.token",
                 "client.assume-role.arn": "assumed.role.arn", "s3.sse.type": "encryption.algorithm", "s3.acl": "acl.default"}
# These decide who can read the written objects.
REFUSED = ("assumed.role.arn", "encryption.algorithm", "server-side-encryption-algorithm", "acl.default")
PUT_ATTEMPTS = 6


def hadoop_settings(values: Mapping[str, str], *prefixes: str) -> dict[str, str]:
    """The settings without their prefix. A later prefix overrides an earlier one."""
    return {key[len(prefix + PREFIX):]: value for prefix in prefixes for key, value in values.items()
            if key.startswith(prefix + PREFIX)}


def catalog_settings(values: Mapping[str, str]) -> dict[str, str]:
    return {**hadoop_settings(values, "hadoop."), **{name: values[key] for key, name in CATALOG_NAMES.items() if key in values}}


class Bucket(NamedTuple):
    """Profiles and instance metadata are never read."""

    name: str
    region: str
    endpoint: str
    key: str
    secret: str
    token: str

    @classmethod
    def configured(cls, name: str, settings: Mapping[str, str]) -> Bucket:
        def value(key: str) -> str:
            return settings.get(f"bucket.{name}.{key}", settings.get(key, ""))

        if refused := [key for key in REFUSED if value(key) not in ("", "none")]:
            raise StoreError.unsupported(f"the setting {PREFIX}{refused[0]}",
                                         "use an access key, and the bucket's default encryption and policy")
        keys = [value(key) for key in ("access.key", "secret.key", "session.token")]
        if not keys[0]:
            keys = [os.environ.get(f"AWS_{key}", "") for key in ("ACCESS_KEY_ID", "SECRET_ACCESS_KEY", "SESSION_TOKEN")]
        if not (keys[0] and keys[1]):
            raise StoreError(f"there are no credentials for s3://{name}; set spark.hadoop.fs.s3a.access.key and "
                             "spark.hadoop.fs.s3a.secret.key, or the variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
                             "argument")
        if (endpoint := value("endpoint").rstrip("/")) and "://" not in endpoint:
            endpoint = ("http://" if value("connection.ssl.enabled").lower() == "false" else "https://") + endpoint
        return cls(name, value("endpoint.region") or os.environ.get("AWS_REGION") or "us-east-1", endpoint, *keys)

    def put_if_absent(self, key: str, content: bytes) -> bool:
        """pyarrow has no conditional writes. False can also answer a repeated request whose first attempt has succeeded."""
        requests = require("requests", "iceberg")
        url = f"{self.endpoint or f'https://s3.{self.region}.amazonaws.com'}/{self.name}/{urllib.parse.quote(key)}"
        for attempt in range(PUT_ATTEMPTS):
            time.sleep(0.1 * (2 ** attempt - 1))
            try:
                response = requests.put(url, content, auth=self.signed, timeout=60, allow_redirects=False)
            except (requests.ConnectionError, requests.Timeout) as error:
                problem = str(error)
                continue
            if response.status_code in (200, 412):
                return bool(response.status_code == 200)
            problem = f"status {response.status_code}: {response.text[:300]}"
            if response.status_code not in (409, 429, 500, 502, 503, 504):
                break
        raise StoreError(f"cannot write s3://{self.name}/{key}: {problem}; check the endpoint, the region and the permissions")

    def signed(self, request: Any) -> Any:
        """Add the condition and AWS Signature Version 4."""
        url, now = urllib.parse.urlsplit(request.url), time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        digest = hashlib.sha256(request.body).hexdigest()
        # In the order of their names. A bucket with Object Lock requires a checksum.
        headers = {"content-md5": base64.b64encode(hashlib.md5(request.body, usedforsecurity=False).digest()).decode(),
                   "host": url.netloc, "if-none-match": "*", "x-amz-content-sha256": digest, "x-amz-date": now,
                   **({"x-amz-security-token": self.token} if self.token else {})}
        names, scope = ";".join(headers), f"{now[:8]}/{self.region}/s3/aws4_request"
        canonical = "\n".join(["PUT", url.path, "", *(f"{name}:{value}" for name, value in headers.items()), "", names, digest])
        text = "\n".join(["AWS4-HMAC-SHA256", now, scope, hashlib.sha256(canonical.encode()).hexdigest()])
        signature = functools.reduce(lambda key, part: hmac.digest(key, part.encode(), "sha256"), [*scope.split("/"), text],
                                     f"AWS4{self.secret}".encode())
        request.headers.update(headers, Authorization=f"AWS4-HMAC-SHA256 Credential={self.key}/{scope}, SignedHeaders={names}, "
                                                      f"Signature={signature.hex()}")
        return request


@functools.lru_cache(maxsize=16)
def file_system(bucket: Bucket) -> Any:
    # The AWS SDK can ask the instance for its region while it creates a client. A program's own data sources keep that ability.
    variable = "AWS_EC2_METADATA_DISABLED"
    previous, os.environ[variable] = os.environ.get(variable), "true"
    try:
        return require("pyarrow.fs", "spark").S3FileSystem(
            access_key=bucket.key, secret_key=bucket.secret, session_token=bucket.token or None, region=bucket.region,
            endpoint_override=bucket.endpoint or None, request_timeout=60)
    finally:
        if previous is None:
            del os.environ[variable]
        else:
            os.environ[variable] = previous
