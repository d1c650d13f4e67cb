"""Check and continue a PySpark job of two processes, which Tests/Fixtures/write_processes.py writes with these functions."""
import json

from broker.upgrade_cluster import eventually, halt, job, same


def output(cluster):
    messages = [message for partition in (0, 1) for message in cluster.read("spread-results", partition)]
    return sorted(message.value().decode() for message in messages)


def workers_of_queries(cluster):
    queries = json.loads(job(cluster, "describe", "spread", "-o", "json", check=False)).get("queries") or []
    return [{load.get("worker") for load in query.get("lane_loads") or []} for query in queries]


def process(cluster, numbers, expected):
    """Send the numbers once both workers have lanes of each query, wait for the output, and halt the job."""
    eventually("the workers of each query", lambda: workers_of_queries(cluster), [{"worker-1", "worker-2"}] * 3, interval=0.5)
    for partition in (0, 1):
        cluster.send("spread-numbers", [(None, str(number)) for number in numbers[partition::2]], partition=partition)

    eventually("the output of the job", lambda: output(cluster), expected, interval=0.5)
    halt(cluster, "spread")


def check(cluster):
    same("output of the job", output(cluster), cluster.expected["processes"]["stopped"])


def resume(cluster):
    expected = cluster.expected["processes"]
    job(cluster, "scale", "spread", "2")
    process(cluster, expected["input"], expected["resumed"])
    expected["stopped"] = expected["resumed"]
