"""Registries and brokers that are killed."""
import http.client
import itertools
import json
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import Producer
from harness.registry import Registry, RegistryAPI, document
from harness.waiting import wait_until


@pytest.mark.core
def test_no_registration_is_lost_or_shares_an_id_through_kills(cluster, millrace):
    brokers, acknowledged, stop, sizes = cluster(3), [], threading.Event(), itertools.count(1)

    def register(registry):
        while not stop.wait(0.02):
            size = next(sizes)
            try:
                status, response = registry.call("POST", f"/subjects/s{size % 7}/versions",
                                                 document({"type": "fixed", "name": "F", "size": size}))
            except (OSError, http.client.HTTPException):
                continue
            assert status in (200, 500, 503), response
            if status == 200:
                acknowledged.append((registry, size, response))

    def progress(*registries):
        start = len(acknowledged)
        wait_until("registrations", lambda: all(sum(row[0] is each for row in acknowledged[start:]) >= 4 for each in registries))

    with Registry(millrace, brokers.bootstrap) as first, Registry(millrace, brokers.bootstrap) as second:
        first.ok("PUT", "/config", {"compatibility": "NONE"})
        with ThreadPoolExecutor(4) as pool:
            writers = [pool.submit(register, registry) for registry in (first, second) * 2]
            try:
                # One node leads the topic, and one coordinates its transactions.
                for node, victim, survivor in zip(brokers.ids, (first, second, first), (second, first, second), strict=True):
                    progress(first, second)
                    victim.kill()
                    brokers.local("kill", node)
                    progress(survivor)
                    victim.start()
                    brokers.local("start", node)
                    for topic in ("_schemas", "__transaction_state"):
                        brokers.wait_until_in_sync(topic, 3)
            finally:
                stop.set()
        for writer in writers:
            writer.result()
        with Registry(millrace, brokers.bootstrap) as fresh:
            stored = fresh.get("/schemas")
        wait_until("equal registries", lambda: first.get("/schemas") == second.get("/schemas") == stored)
    by_id = {each["id"]: each for each in stored}
    assert len(by_id) == len(stored)
    for _, size, response in acknowledged:
        assert by_id[response["id"]] == response and json.loads(response["schema"])["size"] == size


@pytest.mark.core
def test_open_transaction_is_discarded_and_an_outage_is_not_a_missing_schema(cluster):
    brokers = cluster(registry=True)
    api = RegistryAPI(brokers.registry_url)
    dead = Producer(brokers.librdkafka(transactional_id="millrace-registry"))
    dead.init_transactions(60)
    dead.begin_transaction()
    dead.produce("_schemas", json.dumps(document('"int"', id=1)), '{"keytype":"SCHEMA","subject":"lost","version":1,"magic":1}')
    assert dead.flush(60) == 0
    assert api.register("kept", '"long"') == 1
    brokers.local("kill", 1)
    assert api.get("/schemas/ids/1/schema") == "long"
    assert api.get("/subjects") == ["kept"]
    assert api.error("GET", "/schemas/ids/2") == api.error("GET", "/readyz") == 503
    brokers.local("start", 1)
    assert api.register("later", '"int"') == 2
