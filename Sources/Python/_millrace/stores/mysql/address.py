"""Reads a JDBC URL and the connection options of MySQL's and MariaDB's drivers."""
from __future__ import annotations

import dataclasses
import datetime
import re
import urllib.parse

from _millrace.stores.base import Context, Options
from _millrace.stores.errors import StoreError
from _millrace.stores.servers.network import TLS, unverified_address
from _millrace.stores.servers.zones import machine_zone, time_zone

URL = re.compile(r"jdbc:(?:mysql|mariadb):(?:(?:sequential|failover|loadbalance|replication|aurora):)?//"
                 r"(?:([^/?]*)@)?([^/?]*)(?:/([^?]*))?(?:\?(.*))?", re.IGNORECASE | re.DOTALL)
HOST = re.compile(r"(?:\[([0-9a-fA-F:.]+)\]|([\w.-]*))(?::([0-9]{1,5}))?")
# MariaDB's names follow those of Connector/J.
SSL_MODES = {"DISABLED": "DISABLED", "PREFERRED": "PREFERRED", "REQUIRED": "REQUIRED", "VERIFY_CA": "VERIFY_CA",
             "VERIFY_IDENTITY": "VERIFY_IDENTITY", "disable": "DISABLED", "trust": "REQUIRED", "verify-ca": "VERIFY_CA",
             "verify-full": "VERIFY_IDENTITY"}
WITHOUT_EFFECT = """driver allowPublicKeyRetrieval useUnicode characterEncoding characterSetResults autoReconnect maxReconnects
    rewriteBatchedStatements useServerPrepStmts cachePrepStmts prepStmtCacheSize prepStmtCacheSqlLimit useCursorFetch
    defaultFetchSize useCompression tcpKeepAlive allowMultiQueries useLegacyDatetimeCode useJDBCCompliantTimezoneShift
    useTimezone failOverReadOnly permitMysqlScheme useBulkStmts maxAllowedPacket enabledTLSProtocols tlsVersions
    allowLoadLocalInfile connectionAttributes trustCertificateKeyStorePassword trustCertificateKeyStoreType
    clientCertificateKeyStoreType trustStorePassword""".split()


class Address:
    """As in Connector/J, an option overrides the URL's parameter of the same name."""

    def __init__(self, options: Options, context: Context) -> None:
        url = options.required("url", example="jdbc:mysql://HOST:3306/DATABASE").strip()
        match = URL.fullmatch(url)
        hosts = [HOST.fullmatch(host.strip()) for host in match[2].split(",")] if match else [None]
        if not match or not all(host and 0 < int(host[3] or 1) < 65536 for host in hosts):
            raise StoreError("the jdbc URL is not valid; use jdbc:mysql://HOST:PORT/DATABASE?NAME=VALUE", "argument")
        self.hosts = [(host[1] or host[2] or "localhost", int(host[3] or 3306)) for host in hosts if host]
        self.database = urllib.parse.unquote(match[3] or "") or None
        user, _, password = (match[1] or "").partition(":")
        parameters = [part.partition("=")[::2] for part in (match[4] or "").split("&") if part]
        for name, value in [*parameters, ("user", user), ("password", password)]:
            if value and name not in options:
                options[name] = urllib.parse.unquote(value)
        options.accept(*WITHOUT_EFFECT)
        options.refuse("keytab", "use the options user and password")
        self.user, self.password = options.text("user", "username"), options.text("password") or ""
        self.connect_seconds = options.number("connectTimeout", 0) / 1000 or 10
        self.silent_seconds = options.number("queryTimeout", 0) or options.number("socketTimeout", 0) / 1000 or None
        options.accept("socketTimeout")
        self.creates_database = options.flag("createDatabaseIfNotExist")
        self.variables, self.collation = options.text("sessionVariables"), options.text("connectionCollation")
        self.read_times(options, context)
        self.read_tls(options, url.lower().startswith("jdbc:mariadb"))

    def read_times(self, options: Options, context: Context) -> None:
        """With the rule `driver`, DATETIME and TIMESTAMP are local times in `zone`. With `instant`, only DATETIME is."""
        default = context.settings.get("spark.millrace.mysql.timeRule", "instant" if context.is_sql else "driver").lower()
        self.keeps_instants = options.choice("timeRule", ["driver", "instant"], default) == "instant"

        name = options.text("connectionTimeZone", "serverTimezone") or "LOCAL"
        if name.upper() == "SERVER":
            raise StoreError.unsupported("connectionTimeZone=SERVER", "name the server's time zone, such as UTC")

        # None is the machine's zone, which cannot always be pickled.
        self.named_zone = None if name.upper() == "LOCAL" else time_zone(name)
        if self.keeps_instants:
            self.named_zone = self.named_zone or time_zone(context.time_zone)
        elif options.flag("forceConnectionTimeZoneToSession"):
            # The server would convert a TIMESTAMP back from the same zone.
            self.keeps_instants = True
        elif not options.flag("preserveInstants", True):
            self.named_zone = None

    @property
    def zone(self) -> datetime.tzinfo:
        return self.named_zone or machine_zone()

    def read_tls(self, options: Options, is_mariadb: bool) -> None:
        """`sslMode` overrides the older flags. MariaDB's driver verifies the server by default."""
        uses, requires = options.flag("useSSL", True), options.flag("requireSSL")
        verifies, trusts = options.flag("verifyServerCertificate"), options.flag("trustServerCertificate")
        trusted = options.text("serverSslCert", "trustCertificateKeyStoreUrl", "trustStore")
        if not uses:
            default = "DISABLED"
        elif is_mariadb and "useSSL" in options:
            default = "REQUIRED" if trusts else "VERIFY_IDENTITY"
        else:
            default = "VERIFY_CA" if verifies else "REQUIRED" if requires or "useSSL" in options else "PREFERRED"
        self.ssl_mode = SSL_MODES[options.choice("sslMode", SSL_MODES, default)]
        self.tls = TLS(self.ssl_mode.startswith("VERIFY"), self.ssl_mode == "VERIFY_IDENTITY", trusted,
                       options.text("clientCertificateKeyStoreUrl", "keyStore"),
                       options.text("clientCertificateKeyStorePassword", "keyStorePassword"))
        if self.tls.identity and self.ssl_mode == "PREFERRED":
            self.ssl_mode = "REQUIRED"
        modes = ("sslMode", "useSSL", "requireSSL", "verifyServerCertificate", "trustServerCertificate")
        self.guards_password = bool(self.password) and not any(name in options for name in modes)

    def route(self, host: str) -> tuple[str, TLS | None]:
        """Where to connect, and the TLS that the server must offer."""
        required = None if self.ssl_mode in ("DISABLED", "PREFERRED") else self.tls
        if address := unverified_address(host) if self.guards_password else host:
            return address, required
        return host, dataclasses.replace(self.tls, verifies=True, checks_host=True)

    def __str__(self) -> str:
        return ",".join(f"{host}:{port}" for host, port in self.hosts)
