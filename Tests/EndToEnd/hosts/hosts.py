"""Hosts of deploy/lab, and the cluster on them, for the scripts of this folder."""
import json
import os
import pathlib
import shlex
import signal
import ssl
import subprocess
import time
import urllib.error
import urllib.request

from kafka.admin import KafkaAdminClient
from kafka.errors import KafkaError

from harness.cluster import Clients

ROOT = pathlib.Path(__file__).resolve().parents[3]
LAB = ROOT / "deploy/lab/lab"


class Hosts:
    """A lab in the script's own network namespace, and an administrator's directory with a package.

    `addresses` has the nodes, and `workers` the hosts that run jobs. `system` is the lab's LAB_SYSTEM: the tests of
    `make test` use "machine". The package contains only `millrace`, and `whole_package` adds SQL and the registry.
    `source` is the checkout of `program`.
    """

    def __init__(self, program, folder, addresses, workers=None, timeout=120, *, system="minimal", whole_package=False,
                 source=ROOT):
        self.timeout = timeout
        self.programs = ["millrace", *(["millrace-sql", "millrace-registry"] if whole_package else [])]
        self.folder, self.addresses, self.workers = folder, addresses, workers or {}
        # The test runner blocks signals, and the shell's `wait` hangs while SIGCHLD is blocked.
        signal.pthread_sigmask(signal.SIG_SETMASK, [])
        os.makedirs(f"{folder}/admin/bin")
        self.environment = {**os.environ, "LAB": f"{folder}/lab", "LAB_SYSTEM": system, "XDG_STATE_HOME": f"{folder}/state",
                            "PATH": f"{folder}/admin/bin:{folder}/lab/bin:{os.environ['PATH']}"}
        self.build_package(program, source)
        self.lab("up", *(f"{name}={address}" for name, address in {**addresses, **self.workers}.items()))

    def run(self, *command, status=0, **more):
        """On the administrator's machine, in the folder with the package."""
        result = subprocess.run(command, cwd=f"{self.folder}/admin", env=self.environment, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT, text=True, timeout=self.timeout, check=False, **more)
        if result.returncode != status:
            raise SystemExit(f"{command}: {result.returncode}: {result.stdout}\n{self.logs()}")
        return result.stdout

    def lab(self, *words):
        return self.run(LAB, *words)

    def build_package(self, program, source=ROOT):
        """Replaces the administrator's programs and package."""
        admin = pathlib.Path(self.folder, "admin")
        for package in admin.glob("*.deb"):
            package.unlink()

        # Every host receives and unpacks the package, so its size determines the cost of a test.
        for name in self.programs:
            original = pathlib.Path(program).with_name(name)
            if source == ROOT or original.exists():
                subprocess.run(["strip", "--strip-debug", "-o", admin / "bin" / name, original], check=True)
        subprocess.run([source / "deploy/package", admin / "bin/millrace", admin], check=True, stdout=subprocess.DEVNULL)

    def connect(self):
        """Makes later commands those of the cluster's administrator."""
        exports = self.run("millrace", "cluster", "env", "cluster")
        self.environment.update(word.split("=", 1) for word in shlex.split(exports) if "=" in word)

    def versions_in_use(self):
        """The version of every running service on every node's host."""
        script = ("for id in $(systemctl show --value --property MainPID 'millrace*.service'); do"
                  " if [ $(readlink /proc/$id/exe | grep -c deleted) = 0 ]; then millrace --version; else echo old old; fi; done")
        return [line.split()[1] for name in self.addresses for line in self.run("ssh", name, script).splitlines()]

    def build_newer_package(self):
        """Replaces the package with one whose `millrace` reports a later build time. Returns its version."""
        admin = pathlib.Path(self.folder, "admin")
        release, _, old = self.run("millrace", "--version").split()[1].rpartition(".")
        new, program = str(int(old) + 1), admin / "bin/millrace"
        content = program.read_bytes()
        assert old.encode() in content
        program.write_bytes(content.replace(old.encode(), new.encode()))
        next(admin.glob("*.deb")).unlink()
        self.run(ROOT / "deploy/package", program, admin)
        return f"{release}.{new}"

    def replace(self, name):
        """Gives a host an empty disk, and accepts its new SSH key."""
        self.lab("replace", name)
        self.lab("trust", name)

    def install_package(self, name):
        self.run("sh", "-ec", f"scp millrace_*.deb {name}:")
        self.run("ssh", name, "apt-get update -qq && apt-get install -qq ./millrace_*.deb")

    def install(self, name, *flags):
        """A host's folder of `cluster init`, and the package."""
        self.install_package(name)
        self.run("scp", "-r", f"cluster/{name}", f"{name}:millrace-init")
        self.run("ssh", name, "sh millrace-init/install.sh", *flags)

    def found(self):
        """A new cluster on all hosts; the first begins it."""
        self.run("millrace", "cluster", "init", "--insecure", "--out", "cluster",
                 *(word for host in self.addresses.items() for word in ("--host", "=".join(host))))
        for number, name in enumerate(self.addresses):
            self.install(name, *([] if number else ["--new-cluster"]))

    def log(self, name):
        """The journal of the host's Millrace units, including what systemd says about them."""
        return subprocess.run([LAB, "log", name, "--unit=millrace*", "--output=cat", "--all"], env=self.environment,
                              capture_output=True, text=True, errors="replace", check=False).stdout

    def wait_for_line(self, name, *words, timeout=30):
        """Until that host's node or worker has said it."""
        end = time.monotonic() + timeout
        while not any(all(word in line for word in words) for line in self.log(name).splitlines()):
            if time.monotonic() > end:
                raise SystemExit(f"no line of {name} says {words}\n{self.logs()}")
            time.sleep(0.3)

    def logs(self, lines=25):
        text = ""
        for name in [*self.addresses, *self.workers]:
            shown = [line for line in self.log(name).splitlines() if "audit.login" not in line]
            text += f"--- {name}\n" + "\n".join(shown[-lines:]) + "\n"
        return text


