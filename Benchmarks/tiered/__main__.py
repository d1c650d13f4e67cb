"""Measure tiered storage: remote reads and produce latency with moto, and moves and memory with a directory store.

moto is slower than a real store and shares the machine with the broker, so only the ratios are meaningful.
"""
import atexit
import http.client
import multiprocessing
import re
import statistics
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from multiprocessing.connection import Connection as Pipe
from pathlib import Path

from confluent_kafka import Producer
from harness.cluster import Cluster
from harness.moto_server import CREDENTIALS, Moto
from harness.tiered import Topic, bucket_settings, store_settings

from Benchmarks.common.arguments import names, positive, suite_parser
from Benchmarks.common.processes import MILLRACE
from Benchmarks.common.wire import Connection, produce_request

RECORD_BYTES = 64 << 10


@contextmanager
def running(nodes: int, settings: list[str] | None = None, parent: str | None = None) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory(dir=parent) as work:
        cluster = Cluster(str(MILLRACE), f"{work}/cluster", nodes, settings=settings or store_settings(f"file://{work}"))
        try:
            yield cluster
        finally:
            atexit.unregister(cluster.end)
            cluster.admin = None
            cluster.end()


def fill(topic: Topic, records: int, size: int = RECORD_BYTES) -> None:
    producer = Producer(topic.cluster.librdkafka(batch_num_messages=1))
    for _ in range(records):
        producer.produce(topic.name, bytes(size))
    producer.flush()


def timed(work: Callable[..., object], *arguments: object) -> float:
    start = time.monotonic()
    work(*arguments)
    return time.monotonic() - start


def probe(address: str, pipe: Pipe) -> None:
    """Produce one record per millisecond, and report the p99 in milliseconds since the last request for it."""
    host, port = address.split(":")
    request, latencies = produce_request(100), []
    with closing(Connection((host, int(port)))) as connection:
        connection.create_topic()
        time.sleep(0.5)
        while True:
            start = time.monotonic()
            connection.socket.sendall(request)
            connection.produced()
            latencies.append(time.monotonic() - start)
            if pipe.poll(0.001) and len(latencies) > 1 and pipe.recv():
                pipe.send(1000 * statistics.quantiles(latencies, n=100)[-1])
                latencies = []


def get_all(moto: Moto) -> None:
    s3 = moto.client("s3")
    for entry in s3.list_objects_v2(Bucket="tiered")["Contents"]:
        url = s3.generate_presigned_url("get_object", {"Bucket": "tiered", "Key": entry["Key"]})
        with closing(http.client.HTTPConnection("127.0.0.1", moto.port)) as connection:
            connection.request("GET", url.removeprefix(moto.endpoint))
            assert len(connection.getresponse().read()) == entry["Size"]


def reads(mib: int) -> None:
    records = mib * 16
    with Moto() as moto:
        moto.client("s3").create_bucket(Bucket="tiered")
        with running(1, bucket_settings(moto.endpoint, CREDENTIALS)) as cluster:
            # moto copies a whole object for each range, so segments have the size of one chunk.
            topic = Topic(cluster, remote_storage_enable=False, internal_segment_bytes=4 << 20, local_retention_ms=100)
            fill(topic, records)
            pipe, other = multiprocessing.Pipe()
            prober = multiprocessing.get_context("fork").Process(target=probe, args=(cluster.bootstrap, other), daemon=True)
            prober.start()
            other.close()

            def p99() -> float:
                pipe.send(True)
                return float(pipe.recv())

            time.sleep(3)
            p99()
            time.sleep(3)
            idle = p99()
            topic.configure("remote.storage.enable=true")
            topic.wait_for("local_start_offset", records)
            uploading = p99()
            remote, reading = timed(topic.command, "bench", "consume", topic.name), p99()
            plain, getting = timed(get_all, moto), p99()
            prober.kill()
    print(f"remote read: {mib / remote:.0f} MiB/s; plain GETs: {mib / plain:.0f} MiB/s; ratio {plain / remote:.2f}")
    print(f"produce p99 of another partition: {idle:.2f} ms idle, {uploading:.2f} ms during uploads, "
          f"{reading:.2f} ms during remote reads, {getting:.2f} ms during plain GETs")


def moves(mib: int) -> None:
    seconds = []
    with running(2) as cluster:
        for tiers in (True, False):
            topic = Topic(cluster, f"moved-{tiers}", remote_storage_enable=tiers, internal_segment_bytes=(mib << 20) // 100,
                          local_retention_bytes=(mib << 20) // 22)
            fill(topic, mib * 16)
            if tiers:
                topic.wait_for("local_start_offset", mib * 15)
            start = time.monotonic()
            topic.command("partition", "reassign", f"{topic.name}:0", "--replicas", "2", "--yes", "--no-wait")
            while cluster.partitions(topic.name)[0].replicas != [2] and time.monotonic() < start + 600:
                time.sleep(0.01)
            seconds.append(time.monotonic() - start)
    print(f"move of {mib} MiB at the default throttle: {seconds[0]:.2f} s if 95 % is remote, {seconds[1]:.2f} s untiered; "
          f"ratio {seconds[0] / seconds[1]:.2f}")


def memory(segments: int) -> None:
    def resident(cluster: Cluster) -> str:
        status = Path(f"/proc/{cluster.description['nodes'][0]['pid']}/status").read_text()
        return f"{int(re.findall(r'RssAnon:.*?([0-9]+)', status)[0]) / 1024:.1f} MiB"

    # Each upload takes several syncs, which would dominate the run on a disk.
    with running(1, parent="/dev/shm") as cluster:
        topic, step = Topic(cluster, internal_segment_bytes=1100), max(1, segments // 10)
        print(f"anonymous memory without remote segments: {resident(cluster)}")
        for number in range(1, 11):
            fill(topic, step, 1000)
            topic.wait_for("local_start_offset", number * step - 1)
            if number in (1, 10):
                print(f"anonymous memory with {number * step} remote segments: {resident(cluster)}")


def main() -> None:
    workloads = {"reads": reads, "moves": moves, "memory": memory}
    parser = suite_parser(__doc__)
    parser.add_argument("--only", type=names("workload", list(workloads)), default=list(workloads))
    parser.add_argument("--mib", type=positive, default=512, help="the size of a partition, at least 16")
    parser.add_argument("--segments", type=positive, default=10_000)
    options = parser.parse_args()
    for name in options.only:
        workloads[name](options.segments if name == "memory" else options.mib)


if __name__ == "__main__":
    main()
