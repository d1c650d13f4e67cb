"""Sends HTTP requests to the configured nodes."""
from __future__ import annotations

import base64
import contextlib
import json
import re
import urllib.parse
import warnings
from typing import Any

from _millrace.stores.base import require
from _millrace.stores.elasticsearch.settings import Settings
from _millrace.stores.errors import StoreError
from _millrace.stores.servers.network import RESTART_SECONDS, TLS, attempts, exemption_advice, unverified_address

urllib3 = require("urllib3", "elasticsearch")

# The statuses of an overloaded server, and of one that starts or stops.
TEMPORARY = (429, 502, 503, 504)
ADVICE = {401: "check es.net.http.auth.user and es.net.http.auth.pass", 403: "check the user's roles and the index's blocks",
          404: "check es.resource", 413: "lower es.batch.size.bytes"}
HEADER = "es.net.http.header."


def escaped(index: str) -> str:
    return "/" + urllib.parse.quote(index, safe="*,")


def reason(error: Any) -> str:
    """The causes in the `error` of a response."""
    if not isinstance(error, dict):
        return str(error)[:300]
    cause = error.get("caused_by") or next((shard.get("reason") for shard in error.get("failed_shards", [])), None)
    return f"{error.get('type')}: {str(error.get('reason'))[:500]}" + (f" ({reason(cause)})" if cause else "")


