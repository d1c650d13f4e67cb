"""Judges a load record by record: what was sent, what was acknowledged, what is there at the end."""


class Judge:
    """Records are numbered from 0, each sent to one partition, in the order of their numbers.

    `exactly_once`: the producer is idempotent: no record may stand twice, and none behind a later one.
    """

    def __init__(self, exactly_once):
        self.exactly_once = exactly_once
        self.sent = {}
        self.acknowledged = {}
        self.found = {}
        self.last = {}
        self.ends = {}
        self.problems = []

    def send(self, number, partition):
        self.sent[number] = partition

    def acknowledge(self, number, partition, offset):
        """The broker says that the record stands there. Without an offset it stands somewhere in the partition: where an
        answer was lost, librdkafka takes that to a later batch for one to those before it."""
        known = self.acknowledged.setdefault(number, (partition, offset))
        if known != (partition, offset):
            self.problems.append(f"record {number} is acknowledged at {known} and at {(partition, offset)}")

    def read(self, number, partition, offset):
        """A consumer found the record there, in the order of offsets."""
        if self.sent.get(number) != partition:
            self.problems.append(f"record {number} was not sent to partition {partition}, where it is")
        if self.ends.get(partition, -1) >= offset:
            self.problems.append(f"offset {offset} of partition {partition} is read after {self.ends[partition]}")
        self.ends[partition] = offset
        places = self.found.setdefault(number, [])
        places.append((partition, offset))
        if self.exactly_once:
            if len(places) > 1:
                self.problems.append(f"record {number} is there twice: {places}")
            elif self.last.get(partition, -1) > number:
                self.problems.append(f"record {number} stands after {self.last[partition]}")
        self.last[partition] = max(number, self.last.get(partition, -1))

    def verdict(self):
        """What is wrong; empty if nothing is."""
        def is_there(number, partition, offset):
            return any(place == (partition, offset) or offset is None and place[0] == partition
                       for place in self.found.get(number, []))

        lost = [n for n, place in sorted(self.acknowledged.items()) if not is_there(n, *place)]
        if lost:
            first = lost[0]
            self.problems.append(
                f"{len(lost)} acknowledged records are lost or moved: {lost[:5]}; {first} was acknowledged at "
                f"{self.acknowledged[first]} and is at {self.found.get(first, 'no place')}")
        return self.problems
