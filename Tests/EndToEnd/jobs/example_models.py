"""Random input for four example jobs, and their expected output as plain Python computes it.

All times are multiples of STEP. Ties are therefore frequent: records exactly at a watermark, a gap, a join bound or a deadline.
"""
import bisect
import collections
import copy
import itertools
import json

PARTITIONS = 3
STEP = 500
TICK = 1000
OUT_OF_ORDERNESS = 5000

# `fields` is the decoded value, or None for a tombstone or a bad record. A `timestamp` of None is the producer's clock.
Record = collections.namedtuple("Record", "topic partition offset key value timestamp fields")


def canonical(result):
    """Return a comparable form of a JSON object. A null field equals an absent one."""
    return json.dumps({name: value for name, value in result.items() if value is not None}, sort_keys=True)


class Model:
    """The input that was generated for one job.

    A subclass names its `streams` and its `output`. It generates the fields of a record and computes the results.
    """

    streams = ()
    tables = ()
    output = ""
    # A record is late if it is more than this below its partition's watermark.
    allowed_lateness = 0

    def __init__(self, chance, start, rate):
        self.chance, self.now, self.rate = chance, start, rate
        self.ids = itertools.count(1)
        self.offsets = collections.Counter()
        self.records = []
        self.bad = []

    def snapshot(self):
        model = copy.copy(self)
        model.records, model.bad = list(self.records), list(self.bad)
        return model

    def add(self, topic, partition, fields=None, value=None, key=None, timestamp=None):
        if fields is not None:
            value = json.dumps(fields).encode()
        self.records.append(Record(topic, partition, self.offsets[topic, partition], key, value, timestamp, fields))
        self.offsets[topic, partition] += 1

    def add_bad(self, topic, partition, fields, **more):
        """Add a damaged form of a record. Its time is an hour ahead, and must not move the watermark."""
        fields = {**fields, "id": next(self.ids), "time": self.now + 3_600_000}
        text_field = next(name for name, value in fields.items() if isinstance(value, str))
        value = self.chance.choice([
            json.dumps(fields).encode()[:-1],
            json.dumps([fields]).encode(),
            json.dumps({**fields, text_field: [1]}).encode(),
            b"\xff\xfe" + json.dumps(fields).encode(),
        ])
        self.bad.append(value)
        self.add(topic, partition, value=value, **more)

    def earlier(self, longest):
        return self.now - self.chance.randrange(0, longest + 1, STEP)

    def pick(self, prefix, count):
        """Return a random key. There are more keys at a higher rate, so that the records per key stay the same."""
        return f"{prefix}{self.chance.randrange(count * self.rate)}"

    def tick(self):
        """Advance event time and add records to every partition, so that none becomes idle."""
        self.now += TICK
        for topic, partition in itertools.product(self.streams, range(PARTITIONS)):
            for _ in range(self.rate):
                longest = OUT_OF_ORDERNESS + (2 * self.allowed_lateness + 5000 if self.chance.random() < 0.2 else 0)
                self.add(topic, partition, {"id": next(self.ids), **self.fields(), "time": self.earlier(longest)})
            if self.chance.random() < 0.05:
                self.add_bad(topic, partition, self.fields())
            if self.chance.random() < 0.05:
                self.add(topic, partition, key=b"tombstone")

    def finish(self):
        """Move every watermark past all earlier records. The job must produce no result for the records that do so."""
        self.now += 600_000
        for topic, partition in itertools.product(self.streams, range(PARTITIONS)):
            fields = {name: f"last-{topic}" if name == self.key_field else value for name, value in self.fields().items()}
            self.add(topic, partition, value=json.dumps({"id": next(self.ids), **fields, "time": self.now}).encode())

    def expected(self):
        """Return the expected results, late records and dead letters, each as a multiset."""
        highest, on_time, late = {}, [], []
        for record in self.records:
            if record.topic in self.streams and record.fields:
                at, source = record.fields["time"], (record.topic, record.partition)
                highest[source] = max(at, highest.get(source, at))
                (late if at < highest[source] - OUT_OF_ORDERNESS - self.allowed_lateness else on_time).append(record)
        return {"results": collections.Counter(map(canonical, self.results(on_time))),
                "late": collections.Counter(record.value for record in late),
                "errors": collections.Counter(self.bad)}


def grouped(records, field):
    groups = collections.defaultdict(list)
    for record in records:
        groups[record.fields[field]].append(record)
    return groups


