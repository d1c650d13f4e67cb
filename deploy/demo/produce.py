"""Sends the 336,776 flights of nycflights13 to topic "flights": key is the carrier, value the row as JSON with its number and
its time. Meanwhile the leader of partition 0 is killed and started again, and so is a worker."""
import csv
import datetime
import io
import json
import subprocess
import sys
import threading
import time
import zipfile

from kafka import KafkaProducer

bootstrap, ca, millrace, folder = sys.argv[1:5]
with zipfile.ZipFile(".venv/nycflights13/nycflights13/data/flights.csv.zip") as archive:
    name = next(n for n in archive.namelist() if n.endswith("flights.csv") and not n.startswith("__"))
    rows = list(csv.DictReader(io.TextIOWrapper(archive.open(name), "utf-8")))
# The file has the months by name: 1, 10, 11, 12, 2.
rows.sort(key=lambda row: [int(row[unit]) for unit in ("month", "day", "hour")])

producer = KafkaProducer(bootstrap_servers=bootstrap.split(","), security_protocol="SSL", ssl_cafile=ca, acks="all",
                         compression_type="gzip", linger_ms=20, batch_size=65536, reconnect_backoff_max_ms=200)
times, failed, events = [], [], []


def acknowledged(_):
    times.append(time.monotonic())


def run(*command):
    return subprocess.run([millrace, *command], check=True, capture_output=True, text=True).stdout


def break_and_mend():
    topic = json.loads(run("topic", "describe", "flights", "-b", bootstrap, "--ca", ca, "-o", "json"))[0]
    leader = str(topic["partitions"][0]["leader"])
    for part, verb, victim in ((1, "kill", leader), (2, "kill", "worker-1"), (3, "start", leader), (4, "start", "worker-1")):
        while len(times) < len(rows) * part // 5 and not failed:
            time.sleep(0.01)
        at = time.monotonic()
        run("local", verb, victim, "--dir", folder)
        who = victim if victim.startswith("worker") else f"node {victim}"
        events.append((at, f"{who} {'killed (SIGKILL)' if verb == 'kill' else 'restarted'}"))


def scheduled(row):
    when = datetime.datetime(*(int(row[unit]) for unit in ("year", "month", "day", "hour")), tzinfo=datetime.timezone.utc)
    return int(when.timestamp() * 1000)


begin = time.monotonic()
breaker = threading.Thread(target=break_and_mend)
breaker.start()
for number, row in enumerate(rows):
    value = json.dumps({"number": number, **row, "time": scheduled(row)}).encode()
    future = producer.send("flights", key=row["carrier"].encode(), value=value)
    future.add_callback(acknowledged).add_errback(failed.append)
producer.flush()
seconds = times[-1] - begin
# The job's weeks end when the time of every partition has passed them.
new_year = int(datetime.datetime(2014, 1, 15, tzinfo=datetime.timezone.utc).timestamp() * 1000)
for partition in producer.partitions_for("flights"):
    producer.send("flights", partition=partition, value=json.dumps({"origin": "", "dest": "", "time": new_year}).encode())
producer.flush()
breaker.join()
if failed:
    sys.exit(f"{len(failed)} records were not acknowledged; first error: {failed[0]}")

# What was acknowledged in each of 72 slices of the time, and what happened below it.
width = 72
slices = [0] * (width + 1)
for at in times:
    slices[min(int((at - begin) / seconds * width), width)] += 1
print("".join(" ▁▂▃▄▅▆▇█"[-(-8 * count // max(slices))] for count in slices[:width]) + "  records/s")
for at, what in events:
    print(" " * min(int((at - begin) / seconds * width), width - 1) + f"▲ {what}")
pause = max(later - earlier for earlier, later in zip(times, times[1:]))
print(f"{len(rows):,} records acknowledged in {seconds:.1f} s, 0 failed; longest pause {pause:.2f} s")
