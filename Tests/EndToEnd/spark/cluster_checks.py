"""Runs under `spark submit`: one step of cluster_cases.py. The second argument describes the secure cluster."""
import json
import subprocess
import sys
import threading
from pathlib import Path

from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
cluster = json.loads(sys.argv[2])
PASSWORD_FILE = Path(cluster["users"]["admin"]["password_file"])
ADDRESS = "kafka.bootstrap.servers"


def login(password):
    module = "org.apache.kafka.common.security.scram.ScramLoginModule"
    return {ADDRESS: cluster["bootstrap"]["sasl_ssl"], "kafka.security.protocol": "SASL_SSL",
            "kafka.sasl.mechanism": "SCRAM-SHA-512",
            "kafka.sasl.jaas.config": f'{module} required username="admin" password="{password}";',
            "kafka.ssl.truststore.type": "PEM", "kafka.ssl.truststore.location": cluster["ca"]}


DEFAULT, SECURE = {}, login(PASSWORD_FILE.read_text().strip())
UNRESOLVED = {**login("horse"), ADDRESS: "compose-kafka:9092"}


def refused(action, *words):
    try:
        action()
    except PySparkException as error:
        print(error)
        assert all(word in str(error) for word in words), error
        return
    raise AssertionError(f"no error with {words}")


def write(options, topic, value):
    spark.createDataFrame([(value,)], "value string").write.format("kafka").options(**options, topic=topic).save()


def load(options, topic):
    return spark.read.format("kafka").options(**options, subscribe=topic).load()


def read(options, topic):
    return sorted(row.value.decode() for row in load(options, topic).collect())


def copy(source, topic, location, sink=None):
    """Copy the new records of a topic to the topic `copy-` and its name."""
    frame = spark.readStream.format("kafka").options(**source, subscribe=topic, startingOffsets="earliest").load()
    frame.explain(True)
    query = (frame.select("value").writeStream.format("kafka").options(**(sink or source), topic=f"copy-{topic}")
             .option("checkpointLocation", location).trigger(availableNow=True).start())
    query.awaitTermination()
    query.explain(True)
    print(query.recentProgress)


def wait():
    """The broker has no transaction coordinator, and later stops responding. The test ends each wait after its message."""
    write(DEFAULT, "waiting", "a")
    threading.Thread(target=copy, args=(DEFAULT, "waiting", "waiting"), daemon=True).start()
    input()
    threading.Thread(target=read, args=(DEFAULT, "waiting"), daemon=True).start()
    input()


def named():
    """These checkpoints have no address, like those of 0.3.0."""
    write(SECURE, "reached", "a")
    refused(lambda: read(DEFAULT, "reached"), "does not exist")
    assert read(SECURE, "reached") == ["a"]

    spark.conf.set("spark.millrace.kafka.replacedServers", "all")
    for topic, location in [("local", "named"), ("remote", "s3a://bucket/named")]:
        write(SECURE, topic, "a")
        copy(SECURE, topic, location)
    assert "servers" not in json.loads(Path("named/millrace-checkpoint.json").read_text())
    refused(lambda: read(UNRESOLVED, "local"), "two Kafka clusters in one session")


def resumed():
    for topic, location in [("local", "named"), ("remote", "s3a://bucket/named")]:
        write(DEFAULT, topic, "b")
        copy(SECURE, topic, location)
        assert read(DEFAULT, f"copy-{topic}") == ["a", "b"]
        refused(lambda topic=topic: read(SECURE, f"copy-{topic}"), "does not exist")


def unresolved():
    refused(lambda: write({ADDRESS: "kafka.invalid:9092"}, "fallback", "lost"), f"{ADDRESS}=kafka.invalid:9092 does not resolve")
    write(UNRESOLVED, "fallback", "a")
    copy(UNRESOLVED, "fallback", "fallback")
    assert read(DEFAULT, "copy-fallback") == ["a"]
    write(UNRESOLVED, "first", "a")
    copy(UNRESOLVED, "first", "gs://bucket/first")
    assert read(DEFAULT, "copy-first") == ["a"]
    refused(lambda: copy(UNRESOLVED, "fallback", "mirror", {ADDRESS: "localhost:9092"}), "two Kafka clusters in one query")


