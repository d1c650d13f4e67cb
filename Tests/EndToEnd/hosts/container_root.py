"""Run the Containerfile's steps in a minimal Debian system, and the Compose file's services from the result.

Each service has its own network, mounts and process ids. An instruction or key that is not simulated fails the test.
"""
import contextlib
import http.cookiejar
import json
import os
import re
import shutil
import socket
import ssl
import subprocess
import threading
import urllib.error
import urllib.request
from pathlib import Path

import yaml
from debian_root import UPPER_JOB, DebianRoot, output, parse_options
from harness import ROOT
from harness.waiting import wait_for_value, wait_until
from kafka import KafkaProducer

FILES = ROOT / "deploy/container"
SIMULATED_KEYS = {"image", "command", "entrypoint", "environment", "user", "volumes", "ports", "healthcheck", "depends_on"}
ENGINE_KEYS = {"pull_policy", "init", "restart", "stop_grace_period"}
CONSOLE = "https://localhost:9646"
REGISTRY = "https://localhost:8081"
# The start of the job. It fails if it can read a secret of its worker.
KEY_CHECK = """
import contextlib
for name in ("pool.key", "worker.password"):
    with contextlib.suppress(PermissionError), open(f"/keys/{name}"):
        raise SystemExit(f"the job can read {name}")
"""


def build_image(root, context):
    """Return the image's settings under the names of the Compose file."""
    image = {}
    text = re.sub(r"(?m)^#.*\n|\\\n", "", (FILES / "Containerfile").read_text())
    for instruction, argument in (line.split(" ", 1) for line in text.splitlines() if line):
        if instruction == "RUN":
            root.shell(argument, user=image.get("user", "root"))
        elif instruction == "COPY":
            pattern, target = argument.split()
            [source] = context.glob(pattern)
            shutil.copy(source, root.path / target[1:])
        elif instruction == "ENV":
            image["image_environment"] = dict([argument.split("=", 1)])
        elif instruction == "USER":
            image["user"] = argument
        elif instruction in ("ENTRYPOINT", "CMD"):
            image["command" if instruction == "CMD" else "entrypoint"] = json.loads(argument)
        elif instruction == "VOLUME":
            image["volumes"] = [f"anonymous:{argument}"]
        else:
            assert instruction in ("ARG", "FROM", "EXPOSE"), f"{instruction} is not simulated"
    return image


def relay(source, target):
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)


def publish(listener, address):
    while True:
        client, _ = listener.accept()
        try:
            server = socket.create_connection(address)
        except OSError:
            client.close()
            continue
        for ends in ((client, server), (server, client)):
            threading.Thread(target=relay, args=ends, daemon=True).start()


