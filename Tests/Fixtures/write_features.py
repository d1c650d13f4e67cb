"""The optional parts of a fixture. Each function takes the `Writer` of write.py and adds one key to expected.json.

Expected results are computed here in plain Python, and the released build must produce them too before it is stopped.
"""
import collections
import contextlib
import datetime
import json
import sqlite3
import subprocess
import tempfile

from confluent_kafka import Consumer, TopicPartition
from harness.waiting import wait_until

PASSWORDS = {"billing": "fixture password one", "audit": "fixture password two"}
FIRST_TIMESTAMP = 1_700_000_000_000
MINUTE = 60_000
WEEK = 7 * 24 * 60 * MINUTE

SQL_SCRIPT = """\
SET 'state.backend.type' = '{backend}';
SET 'table.exec.source.idle-timeout' = '0';
CREATE TABLE orders (id BIGINT, k STRING, n BIGINT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '1' SECOND)
WITH ('connector' = 'kafka', 'topic' = 'orders', 'format' = 'json');
CREATE TABLE refunds (id BIGINT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '1' SECOND)
WITH ('connector' = 'kafka', 'topic' = 'refunds', 'format' = 'json');
CREATE TABLE totals (k STRING, orders BIGINT, total BIGINT, lowest BIGINT, kinds BIGINT, PRIMARY KEY (k) NOT ENFORCED)
WITH ('connector' = 'upsert-kafka', 'topic' = '{backend}-totals', 'key.format' = 'json', 'value.format' = 'json');
CREATE TABLE leaders (k STRING, place BIGINT, id BIGINT, PRIMARY KEY (k, place) NOT ENFORCED)
WITH ('connector' = 'upsert-kafka', 'topic' = '{backend}-leaders', 'key.format' = 'json', 'value.format' = 'json');
CREATE TABLE windows (k STRING, first_id BIGINT, total BIGINT)
WITH ('connector' = 'kafka', 'topic' = '{backend}-windows', 'format' = 'json');
CREATE TABLE moving (id BIGINT, total BIGINT) WITH ('connector' = 'kafka', 'topic' = '{backend}-moving', 'format' = 'json');
CREATE TABLE joined (id BIGINT, n BIGINT) WITH ('connector' = 'kafka', 'topic' = '{backend}-joined', 'format' = 'json');
CREATE TABLE prompt (id BIGINT, n BIGINT) WITH ('connector' = 'kafka', 'topic' = '{backend}-prompt', 'format' = 'json');
EXECUTE STATEMENT SET BEGIN
INSERT INTO totals SELECT k, COUNT(*), SUM(n), MIN(n), COUNT(DISTINCT n % 50) FROM orders GROUP BY k;
INSERT INTO leaders SELECT k, place, id
    FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY k ORDER BY n DESC, id) AS place FROM orders) WHERE place <= 3;
INSERT INTO windows SELECT k, MIN(id), SUM(n) FROM TUMBLE(TABLE orders, DESCRIPTOR(ts), INTERVAL '5' MINUTE)
    GROUP BY k, window_start, window_end;
INSERT INTO moving SELECT id, SUM(n) OVER (PARTITION BY k ORDER BY ts ROWS BETWEEN 3 PRECEDING AND CURRENT ROW) FROM orders;
INSERT INTO joined SELECT o.id, o.n FROM orders o JOIN refunds r ON o.id = r.id;
INSERT INTO prompt SELECT o.id, o.n FROM orders o JOIN refunds r
    ON o.id = r.id AND r.ts BETWEEN o.ts AND o.ts + INTERVAL '3' MINUTE;
END;
"""


@contextlib.contextmanager
def running(writer, program, *arguments, cwd=None):
    """Run a job of the release, and stop it cleanly. Paths are relative to the archive, so that none is stored."""
    process = subprocess.Popen([writer.programs / program, *arguments, "-b", writer.bootstrap], cwd=cwd or writer.root)
    try:
        yield
    finally:
        process.terminate()
    assert process.wait(60) == 0


