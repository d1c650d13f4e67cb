"""TLS settings, and waiting for a server."""
from __future__ import annotations

import dataclasses
import ipaddress
import os
import socket
import ssl
import time
from collections.abc import Iterable, Iterator

from _millrace.stores.errors import StoreError

# How long a writer waits for a server that it has reached before.
RESTART_SECONDS = 120
UNVERIFIED = "MILLRACE_UNVERIFIED_DATABASES"


def attempts(seconds: float, longest_pause: float = 2) -> Iterator[bool]:
    """Yield whether an attempt is the last one, with exponential backoff. The time counts from the first failure."""
    yield seconds <= 0
    deadline, pause = time.monotonic() + seconds, 0.1
    while True:
        time.sleep(max(min(pause, longest_pause, deadline - time.monotonic()), 0))
        pause = min(pause * 2, longest_pause)
        yield time.monotonic() >= deadline


def pem_file(location: str | None) -> str | None:
    """The path in a path or a `file:` URL."""
    return location.removeprefix("file://").removeprefix("file:") if location else None


def server_name(host: str) -> str:
    """The name by which TLS knows a host. Only DNS uses a final dot (RFC 6066, section 3)."""
    return host.removesuffix(".")


def unverified_address(host: str) -> str | None:
    """Where a host may get a password without verification, or None. UnverifiedHosts.swift has the same rule.

    A name on loopback gives its address, because a second lookup could give another one.
    """
    listed = {server_name(name) for name in os.environ.get(UNVERIFIED, "").lower().replace(",", " ").split()}
    if listed & {"*", server_name(host.lower())} or host.lower() == "localhost":
        return host
    try:
        addresses = sorted(str(found[4][0]) for found in socket.getaddrinfo(host, None, type=socket.SOCK_STREAM))
    except (OSError, UnicodeError):
        return None
    return addresses[0] if all(ipaddress.ip_address(address).is_loopback for address in addresses) else None


def exemption_advice(option: str, hosts: Iterable[str]) -> str:
    return (f"a password goes only to a verified server; to accept another, set {option}, or the variable "
            f"{UNVERIFIED}={','.join(hosts)} (for a job, as a secret of that name)")


@dataclasses.dataclass
class TLS:
    verifies: bool
    checks_host: bool
    # The CA certificates as a file or as PEM text. The default is the system's.
    trusted: str | None = None
    # A file with the client's certificate and key.
    identity: str | None = None
    password: str | None = None

    def files(self) -> set[str]:
        given = [text for text in (self.trusted, self.identity) if text and not text.lstrip().startswith("-----BEGIN")]
        return {os.path.abspath(pem_file(text) or "") for text in given}

    def context(self) -> ssl.SSLContext:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = self.verifies and self.checks_host
        location = self.trusted
        try:
            if not self.verifies:
                context.verify_mode = ssl.CERT_NONE
            elif location and location.lstrip().startswith("-----BEGIN"):
                context.load_verify_locations(cadata=location)
            elif location:
                context.load_verify_locations(pem_file(location))
            else:
                context.load_default_certs()
            if location := pem_file(self.identity):
                context.load_cert_chain(location, password=self.password or "")
        except OSError as error:
            raise StoreError(f"cannot load the certificates in {location}: {error}; give a PEM file. Convert a Java trust store "
                             "with `keytool -list -rfc`, and a PKCS#12 file with `openssl pkcs12`", "argument") from None
        return context