def check_stores():
    export = ["openssl", "pkcs12", "-export", "-passout", "pass:horse"]
    subprocess.run([*export, "-in", cluster["admin"]["cert"], "-inkey", cluster["admin"]["key"], "-out", "key.p12"], check=True)
    subprocess.run([*export, "-in", cluster["ca"], "-nokeys", "-out", "trust.p12"], check=True)
    stores = {ADDRESS: cluster["bootstrap"]["mtls"], "kafka.security.protocol": "SSL", "kafka.ssl.key.password": "horse"}
    for name, kind in ("key", "PKCS12"), ("trust", "JKS"):
        stores |= {f"kafka.ssl.{name}store.{key}": value
                   for key, value in {"location": f"{name}.p12", "password": "horse", "type": kind}.items()}
    assert read(stores, "copy-own") == ["a", "b"]
    refused(lambda: read({**stores, "kafka.ssl.truststore.password": "horses"}, "own"), "trust.p12", "password")
    Path("empty.jks").write_bytes(bytes.fromhex("feedfeed 00000002 00000000") + bytes(20))
    refused(lambda: read({**stores, "kafka.ssl.truststore.location": "empty.jks"}, "own"), "JKS", "keytool -importkeystore")


def own():
    for value in "ab":
        write(SECURE, "own", value)
        copy(SECURE, "own", "own")
    certificate = {ADDRESS: cluster["bootstrap"]["mtls"], "kafka.security.protocol": "SSL",
                   "kafka.ssl.truststore.location": cluster["ca"],
                   "kafka.ssl.keystore.certificate.chain": Path(cluster["admin"]["cert"]).read_text(),
                   "kafka.ssl.keystore.key": Path(cluster["admin"]["key"]).read_text()}
    assert read(certificate, "copy-own") == read(login(f"${{secret:{PASSWORD_FILE.name}}}"), "copy-own") == ["a", "b"]
    check_stores()
    refused(lambda: read(DEFAULT, "own"), "does not exist")
    refused(lambda: read(login("horse"), "own"), "SASL_AUTHENTICATION_FAILED")
    refused(lambda: read(login('horse" horse'), "own"), "invalid Kafka options", "sasl.jaas.config")
    refused(lambda: read({ADDRESS: "admin:horse@localhost:1"}, "own"), "must not contain a login")

    plain = {ADDRESS: "localhost:9092", "kafka.sasl.mechanism": "PLAIN"}
    load(SECURE, "own").select("value").write.format("kafka").options(**plain, topic="moved").save()
    assert read(plain, "moved") == ["a", "b"]
    refused(lambda: copy(SECURE, "own", "mirror", plain), "two Kafka clusters in one query", "foreachBatch", "servers=program")
    refused(lambda: copy(SECURE, "own", "mirror", certificate), "two Kafka logins in one query")
    refused(lambda: copy(plain, "own", "own"), "belongs to cluster", SECURE[ADDRESS])
    refused(lambda: copy(UNRESOLVED, "own", "own"), "compose-kafka:9092 is unavailable")

    copy(SECURE, "own", "hdfs:///own")
    refused(lambda: copy(UNRESOLVED, "own", "hdfs:///own"), "compose-kafka:9092 is unavailable")
    refused(lambda: copy(plain, "own", "hdfs:///own"), f"is on the cluster at {SECURE[ADDRESS]}", "to start over, delete")


def without_default():
    """The default broker is down."""
    for topic, location in [("remote", "s3a://bucket/named"), ("first", "gs://bucket/first")]:
        refused(lambda topic=topic, location=location: copy(SECURE, topic, location), "localhost:9092, which is unavailable")
    write(SECURE, "own", "c")
    copy(SECURE, "own", "hdfs:///own")
    assert read(SECURE, "copy-own") == ["a", "a", "b", "b", "c"]


globals()[sys.argv[1]]()
print("ok")