class Client:
    """Uses one node until it fails. It never discovers other nodes, and follows no redirect."""

    def __init__(self, settings: Settings) -> None:
        settings.refuse("es.net.spnego.auth.elasticsearch.principal", "use a password or an API key")
        for kind in ("http", "https", "socks"):
            settings.refuse(f"es.net.proxy.{kind}.host", "connect directly, or name a reverse proxy in es.nodes")
        if settings.flag("es.aws.sigv4.enabled"):
            raise StoreError.unsupported("AWS signatures for OpenSearch", "use a user of the domain's internal database")
        self.login = (settings.text("es.net.http.auth.user"), settings.text("es.net.http.auth.pass") or "")
        scheme, port = "https" if settings.flag("es.net.ssl") else "http", settings.number("es.port", 9200, 1)
        prefix = (settings.text("es.nodes.path.prefix") or "").strip("/")
        listed = settings.listed("es.nodes") or ["localhost"]
        self.nodes = [self.node(text, scheme, port, prefix, "es.port" in settings) for text in listed]
        self.headers = {name[len(HEADER):]: (settings.text(name) or "").strip() for name in settings if name.startswith(HEADER)}
        if self.login[0]:
            self.headers.setdefault("authorization", "Basic " + base64.b64encode("{}:{}".format(*self.login).encode()).decode())
        # The hosts that get TLS because of the login, although the options do not ask for it.
        self.guarded: list[str] = []
        if "es.net.ssl" not in settings and any(name.lower() == "authorization" for name in self.headers):
            self.nodes = [node if "://" in listed[index] else self.guard(node) for index, node in enumerate(self.nodes)]
        if not all(value.isascii() and value.isprintable() for value in self.headers.values()):
            raise StoreError(f"the value of an option {HEADER}NAME must be one line of ASCII", "argument")
        self.tls = TLS(not settings.flag("es.net.ssl.cert.allow.self.signed"), True,
                       settings.text("es.net.ssl.truststore.location"), settings.text("es.net.ssl.keystore.location"),
                       settings.text("es.net.ssl.keystore.pass"))
        self.timeout = settings.seconds("es.http.timeout", "1m") or None
        # Until a node has responded, the address can be wrong.
        self.wait_seconds: float = settings.number("es.http.retries", 3)
        self.pool: Any = None

    def node(self, text: str, scheme: str, port: int, prefix: str, has_port: bool) -> str:
        try:
            url = urllib.parse.urlsplit(text if "://" in text else f"{scheme}://{text}")
            port = url.port or (443 if url.scheme == "https" and "://" in text and not has_port else port)
            if url.scheme not in ("http", "https") or not url.hostname:
                raise ValueError
        except ValueError:
            raise StoreError("es.nodes is not valid; list HOST, HOST:PORT or https://HOST:PORT between commas",
                             "argument") from None
        if url.username and not self.login[0]:
            self.login = (urllib.parse.unquote(url.username), urllib.parse.unquote(url.password or ""))
        host = f"[{url.hostname}]" if ":" in url.hostname else url.hostname
        path = "".join(f"/{part}" for part in (url.path.strip("/"), prefix) if part)
        return f"{'https' if scheme == 'https' else url.scheme}://{host}:{port}{path}"

    def guard(self, node: str) -> str:
        url = urllib.parse.urlsplit(node)
        if address := unverified_address(url.hostname or ""):
            return url._replace(netloc=f"[{address}]:{url.port}" if ":" in address else f"{address}:{url.port}").geturl()
        self.guarded.append(url.hostname or "")
        return url._replace(scheme="https").geturl()

    def send(self, method: str, path: str, body: bytes | None) -> Any:
        if self.pool is None:
            has_tls = any(node.startswith("https") for node in self.nodes)
            # The program has asked for it.
            warnings.simplefilter("ignore", urllib3.exceptions.InsecureRequestWarning)
            self.pool = urllib3.PoolManager(ssl_context=self.tls.context() if has_tls else None, retries=False,
                                            cert_reqs="CERT_REQUIRED" if self.tls.verifies else "CERT_NONE",
                                            timeout=urllib3.Timeout(connect=10, read=self.timeout))
        kind = "application/x-ndjson" if path.startswith("/_bulk") else "application/json"
        return self.pool.request(method, self.nodes[0] + path, body=body, headers={"content-type": kind, **self.headers},
                                 redirect=False)

    def request(self, method: str, path: str, body: Any = None, *, allowed: tuple[int, ...] = (), repeats: bool = True,
                parse_float: Any = None) -> Any:
        """The response's JSON; None for an allowed status. `was_repeated` then tells whether an attempt has failed."""
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        action = re.sub(r"\?.*", "", f"{method} {path}")
        advice = "; " + exemption_advice("es.net.ssl=false", self.guarded) if self.guarded else ""
        self.was_repeated = False
        for is_last in attempts(self.wait_seconds if repeats else 0):
            for _ in self.nodes if repeats else [None]:
                try:
                    response = self.send(method, path, data)
                    self.wait_seconds = RESTART_SECONDS
                    if response.status not in TEMPORARY:
                        return self.parse(response, action, allowed, parse_float)
                    cause = f"{self.describe(response)}; check the cluster's health"
                except urllib3.exceptions.HTTPError as error:
                    if isinstance(error, urllib3.exceptions.SSLError) and "EOF" not in str(error):
                        raise StoreError(f"TLS with {self.nodes[0]} failed: {error}; check es.net.ssl, and set "
                                         f"es.net.ssl.truststore.location to the CA's PEM file{advice}", "analysis") from None
                    cause = (f"{error.__cause__ or error}; check that the server runs, and es.nodes, es.port and es.net.ssl"
                             + advice)
                cause, self.was_repeated = f"{action} failed at {self.nodes[0]}: {cause}", True
                self.nodes = self.nodes[1:] + self.nodes[:1]
            if is_last:
                break
        raise StoreError(cause)

    @staticmethod
    def describe(response: Any) -> str:
        with contextlib.suppress(ValueError, KeyError, TypeError):
            return f"HTTP {response.status}, {reason(json.loads(response.data)['error'])}"
        return f"HTTP {response.status}, {response.data[:200].decode(errors='replace')!r}"

    def parse(self, response: Any, action: str, allowed: tuple[int, ...], parse_float: Any) -> Any:
        if response.status in allowed:
            return None
        if response.status < 300:
            with contextlib.suppress(ValueError):
                return json.loads(response.data or b"{}", parse_float=parse_float)
        advice = ADVICE.get(response.status, "check that es.nodes names the HTTP port" if response.status < 400 else "")
        raise StoreError(f"{action} failed at {self.nodes[0]}: {self.describe(response)}" + (f"; {advice}" if advice else ""),
                         "analysis" if response.status < 500 else "runtime")

    def close(self) -> None:
        if self.pool is not None:
            self.pool.clear()
        self.pool = None
