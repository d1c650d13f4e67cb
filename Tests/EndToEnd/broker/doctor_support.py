"""Loopback servers for the tests of `millrace doctor`, and clients that run the settings it prints."""

import contextlib
import os
import socket
import ssl
import subprocess
import sys
import threading

from harness.java import source_command
from harness.listener import serve
from login_node import write


def drain(connection):
    while connection.recv(4096):
        pass


def serve_tls(certificate, key):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)

    def handle(connection):
        with context.wrap_socket(connection, server_side=True) as secure:
            secure.recv(4096)

    return serve(handle)


class Forwarder:
    """Forwards `port` to `target`, which can change."""

    def __init__(self):
        self.target, self.port = None, serve(self.forward)

    def forward(self, client):
        def copy(source, sink):
            with contextlib.suppress(OSError):
                while data := source.recv(65536):
                    sink.sendall(data)
            with contextlib.suppress(OSError):
                sink.shutdown(socket.SHUT_RDWR)

        with socket.create_connection(("127.0.0.1", self.target)) as server:
            threading.Thread(target=copy, args=(server, client), daemon=True).start()
            copy(client, server)


KAFKA_PYTHON = """
import kafka
producer = kafka.KafkaProducer(**config, max_block_ms=30000)
producer.send("shared", b"kafka-python").get(30)
producer.close()

# With a shorter backoff, less its jitter of 20 %, a retry can choose the failed node again.
assert 0.8 * producer.config["reconnect_backoff_ms"] > 2 * producer.config["retry_backoff_ms"]
"""
LIBRDKAFKA = """
import confluent_kafka
results = []
producer = confluent_kafka.Producer(config)
producer.produce("shared", b"librdkafka", on_delivery=lambda error, _: results.append(error))
producer.flush(30)
assert results == [None], results
"""
JAVA = """
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.StringSerializer;
public class Pasted {
    public static void main(String[] arguments) throws Exception {
%s
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            producer.send(new ProducerRecord<>("shared", "java")).get();
        }
    }
}
"""


def produce_with(settings, directory, secrets, clients=("kafka_python", "librdkafka", "java")):
    """Runs the printed code unchanged. Each client writes its name to the topic `shared`."""
    commands = {
        "kafka_python": [sys.executable, "-c", settings["kafka_python"] + KAFKA_PYTHON],
        "librdkafka": [sys.executable, "-c", settings["librdkafka"] + LIBRDKAFKA],
        "java": source_command(write(f"{directory}/Pasted.java", JAVA % settings["java"]))}
    environment = {**os.environ, "LC_ALL": "C.UTF-8", **secrets}
    elsewhere = f"{directory}/application"
    os.makedirs(elsewhere, exist_ok=True)
    running = {
        name: subprocess.Popen(commands[name], env=environment, cwd=elsewhere, stderr=subprocess.PIPE, text=True)
        for name in clients}
    try:
        for name, process in running.items():
            errors = process.communicate(timeout=120)[1]
            assert process.returncode == 0, f"{name}: {errors[-2000:]}\n{settings[name]}"
    finally:
        for process in running.values():
            process.kill()
