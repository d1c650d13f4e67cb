"""Install the wheel in a minimal Debian system, and use it as an unprivileged user who does not activate the environment.

The system has no Swift, no -dev packages and no time zones, and its CA certificates are in Fedora's location.
"""
import json
import re
import shutil
import ssl
import urllib.request

from debian_root import UPPER_JOB, DebianRoot, output, parse_options
from harness import ROOT
from harness.markdown import code_blocks
from harness.moto_server import Moto
from harness.postgres_server import PostgresServer
from harness.waiting import wait_for_value

HOME = "/srv/user"
MILLRACE = "venv/bin/millrace"
BUNDLE = "etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem"
HOST_LIBRARIES = r"lib(c|m|dl|rt|pthread|resolv|z|gcc_s|stdc\+\+)\.so"
PROGRAM = """
import sys
from pyspark.sql import SparkSession
spark = SparkSession.builder.config("spark.sql.session.timeZone", "Asia/Tokyo").getOrCreate()
flights = spark.readStream.format("kafka").option("subscribe", "flights").option("startingOffsets", "earliest").load()
rows = flights.selectExpr("get_json_object(CAST(value AS STRING), '$.origin')", "hour(timestamp_seconds(0))")
query = rows.writeStream.foreach(lambda row: print(*row, sys.prefix)).trigger(availableNow=True).start()
query.awaitTermination()
"""
# Only the wheel's environment has pandas.
FUNCTION = """
import pandas, zoneinfo
def stamp(origin: str) -> str:
    return f"{origin} {pandas.Timestamp(0, tz=zoneinfo.ZoneInfo('Asia/Tokyo')).hour}"
"""
JOB = """
CREATE FUNCTION stamp AS 'stamps.stamp' LANGUAGE PYTHON;
CREATE TABLE stamped (line STRING) WITH ('connector' = 'kafka', 'topic' = 'stamped', 'format' = 'raw');
INSERT INTO stamped SELECT stamp(origin) FROM flights;
"""
COPY = """
CREATE TABLE objects (origin STRING) WITH ('connector' = 'filesystem', 'path' = 's3://bucket/in', 'format' = 'json',
    'aws.endpoint' = 'https://127.0.0.1:{port}');
CREATE TABLE origins (origin STRING) WITH ('connector' = 'jdbc', 'table-name' = 'origins', 'username' = 'millrace',
    'url' = 'jdbc:postgresql://127.0.0.1:{database}/postgres?sslmode=verify-full');
INSERT INTO origins SELECT origin FROM objects;
"""


class User:
    def __init__(self, root):
        self.root, self.home, self.variables = root, root.path / HOME[1:], {"HOME": HOME}
        root.shell(f"useradd --create-home --home-dir {HOME} user")

    def shell(self, script):
        return self.root.shell(script, user="user", variables=self.variables, directory=HOME)

    def trust(self, certificate):
        with (self.root.path / BUNDLE).open("a") as bundle:
            bundle.write(certificate.read_text())


def install(options):
    output(ROOT / "deploy/package", options.millrace, options.dir, "wheel")
    [wheel] = options.dir.glob("*.whl")
    assert wheel.stat().st_size < 95_000_000, wheel.stat().st_size
    root = DebianRoot(options.dir / "root")
    root.shell("apt-get install -qq --no-install-recommends python3-venv ca-certificates")
    assert not re.search(r"-dev\b|swift", root.shell("dpkg-query --show"))
    root.shell(f"install -D -m 644 /etc/ssl/certs/ca-certificates.crt /{BUNDLE}; rm -r /etc/ssl /usr/lib/ssl /usr/share/zoneinfo")
    user = User(root)
    shutil.copy(wheel, user.home)
    section = (ROOT / "docs/start/install.md").read_text().split("\n## ")[1]
    installation, quick_start = (code for _, code in code_blocks(section))
    user.shell(installation)
    assert re.search(r"JFK\W+1", user.shell(quick_start))
    assert "passed" in user.shell(f"{MILLRACE} simulate --seed=1 --nodes=1")
    for name, path in re.findall(r"(\S+) => (\S+)", user.shell("ldd venv/bin/millrace venv/bin/millrace-*")):
        assert path.startswith(f"{HOME}/venv/") or re.match(HOST_LIBRARIES, name), f"{name} is loaded from {path}"
    return user


