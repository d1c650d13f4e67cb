"""Two teams and an outsider on a deployed cluster try every command, route and internal topic on what is not theirs.

The lists come from the definitions of the commands and routes, so the test fails until a new one has an attempt here.
"""
import json
import re
import shlex
import subprocess
import urllib.error
import urllib.parse
import urllib.request

import pytest
from harness import ROOT
from harness.waiting import wait_for_value
from hosts.hosts import Browser, Hosts

pytestmark = [pytest.mark.private_host, pytest.mark.needs("lab"), pytest.mark.timeout(1500)]

NODES = {"a": "10.77.0.1", "b": "10.77.0.2", "c": "10.77.0.3"}
CONSOLE, REGISTRY = "https://10.77.0.1:9646", "https://10.77.0.1:8081"
TEAMS = ["ops", "fin"]
PAIRS = [("ops", "fin"), ("fin", "ops"), ("eve", "fin")]
# A team's program, arguments, log, records and secret contain `TEAM-private`.
SQL = """-- {0}-private
CREATE TABLE sales (shop STRING) WITH ('connector' = 'kafka', 'topic' = '{0}-in', 'format' = 'json');
CREATE TABLE best (shop STRING, n BIGINT) WITH ('connector' = 'dashboard', 'dashboard' = 'Sales', 'panel' = 'top', 'limit' = '5');
INSERT INTO best SELECT shop, COUNT(*) FROM sales GROUP BY shop;
"""
APP = """#!/bin/sh
echo {0}-private | tee "$MILLRACE_STATE_DIR/state"
echo "paths $$ $0 $MILLRACE_SECRETS_DIR/password $MILLRACE_STATE_DIR/state $MILLRACE_JOB_TOKEN_FILE /proc/$$/cmdline"
while :; do sleep 1; done
"""
PROBE = """#!/bin/sh
for path in {paths}; do cat "$path" >/dev/null 2>&1 && echo "has read $path"; done
kill -0 {process} 2>/dev/null && echo "has signaled"
grep -qs {team}-privat[e] /proc/[0-9]*/cmdline && echo "has seen the arguments"
echo "probe done"
while :; do sleep 1; done
"""
# The arguments of each command that connects to a cluster. T is the other team. These must exit with 4.
DENIED = {
    "acl create": "--principal=User:eve --operation=Read --topic=T-in", "acl delete": "--principal=User:T -y",
    "acl grant": "--submitter=User:eve --job-prefix=T-", "acl list": "", "acl test": "--as=User:T --operation=Read --topic=T-in",
    "bench consume": "T-in", "bench e2e": "T-in", "bench produce": "T-in",
    "broker decommission": "3 -y", "broker drain": "3 -y", "cluster grow": "-y", "cluster rebalance": "-y",
    "cluster roll": "--exec=true{id} -y",
    "config describe": "topic T-in", "config set": "topic T-in retention.ms=1", "config unset": "topic T-in retention.ms",
    "consume": "T-in -e", "produce": "T-in job.sql", "dashboard describe": "T-sql Sales",
    "group delete": "T-sql -y", "group describe": "T-sql", "group reset-offsets": "T-sql --to=earliest -y",
    "job cancel": "T-sql", "job delete": "T-sql -y", "job describe": "T-sql", "job logs": "T-app", "job progress": "T-sql",
    "job rescale": "T-sql --lanes=2", "job resync": "T-sql -y", "job rollback": "T-sql", "job savepoint": "create T-sql s -y",
    "job scale": "T-sql 0", "job sign": "T-sql", "job submit": "app --name=T-new", "job upgrade": "T-app app --dry-run",
    "partition elect": "T-in -y", "partition reassign": "T-in:0 --replicas=1 -y", "partition reassignments": "",
    "quorum add-voter": "4", "quorum describe": "", "quorum remove-voter": "3 -y",
    "quota list": "", "quota set": "--user=T producer_byte_rate=1", "quota unset": "--user=T producer_byte_rate",
    "schema compatibility": "T-in-value --set=NONE", "schema delete": "T-in-value -y", "schema register": "T-in-value next.avsc",
    "topic alter": "T-in --partitions=9 -y", "topic create": "T-new", "topic delete": "T-in -y", "topic describe": "T-in",
    "transaction describe": "T-sql/0", "transaction find-hanging": "T-in",
    "user create": "T2 --password-file=password", "user delete": "T", "user list": "",
    "user set-password": "T --password-file=password",
}
# These may succeed or fail in another way, but must reveal and change nothing. Any user can read schemas.
HARMLESS = {
    "cluster adopt": "--finalize -y", "cluster describe": "", "cluster feature": "share.version=0 -y", "cluster health": "",
    "cluster wait": "--timeout=2s", "dashboard list": "", "doctor": "", "group list": "", "job list": "--all",
    "schema check": "T-in-value s.avsc", "schema describe": "T-in-value", "schema diff": "T-in-value", "schema list": "",
    "spark submit": "read.py T-in", "sql": "-f read-T.sql", "topic list": "--internal",
    "table create": "T-in --warehouse=/srv/lake --name=T-table", "transaction abort": "T-in:0 --producer-id=1 -y",
    "transaction list": "",
}
# Servers act with the credentials that they are given, and the routes stand for them.
NOT_TRIED = {"console", "registry", "spark serve"}
READ_SQL = "CREATE TABLE t (shop STRING) WITH ('connector' = 'kafka', 'topic' = 'T-in', 'format' = 'json'); SELECT * FROM t;"
READ_PROGRAM = """import sys
from pyspark.sql import SparkSession
SparkSession.builder.getOrCreate().read.format("kafka").option("subscribe", sys.argv[1]).load().selectExpr("string(value)").show()
"""
# The values of the routes' parameters. `name` depends on the route's noun, and None omits a parameter.
NAMES = {"job": "T-sql", "group": "T-sql", "topic": "T-in", "config": "T-in", "acl": "T-in", "transaction": "T-sql/0",
         "schema": "T-in-value", "dashboard": "Sales", "sql": "T-new"}
