"""A node, a worker, the console and the command line report why a client cannot work.

diagnostics.py --millrace PATH --dir DIR [--all-commands]

The node has replication factors that it cannot meet, and one listener advertises a closed port.
--all-commands checks --timeout for each client command instead.
"""

import argparse
import concurrent.futures
import contextlib
import json
import pathlib
import signal
import socket
import ssl
import subprocess
import sys
import time

from login_wire import Wire
from harness.waiting import wait_until

sys.path.insert(0, str(pathlib.Path(__file__).parents[2] / "Golden"))
import kwire  # noqa: E402

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True, type=pathlib.Path)
parser.add_argument("--all-commands", action="store_true")
options = parser.parse_args()
options.millrace = str(pathlib.Path(options.millrace).resolve())

KAFKA_PYTHON_2 = pathlib.Path(sys.executable).parents[2] / "kafka-python-2/bin/python"
CODEC = kwire.Wire()
# The allowance above --timeout for starting a process on a busy machine.
SLACK = 7
cleanup = contextlib.ExitStack()


def reserve_port():
    """Returns a bound socket. It refuses connections, and a server can still listen on its port."""
    holder = cleanup.enter_context(socket.socket())
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind(("127.0.0.1", 0))
    return holder


PLAIN, TLS, WRONG, CLOSED, CONTROLLER, HTTP, CONSOLE = (reserve_port().getsockname()[1] for _ in range(7))


def run(*arguments, port=PLAIN, stdin="a\n"):
    """Runs a client command. Returns its exit code, its output and its duration."""
    start = time.monotonic()
    result = subprocess.run(
        [options.millrace, "-b", f"127.0.0.1:{port}", *arguments], input=stdin, text=True, cwd=options.dir,
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=60, check=False)
    return result.returncode, result.stdout, time.monotonic() - start


def expect(code, words, *arguments, within=30, **more):
    status, output, seconds = run(*arguments, **more)
    assert status == code and all(word in output for word in words), (arguments, status, output)
    assert seconds < within, (arguments, seconds)
    return output


def eventually(what, condition):
    wait_until(what, condition, 30, details=lambda: "".join(path.read_text()[-1500:] for path in options.dir.glob("*.log")))


def logged(name, *words):
    def found():
        lines = (options.dir / f"{name}.log").read_text().splitlines()
        return any(all(word in line for word in words) for line in lines)

    eventually(f"{name}.log has {words}", found)


def start(name, *command):
    with open(options.dir / f"{name}.log", "w") as log:
        process = subprocess.Popen(command, stdout=log, stderr=log, cwd=options.dir)
    cleanup.callback(process.wait)
    cleanup.callback(process.kill)
    return process


def issue_certificate(name):
    subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "90",
         "-subj", f"/CN={name}", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", "node.key", "-out", "node.crt"],
        cwd=options.dir, check=True, capture_output=True)


def start_node():
    issue_certificate("first")
    (options.dir / "server.properties").write_text(f"""
node.id=1
process.roles=broker,controller
controller.quorum.voters=1@127.0.0.1:{CONTROLLER}
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://127.0.0.1:{PLAIN},SSL://127.0.0.1:{TLS},WRONG://127.0.0.1:{WRONG},CONTROLLER://127.0.0.1:{CONTROLLER}
advertised.listeners=PLAINTEXT://127.0.0.1:{PLAIN},SSL://127.0.0.1:{TLS},WRONG://127.0.0.1:{CLOSED}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,WRONG:PLAINTEXT,CONTROLLER:PLAINTEXT
millrace.http.listener=127.0.0.1:{HTTP}
log.dirs=data
default.replication.factor=3
offsets.topic.replication.factor=3
transaction.state.log.replication.factor=3
offsets.topic.num.partitions=1
group.initial.rebalance.delay.ms=0
millrace.ssl.certificate.file=node.crt
millrace.ssl.key.file=node.key
""")
    subprocess.run([options.millrace, "storage", "format", "-c", "server.properties"],
                   cwd=options.dir, check=True, capture_output=True)
    node = start("node", options.millrace, "server", "-c", "server.properties")
    eventually("the node serves", lambda: run("topic", "create", "t", "--replication-factor", "1")[0] == 0)
    expect(0, [], "produce", "t")
    return node


def problems(port=PLAIN):
    status, output, _ = run("cluster", "health", "-o", "json", port=port)
    found = json.loads(output)["problems"]
    assert status == (2 if found else 0), output
    return found


def set_default(setting):
    expect(0, [], "config", "set", "broker", "default", setting)


def request(api, version, body):
    with contextlib.closing(Wire(PLAIN)) as wire:
        frame = wire.exchange(CODEC.request(api, version, body)[4:])
    return CODEC.parse_response(api, version, frame)[1]


