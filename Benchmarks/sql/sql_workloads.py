"""The events and the five queries of Benchmarks/sql."""
import json
import random
import string
from dataclasses import dataclass
from datetime import datetime, timedelta
from pathlib import Path

EVENTS_PER_SECOND = 10_000
COLUMNS = {"kind": "INT", "id": "BIGINT", "auction": "BIGINT", "bidder": "BIGINT", "price": "BIGINT", "category": "BIGINT",
           "channel": "STRING", "url": "STRING", "ts": "TIMESTAMP(3)", "expires": "TIMESTAMP(3)", "extra": "STRING"}


def write_events(path: Path, count: int) -> None:
    """Write flat JSON: 2% people, 6% auctions and 92% bids. Half of the bids go to one hot auction."""
    rng, start = random.Random(1), datetime(2024, 1, 1)
    letters = "".join(rng.choices(string.ascii_lowercase, k=1 << 16))
    people = auctions = 0

    def text(length: int) -> str:
        offset = rng.randrange(len(letters) - length)
        return letters[offset:offset + length]

    def timestamp(milliseconds: int) -> str:
        return (start + timedelta(milliseconds=milliseconds)).isoformat(" ", "milliseconds")

    with path.open("w", encoding="utf-8") as file:
        for number in range(count):
            now = number * 1000 // EVENTS_PER_SECOND
            event: dict[str, object]
            if number % 50 == 0:
                event = {"kind": 0, "id": people, "ts": timestamp(now), "extra": text(180)}
                people += 1
            elif number % 50 <= 3:
                event = {"kind": 1, "id": auctions, "category": rng.randrange(10, 15), "ts": timestamp(now),
                         "expires": timestamp(now + rng.randrange(1, 400)), "extra": text(380)}
                auctions += 1
            else:
                hot = (auctions - 1) // 100 * 100
                event = {"kind": 2, "auction": hot if rng.random() < 0.5 else rng.randrange(max(0, auctions - 100), auctions),
                         "bidder": rng.randrange(max(0, people - 1000), people), "price": round(100 * 10 ** rng.uniform(0, 6)),
                         "channel": f"channel-{rng.randrange(10_000)}", "url": f"https://example.com/{text(14)}/item?page=1",
                         "ts": timestamp(now), "extra": text(72)}
            file.write(json.dumps(event, separators=(",", ":")) + "\n")


def declaration(options: str) -> str:
    """Return the `events` table for Millrace or Flink, with these connector options."""
    columns = ", ".join(f"{name} {kind}" for name, kind in COLUMNS.items())
    return f"CREATE TABLE events ({columns}, WATERMARK FOR ts AS ts - INTERVAL '4' SECOND) WITH ({options}, 'format' = 'json');\n"


def discarding(query: str) -> str:
    """Return a statement that writes the query's rows to a `blackhole` table."""
    return f"CREATE TABLE discarded WITH ('connector' = 'blackhole') AS {query}"


@dataclass(frozen=True)
class Query:
    """A query over `events`. `goal` is the highest acceptable CPU time relative to DuckDB."""

    name: str
    goal: float
    text: str
    # Replacements that turn the text into DuckDB's dialect.
    translations: tuple[tuple[str, str], ...] = ()

    @property
    def for_duckdb(self) -> str:
        text = self.text
        for old, new in self.translations:
            text = text.replace(old, new)
        return text


HOP = "TABLE(HOP(TABLE events, DESCRIPTOR(ts), INTERVAL '2' SECOND, INTERVAL '10' SECOND))"
DUCKDB_HOP = """(SELECT kind, auction, time_bucket(INTERVAL 2 SECOND, ts) - to_seconds(2 * n) AS window_start,
    window_start + INTERVAL 10 SECOND AS window_end FROM events, range(5) AS steps (n))"""

QUERIES = [
    Query("projection", 1.5, "SELECT auction, bidder, 0.908 * price AS euros, ts, extra FROM events WHERE kind = 2"),
    Query("aggregates", 1.5, """
        SELECT auction, CAST(ts AS DATE) AS bid_day, COUNT(*) AS bids, MIN(price) AS lowest, MAX(price) AS highest,
            AVG(price) AS average, SUM(price) AS total
        FROM events WHERE kind = 2 GROUP BY auction, CAST(ts AS DATE)""", (("AVG(price)", "SUM(price) // COUNT(price)"),)),
    Query("hot-auction", 1.5, f"""
        SELECT window_start, auction, bids FROM (
            SELECT *, ROW_NUMBER() OVER (PARTITION BY window_start, window_end ORDER BY bids DESC, auction) AS place
            FROM (SELECT window_start, window_end, auction, COUNT(*) AS bids FROM {HOP}
                  WHERE kind = 2 GROUP BY window_start, window_end, auction))
        WHERE place = 1""", ((HOP, DUCKDB_HOP),)),
    Query("join", 1.5, """
        SELECT category, AVG(highest) AS average FROM (
            SELECT a.category, MAX(b.price) AS highest FROM events a JOIN events b ON a.id = b.auction
            WHERE a.kind = 1 AND b.kind = 2 AND b.ts BETWEEN a.ts AND a.expires GROUP BY a.id, a.category)
        GROUP BY category""", (("AVG(highest)", "SUM(highest) // COUNT(highest)"),)),
    Query("top-ten", 2, """
        SELECT auction, bidder, price, place FROM (
            SELECT *, ROW_NUMBER() OVER (PARTITION BY auction ORDER BY price DESC, bidder) AS place FROM events WHERE kind = 2)
        WHERE place <= 10"""),
]
