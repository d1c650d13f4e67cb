"""moto's S3 and Kinesis on a loopback port, with dummy credentials."""
import io
import logging
import os
import socket
import threading
from pathlib import Path

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"

import boto3  # noqa: E402
from botocore.config import Config  # noqa: E402
from moto.core import DEFAULT_ACCOUNT_ID  # noqa: E402
from moto.moto_server.werkzeug_app import DomainDispatcherApplication, create_backend_app  # noqa: E402
from moto.s3.models import s3_backends  # noqa: E402
from werkzeug.serving import make_server  # noqa: E402
from werkzeug.wsgi import get_input_stream  # noqa: E402

REGION = "us-east-1"
CREDENTIALS = {"aws-access-key-id": "DUMMYKEYID4TESTS0001", "aws-secret-access-key": "dummy/secret+for/tests0123456789abcdefgh"}


def refusing_socket(port=0):
    """Reserve a loopback port without listening on it."""
    reserved = socket.socket()
    reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    reserved.bind(("127.0.0.1", port))
    return reserved


def one_at_a_time(application):
    """moto is not thread-safe: concurrent puts to a Kinesis shard can get one sequence number and overwrite each other."""
    lock = threading.Lock()

    def serve(environ, start_response):
        # Read the body first, so that a suspended client does not hold the lock.
        environ["wsgi.input"] = io.BytesIO(get_input_stream(environ).read())
        with lock:
            return list(application(environ, start_response))

    return serve


class Moto:
    """The server runs in this process. Its data survives `stop` and `start`.

    `wrap` takes the WSGI application and returns another, for tests that inspect requests or inject faults. `host` is
    for a test with its own network.
    """

    def __init__(self, wrap=lambda application: application, host="127.0.0.1"):
        self.host = host
        logging.getLogger("werkzeug").setLevel(logging.ERROR)
        self.application = wrap(one_at_a_time(DomainDispatcherApplication(create_backend_app)))
        self.port, self.server, self.reserved = 0, None, None

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.stop()

    def start(self, ssl_context=None):
        self.server = make_server(self.host, self.port, self.application, threaded=True, ssl_context=ssl_context)
        self.port = self.server.server_port
        if self.reserved:
            self.reserved.close()
        self.thread = threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True)
        self.thread.start()

    def stop(self):
        if self.server:
            self.server.shutdown()
            # The server's thread closes the listening socket; the port is free only after that.
            self.thread.join()
            self.server.server_close()
            self.reserved = refusing_socket(self.port)
        self.server = None

    @property
    def endpoint(self):
        return f"http://{self.host}:{self.port}"

    def client(self, service):
        return boto3.client(service, endpoint_url=self.endpoint, region_name=REGION, config=Config(proxies={}),
                            aws_access_key_id=CREDENTIALS["aws-access-key-id"],
                            aws_secret_access_key=CREDENTIALS["aws-secret-access-key"])

    @staticmethod
    def put_object(bucket, key, content):
        """Store an object without the cost of a request."""
        s3_backends[DEFAULT_ACCOUNT_ID]["aws"].put_object(bucket, key, content)

    @staticmethod
    def write_secrets(directory, values=CREDENTIALS):
        """All users can read the files, because a worker started by root runs its jobs as another user."""
        Path(directory).mkdir(parents=True, exist_ok=True)
        for name, value in values.items():
            Path(directory, name).write_text(value + "\n")
            Path(directory, name).chmod(0o644)
        return directory
