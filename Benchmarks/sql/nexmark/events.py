#!/usr/bin/env python3
"""Print Nexmark events as JSON lines: 2% people, 6% auctions and 92% bids. Equal arguments give equal events."""
import argparse
import json
import random
import string
from collections.abc import Iterator
from datetime import datetime, timedelta

FIRST_ID = 1000
START = datetime(2024, 2, 29, 23, 59)
NAMES = ["Ada", "Bao", "Carmen", "Dmitri", "Emeka", "Farah", "Greta", "Hiro"]
PLACES = [("Phoenix", "AZ"), ("Fresno", "CA"), ("Boise", "ID"), ("Bend", "OR"), ("Kent", "WA"), ("Casper", "WY")]
CHANNELS = ["Apple", "Google", "Facebook", "Baidu"]

Event = dict[str, object]


def timestamp(time: datetime) -> str:
    return time.isoformat(" ", "milliseconds")


class Generator:
    """An auction site. Half of all bids go to one popular auction, which changes every 100 auctions."""

    def __init__(self, seed: int, rate: int) -> None:
        self.random, self.rate = random.Random(seed), rate
        self.people, self.auctions = 0, 0
        self.letters = "".join(self.random.choices(string.ascii_lowercase, k=1 << 16))

    def text(self, average: int) -> str:
        start = self.random.randrange(len(self.letters) - 2 * average)
        return self.letters[start:start + self.random.randint(average * 4 // 5, average * 6 // 5)]

    def price(self) -> int:
        return round(100 * 10 ** self.random.uniform(0, 6))

    def recent(self, count: int, among: int, popular: float) -> int:
        """The id of the popular entity with this probability, otherwise one of the newest."""
        if self.random.random() < popular:
            return FIRST_ID + (count - 1) // 100 * 100
        return FIRST_ID + self.random.randrange(max(0, count - among), count)

    def person(self, time: datetime) -> Event:
        self.people += 1
        city, state = self.random.choice(PLACES)
        return {"id": FIRST_ID + self.people - 1, "name": f"{self.random.choice(NAMES)} {self.text(7).title()}",
                "emailAddress": f"{self.text(7)}@example.com", "creditCard": f"{self.random.randrange(10 ** 16):016}",
                "city": city, "state": state, "dateTime": timestamp(time), "extra": self.text(130)}

    def auction(self, time: datetime) -> Event:
        self.auctions += 1
        # On average, an auction is open until 100 more have started.
        duration, initial = timedelta(seconds=self.random.uniform(0, 200 * 50 / 3) / self.rate), self.price()
        return {"id": FIRST_ID + self.auctions - 1, "itemName": self.text(15), "description": self.text(60),
                "initialBid": initial, "reserve": initial + self.price(), "dateTime": timestamp(time),
                "expires": timestamp(time + duration), "seller": self.recent(self.people, 1000, 0.75),
                "category": self.random.randrange(10, 15), "extra": self.text(380)}

    def bid(self, time: datetime) -> Event:
        channel, url = self.random.choice(CHANNELS), f"https://example.com/{self.text(4)}/{self.text(4)}/{self.text(4)}/item?page=1"
        if self.random.random() < 0.5:
            number = self.random.randrange(10_000)
            channel, url = f"channel-{number}", url + (f"&channel_id={number}" if number % 10 else "")
        return {"auction": self.recent(self.auctions, 100, 0.5), "bidder": self.recent(self.people, 1000, 0.75),
                "price": self.price(), "channel": channel, "url": url, "dateTime": timestamp(time), "extra": self.text(68)}

    def events(self, count: int) -> Iterator[Event]:
        for number in range(count):
            time = START + timedelta(milliseconds=number * 1000 // self.rate)
            if number % 50 == 0:
                yield {"event_type": 0, "person": self.person(time)}
            elif number % 50 <= 3:
                yield {"event_type": 1, "auction": self.auction(time)}
            else:
                yield {"event_type": 2, "bid": self.bid(time)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--events", type=int, default=100_000, help="the number of events")
    parser.add_argument("--rate", type=int, default=10_000, help="events per second of event time")
    parser.add_argument("--seed", type=int, default=1, help="the seed of the random choices")
    options = parser.parse_args()
    if options.rate < 1:
        parser.error(f"--rate must be at least 1, not {options.rate}")
    for event in Generator(options.seed, options.rate).events(options.events):
        print(json.dumps(event, separators=(",", ":")))


if __name__ == "__main__":
    main()
