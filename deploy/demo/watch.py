"""Shows the job's committed output as it grows, then compares each weekly count and the dashboard with the input data.
The last argument is the file that gets the result."""
import collections
import datetime
import json
import sys
import time
import urllib.request

from kafka import KafkaConsumer

import flights

bootstrap, ca, console = sys.argv[1:4]
# A week closes after about a fiftieth of the duration that the producer is given.
STALL_SECONDS = 180 + int(sys.argv[4]) / 50
rows = flights.load()
expected = collections.Counter((flights.week(row), flights.route(row)) for row in rows)

consumer = KafkaConsumer("routes-by-week", bootstrap_servers=bootstrap.split(","), security_protocol="SSL", ssl_cafile=ca,
                         auto_offset_reset="earliest", metadata_max_age_ms=5000, reconnect_backoff_max_ms=200)
found, twice = collections.Counter(), 0
routes = collections.Counter()
is_terminal, lines, shown = sys.stdout.isatty(), 0, 0


def show(has_chart: bool) -> None:
    global lines
    top = routes.most_common(5 if has_chart else 0)
    if is_terminal and lines:
        print(f"\x1b[{lines}A\x1b[J", end="")
    weeks = len({week for week, _ in found})
    print(f"  {weeks:2} weeks, {sum(routes.values()):7,} flights")
    for route, count in top:
        print(f"  {route}  {'█' * (count * 50 // top[0][1]):50}  {count:6,}")
    lines = 1 + len(top)
    sys.stdout.flush()


def dashboard():
    """Return the rows of each panel, as the console serves them."""
    # The console is on loopback, so a proxy from the environment must not be used.
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(f"{console}/api/dashboard/describe?job=routes&name=Routes", timeout=30) as response:
            panels = json.load(response)["panels"]
    except OSError as error:
        print(f"cannot read the dashboard from {console}: {error}", file=sys.stderr)
        return {}
    return {panel["name"]: [(row["key"], row["value"]) for row in panel["rows"]] for panel in panels}


# The wait ends only if the output stops growing, so a slow machine can take longer.
end = time.monotonic() + STALL_SECONDS
while sum(routes.values()) < len(rows) and time.monotonic() < end:
    for records in consumer.poll(timeout_ms=200, max_records=2000).values():
        end = time.monotonic() + STALL_SECONDS
        for record in records:
            result = json.loads(record.value)
            key = (int(datetime.datetime.fromisoformat(result["week"]).timestamp()) * 1000, result["route"])
            twice += key in found
            found[key] += result["count"]
            routes[result["route"]] += result["count"]
    # A terminal is redrawn twice a second. A file gets a line for each fifth of the flights.
    step = int(time.monotonic() * 2) if is_terminal else min(sum(routes.values()) * 5 // len(rows), 4)
    if routes and step > shown:
        show(has_chart=is_terminal)
        shown = step
show(has_chart=True)
wrong = sum(found[key] != expected[key] for key in found.keys() | expected.keys())

# Each panel is a separate query, which may commit later.
panels, end = flights.panels(rows), time.monotonic() + STALL_SECONDS
while (served := dashboard()) != panels and time.monotonic() < end:
    time.sleep(0.5)
different = [name for name in panels if served.get(name) != panels[name]]
total = dict(served.get("flights", [])).get("", 0)
with open(sys.argv[5], "w") as summary:
    print(f"  Verified   {len(found):,} weekly counts of {sum(found.values()):,} flights: {wrong} wrong, {twice} duplicated",
          file=summary)
    print(f"  Verified   {len(panels)} dashboard panels of {total:,} flights: {len(different)} wrong", *different, file=summary)
sys.exit(1 if wrong or twice or different else 0)