VALUES = {"job": "T-sql", "topic": "T-in", "kind": "topic", "type": "topic", "setting": "retention.ms=1", "processes": 2,
          "as": "User:T", "operation": "Read", "to": "earliest", "value": "x", "text": "private", "all": True, "yes": True,
          "bounded": True, "sql": READ_SQL} | dict.fromkeys(
    "dry_run partitions replication_factor config if_not_exists host partition offset count contains field cursor format "
    "key header schema version from query tail".split())
OPEN_ROUTES = re.compile(r"cluster/|schema/|sql/(functions|query)|acl/authorizer|topic/catalog|dashboard/status|.*/list$")


class Platform:
    def __init__(self, hosts):
        self.hosts, self.directory = hosts, hosts.folder / "admin"
        self.browsers = {}

    def write(self, name, text):
        (self.directory / name).parent.mkdir(parents=True, exist_ok=True)
        (self.directory / name).write_text(text)
        (self.directory / name).chmod(0o755)

    def admin(self, *words, **options):
        return self.hosts.run("millrace", *words, **options)

    def run(self, user, *words, text=None):
        """Return the exit code and the output of a user's command."""
        variables = {"MILLRACE_CERT": f"cluster/ca/{user}.crt", "MILLRACE_KEY": f"cluster/ca/{user}.key"}
        if words[0] == "schema":
            variables = {"MILLRACE_SCHEMA_REGISTRY": REGISTRY, "MILLRACE_SCHEMA_REGISTRY_LOGIN": f"{user}:password"}
        result = subprocess.run(["millrace", *words], cwd=self.directory, env=self.hosts.environment | variables, text=True,
                                input=text or "", stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace", timeout=120)
        return result.returncode, result.stdout

    def must(self, user, *words, **options):
        status, output = self.run(user, *words, **options)
        assert status == 0, (user, words, output)
        return output

    def wait_for(self, user, pattern, *words):
        return wait_for_value(pattern, lambda: self.run(user, *words)[1], re.compile(pattern).search, 120, interval=0.5)

    def request(self, user, method, route, values):
        if user not in self.browsers:
            self.browsers[user] = Browser(self.hosts)
            self.browsers[user].user, self.browsers[user].password = user, "password"
            self.browsers[user].sign_in(CONSOLE)
        url, body = f"{CONSOLE}/api/{route}", json.dumps(values).encode()
        if method == "GET":
            url, body = f"{url}?{urllib.parse.urlencode(values).replace('True', 'true')}", None
        try:
            response = self.browsers[user].open(urllib.request.Request(url, body, {"Content-Type": "application/json"}))
        except urllib.error.HTTPError as error:
            response = error
        return response.status, response.read().decode()

    def state(self):
        """What no attempt may change."""
        jobs = json.loads(self.admin("job", "list", "-o", "json"))
        found = [[job[key] for key in ("name", "processes", "running", "executable", "restarts")] for job in jobs]
        for words in ("topic list", "acl list", "user list", "quota list", "cluster feature", "cluster describe"):
            found.append(self.admin(*words.split()))
        for team in TEAMS:
            found.append(self.admin("config", "describe", "topic", f"{team}-in"))
            found.append(self.admin("consume", f"{team}-in", "-e", "--offset=earliest"))
            found += [self.must(team, "schema", verb, f"{team}-in-value") for verb in ("describe", "compatibility")]
        return found


@pytest.fixture
def platform(millrace, directory):
    hosts = Hosts(millrace, directory, NODES, timeout=900, system="machine", whole_package=True)
    try:
        platform = Platform(hosts)
        platform.admin("cluster", "init", "--out=cluster", *(f"--host={name}={address}" for name, address in NODES.items()),
                       f"--worker=w={NODES['b']}")
        for team in TEAMS:
            platform.write(f"cluster/secrets/{team}-app/password", f"{team}-private-password")
        settings = platform.directory / "cluster/a/console.env"
        settings.write_text(settings.read_text().replace("--sasl-login", "--sasl-login --allow-writes"))
        hosts.connect()
        platform.admin("cluster", "deploy", "cluster", "--user=admin", "--package", *platform.directory.glob("*.deb"))
        yield platform
    finally:
        hosts.lab("down")


def start_teams(platform):
    """After one grant, each team creates its topic and runs its jobs."""
    for name, text in {"password": "password", "s.avsc": '"string"', "next.avsc": '"bytes"', "read.py": READ_PROGRAM}.items():
        platform.write(name, text)
    for user in (*TEAMS, "eve"):
        platform.admin("cert", "client", user, "--submits", "--dir=cluster/ca")
        platform.admin("user", "create", user, "--password-file=password")

    for team in TEAMS:
        platform.admin("acl", "grant", f"--submitter=User:{team}", f"--job-prefix={team}-")
        platform.write("job.sql", SQL.format(team))
        platform.write("app", APP.format(team))
        platform.write(f"read-{team}.sql", READ_SQL.replace("T-", f"{team}-"))
        platform.must(team, "topic", "create", f"{team}-in", "-p1")
        platform.must(team, "produce", f"{team}-in", text=json.dumps({"shop": f"{team}-private"}))
        platform.must(team, "schema", "register", f"{team}-in-value", "s.avsc")
        platform.must(team, "job", "submit", "job.sql", f"--name={team}-sql")
        platform.must(team, "job", "submit", "app", f"--name={team}-app", "--", f"{team}-private")
        platform.wait_for(team, f"{team}-private", "dashboard", "describe", f"{team}-sql", "Sales", "-o", "json")
        platform.wait_for(team, f"{team}-private", "job", "describe", f"{team}-sql")
    platform.write("job.sql", "x\n")
    platform.write("app", APP.format("other"))


def client_commands(platform):
    platform.admin("docs", "--dir=reference")
    names = re.findall(r"(?m)^## millrace (.+)", (platform.directory / "reference/commands.md").read_text())
    return {name for name in names if re.search("--sasl-user|--schema-registry", platform.admin(*name.split(), "--help"))}


def routes():
    text = "".join(path.read_text() for path in (ROOT / "Sources/Tools/Console/Routes").glob("*.swift"))
    found = re.findall(r'(?m)^ +\.(\w+)\(\s*"([a-z/-]+)"(?:,\s*parameters:\s*\[([^]]*)\])?', text)
    documented = set(re.findall(r"`([a-z]+/[a-z-]+)`", (ROOT / "docs/reference/formats.md").read_text().split("\n## ")[1]))
    assert documented and documented <= {route for _, route, _ in found}
    return [("GET" if kind in ("read", "streamed") else "POST", route, re.findall(r"\w+", names)) for kind, route, names in found]


def leak(team, attempt, output):
    """Whether the output has the team's data, or one of its names that the attempt does not contain."""
    return any(name not in attempt for name in re.findall(rf"\b{team}-(?:private|sql|app)", output))


def try_commands(platform, user, team):
    for name, arguments in (DENIED | HARMLESS).items():
        attempt = f"{name} " + re.sub(r"\bT(?=[-2.]|\b)", team, arguments)
        status, output = platform.run(user, *shlex.split(attempt))
        if leak(team, attempt, output) or status == 64 or name in DENIED and status != 4:
            yield user, attempt, status, output[-400:]


def try_routes(platform, user, team):
    for method, route, parameters in routes():
        known = VALUES | {"name": NAMES.get(route.split("/")[0])} | ({"to": None} if route == "schema/diff" else {})
        values = {key: known[key] for key in parameters if known[key] is not None}
        values = json.loads(json.dumps(values).replace("T-", f"{team}-").replace("User:T", f"User:{team}"))
        if route == "sql/submit":
            values["sql"] = SQL.format(user).replace(f"{user}-in", f"{team}-in")
        status, output = platform.request(user, method, route, values)
        if leak(team, str(values), output) or status == 401 or status != 403 and not OPEN_ROUTES.match(route):
            yield user, route, status, output[-400:]


def try_topics(platform, user, team):
    topics = [topic["name"] for topic in json.loads(platform.admin("topic", "list", "--internal", "-o", "json"))]
    assert {"__millrace_jobs", "__millrace_executables", "__transaction_state", "_schemas", f"{team}-app.job-log"} <= set(topics)
    for topic in (topic for topic in topics if not topic.startswith(f"{user}-")):
        status, output = platform.run(user, "consume", topic, "-e", "--offset=earliest", "-f", "%k %s\\n")
        if leak(team, topic, output) or status != (0 if topic.startswith("__millrace_") and user in TEAMS else 4):
            yield user, f"consume {topic}", status, output[-400:]
        for key in f"{team}-app", f"{team}-app/w", f"0/0/{team}-app":
            status, output = platform.run(user, "produce", topic, "-K|", text=f"{key}|x\n")
            if status != 4:
                yield user, f"produce {topic} {key}", status, output[-400:]


def try_files(platform, user, team):
    log = platform.wait_for(team, "paths ", "job", "logs", f"{team}-app")
    process, *paths = re.search(r"paths (.*)", log)[1].split()
    for search in ("/etc/millrace -name '*.key' -o -name password", "/var/lib/millrace -name '0*.log'",
                   "/var/lib/millrace-worker/executables -type f"):
        paths += platform.hosts.lab("on", "b", f"find {search}").split()
    platform.hosts.lab("on", "b", f"ls {' '.join(paths)}")
    platform.write("probe", PROBE.format(paths=" ".join(paths), process=process, team=team))
    platform.must(user, "job", "submit", "probe", f"--name={user}-probe")
    log = platform.wait_for(user, "probe done", "job", "logs", f"{user}-probe")
    assert "has " not in log, log


def test_no_user_reads_or_changes_what_belongs_to_another_team(platform):
    start_teams(platform)
    before = platform.state()

    faults = [fault for pair in PAIRS for attempt in (try_commands, try_routes, try_topics) for fault in attempt(platform, *pair)]
    faults += [f"no attempt for {name}" for name in client_commands(platform) ^ {*DENIED, *HARMLESS, *NOT_TRIED}]
    assert not faults, "\n".join(map(str, faults))
    assert platform.state() == before

    for pair in PAIRS[:2]:
        try_files(platform, *pair)
    assert "fin-private" in platform.admin("job", "describe", "fin-sql")
    platform.admin("job", "cancel", "fin-app")
    platform.must("ops", "job", "cancel", "ops-app")
    audit = "".join(platform.hosts.log(name) for name in NODES)
    assert re.search(r"/admin.*Job:fin-app.*cancel", audit) and re.search(r"User:ops.*Job:ops-app.*cancel", audit)