class AdAttribution(Model):
    streams, output, key_field = ("views", "clicks"), "attributions", "ad"
    within = allowed_lateness = 4000

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.join = self.chance.choice(["inner", "left", "right", "full"])
        self.parameters = {"join": self.join, "within": f"{self.within}ms"}

    def fields(self):
        return {"ad": self.pick("ad-", 25)}

    def results(self, records):
        for ad, group in grouped(records, "ad").items():
            views, clicks = ([record.fields for record in group if record.topic == topic] for topic in self.streams)
            clicks.sort(key=lambda click: click["time"])
            times = [click["time"] for click in clicks]
            pairs = [(view["id"], click["id"]) for view in views
                     for click in clicks[bisect.bisect_left(times, view["time"] - self.within):
                                         bisect.bisect_right(times, view["time"] + self.within)]]
            matched = set(itertools.chain(*pairs))
            if self.join in ("left", "full"):
                pairs += [(view["id"], None) for view in views if view["id"] not in matched]
            if self.join in ("right", "full"):
                pairs += [(None, click["id"]) for click in clicks if click["id"] not in matched]
            yield from ({"ad": ad, "view": view, "click": click} for view, click in pairs)


class EnrichOrders(Model):
    streams, tables, output, key_field = ("orders",), ("customers",), "deliveries", "customer"

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.join = self.chance.choice(["inner", "left"])
        self.parameters = {"join": self.join}

    def fields(self):
        return {"customer": f"{self.pick('c', 5)}-{self.chance.randrange(PARTITIONS)}"}

    def add_version(self, partition, customer, at, deleted=False):
        fields = None if deleted else {"address": f"{next(self.ids)} Rue de l'Église"}
        self.add("customers", partition, fields, key=customer.encode(), timestamp=at)

    def tick(self):
        super().tick()
        for partition in range(PARTITIONS):
            for _ in range(self.rate):
                customer = f"{self.pick('c', 5)}-{partition}"
                self.add_version(partition, customer, self.earlier(OUT_OF_ORDERNESS), deleted=self.chance.random() < 0.2)
            if self.chance.random() < 0.05:
                self.add_bad("customers", partition, {"address": "x"}, key=customer.encode(), timestamp=self.now)
            if self.chance.random() < 0.05:
                # A version far below the watermark still counts. Only an order that is not yet due can rely on that.
                customer = f"new-{next(self.ids)}"
                self.add_version(partition, customer, self.now - 60_000)
                self.add("orders", partition, {"id": next(self.ids), "customer": customer, "time": self.now})

    def finish(self):
        super().finish()
        for partition in range(PARTITIONS):
            self.add_version(partition, f"last-{partition}", self.now)

    def results(self, records):
        versions = collections.defaultdict(list)
        for record in self.records:
            if record.topic == "customers" and (record.fields or record.value is None):
                versions[record.key.decode()].append((record.timestamp, record.offset, record.fields))
        for history in versions.values():
            history.sort()
        for order in (record.fields for record in records):
            history = versions[order["customer"]]
            known = bisect.bisect_right(history, order["time"], key=lambda version: version[0])
            row = history[known - 1][2] if known else None
            if row or self.join == "left":
                yield {"id": order["id"], "customer": order["customer"], "address": row and row["address"]}


class UserSessions(Model):
    streams, output, key_field = ("visits",), "sessions", "user"
    gap = 4000
    parameters = {"gap": f"{gap}ms"}

    def fields(self):
        return {"user": self.pick("user-", 8)}

    def results(self, records):
        for user, group in grouped(records, "user").items():
            sessions = []
            for at in sorted(record.fields["time"] for record in group):
                if not sessions or at >= sessions[-1]["end"]:
                    sessions.append({"user": user, "start": at, "visits": 0})
                sessions[-1]["end"] = at + self.gap
                sessions[-1]["visits"] += 1
            yield from sessions


class PaymentTimeouts(Model):
    streams, output, key_field = ("events",), "outcomes", "order"
    timeout = 6000
    parameters = {"timeout": f"{timeout}ms"}

    def fields(self):
        return {"order": self.pick("order-", 6), "type": self.chance.choice(["created", "payment", "payment"]),
                "cents": self.chance.randrange(100, 501, 100)}

    def results(self, records):
        for order, group in grouped(records, "order").items():
            due = deadline = None
            group.sort(key=lambda record: (record.fields["time"], record.partition, record.offset))
            for event in (record.fields for record in group):
                if due is not None and deadline < event["time"]:
                    yield {"order": order, "status": "expired", "due": due, "time": deadline}
                    due = None
                if event["type"] == "created":
                    if due is None:
                        due, deadline = event["cents"], event["time"] + self.timeout
                elif due is None:
                    yield {"order": order, "status": "unexpected", "time": event["time"]}
                else:
                    due -= event["cents"]
                    if due <= 0:
                        yield {"order": order, "status": "paid", "due": due, "time": event["time"]}
                        due = None
            if due is not None:
                yield {"order": order, "status": "expired", "due": due, "time": deadline}


MODELS = {model.__name__: model for model in (AdAttribution, EnrichOrders, UserSessions, PaymentTimeouts)}