def security(writer):
    """SCRAM users, ACLs and quotas. Some of each are changed or removed again."""
    with tempfile.NamedTemporaryFile("w") as file:
        for verb, user, password in [("create", "billing", "replaced"), ("create", "removed", "removed"),
                                     ("create", "audit", PASSWORDS["audit"]), ("set-password", "billing", PASSWORDS["billing"])]:
            with open(file.name, "w") as contents:
                contents.write(password)
            writer.command("user", verb, user, "--password-file", file.name)
    writer.command("user", "delete", "removed")
    for name in ("invoices", "invoices-secret"):
        writer.create_topic(name, 1, {})
    for flags in ["--principal=User:billing --operation=Write --topic=invoices --prefix",
                  "--principal=User:billing --operation=Write --topic=invoices-secret --deny",
                  "--principal=User:audit --operation=Describe --topic=invoices",
                  "--principal=User:audit --operation=Read --group=auditors --host=127.0.0.1",
                  "--principal=User:removed --operation=Read --topic=invoices"]:
        writer.command("acl", "create", *flags.split())
    writer.command("acl", "delete", "--principal=User:removed", "--yes")
    for words in ["set --user=billing producer_byte_rate=1000000 consumer_byte_rate=2000000",
                  "set --user=audit --client-id=reports request_percentage=50",
                  "set --client-id=<default> consumer_byte_rate=50000000",
                  "set --ip=127.0.0.2 connection_creation_rate=100",
                  "unset --user=billing consumer_byte_rate"]:
        writer.command("quota", *words.split())
    writer.expected["security"] = {
        "passwords": PASSWORDS, "refused": {"billing": "replaced", "removed": "removed"},
        "listings": {noun: json.loads(writer.command(noun, "list", "-o", "json")) for noun in ("user", "acl", "quota")}}


def consumer_group(writer):
    """A KIP-848 group with offsets and a group setting. Its static member has left temporarily, so it is still stored."""
    writer.command("config", "set", "group", "modern", "consumer.session.timeout.ms=50000")
    consumer = Consumer({**writer.client, "group.id": "modern", "group.protocol": "consumer", "group.instance.id": "static",
                         "enable.auto.commit": False, "auto.offset.reset": "earliest"})
    consumer.subscribe(["events"])
    assert not consumer.poll(60).error()
    offsets = [21, 83]
    consumer.commit(offsets=[TopicPartition("events", *pair) for pair in enumerate(offsets)], asynchronous=False)
    consumer.close()
    writer.expected["consumer group"] = offsets


def sql_inputs(numbers):
    """Orders 7 s apart. Each is refunded 10 or 50 orders later, which is inside or outside the interval join's range."""
    def time(number):
        return FIRST_TIMESTAMP + 500 + 7000 * number

    return {"orders": [{"id": number, "k": f"k{number % 5}", "n": number * 37 % 101, "ts": time(number)} for number in numbers],
            "refunds": [{"id": number - (10 if number % 2 else 50), "ts": time(number)} for number in numbers]}


def sql_records(numbers):
    """The (partition, value) pairs of each input topic."""
    def encode(row):
        time = datetime.datetime.fromtimestamp(row["ts"] / 1000, datetime.UTC).replace(tzinfo=None)
        return json.dumps({**row, "ts": time.isoformat(" ", "milliseconds")})

    return {topic: [(row["id"] % 2, encode(row)) for row in rows] for topic, rows in sql_inputs(numbers).items()}