def check_automatic_topic():
    words = ["default.replication.factor", "1 live broker"]
    expect(1, ["cannot create topic new", *words], "produce", "new")
    logged("node", "topic.creation", "topic new", *words)
    expect(2, ["topic_not_created", "(new)", *words], "cluster", "health", "-o", "json")
    logged("worker", "__millrace_", "default.replication.factor")
    set_default("default.replication.factor=1")
    eventually("the problem is gone", lambda: not any("(new)" in problem["what"] for problem in problems()))


def check_internal_topics():
    words = ["__consumer_offsets", "offsets.topic.replication.factor", "1 live broker"]
    expect(3, ["cannot join group g", *words], "consume", "t", "-G", "g", "-c", "1", "--timeout", "1s", within=1 + SLACK)
    expect(1, words, "group", "describe", "g", "--timeout", "500ms", within=1 + SLACK)
    expect(1, ["transaction.state.log.replication.factor"], "transaction", "describe", "x", "--timeout", "500ms")
    logged("node", "topic.creation", *words)
    logged("worker", "worker.coordinator", *words)
    expect(2, [*words, "__transaction_state"], "cluster", "health")
    set_default("offsets.topic.replication.factor=1")
    set_default("transaction.state.log.replication.factor=1")
    assert expect(0, [], "consume", "t", "-G", "g", "-c", "1") == "a\n"
    eventually("the cluster is healthy", lambda: not problems())
    expect(3, ["no records received"], "consume", "t", "-c", "1", "--timeout", "500ms", within=1 + SLACK)


def check_advertised_address():
    [problem] = problems(port=WRONG)
    assert problem["kind"] == "advertised_address_unreachable", problem
    assert f"127.0.0.1:{CLOSED}" in problem["what"] and "advertised.listeners" in problem["remedy"], problem
    for command in (["produce", "t"], ["consume", "t", "-e"], ["group", "list"]):
        status, output, seconds = run(*command, "--timeout", "1s", port=WRONG)
        assert status != 0 and "advertised.listeners" in output and seconds < 1 + SLACK, (command, output, seconds)


def check_wrong_ports():
    client = f"import kafka; kafka.KafkaConsumer(bootstrap_servers='127.0.0.1:{PLAIN}', security_protocol='SSL')"
    process = start("tls-client", KAFKA_PYTHON_2, "-c", client)
    logged("node", "net.frame", "TLS handshake", "PLAINTEXT")
    process.kill()
    expect(3, ["check that the listener uses TLS"], "topic", "list", "--tls")
    expect(3, ["TLS"], "topic", "list", port=TLS)
    logged("node", "net.handshake", "not using TLS")
    for port, words in ((PLAIN, "HTTP request to a Kafka listener"), (TLS, "plain HTTP")):
        # A different source address, because the log has one line a minute for each peer.
        with socket.create_connection(("127.0.0.1", port), source_address=("127.0.0.2", 0)) as connection:
            connection.sendall(b"GET /metrics HTTP/1.1\r\n\r\n")
            logged("node", words)
    expect(3, ["serves HTTP"], "topic", "list", port=HTTP)
    logged("node", "http.protocol", "a Kafka client")
    expect(3, ["TLS"], "topic", "list", "--tls", port=HTTP)
    logged("node", "http.protocol", "a TLS client")
    expect(3, ["controller"], "topic", "list", port=CONTROLLER)


def check_pinned_version():
    settings = f"bootstrap_servers='127.0.0.1:{PLAIN}', api_version=(0, 10, 1), client_id='pinned-app'"
    for refused, supported, program in (
        ("Produce version 2", "3 to 13", f"p = kafka.KafkaProducer({settings}); p.send('t', b'x'); p.flush()"),
        ("Fetch version 3", "4 to 18", f"next(kafka.KafkaConsumer('t', {settings}))"),
    ):
        process = start("pinned-client", KAFKA_PYTHON_2, "-c", f"import kafka; {program}")
        logged("node", "connection.refused", refused, supported, "pinned-app", "remove api_version")
        process.kill()


def check_responses():
    versions = request("ApiVersions", 4, {"ClientSoftwareName": "test", "ClientSoftwareVersion": "1"})
    names = {feature["Name"] for feature in versions["FinalizedFeatures"] + versions["SupportedFeatures"]}
    assert {"transaction.version", "share.version"} <= names and "streams.version" not in names, names
    topic = request("Metadata", 12, {"Topics": [{"Name": "t"}]})["Topics"][0]
    fetched = request("Fetch", 17, {
        "ReplicaState": {"ReplicaId": 7, "ReplicaEpoch": 1},
        "Topics": [{"TopicId": topic["TopicId"], "Partitions": [{"Partition": 0, "PartitionMaxBytes": 1000}]}]})
    partition = fetched["Responses"][0]["Partitions"][0]
    assert partition["ErrorCode"] == 6 and partition["CurrentLeader"] == {"LeaderId": 1, "LeaderEpoch": 0}, partition
    assert [(node["NodeId"], node["Port"]) for node in fetched["NodeEndpoints"]] == [(1, PLAIN)], fetched