class Browser:
    """An HTTPS client that trusts the cluster's CA and keeps cookies."""

    def __init__(self, hosts):
        files = pathlib.Path(hosts.folder, "admin/cluster")
        self.user, self.password = "millrace/admin", (files / "admin.password").read_text().strip()
        https = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=files / "ca/ca.crt"))
        self.open = urllib.request.build_opener(https, urllib.request.HTTPCookieProcessor()).open

    def fetch(self, url, data=None, **headers):
        """The response's JSON, or the status of an error."""
        try:
            return json.load(self.open(urllib.request.Request(url, data, {"Content-Type": "application/json", **headers})))
        except urllib.error.HTTPError as error:
            return error.code

    def sign_in(self, console):
        self.fetch(f"{console}/api/login", json.dumps({"user": self.user, "password": self.password}).encode())


class HostedCluster(Clients):
    """The nodes that `cluster init` made for them, numbered in their order."""

    def __init__(self, hosts, login=None):
        """Connects with `login`, a user and a password, or else as the administrator if the cluster has one."""
        self.hosts, self.logs = hosts, hosts.logs
        self.names = dict(enumerate(hosts.addresses, start=1))
        files = f"{hosts.folder}/admin/cluster"
        is_admin = not login and os.path.exists(f"{files}/admin.crt")
        super().__init__(",".join(f"{address}:{9095 if login else 9092}" for address in hosts.addresses.values()),
                         f"{files}/ca/ca.crt", (f"{files}/admin.crt", f"{files}/admin.key") if is_admin else None, login)

    def leader(self, topic):
        """The name of the host that leads partition 0."""
        return self.names[self.partitions(topic)[0].leader]

    def controller(self):
        """The name of the active controller's host."""
        return self.names[self.quorum()[0]]

    def quorum(self):
        """The leader's id, and those of the voters that know all that is decided; none while nobody answers."""
        try:
            admin = KafkaAdminClient(**self.kafka_python(request_timeout_ms=5000))
            try:
                found = admin.describe_metadata_quorum()["topics"][0]["partitions"][0]
            finally:
                admin.close()
        except KafkaError:  # asked while there is no controller
            return None, []
        return found["leader_id"], sorted(
            voter["replica_id"] for voter in found["current_voters"] if voter["log_end_offset"] >= found["high_watermark"])

    def wait_for_voters(self, ids, timeout=60):
        end = time.monotonic() + timeout
        while (found := self.quorum()[1]) != ids:
            if time.monotonic() > end:
                raise SystemExit(f"the voters are {found} after {timeout} s, not {ids}\n{self.logs()}")
            time.sleep(0.1)
