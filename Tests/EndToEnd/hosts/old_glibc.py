"""Run the archive and the wheel in a root that has only glibc 2.34, GCC 11's libraries, zlib and Python, from conda-forge."""
import json
import os
import shutil
import urllib.request

from debian_root import output, parse_options
from harness import ROOT
from harness.waiting import wait_for_value

SYSTEM = ROOT / ".venv/old-system"
ENVIRONMENT = "/opt/millrace/python"
USER = 1000
PROGRAM = """
import sys
from pyspark.sql import SparkSession
spark = SparkSession.builder.config("spark.sql.session.timeZone", "Asia/Tokyo").getOrCreate()
row = spark.read.format("kafka").option("subscribe", "flights").load().selectExpr(
    "regexp_extract(CAST(value AS STRING), 'J[A-Z]+', 0)", "hour(timestamp_seconds(0))", "hypot(offset + 3, 4)").first()
print(*row, sys.prefix)
"""
JOB = """
SET 'state.backend.type' = 'rocksdb';
CREATE TABLE counts (origin STRING, n BIGINT, PRIMARY KEY (origin) NOT ENFORCED)
    WITH ('connector' = 'upsert-kafka', 'topic' = 'counts', 'key.format' = 'json', 'value.format' = 'json');
INSERT INTO counts SELECT origin, COUNT(*) FROM flights WHERE REGEXP(origin, '^J') GROUP BY origin;
"""


class OldHost:
    def __init__(self, path):
        self.path, self.variables = path, {}
        shutil.copytree(SYSTEM / "libraries/x86_64-conda-linux-gnu/sysroot/lib64", path / "lib64")
        for name in ("libstdc++.so.6", "libgcc_s.so.1", "libz.so.1"):
            shutil.copy(SYSTEM / "libraries/lib" / name, path / "lib64")
        for name in ("etc", "proc", "usr/bin", "tmp", "var/tmp", "home"):
            (path / name).mkdir(parents=True)
        for name in ("tmp", "var/tmp", "home"):
            (path / name).chmod(0o1777)
        (path / "etc/hosts").write_text("127.0.0.1 localhost\n")
        (path / "etc/passwd").write_text(f"user:x:{USER}:{USER}::/home:/bin/false\n")
        (path / "usr/bin/python3").symlink_to("/opt/conda/bin/python3")  # it has no PySpark
        output("ip", "link", "set", "lo", "up")
        output("mount", "-t", "proc", "proc", path / "proc")
        for source, target in {"/dev": "dev", SYSTEM / "python": "opt/conda", ROOT / ".venv/wheels": "opt/wheels"}.items():
            (path / target).mkdir(parents=True)
            output("mount", "--bind", "-o", "ro", source, path / target)
        assert self.run("/usr/bin/python3", "-c", "import os; print(os.confstr('CS_GNU_LIBC_VERSION'))") == "glibc 2.34\n"

    def run(self, *words, user=USER, **options):
        def enter():
            os.chroot(self.path)
            os.chdir("/home")
            os.setgid(user)
            os.setuid(user)

        variables = {"HOME": "/home", "LD_BIND_NOW": "1", **self.variables}
        return output(*words, env=variables, preexec_fn=enter, timeout=600, **options)

    def pip_install(self, *requirements):
        self.run("/usr/bin/python3", "-m", "pip", "--python", f"{ENVIRONMENT}/bin/python", "install", "--no-index",
                 "--no-compile", "--find-links", "/opt/wheels", *requirements, user=0)

    def unpack(self, archive):
        output("tar", "-C", self.path, "--strip-components=1", "--keep-directory-symlink", "-xzf", archive)


def check_registry(host, cluster):
    schema = {"schemaType": "PROTOBUF", "schema": 'syntax = "proto3"; message Flight { string origin = 1; }'}
    request = urllib.request.Request(f"{cluster['registry']['url']}/subjects/flight/versions", json.dumps(schema).encode(),
                                     {"Content-Type": "application/json"})
    with urllib.request.urlopen(request, timeout=60) as response:
        assert json.load(response)["id"] == 1


def check_services(host, program, name, path, meanwhile=lambda: None):
    """`meanwhile` runs between two records of a job."""
    def millrace(*words, **options):
        return host.run(program, *words, **options)

    def check_count(count):
        millrace("produce", "flights", "--compression", "zstd", input='{"origin": "JFK"}\n')
        wait_for_value(f"count {count}", lambda: millrace("consume", "counts", "-e", "--offset", "earliest", "--committed"),
                       lambda text: f'"n":{count}' in text, 180, interval=1, details=lambda: millrace("job", "logs", "counts"))

    host.variables = {"PATH": path, "MILLRACE_STATE_DIR": os.path.join("/home", f"{name}-state")}
    cluster = json.loads(millrace("local", "up", "--dir", name, "--tls", "--workers", "1", "--registry", "--timeout", "180s",
                                  "-o", "json"))
    exported = output("sh", "-ec", millrace("local", "env", "--dir", name) + "\nenv", env={})
    host.variables |= dict(line.split("=", 1) for line in exported.splitlines() if line.startswith("MILLRACE_"))
    assert host.variables["MILLRACE_BOOTSTRAP_SERVER"] == cluster["bootstrap"]["tls"], host.variables
    millrace("produce", "flights", "--compression", "snappy", input='{"origin": "JFK"}\n')
    millrace("topic", "create", "counts")
    millrace("job", "submit", "counts.sql", "--name", "counts")
    check_count(2)
    assert list((host.path / "home").glob(f"{name}*/**/MANIFEST-*")), "the job has no RocksDB database"
    meanwhile()
    check_count(3)
    check_registry(host, cluster)
    assert millrace("spark", "submit", "app.py") == f"JFK 9 5.0 {ENVIRONMENT}\n"
    assert "passed" in millrace("simulate", "--seed=1", "--nodes=1")
    millrace("local", "down", "--dir", name)


def main():
    options = parse_options()
    variables = {**os.environ, "MILLRACE_WHEEL_COMPRESSION": "0"}
    for kind in ("tar", "wheel"):
        output(ROOT / "deploy/package", options.millrace, options.dir, kind, env=variables)
    [archive] = options.dir.glob("*.tar.gz")
    [wheel] = options.dir.glob("*-manylinux_2_34_x86_64.whl")
    host = OldHost(options.dir / "root")
    (host.path / "home/app.py").write_text(PROGRAM)
    (host.path / "home/counts.sql").write_text(JOB)
    host.run("/opt/conda/bin/python3", "-m", "venv", "--without-pip", ENVIRONMENT, user=0)
    host.pip_install("pyspark-client")

    host.unpack(archive)
    # The same version is the harder case, because it also replaces the libraries in use.
    check_services(host, "/usr/bin/millrace", "archive", f"{ENVIRONMENT}/bin:/usr/bin", lambda: host.unpack(archive))

    shutil.rmtree(host.path / "usr/libexec")
    shutil.copy(wheel, host.path / "tmp")
    host.pip_install(f"/tmp/{wheel.name}[spark]")
    check_services(host, f"{ENVIRONMENT}/bin/millrace", "wheel", "/usr/bin")
    print("glibc 2.34: ok")


if __name__ == "__main__":
    main()