class Container:
    def __init__(self, root, name, address, settings):
        assert set(settings) <= {*SIMULATED_KEYS, *ENGINE_KEYS, "image_environment"}, f"{name} has a key that is not simulated"
        self.root, self.name, self.address, self.settings, self.process = root, name, address, settings, None
        output("sh", "-ec", f"ip netns add {name}; ip link add {name} type veth peer name eth0 netns {name};"
               f"ip link set {name} master compose up; ip -n {name} address add {address}/24 dev eth0;"
               f"ip -n {name} link set eth0 up; ip -n {name} link set lo up")
        self.mounts = ""
        for volume, path, *flags in (re.split("[:,]", text) for text in settings["volumes"]):
            assert set(flags) <= {"ro", "z"}, f"{name} has a volume option that is not simulated"
            target = root.path / path[1:]
            if volume.startswith("./"):
                source = FILES / volume
                target.touch()
            else:
                source = root.path.with_name(f"volume-{volume}")
                target.mkdir(parents=True, exist_ok=True)
                if not source.exists():
                    output("cp", "-aT", target, source)
            self.mounts += f"mount --bind {'-o ro' if 'ro' in flags else ''} {source} {target}; "
        for host, outer, inner in (text.split(":") for text in settings.get("ports", [])):
            assert host == "127.0.0.1", f"{name} publishes a port on {host}"
            listener = socket.create_server((host, int(outer)))
            threading.Thread(target=publish, args=(listener, (address, int(inner))), daemon=True).start()

    def command(self, words):
        isolated = ["nsenter", f"--net=/run/netns/{self.name}", "unshare", "--pid", "--fork", "--kill-child",
                    f"--mount-proc={self.root.path}/proc", "sh", "-ec", self.mounts + '"$@"', "init"]
        variables = self.settings["image_environment"] | self.settings.get("environment", {})
        return isolated + self.root.command(words, self.settings["user"], variables)

    def start(self):
        if not self.process:  # A name resolves only after its container has started.
            with (self.root.path / "etc/hosts").open("a") as hosts:
                hosts.write(f"{self.address} {self.name}\n")
        with self.root.path.with_name(f"{self.name}.log").open("a") as log:
            self.process = subprocess.Popen(self.command(self.settings["entrypoint"] + self.settings["command"]),
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def kill(self):
        self.process.kill()
        self.process.wait()
        wait_until(f"the exit of {self.name}", lambda: not output("ip", "netns", "pids", self.name))

    def wait_until_healthy(self):
        kind, *words = self.settings["healthcheck"]["test"]
        assert kind == "CMD"
        wait_until(f"a healthy {self.name}", lambda: subprocess.run(self.command(words), capture_output=True).returncode == 0)


def up(containers):
    """Start the services in the order of the file, as `docker compose up --wait` does."""
    for container in containers.values():
        for name, dependency in container.settings.get("depends_on", {}).items():
            if dependency == {"condition": "service_completed_successfully"}:
                assert containers[name].process.wait(60) == 0, f"{name} failed"
            else:
                assert dependency == {"condition": "service_healthy"}, f"{dependency} is not simulated"
                containers[name].wait_until_healthy()
        container.start()


def admin_variables(containers, home):
    """Run the manual's command in a shell of the host, and return that shell's variables."""
    manual = (ROOT / "docs/start/install.md").read_text()
    [(service, words)] = re.findall(r'eval "\$\(docker compose -f \S+ exec -T (\S+) (.+)\)"', manual)
    script = output(*containers[service].command(words.split()))
    printed = output("sh", "-c", 'eval "$(cat)" && env -0', input=script, env={"PATH": os.environ["PATH"], "HOME": str(home)})
    assert (home / ".config/millrace/compose").stat().st_mode & 0o077 == 0
    return dict(entry.split("=", 1) for entry in printed.split("\0") if entry)


def status(opener, url):
    try:
        return opener.open(url).status
    except urllib.error.HTTPError as error:
        return error.code
    except OSError:
        return None


def check_web(variables, password):
    context = ssl.create_default_context(cafile=variables["MILLRACE_CA"])
    opener = urllib.request.build_opener(urllib.request.HTTPSHandler(context=context),
                                         urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar()))
    for url in (f"{REGISTRY}/subjects", f"{CONSOLE}/api/job/list"):
        assert wait_until(url, lambda url=url: status(opener, url)) == 401, f"{url} does not require a login"
    login = json.dumps({"user": "admin", "password": password}).encode()
    opener.open(urllib.request.Request(f"{CONSOLE}/api/login", login, {"Content-Type": "application/json", "Origin": CONSOLE}))
    assert b'"upper"' in opener.open(f"{CONSOLE}/api/job/list").read()


def refusal(*command, **arguments):
    result = subprocess.run(command, capture_output=True, text=True, **arguments)
    assert result.returncode != 0, f"{command} was not refused: {result.stdout}"
    return result.stderr


