"""`millrace schema`, and the logins and start-up checks of `millrace registry`."""
import json
import os
import re
import subprocess
from pathlib import Path

import pytest
from harness import ROOT
from harness.registry import Registry, RegistryAPI, document
from harness.waiting import wait_until

REGISTER, RECORDS, COPY, LOGINS = re.findall(r"```sh\n(.*?)```", (ROOT / "docs/connectors/schemas.md").read_text(), re.DOTALL)


@pytest.fixture
def shell(millrace, directory):
    """Run shell commands with the variables of the local cluster `cluster`, once it exists."""

    def shell(commands, status=0):
        prefix = '[ ! -d cluster ] || eval "$(millrace local env --dir cluster)"\n'
        result = subprocess.run(["bash", "-ec", prefix + commands], cwd=directory, stdin=subprocess.DEVNULL, capture_output=True,
                                text=True, timeout=120, env={**os.environ, "PATH": f"{millrace.parent}:{os.environ['PATH']}"})
        assert result.returncode == status, result.stdout + result.stderr
        return result.stdout or result.stderr

    yield shell
    shell("millrace local down --dir cluster")


def test_schema_commands_of_the_manual(shell):
    changes = [line for line in shell(REGISTER).splitlines() if line[:2] in ("+ ", "- ")]
    assert changes == ['+    {"name": "note", "type": ["null", "string"], "default": null}']
    assert "int cannot read long" in shell("sed -i s/long/int/ order.avsc; millrace schema check orders-value order.avsc", 2)
    assert "40901" in shell("millrace schema register orders-value order.avsc", 1)
    assert shell("millrace schema compatibility orders-value --set forward") == "FORWARD\n"
    shell("""echo '["Order"]' > union.avsc; millrace schema register 'a b/c' union.avsc --reference Order=orders-value""")
    assert json.loads(shell("millrace schema describe 'a b/c:1' -o json")) == {
        "subject": "a b/c", "version": 1, "id": 3, "type": "AVRO", "versions": [1], "compatibility": "BACKWARD",
        "references": [{"name": "Order", "subject": "orders-value", "version": 2}], "schema": '["Order"]'}
    assert "--yes" in shell("millrace schema delete 'a b/c'", 64)
    assert "refers to" in shell("millrace schema delete orders-value --yes", 1)
    shell("millrace schema delete 'a b/c' --permanent --yes; millrace schema delete orders-value --dry-run")
    assert json.loads(shell("millrace schema list --deleted -o json")) == [
        {"subject": "orders-value", "version": 2, "id": 2, "type": "AVRO", "deleted": False}]
    shell("millrace local stop --dir cluster registry; millrace schema list", 3)
    assert "--allow-anonymous" in shell("millrace registry --listen :0", 64)
    assert "--sasl-user" in shell("millrace registry --listen 127.0.0.1:0 --sasl-login", 64)
    shell("millrace config set topic _schemas cleanup.policy=delete")
    assert "cleanup.policy=compact" in shell("millrace registry --listen 127.0.0.1:0", 1)


def test_logins_acls_and_https(shell, millrace, directory):
    cluster = json.loads(shell("millrace local up --dir cluster --secure -o json"))
    shell("echo secret-of-registry > password; millrace user create registry --password-file password")
    shell("millrace acl create --principal User:app --topic orders --operation Write")
    shell(LOGINS.split("millrace registry")[0])
    login, node = "app:" + Path(cluster["users"]["app"]["password_file"]).read_text(), directory / "cluster/node-1"
    with Registry(millrace, cluster["bootstrap"]["sasl_ssl"], "--ca", cluster["ca"], "--sasl-login", "--sasl-user", "registry",
                  "--sasl-password-file", directory / "password", "--http-cert", node / "node.crt",
                  "--http-key", node / "node.key") as registry:
        anonymous, app, wrong = (RegistryAPI(registry.url, each, cluster["ca"]) for each in (None, login, "app:wrong"))
        assert app.register("orders-value", '"int"') == 1
        assert anonymous.error("GET", "/schemas/ids/1") == 401
        assert [wrong.error("GET", "/subjects") for _ in range(6)] == [401] * 5 + [429]
        for subject in ("other-value", "orders"):
            assert app.error("POST", f"/subjects/{subject}/versions", document('"int"')) == 40301
        assert app.error("PUT", "/config", {"compatibility": "NONE"}) == 40301
        shell("millrace acl create --principal User:app --topic orders --operation Write --deny")
        wait_until("the denial", lambda: app.call("PUT", "/config/orders-value", {"compatibility": "FULL"})[0] == 403)
        assert "login" in shell(f"millrace schema list --schema-registry {registry.url}", 4)
    shell("millrace local up --dir cluster --registry")
    assert "orders-value" in shell("millrace schema list")


def test_record_examples_of_the_manual(shell):
    assert re.search(r'\{"id":1,"note":"gift"\}.*next_id.*2\W+gift', shell(REGISTER + RECORDS), re.DOTALL)
    assert shell(COPY + "millrace consume notes --decode -e") == '{"id":1,"note":"GIFT"}\n'