def check_hangup(services):
    for process in services.values():
        process.send_signal(signal.SIGHUP)
    for name in services:
        logged(name, "received SIGHUP")
    # The files have not changed, so only the signal causes these reloads.
    logged("node", "reloaded TLS certificates", "CN=first")
    logged("console", "reloaded the HTTPS certificate")
    issue_certificate("second")
    renewed = ssl.PEM_cert_to_DER_cert((options.dir / "node.crt").read_text())
    for name, port in (("node", TLS), ("console", CONSOLE)):
        services[name].send_signal(signal.SIGHUP)
        eventually(f"the {name} serves the new certificate",
                   lambda port=port: ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate(("127.0.0.1", port))) == renewed)
    for name in ("console", "worker", "node"):
        assert services[name].poll() is None, name
        services[name].terminate()
        services[name].send_signal(signal.SIGHUP)
        assert services[name].wait(60) == 0, name


def check_offline_storage():
    start("node", options.millrace, "server", "-c", "server.properties")
    create = ["topic", "create", "rolled", "--config", "segment.bytes=1048576"]
    eventually("the node serves again", lambda: run(*create)[0] == 0)
    expect(0, [], "produce", "rolled", stdin="x" * 600_000)
    # The next record needs a new segment, which cannot be created.
    (options.dir / "data/rolled-0").rename(options.dir / "moved")
    assert run("produce", "rolled", "--timeout", "500ms", stdin="x" * 600_000)[0] != 0
    eventually("offline storage is a problem", lambda: "storage_offline" in [problem["kind"] for problem in problems()])


COMMANDS = """
acl list; acl test --as User:a --operation Read --topic t; bench consume t; bench e2e t --records 10
bench produce t --records 10; broker drain 1 -y; broker decommission 2 -y; cluster describe; cluster grow -y; cluster health
cluster rebalance -y; config describe broker 1; config set topic t retention.ms=100000000; consume t -e; consume t -c 2
consume t -G g -c 2; consume t -G g -e; dashboard list; dashboard describe j d; group list; group describe g
group delete g -y; group reset-offsets g --topic t --to earliest -y; job list; job describe j; job logs j; job progress j
job cancel j; job delete j -y; job rescale j --lanes 2; job savepoint list j; job scale j 2; job submit /bin/true
partition elect t; partition reassignments; produce t; quorum describe; quota list; topic list; topic describe t
transaction list; transaction describe x; transaction find-hanging; user list
"""


def check_all_timeouts():
    """Each command ends soon with a silent port, a wrong advertised address or no coordinator."""
    silent = reserve_port()
    silent.listen(512)
    commands = [command.split() for command in COMMANDS.strip().replace("\n", ";").split(";")]

    def check(command, port):
        try:
            status, output, seconds = run(*command, "--timeout", "1s", port=port)
        except subprocess.TimeoutExpired:
            status, output, seconds = None, "", 60
        print(f"{seconds:4.1f} s, exit {status}: {' '.join(command)}: {output.strip()[-170:]}", flush=True)
        return [] if status != 64 and seconds < 1 + SLACK else [(command, port)]

    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        checks = [pool.submit(check, command, port) for port in (silent.getsockname()[1], WRONG, PLAIN) for command in commands]
    failed = [failure for result in checks for failure in result.result()]
    assert not failed, failed


def check_diagnostics(node):
    (options.dir / "worker.properties").write_text(
        f"bootstrap.servers=127.0.0.1:{PLAIN}\nmillrace.worker.dir={options.dir}/worker\nmillrace.http.listener=\n"
        "millrace.worker.allow.unsigned=true\n")
    worker = start("worker", options.millrace, "worker", "-c", "worker.properties")
    console = start("console", options.millrace, "console", "-b", f"127.0.0.1:{PLAIN}", "--listen", f"127.0.0.1:{CONSOLE}",
                    "--http-cert", "node.crt", "--http-key", "node.key")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        independent = (check_advertised_address, check_wrong_ports, check_pinned_version, check_responses)
        checks = [pool.submit(check) for check in independent]
        check_automatic_topic()
        check_internal_topics()
        for check in checks:
            check.result()
    logged("console", "https://")
    check_hangup({"node": node, "worker": worker, "console": console})
    check_offline_storage()


with cleanup:
    started = start_node()
    if options.all_commands:
        check_all_timeouts()
    else:
        check_diagnostics(started)
print("diagnostics: ok")
