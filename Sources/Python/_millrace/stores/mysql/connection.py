"""Connects to MySQL, quotes names and explains errors."""
from __future__ import annotations

import contextlib
import re
import socket
import ssl
from collections.abc import Iterator
from typing import Any

from _millrace.stores.base import require
from _millrace.stores.errors import StoreError
from _millrace.stores.mysql.address import Address
from _millrace.stores.servers.network import TLS, attempts, exemption_advice, server_name

pymysql = require("pymysql", "mysql")

# The errors of a server that is down, starts, stops or is in offline mode.
UNAVAILABLE = (1040, 1053, 1927, 2003, 2006, 2013, 3032)
READ_ONLY = (1290, 1836)
DENIED = (1044, 1142, 1143, 1227)
# An error's number, the kind of StoreError, and the fix.
ADVICE = [
    (DENIED, "analysis", "grant the privilege to the user"),
    ((1045, 1698), "analysis", "check the options user and password"),
    ((1046, 1049), "analysis", "name an existing database in the URL, or add createDatabaseIfNotExist=true"),
    ((1054, 1060, 1064, 1146, 1248), "analysis", "check the table's name, the query and the options that contain SQL"),
    ((1048, 1062, 1264, 1265, 1292, 1364, 1366, 1406, 1452, 3140, 3819, 4025), "argument",
     "correct or filter the row, or change the table's column"),
    ((1153,), "argument", "raise the server's max_allowed_packet"),
    ((2026, 3159), "analysis", "check sslMode, and the server's TLS settings"),
    (READ_ONLY, "runtime", "name the primary server in the URL"),
    (UNAVAILABLE, "runtime", "check that the server runs, and the URL's host and port"),
]


def quote(name: str) -> str:
    return "`" + name.replace("`", "``") + "`"


def table_parts(text: str) -> list[str] | None:
    """The table of `dbtable`, after its database if it has one; None unless it is a name."""
    part = r"(`(?:[^`]|``)+`|[^`.(][^`.]*)"
    match = re.fullmatch(rf"(?:{part}\.)?{part}", text.strip())
    return match and [name[1:-1].replace("``", "`") if name[0] == "`" else name for name in match.groups() if name]


def error_number(error: Exception) -> int:
    return error.args[0] if error.args and isinstance(error.args[0], int) else 0


@contextlib.contextmanager
def reporting(action: str, tls_advice: str = "") -> Iterator[None]:
    try:
        yield
    except pymysql.MySQLError as error:
        number = error_number(error)
        kind, advice = next((entry[1:] for entry in ADVICE if number in entry[0]), ("runtime", ""))
        if "CERTIFICATE_VERIFY_FAILED" in str(error):
            kind, advice = "analysis", "set serverSslCert to the CA's PEM file, and use a host name of the certificate"
        if tls_advice and (number == 2026 or "CERTIFICATE_VERIFY_FAILED" in str(error)):
            advice += f"; {tls_advice}"
        cause = f"{error.args[-1]} (error {number})" if number else str(error)
        raise StoreError(f"{action}: {cause}" + (f"; {advice}" if advice else ""), kind) from None


class Link(pymysql.Connection):  # type: ignore[name-defined, misc]
    """In the mode PREFERRED, PyMySQL would load the system's CAs for each connection, although it verifies nothing."""

    def _create_ssl_ctx(self, given: object) -> ssl.SSLContext:
        return given if isinstance(given, ssl.SSLContext) else TLS(verifies=False, checks_host=False).context()

    def _request_authentication(self) -> None:
        # The socket is connected by now, so only TLS uses the host's name.
        self.host: str = server_name(self.host)
        super()._request_authentication()


class Connection:
    """Commits each statement unless a transaction was begun. Values arrive as strings and bytes."""

    def __init__(self, address: Address, wait_seconds: float = 0, writes: bool = False) -> None:
        self.address = address
        self.writes = writes
        advice = exemption_advice("sslMode=PREFERRED", (host for host, _ in address.hosts)) if address.guards_password else ""
        with reporting(f"cannot connect to MySQL at {address}", advice):
            self.connect(wait_seconds)
            if address.database and address.creates_database:
                with contextlib.suppress(pymysql.OperationalError):
                    self.run(f"CREATE DATABASE IF NOT EXISTS {quote(address.database)}")
                self.link.select_db(address.database)
            if address.variables:
                self.run("SET " + re.sub(r"""('[^']*'|"[^"]*")|;""", lambda match: match[1] or ",", address.variables))
            self.reset_encoding()

    def reset_encoding(self) -> None:
        collation = self.address.collation or ""
        self.run("SET NAMES utf8mb4" + (f" COLLATE {quote(collation)}" if collation.startswith("utf8mb4") else ""))

    def connect(self, wait_seconds: float) -> None:
        """A writer skips servers that are read-only, as during a failover. On the last one, its write reports that."""
        for is_last in attempts(wait_seconds):
            for host in self.address.hosts:
                is_final = is_last and host is self.address.hosts[-1]
                try:
                    self.link = self.open(*host)
                except pymysql.OperationalError as error:
                    if is_final or error_number(error) not in UNAVAILABLE or "CERTIFICATE" in str(error):
                        raise
                    continue

                if is_final or not self.writes or self.is_writable():
                    return
                self.close()

    def open(self, host: str, port: int) -> Any:
        address = self.address
        host, tls = address.route(host)
        link = Link(
            host=host, port=port, user=address.user, password=address.password.encode(), charset="utf8mb4", autocommit=True,
            database=None if address.creates_database else address.database, conv=pymysql.converters.encoders,
            ssl=tls.context() if tls else None, ssl_disabled=address.ssl_mode == "DISABLED",
            connect_timeout=address.connect_seconds, read_timeout=address.connect_seconds, program_name="millrace")
        # PyMySQL has one timeout for the handshake and for statements, and no settings for keepalives.
        link._read_timeout = address.silent_seconds
        for name, value in ((socket.TCP_KEEPIDLE, 10), (socket.TCP_KEEPINTVL, 5), (socket.TCP_KEEPCNT, 4)):
            link._sock.setsockopt(socket.IPPROTO_TCP, name, value)
        return link

    def run(self, statement: str | bytes, *values: Any) -> list[tuple[Any, ...]]:
        with self.link.cursor() as cursor:
            cursor.execute(statement, values or None)
            self.warning_count = cursor.warning_count
            return list(cursor.fetchall())

    def value(self, statement: str, *values: Any) -> Any:
        return next((row[0] for row in self.run(statement, *values)), None)

    def is_permitted(self, statement: str) -> bool:
        """Run a statement. Return false if the user lacks a privilege for it."""
        try:
            self.run(statement)
            return True
        except pymysql.MySQLError as error:
            if error_number(error) not in DENIED:
                raise
            return False

    def is_writable(self) -> bool:
        """False if the connection has broken, or the server is read-only for this user."""
        try:
            self.run("START TRANSACTION READ WRITE")
            self.run("ROLLBACK")
            return True
        except pymysql.MySQLError as error:
            # A proxy or a compatible server can refuse the statement itself.
            return bool(self.link.open) and error_number(error) not in UNAVAILABLE + READ_ONLY

    def close(self) -> None:
        """The server rolls back an open transaction."""
        if result := self.link._result:
            # PyMySQL would read the rest of the rows.
            result.unbuffered_active = False
        with contextlib.suppress(pymysql.MySQLError):
            self.link.close()
