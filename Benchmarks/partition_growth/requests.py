"""Kafka requests that name many topics and partitions."""
import struct
from collections.abc import Iterator, Sequence
from itertools import groupby

from Benchmarks.common.wire import Connection, ResponseError, produce_request, sized, string

Partition = tuple[str, int]
TIMEOUT_MS = 100_000
VALUE_BYTES = 100


class Reader:
    """A cursor over a response."""

    def __init__(self, response: bytes) -> None:
        self.response, self.position = response, 0

    def take(self, size: int) -> bytes:
        self.position += size
        return self.response[self.position - size:self.position]

    def integer(self, size: int) -> int:
        return int.from_bytes(self.take(size), signed=True)

    def string(self) -> str:
        return self.take(max(0, self.integer(2))).decode()

    def array(self) -> range:
        return range(self.integer(4))

    def check(self, api: str) -> None:
        if code := self.integer(2):
            raise ResponseError(f"{api} failed with error code {code}")


def array(items: Sequence[bytes]) -> bytes:
    return struct.pack(">i", len(items)) + b"".join(items)


def chunks(partitions: Sequence[Partition], size: int) -> Iterator[Sequence[Partition]]:
    return (partitions[start:start + size] for start in range(0, len(partitions), size))


def by_topic(partitions: Sequence[Partition], suffix: bytes) -> bytes:
    """Encode an array of topics, in which `suffix` follows each partition index."""
    return array([string(topic) + array([struct.pack(">i", index) + suffix for _, index in group])
                  for topic, group in groupby(partitions, key=lambda partition: partition[0])])


def create_topics(connection: Connection, names: Sequence[str], partitions: int, replicas: int) -> None:
    topics = [string(name) + struct.pack(">ihii", partitions, replicas, 0, 0) for name in names]
    reader = Reader(connection.call(19, 2, array(topics) + struct.pack(">ib", TIMEOUT_MS, 0)))
    reader.take(4)
    for _ in reader.array():
        reader.string()
        reader.check("CreateTopics")
        reader.string()


def delete_topics(connection: Connection, names: Sequence[str]) -> None:
    reader = Reader(connection.call(20, 1, array([string(name) for name in names]) + struct.pack(">i", TIMEOUT_MS)))
    reader.take(4)
    for _ in reader.array():
        reader.string()
        reader.check("DeleteTopics")


def metadata(connection: Connection, topic: str | None = None) -> bytes:
    """Return the response to a Metadata v4 request for one topic or for all."""
    return connection.call(3, 4, (array([string(topic)]) if topic else struct.pack(">i", -1)) + b"\0")


def assignments(connection: Connection) -> dict[Partition, tuple[int, int]]:
    """Return the leader and the ISR size of every partition."""
    reader = Reader(metadata(connection))
    reader.take(4)
    for _ in reader.array():
        reader.take(4), reader.string(), reader.take(4), reader.string()
    reader.string(), reader.take(4)
    found = {}
    for _ in reader.array():
        reader.take(2)
        topic = reader.string()
        reader.take(1)
        for _ in reader.array():
            _, index, leader, replicas = struct.unpack(">hiii", reader.take(14))
            reader.take(4 * replicas)
            found[topic, index] = leader, len(reader.take(4 * reader.integer(4))) // 4
    return found


def write_each(connection: Connection, partitions: Sequence[Partition]) -> None:
    """Append one record to each partition, with acks=all."""
    # The batch follows the request's partition index and its own size.
    batch = produce_request(VALUE_BYTES, "t").split(string("t") + struct.pack(">ii", 1, 0), 1)[1][4:]
    for chunk in chunks(partitions, 500):
        reader = Reader(connection.call(0, 3, struct.pack(">hhi", -1, -1, TIMEOUT_MS) + by_topic(chunk, sized(batch))))
        for _ in reader.array():
            reader.string()
            for _ in reader.array():
                reader.take(4)
                reader.check("Produce")
                reader.take(16)


def read_each(connection: Connection, partitions: Sequence[Partition]) -> None:
    """Fetch every partition's record. Each request names all partitions that are still unread."""
    limits = struct.pack(">iiiib", -1, 0, 1, 50 << 20, 0)
    unread = list(partitions)
    while unread:
        reader = Reader(connection.call(1, 4, limits + by_topic(unread, struct.pack(">qi", 0, 1 << 20))))
        reader.take(4)
        served = set()
        for _ in reader.array():
            topic = reader.string()
            for _ in reader.array():
                index = reader.integer(4)
                reader.check("Fetch")
                reader.take(16)
                reader.take(16 * max(0, reader.integer(4)))
                if b"x" * VALUE_BYTES in reader.take(max(0, reader.integer(4))):
                    served.add((topic, index))
        if not served:
            raise ResponseError(f"Fetch returned no records for {len(unread)} partitions")
        unread = [partition for partition in unread if partition not in served]
