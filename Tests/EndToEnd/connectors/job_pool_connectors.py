"""A signed job with connectors runs in the worker pool: secrets, --on, job describe, rescale, upgrade and delete.

usage: job_pool_connectors.py --millrace PROGRAM --dir DIRECTORY

The job is Examples/FilesToDatabase, with a PostgreSQL server that requires a password.
"""
import json
import pathlib
import re
import urllib.request

from confluent_kafka.admin import NewTopic
from harness.job_pool import Pool
from harness.postgres_server import PostgresServer

PASSWORDS = ["first-Zq81", "second-Zq82", "third-Zq83"]
ROWS_PER_FILE = 50
pool = Pool(workers=2, tls=True)
server = PostgresServer(password=PASSWORDS[0])
root = pathlib.Path(pool.dir)
cluster, inbox = root / "cluster", root / "input"
program = str(pathlib.Path(pool.millrace).with_name("FilesToDatabase"))
SIGNED = ["--cert", f"{cluster}/ca/submitter.crt", "--key", f"{cluster}/ca/submitter.key"]
ARGUMENTS = ["--", "--param", f"directory={inbox}", "--param", f"database={server.url}"]


def add_file():
    number = len(list(inbox.iterdir()))
    ids = range(number * ROWS_PER_FILE, (number + 1) * ROWS_PER_FILE)
    (inbox / ".new").write_text("id,customer,cents,note\n" + "".join(f"{id},c{id % 7},{id},\n" for id in ids))
    (inbox / ".new").rename(inbox / f"{number}.csv")


def is_exact():
    count = len(list(inbox.iterdir())) * ROWS_PER_FILE
    return (server.execute("SELECT id FROM sales ORDER BY id") == [(id,) for id in range(count)]
            and server.execute("SELECT sum(sales), sum(cents) FROM totals") == [(count, sum(range(count)))])


def store_secret(directory, mode=0o600):
    directory.mkdir(parents=True, exist_ok=True)
    (directory / ".new").write_text(server.password + "\n")
    (directory / ".new").chmod(mode)
    (directory / ".new").rename(directory / "database-password")


def change_password(password):
    server.execute(f"ALTER ROLE {server.USER} PASSWORD '{password}'")
    server.password = password
    server.execute("SELECT pg_terminate_backend(pid) FROM pg_stat_activity "
                   "WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()")


def sinks():
    return [connector for connector in pool.describe("shop")["connectors"] if connector["direction"] == "sink"]


def wait_for_failing_sinks(cause):
    def are_failing():
        return [sink["state"] == "failing" and cause in sink["last_error"] and sink["backlog"] > 0 for sink in sinks()]

    pool.wait("shop", f"failing sinks with a backlog and '{cause}'", lambda: are_failing() == [True, True])


def wait_for_recovery(step):
    pool.wait("shop", f"exact tables {step}", is_exact)
    pool.wait("shop", f"a healthy job {step}", lambda: pool.job("describe", "shop", status=None).returncode == 0)
    job = pool.describe("shop")
    assert job["on"] == "worker-2" and [worker["name"] for worker in job["workers"]] == ["worker-2"], job
    print(step, flush=True)


def gauges(name):
    [address] = re.findall(r"millrace.http.listener=(.+)", (cluster / "worker-2/worker.properties").read_text())
    with urllib.request.urlopen(f"http://{address}/metrics", timeout=30) as response:
        pattern = rf'^millrace_connector_{name}{{job="shop",job_name="shop",.*direction="sink"}} (\S+)$'
        return [float(value) for value in re.findall(pattern, response.read().decode(), re.MULTILINE)]


def secret_copies():
    return list(cluster.glob("worker-*/work/run/*/secrets/*"))


def refuse_password_in_url(*command):
    url = server.url.replace("@", f":{PASSWORDS[0]}@")
    done = pool.job(*command, "--", f"--param=database={url}", status=None)
    assert done.returncode in (1, 64) and "password" in done.stderr, done
    assert PASSWORDS[0] not in done.stdout + done.stderr, done


def start_without_the_secret():
    refuse_password_in_url("submit", program, "--name", "shop", *SIGNED)
    pool.job("submit", program, "--name", "shop", "--on", "worker-2", "--processes", "2", *SIGNED, *ARGUMENTS, "--lanes", "2")
    wait_for_failing_sinks("secret 'database-password' does not exist")
    text = pool.job("describe", "shop", status=2).stdout
    assert re.search(r"sink +exactly-once +failing .*does not exist", text) and re.search(r"source +exactly-once", text), text
    assert re.search(r"shop +failing .*sink \w+: .*does not exist", pool.job("list").stdout)
    pool.wait("shop", "failing gauges", lambda: gauges("failing") == [1, 1] and min(gauges("backlog_records")) > 0)

    store_secret(cluster / "secrets/shop")
    wait_for_recovery("after the secret was created")
    assert [copy.stat().st_mode & 0o777 for copy in secret_copies()] == [0o400, 0o400]
    pool.wait("shop", "healthy gauges", lambda: gauges("failing") == [0, 0] and ROWS_PER_FILE in gauges("records"))
    pool.wait("shop", "no backlog", lambda: [sink["backlog"] for sink in sinks()] == [0, 0])


