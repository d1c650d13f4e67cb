"""The flights of nycflights13, and the rows that the Routes dashboard must show for them."""
import csv
import datetime
import functools
import io
import zipfile
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

ARCHIVE = Path(__file__).resolve().parents[2] / ".venv/nycflights13/nycflights13/data/flights.csv.zip"
WEEK = 7 * 86_400_000
# This record is not a flight. Its time advances the watermark past the last week of 2013.
END_OF_YEAR = {"origin": "", "dest": "", "time": int(datetime.datetime(2014, 1, 15, tzinfo=datetime.UTC).timestamp() * 1000)}

Flight = dict[str, str]
Panels = dict[str, list[tuple[str, object]]]


def load() -> list[Flight]:
    """Return all flights in the order of their scheduled hour."""
    with zipfile.ZipFile(ARCHIVE) as archive:
        name = next(name for name in archive.namelist() if name.endswith("flights.csv") and not name.startswith("__"))
        flights = list(csv.DictReader(io.TextIOWrapper(archive.open(name), "utf-8")))
    # The file sorts the months as text: 1, 10, 11, 12, 2.
    return sorted(flights, key=scheduled)


def scheduled(flight: Flight) -> int:
    """Return the scheduled hour in epoch milliseconds."""
    return epoch_milliseconds(flight["year"], flight["month"], flight["day"], flight["hour"])


@functools.cache
def epoch_milliseconds(year: str, month: str, day: str, hour: str) -> int:
    return int(datetime.datetime(int(year), int(month), int(day), int(hour), tzinfo=datetime.UTC).timestamp() * 1000)


def route(flight: Flight) -> str:
    return f"{flight['origin']}-{flight['dest']}"


def week(flight: Flight) -> int:
    return scheduled(flight) // WEEK * WEEK


def panels(flights: Sequence[Flight]) -> Panels:
    """Return the rows of each panel, in the order of `millrace dashboard describe`."""
    routes = Counter(map(route, flights))
    return {
        "flights": [("", len(flights))],
        "busiest": [*sorted(routes.items(), key=lambda row: (-row[1], row[0]))[:10]],
        "routes": [(name, {"route": name, "count": count}) for name, count in sorted(routes.items())],
        "weekly": [(str(start), count) for start, count in sorted(Counter(map(week, flights)).items())],
    }