def check_refusals(options, containers, variables):
    listing = ["topic", "list", "--timeout", "2s", "-b"]
    for server in variables["MILLRACE_BOOTSTRAP_SERVER"].split(","):
        assert "uses TLS" in refusal(options.millrace, *listing, server)
        assert "requires SASL" in refusal(options.millrace, *listing, server, "--ca", variables["MILLRACE_CA"])
    # Jobs and the host's users can also reach the ports that are not published.
    for port, cause in {9092: "requires SASL", 9093: "certificate required", 9095: "certificate required"}.items():
        assert cause in refusal(*containers["worker"].command(["millrace", *listing, f"node-1:{port}", "--ca", "/keys/ca.crt"]))
    for name, port in {"node-1": 9644, "worker": 9645}.items():
        assert status(urllib.request.build_opener(), f"http://{containers[name].address}:{port}/metrics") in (401, 403)

    (options.dir / "guest.password").write_text("the password of a guest\n")
    output(options.millrace, "user", "create", "guest", "--password-file", options.dir / "guest.password", env=variables)
    guest = ["--sasl-user", "guest", "--sasl-password-file", options.dir / "guest.password"]
    wait_until("a denial by the ACLs",
               lambda: "authoriz" in refusal(options.millrace, "topic", "create", "other", *guest, env=variables).lower(), 20)

    assert output(*containers["worker"].command(["ls", "/keys"])).split() == ["ca.crt", "pool.key", "worker.password"]
    unsigned = {name: value for name, value in variables.items() if name not in ("MILLRACE_CERT", "MILLRACE_KEY")}
    assert "not signed" in refusal(options.millrace, "job", "submit", options.dir / "upper.py", "--name", "other", env=unsigned)


def check_compose(options, containers):
    def millrace(*words, **arguments):
        return output(options.millrace, *words, env=variables, **arguments)

    def check_line(line, expected):
        with contextlib.closing(KafkaProducer(
                bootstrap_servers=variables["MILLRACE_BOOTSTRAP_SERVER"].split(","), security_protocol="SASL_SSL",
                ssl_cafile=variables["MILLRACE_CA"], sasl_mechanism="SCRAM-SHA-512", sasl_plain_username="admin",
                sasl_plain_password=password)) as producer:
            producer.send("lines", line).get(60)
        wait_for_value("the job's output", lambda: millrace("consume", "upper", "-e", "--offset", "earliest", "--committed"),
                       expected.__eq__, 120, interval=1, details=lambda: millrace("job", "logs", "upper"))

    up(containers)
    variables = admin_variables(containers, options.dir / "home")
    password = Path(variables["MILLRACE_SASL_PASSWORD_FILE"]).read_text().strip()
    millrace("topic", "create", "lines", "upper")
    millrace("acl", "grant", "--job", "upper", "--input", "lines", "--output", "upper")
    (options.dir / "upper.py").write_text(KEY_CHECK + UPPER_JOB)
    millrace("job", "submit", options.dir / "upper.py", "--no-wait")
    check_line(b"one", "ONE\n")
    logs = "".join(path.read_text() for path in options.dir.glob("node-?.log"))
    assert re.search(r"audit\.login.*User:job-upper", logs), "the job did not log in as its own principal"
    check_web(variables, password)
    assert millrace("schema", "compatibility", "--schema-registry", REGISTRY) == "BACKWARD\n"
    check_refusals(options, containers, variables)
    containers["node-1"].kill()
    check_line(b"two", "ONE\nTWO\n")

    # The host's files stay valid after a restart.
    for container in containers.values():
        container.kill()
    up(containers)
    check_line(b"three", "ONE\nTWO\nTHREE\n")
    check_web(variables, password)


def main():
    options = parse_options()
    output(ROOT / "deploy/package", options.millrace, options.dir, "exact-deb")
    root = DebianRoot(options.dir / "root")
    image = build_image(root, options.dir)
    output("sh", "-ec", "mount -t tmpfs tmpfs /run; ip link add compose type bridge;"
           "ip address add 10.77.0.254/24 dev compose; ip link set compose up")

    health = {"test": ["CMD", "millrace", "topic", "list", "--timeout", "5s"]}
    single = Container(root, "single", "10.77.0.100", image | {"ports": ["127.0.0.1:9092:9092"], "healthcheck": health})
    single.start()
    single.wait_until_healthy()
    output(options.millrace, "produce", "lines", "-b", "localhost:9092", input="alone\n")
    assert output(options.millrace, "consume", "lines", "-e", "--offset", "earliest", "-b", "localhost:9092") == "alone\n"
    single.kill()

    text = (FILES / "compose.yaml").read_text()
    assert "$" not in text, "interpolation is not simulated"
    services = yaml.safe_load(text)["services"]
    check_compose(options, {name: Container(root, name, f"10.77.0.{number}", image | settings)
                            for number, (name, settings) in enumerate(services.items(), 1)})
    print("container in a Debian root: ok")


if __name__ == "__main__":
    main()