def rescale_with_a_backlog_and_rotate():
    change_password(PASSWORDS[1])
    add_file()
    wait_for_failing_sinks("password authentication failed")
    refuse_password_in_url("rescale", "shop", "--lanes", "3")
    pool.job("rescale", "shop", "--lanes", "3")
    add_file()
    store_secret(cluster / "secrets/shop")
    wait_for_recovery("after a rescale and a rotation")
    assert pool.describe("shop")["restarts"] == 0


def upgrade_and_stop_the_worker():
    refuse_password_in_url("upgrade", "shop", program, *SIGNED)
    pool.job("upgrade", "shop", program, *SIGNED)
    add_file()
    wait_for_recovery("after an upgrade")

    change_password(PASSWORDS[2])
    add_file()
    wait_for_failing_sinks("password authentication failed")
    pool.cluster.local("stop", "worker-2")
    pool.wait("shop", "the state waiting", lambda: pool.describe("shop")["state"] == "waiting")
    assert "worker worker-2 is unknown or not running" in pool.job("describe", "shop", status=2).stdout
    assert pool.describe("shop")["running"] == 0 and not secret_copies()
    refused = pool.job("submit", program, "--name", "other", "--on", "worker-2", *SIGNED, *ARGUMENTS, status=1)
    assert "running workers: worker-1" in refused.stderr, refused
    assert [job["name"] for job in json.loads(pool.job("list", "-o", "json").stdout)] == ["shop"]


def finish_and_delete():
    others = {"shop.in.mine", "shop.out.mine", "shop.in.b.status", "shop.connectors.old"}
    for created in pool.cluster.admin.create_topics([NewTopic(topic, 1, 1) for topic in others]).values():
        created.result(30)
    pool.job("cancel", "shop")
    before = set(pool.topics())
    assert "has not delivered" in pool.job("delete", "shop", "--yes", status=1).stderr
    assert set(pool.topics()) == before

    # The worker's own secret is out of date.
    store_secret(root / "override", 0o644)
    pool.job("submit", program, "--name", "shop", *SIGNED, *ARGUMENTS, "--until-end", "--secrets-dir", f"{root}/override")
    pool.wait("shop", "the state finished", lambda: pool.describe("shop")["state"] == "finished")
    assert is_exact()
    check_that_no_password_is_stored()
    pool.job("cancel", "shop")
    # Only the prompt stops the deletion of a job that has processed all its input.
    assert "--yes" in pool.job("delete", "shop", status=None).stderr
    journal = min(topic for topic in set(pool.topics()) - others if topic.startswith("shop.in."))
    pool.producer.produce(journal, b"unprocessed")
    assert pool.producer.flush(30) == 0
    assert f"journal {journal} has records" in pool.job("delete", "shop", "--yes", status=1).stderr
    pool.job("delete", "shop", "--yes", "--discard-undelivered")
    pool.wait("shop", "its topics to go", lambda: {t for t in pool.topics() if t.startswith("shop.")} == others | {"shop.errors"})


def escape_an_error_and_discard_the_backlog():
    database = f"sqlite:{root}/missing-\x1b[2J\x9b/shop.db"
    pool.job("submit", program, "--name", "lite", "--on", "worker-1", *SIGNED,
             "--", "--param", f"directory={inbox}", "--param", f"database={database}")
    pool.wait("lite", "a failing sink with a backlog", lambda: any(
        connector["state"] == "failing" and connector["backlog"] > 0 for connector in pool.describe("lite")["connectors"]))
    for command in (["list"], ["describe", "lite"], ["describe", "lite", "-o", "json"]):
        text = pool.job(*command, status=None).stdout
        assert "missing-" in text and "\x1b" not in text and "\x9b" not in text, text
    pool.job("cancel", "lite")
    pool.wait("lite", "a refusal", lambda: "has not delivered" in pool.job("delete", "lite", "--yes", status=1).stderr)
    pool.job("delete", "lite", "--yes", "--discard-undelivered")
    pool.wait("lite", "its topics to go", lambda: {t for t in pool.topics() if t.startswith("lite.")} == {"lite.errors"})


def check_that_no_password_is_stored():
    files = [path for pattern in ("node-1/data/*/*.log", "*/*.log") for path in cluster.glob(pattern)]
    assert any(server.url.encode() in path.read_bytes() for path in files), "the search must reach the job's record"
    for path in files:
        content = path.read_bytes()
        assert not any(password.encode() in content for password in PASSWORDS), f"{path} contains a password"


inbox.mkdir()
server.execute("CREATE TABLE sales (id bigint, customer text, cents bigint, note text);"
               "CREATE TABLE totals (customer text PRIMARY KEY, sales bigint, cents bigint)")
add_file()
start_without_the_secret()
rescale_with_a_backlog_and_rotate()
upgrade_and_stop_the_worker()
finish_and_delete()
escape_an_error_and_discard_the_backlog()
print("connectors in the pool: ok")