def check_cluster(user):
    cluster = json.loads(user.shell(f"{MILLRACE} local up --dir tls --tls --workers 1 --console -o json"))
    with urllib.request.urlopen(cluster["console"]["url"], timeout=30) as page:
        assert b"<title>" in page.read()
    user.trust(user.home / "tls/ca/ca.crt")
    connection = f"--tls -b {cluster['bootstrap']['tls']}"
    user.shell(f"""echo '{{"origin": "JFK"}}' | {MILLRACE} produce flights {connection}""")
    with urllib.request.urlopen(cluster["console"]["url"].rstrip("/") + "/api/topic/list", timeout=30) as topics:
        assert b'"flights"' in topics.read()

    for name, text in {"app.py": PROGRAM, "stamps.py": FUNCTION, "stamps.sql": JOB, "upper.py": UPPER_JOB}.items():
        (user.home / name).write_text(text)
    assert user.shell(f"{MILLRACE} spark submit {connection} app.py") == f"JFK 9 {HOME}/venv\n"
    assert user.shell(f"venv/bin/spark-submit {connection} app.py") == f"JFK 9 {HOME}/venv\n"
    assert user.shell(f"PYSPARK_SUBMIT_ARGS='{connection}' venv/bin/python app.py") == f"JFK 9 {HOME}/venv\n"
    user.shell(f"echo one | {MILLRACE} produce lines {connection}")
    check_job(user, "stamps.sql", "stamped", "JFK 9\n")
    check_job(user, "upper.py", "upper", "ONE\n")


def check_job(user, file, topic, expected):
    def millrace(words):
        return user.shell(f'eval "$({MILLRACE} local env --dir tls)"; {MILLRACE} {words}')

    millrace(f"topic create {topic}")
    millrace(f"job submit {file} --name job-{topic}")
    wait_for_value(f"the output of {file}", lambda: millrace(f"consume {topic} -e --offset earliest --committed"),
                   expected.__eq__, 120, interval=1, details=lambda: millrace(f"job logs job-{topic}"))


def check_connectors(user):
    """libcurl and libpq must find the host's CA certificates."""
    with PostgresServer(tls=True) as database, Moto() as moto:
        database.execute("CREATE TABLE origins (origin text)")
        moto.client("s3").create_bucket(Bucket="bucket")
        moto.put_object("bucket", "in/1.json", b'{"origin": "EWR"}\n')
        user.shell(f"{MILLRACE} cert node s3 --dir tls/ca")
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(user.home / "tls/ca/s3.crt", user.home / "tls/ca/s3.key")
        moto.stop()
        moto.start(context)
        moto.write_secrets(user.home / "secrets")
        user.trust(database.certificate)
        (user.home / "copy.sql").write_text(COPY.format(port=moto.port, database=database.port))
        user.shell(f'eval "$({MILLRACE} local env --dir tls)"; '
                   f"timeout 120 {MILLRACE} sql --bounded --secrets-dir secrets -f copy.sql")
        assert database.execute("SELECT origin FROM origins") == [("EWR",)]


def check_fixture(user):
    page = (ROOT / "docs/pyspark/starting.md").read_text().split("## Test with a cluster")[1]
    (user.home / "test_page.py").write_text("\n".join(code for _, code in code_blocks(page)))
    assert "2 passed" in user.shell("venv/bin/pip install -q pytest kafka-python; venv/bin/pytest -q test_page.py")


def main():
    user = install(parse_options())
    check_cluster(user)
    check_fixture(user)
    check_connectors(user)
    print("wheel in a Debian root: ok")


if __name__ == "__main__":
    main()
