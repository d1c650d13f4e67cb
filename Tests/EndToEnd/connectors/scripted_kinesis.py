"""A Kinesis server on loopback with the behavior that moto lacks: shards that end, throttling, expired iterators and
partial PutRecords failures. It does not check signatures."""
import base64
import collections
import hashlib
import itertools
import json
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

THROTTLED = "ProvisionedThroughputExceededException"
FIRST_SEQUENCE = 49 * 10**54


def hash_key(key):
    return int.from_bytes(hashlib.md5(key.encode()).digest(), "big")


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def aggregate(records):
    """Encode pairs of partition key and data in the format of the Kinesis Producer Library."""
    def field(number, content):
        return varint(number << 3 | 2) + varint(len(content)) + content

    keys = sorted({key for key, _ in records})
    message = b"".join(field(1, key.encode()) for key in keys)
    message += b"".join(field(3, b"\x08" + varint(keys.index(key)) + field(3, data)) for key, data in records)
    return bytes.fromhex("f3899ac2") + message + hashlib.md5(message).digest()


class ServiceError(Exception):
    pass


class Shard:
    def __init__(self, index, low, high, parents=()):
        self.id, self.low, self.high, self.parents = f"shardId-{index:012}", low, high, parents
        self.records, self.is_open = [], True

    def describe(self):
        ending = {} if self.is_open else {"EndingSequenceNumber": str(2 * FIRST_SEQUENCE)}
        return {"ShardId": self.id, "HashKeyRange": {"StartingHashKey": str(self.low), "EndingHashKey": str(self.high)},
                "SequenceNumberRange": {"StartingSequenceNumber": str(FIRST_SEQUENCE), **ending},
                **dict(zip(("ParentShardId", "AdjacentParentShardId"), self.parents, strict=False))}


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_POST(self):
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.server.is_down:
            self.close_connection = True
            return
        try:
            with self.server.lock:
                status, response = 200, self.server.operations[self.headers["X-Amz-Target"].split(".")[1]](request)
        except ServiceError as error:
            status, response = 400, {"__type": str(error), "message": "scripted"}
        body = json.dumps(response).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


class ScriptedKinesis(ThreadingHTTPServer):
    """One stream to read, and a list `written` of all records that PutRecords has stored. Hold `lock` to change either."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.endpoint = f"http://127.0.0.1:{self.server_port}"
        self.lock, self.created, self.is_down = threading.RLock(), time.time(), False
        self.shards = [Shard(0, 0, 2**127 - 1), Shard(1, 2**127, 2**128 - 1)]
        self.sequences = itertools.count(FIRST_SEQUENCE)
        self.written, self.calls, self.faults = [], collections.Counter(), collections.Counter()
        self.operations = {"DescribeStreamSummary": self.summary, "ListShards": self.list_shards,
                           "GetShardIterator": self.get_iterator, "GetRecords": self.get_records, "PutRecords": self.put_records}
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, request, client_address):
        """A killed job resets its connections."""

    def open_shards(self):
        return sorted((shard for shard in self.shards if shard.is_open), key=lambda shard: shard.low)

    def shard_of(self, key):
        return next(shard for shard in self.open_shards() if shard.low <= hash_key(key) <= shard.high)

    def put(self, shard, key, data):
        shard.records.append({"SequenceNumber": str(next(self.sequences)), "PartitionKey": key,
                              "Data": base64.b64encode(data).decode(), "ApproximateArrivalTimestamp": round(time.time(), 3)})

    def split(self, shard):
        shard.is_open, middle = False, (shard.low + shard.high) // 2
        for low, high in ((shard.low, middle), (middle + 1, shard.high)):
            self.shards.append(Shard(len(self.shards), low, high, [shard.id]))

    def merge(self, low, high):
        low.is_open = high.is_open = False
        self.shards.append(Shard(len(self.shards), low.low, high.high, [low.id, high.id]))

    def is_due(self, fault, period):
        self.calls[fault] += 1
        is_due = self.calls[fault] % period == 0
        self.faults[fault] += is_due
        return is_due

    def summary(self, request):
        return {"StreamDescriptionSummary": {
            "StreamARN": f"arn:aws:kinesis:us-east-1:123456789012:stream/{request['StreamName']}",
            "RetentionPeriodHours": 24, "StreamCreationTimestamp": self.created}}

    def list_shards(self, request):
        if "NextToken" in request and ("StreamName" in request or "StreamARN" in request):
            raise ServiceError("InvalidArgumentException")
        end = int(request.get("NextToken", 0)) + 3
        token = {"NextToken": str(end)} if end < len(self.shards) else {}
        return {"Shards": [shard.describe() for shard in self.shards[end - 3:end]], **token}

    def get_iterator(self, request):
        index = int(request["ShardId"].split("-")[1])
        sequences = [record["SequenceNumber"] for record in self.shards[index].records]
        if request["ShardIteratorType"] == "TRIM_HORIZON":
            return {"ShardIterator": f"{index} 0"}
        if request["ShardIteratorType"] != "AFTER_SEQUENCE_NUMBER":
            raise ServiceError("InvalidArgumentException")
        return {"ShardIterator": f"{index} {sequences.index(request['StartingSequenceNumber']) + 1}"}

    def get_records(self, request):
        if self.is_due("throttled read", 11):
            raise ServiceError(THROTTLED)
        if self.is_due("expired iterator", 7):
            raise ServiceError("ExpiredIteratorException")
        index, first = map(int, request["ShardIterator"].split())
        shard = self.shards[index]
        # Responses are short, but grow with the backlog so that a reader catches up after an outage.
        count = min(request["Limit"], max(40, (len(shard.records) - first) // 4))
        records = [] if self.is_due("empty response", 5) else shard.records[first:first + count]
        rest = shard.records[first + len(records):]
        behind = max(int((time.time() - rest[0]["ApproximateArrivalTimestamp"]) * 1000), 1) if rest else 0
        iterator = f"{index} {first + len(records)}" if rest or shard.is_open else None
        return {"Records": records, "MillisBehindLatest": behind, "NextShardIterator": iterator}

    def put_records(self, request):
        results = []
        # PutRecords guarantees no order within a request.
        for record in reversed(request["Records"]):
            if self.is_due("failed entry", 53):
                results.append({"ErrorCode": THROTTLED, "ErrorMessage": "scripted"})
            else:
                self.written.append((record["PartitionKey"], base64.b64decode(record["Data"])))
                results.append({"SequenceNumber": str(next(self.sequences)), "ShardId": self.shards[0].id})
        return {"Records": results[::-1], "FailedRecordCount": sum("ErrorCode" in result for result in results)}
