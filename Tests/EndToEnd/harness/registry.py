"""A schema registry's REST API, and registry processes. `Cluster(registry=True)` also starts one."""
import base64
import json
import select
import ssl
import subprocess
import urllib.error
import urllib.request
from urllib.parse import quote

from harness.ports import free_port


class RegistryAPI:
    def __init__(self, url, login=None, ca=None):
        self.url = url
        self.headers = {"Content-Type": "application/vnd.schemaregistry.v1+json"}
        if login:
            self.headers["Authorization"] = "Basic " + base64.b64encode(login.encode()).decode()
        context = ssl.create_default_context(cafile=ca) if ca else None
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))

    def call(self, method, path, body=None):
        """Return the status and the JSON of the response."""
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        request = urllib.request.Request(self.url + path, data, self.headers, method=method)
        try:
            with self.opener.open(request, timeout=90) as response:
                return response.status, json.load(response)
        except urllib.error.HTTPError as error:
            return error.code, json.load(error)

    def ok(self, method, path, body=None):
        status, response = self.call(method, path, body)
        assert status == 200, (method, path, response)
        return response

    def get(self, path):
        return self.ok("GET", path)

    def error(self, method, path, body=None):
        """Return the `error_code` of a request that must fail."""
        status, response = self.call(method, path, body)
        assert status != 200 and str(response["error_code"]).startswith(str(status)), (method, path, response)
        return response["error_code"]

    def register(self, subject, schema, kind="AVRO", **more):
        """Return the schema's ID."""
        return self.ok("POST", f"/subjects/{quote(subject, safe='')}/versions", document(schema, kind, **more))["id"]


def document(schema, kind="AVRO", **more):
    return {"schema": schema if isinstance(schema, str) else json.dumps(schema), "schemaType": kind, **more}


class Registry(RegistryAPI):
    """A `millrace registry` process that keeps its port across restarts. Use it in a `with` block."""

    def __init__(self, millrace, bootstrap, *flags):
        self.command = [millrace, "registry", "-b", bootstrap, "--listen", f"127.0.0.1:{free_port()}", *flags]
        super().__init__(self.start())

    def start(self):
        self.process = subprocess.Popen(self.command, stdout=subprocess.PIPE, text=True)
        url = self.process.stdout.readline().strip() if select.select([self.process.stdout], [], [], 90)[0] else ""
        if not url:
            self.kill()
            raise AssertionError(f"the registry did not start: exit {self.process.returncode}")
        return url

    def kill(self):
        self.process.kill()
        self.process.wait()
        self.process.stdout.close()

    def __enter__(self):
        return self

    def __exit__(self, *exception):
        self.kill()