def sql_results(numbers):
    """The sorted rows of each output of SQL_SCRIPT."""
    orders, refunds = sql_inputs(numbers).values()
    watermark = orders[-2]["ts"] - 1000  # The last two orders are in different partitions.
    results = {name: [] for name in ("totals", "leaders", "windows", "moving", "joined", "prompt")}
    for key in {order["k"] for order in orders}:
        rows = [order for order in orders if order["k"] == key]
        amounts = [row["n"] for row in rows]
        results["totals"].append([key, len(rows), sum(amounts), min(amounts), len({n % 50 for n in amounts})])
        ranked = sorted(rows, key=lambda row: (-row["n"], row["id"]))
        results["leaders"] += [[key, place, row["id"]] for place, row in enumerate(ranked[:3], 1)]
        windows = collections.defaultdict(list)
        for index, row in enumerate(rows):
            windows[(row["ts"] // (5 * MINUTE) + 1) * 5 * MINUTE].append(row)
            if row["ts"] <= watermark:
                results["moving"].append([row["id"], sum(amounts[max(0, index - 3):index + 1])])
        results["windows"] += [[key, window[0]["id"], sum(row["n"] for row in window)]
                               for end, window in windows.items() if end <= watermark]
    for order, refund in ((order, refund) for order in orders for refund in refunds if order["id"] == refund["id"]):
        results["joined"].append([order["id"], order["n"]])
        if refund["ts"] - order["ts"] <= 3 * MINUTE:
            results["prompt"].append([order["id"], order["n"]])
    return {name: sorted(rows) for name, rows in results.items()}


def sql(writer):
    """One script as two stopped jobs, with state in memory and in RocksDB. More input arrives after they have stopped."""
    def send(numbers):
        for topic, records in sql_records(numbers).items():
            for partition in (0, 1):
                writer.send(topic, [(None, value) for index, value in records if index == partition], partition=partition)

    def rows(topic):
        latest = {message.key() or message.offset(): message.value() for message in writer.read(topic)}
        return sorted(list(json.loads(value).values()) for value in latest.values() if value)

    stopped, backends = sql_results(range(120)), ["hashmap", "rocksdb"]
    for topic in ("orders", "refunds"):
        writer.create_topic(topic, 2, {})
    send(range(120))
    for backend in backends:
        for name in stopped:
            writer.create_topic(f"{backend}-{name}", 1, {"cleanup.policy": "compact"} if name in ("totals", "leaders") else {})
        script = writer.root / f"{backend}.sql"
        script.write_text(SQL_SCRIPT.format(backend=backend))
        output = subprocess.check_output([writer.programs / "millrace-sql", "job-bundle", script.name,
                                          "--bootstrap-server", writer.bootstrap], cwd=writer.root)
        script.with_suffix(".bundle").write_bytes(output.partition(b"\n")[2])
        with tempfile.TemporaryDirectory() as scratch, running(
                writer, "millrace-sql", "job-run", script.with_suffix(".bundle"), "--name", backend, "--lanes", "2",
                "--state-dir", writer.root / "state", cwd=scratch):
            wait_until("the job has written its results",
                       lambda job=backend: {name: rows(f"{job}-{name}") for name in stopped} == stopped)
    # A job discards a RocksDB copy that is older than half of this setting.
    writer.command("config", "set", "topic", "rocksdb.state", f"delete.retention.ms={5000 * WEEK}")
    send(range(120, 160))
    writer.expected["sql"] = {"jobs": backends, "stopped": stopped, "input": sql_records(range(160, 200)),
                              "resumed": sql_results(range(200))}


def database(writer):
    """FilesToDatabase with three files: one is in SQLite, one waits in the outboxes, and one is unread."""
    sales = [[number, f"customer {number % 7}", number * 13, f"note {number}" if number % 3 else None] for number in range(90)]
    (writer.root / "sales").mkdir()

    def add_file(index):
        lines = [",".join("" if field is None else str(field) for field in sale) for sale in sales[30 * index:30 * index + 30]]
        (writer.root / f"sales/{index}.csv").write_text("\n".join(["id,customer,cents,note", *lines, ""]))

    def count(query):
        return connection.execute(query).fetchone()[0]

    arguments = ["FilesToDatabase", "--lanes", "1", "--param", "directory=sales", "--param", "database=sqlite:sales.db"]
    with contextlib.closing(sqlite3.connect(writer.root / "sales.db")) as connection:
        connection.executescript("CREATE TABLE sales (id INTEGER, customer TEXT, cents INTEGER, note TEXT);"
                                 "CREATE TABLE totals (customer TEXT PRIMARY KEY, sales INTEGER, cents INTEGER)")
        add_file(0)
        with running(writer, *arguments):
            wait_until("the first file is delivered",
                       lambda: count("SELECT count(*) FROM sales") == count("SELECT sum(sales) FROM totals") == 30)
        connection.executescript("ALTER TABLE sales RENAME TO hidden_sales; ALTER TABLE totals RENAME TO hidden_totals")
        add_file(1)
        with running(writer, *arguments):
            wait_until("the second file is in the outbox", lambda: len(writer.read("FilesToDatabase.out.sales")) == 60)
        connection.executescript("ALTER TABLE hidden_sales RENAME TO sales; ALTER TABLE hidden_totals RENAME TO totals")
        add_file(2)
    writer.expected["database"] = {"arguments": arguments, "delivered": 30, "sales": sales}


def backlog(writer):
    """ConnectorTestJob stopped under backpressure: its sinks failed, so its outboxes are full and its journal is unread."""
    count = 20_000
    arguments = ["ConnectorTestJob", "--name", "backlog", "--lanes", "1", "--param", "case=runtime", "--param", f"count={count}",
                 "--param", "dir=delivered"]
    with running(writer, *arguments):
        wait_until("the outbox exists", lambda: "backlog.out.all" in writer.admin.list_topics(timeout=30).topics)
        wait_until("the outbox has records", lambda: writer.read("backlog.out.all"))
    outbox, journal = len(writer.read("backlog.out.all")), len(writer.read("backlog.in.numbers"))
    assert 0 < outbox < journal < count, (outbox, journal)
    writer.expected["backlog"] = {"arguments": arguments, "count": count,
                                  "records": {"backlog.out.all": outbox, "backlog.in.numbers": journal}}


def dashboard(writer):
    """RoutesByWeek, stopped in the middle of a week. The unread flights change its top list."""
    flights = [{"origin": "EWR", "dest": f"D{number * number % 23 + number // 150}", "time": 2000 * WEEK + number * WEEK // 80}
               for number in range(300)]

    def panels(flights, watermark):
        routes = collections.Counter(f"EWR-{flight['dest']}" for flight in flights)
        weeks = collections.Counter(flight["time"] // WEEK * WEEK for flight in flights)
        return {"flights": {"": len(flights)}, "routes": dict(routes),
                "busiest": dict(sorted(routes.items(), key=lambda item: (-item[1], item[0]))[:10]),
                "weekly": {str(start): count for start, count in weeks.items() if start + WEEK <= watermark}}

    def shown():
        rows = collections.defaultdict(dict)
        for key, value in {message.key(): message.value() for message in writer.read("RoutesByWeek.dashboard")}.items():
            _, panel, *row = json.loads(key)
            if row and value:
                rows[panel][row[0]] = json.loads(value)
        return rows

    stopped, end = panels(flights[:200], flights[199]["time"]), 2100 * WEEK
    writer.create_topic("flights", 1, {})
    writer.send("flights", [(None, json.dumps(flight)) for flight in flights[:200]])
    with running(writer, "RoutesByWeek", "--lanes", "1"):
        wait_until("the dashboard exists", lambda: "RoutesByWeek.dashboard" in writer.admin.list_topics(timeout=30).topics)
        wait_until("the dashboard is complete", lambda: shown() == stopped)
    writer.send("flights", [(None, json.dumps(flight)) for flight in [*flights[200:], {"origin": "", "dest": "", "time": end}]])
    writer.expected["dashboard"] = {
        "stopped": stopped, "resumed": panels(flights, end),
        "description": json.loads(writer.command("dashboard", "describe", "RoutesByWeek", "Routes", "-o", "json"))}


PARTS = {"security": security, "consumer-group": consumer_group, "sql": sql, "database": database, "backlog": backlog,
         "dashboard": dashboard}
