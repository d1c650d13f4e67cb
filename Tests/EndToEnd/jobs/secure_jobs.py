"""On a secure cluster, users and ACLs are managed by command, and jobs and console users have own principals.

Tokens last six seconds here, so the job outlives several of them.

secure_jobs.py --millrace PATH --dir DIR [--nodes N]
"""

import argparse
import json
import pathlib
import subprocess
import time
import urllib.error
import urllib.request

from harness.waiting import wait_until

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True, type=pathlib.Path)
parser.add_argument("--nodes", default="1")
options = parser.parse_args()
options.dir.chmod(0o755)
root = options.dir / "cluster"
program = pathlib.Path(options.millrace).with_name("WordCount")


def millrace(*words, status=0, text=None, errors=False):
    result = subprocess.run(
        [options.millrace, *map(str, words)], capture_output=True, text=True, input=text, timeout=90, check=False
    )
    assert status is None or result.returncode == status, result
    return result.stdout + (result.stderr if status or errors else "")


def certificate(name):
    files = [f"--cert={root}/ca/{name}.crt", f"--key={root}/ca/{name}.key"]
    return ["-b", cluster["bootstrap"]["mtls"], f"--ca={cluster['ca']}", *files]


def admin(*words, **more):
    return millrace(*words, *certificate("admin"), **more)


def submitter(*words, **more):
    return millrace(*words, *certificate("submitter"), **more)


def wait(what, condition):
    wait_until(what, condition, interval=0.2, details=lambda: submitter("job", "logs", "wc", status=None))


def decide(user, *flags, status):
    output = admin("acl", "test", f"--as=User:{user}", *flags, "-o", "json", status=status)
    return json.loads(output)


def check_users():
    first, second = options.dir / "first", options.dir / "second"
    first.write_bytes("\ufeffpä ss,=1\r\n".encode())
    second.write_text("other\n", encoding="utf-8")

    def login(file, status, mechanism="SCRAM-SHA-512"):
        flags = ["--sasl-user=eve", f"--sasl-password-file={file}", f"--sasl-mechanism={mechanism}"]
        millrace("topic", "list", "-b", cluster["bootstrap"]["sasl_plaintext"].split(",")[0], *flags, status=status)

    admin("user", "create", "eve", "--password-file", first)
    assert "already exists" in admin("user", "create", "eve", "--password-file", second, status=1)
    assert [user["name"] for user in json.loads(admin("user", "list", "-o", "json"))] == ["admin", "app", "eve"]
    for mechanism in ("SCRAM-SHA-256", "SCRAM-SHA-512"):
        login(first, 0, mechanism)
    admin("user", "set-password", "eve", "--password-file", second)
    login(first, 4)
    login(second, 0)
    submitter("user", "delete", "eve", status=4)
    admin("user", "delete", "eve")
    login(second, 4)


def check_acls():
    ida = "--principal=User:ida"
    admin("acl", "create", ida, "--operation=Read,write", "--topic=log.", "--prefix")
    admin("acl", "create", ida, "--operation=Read", "--topic=log.secret", "--deny", "--host=10.0.0.1")
    assert decide("ida", "--operation=Describe", "--topic=log.a", status=0)["acl"]["pattern"] == "prefixed"
    denied = decide("ida", "--operation=Read", "--topic=log.secret", "--host=10.0.0.1", status=4)
    assert denied["acl"]["permission"] == "deny" and not denied["allowed"]
    assert decide("ida", "--operation=Read", "--group=g", status=4)["acl"] is None
    assert "super user" in decide("admin", "--operation=Alter", "--cluster", status=0)["reason"]
    assert len(json.loads(admin("acl", "list", "--topic=log.secret", "-o", "json"))) == 3
    assert "User:NAME" in admin("acl", "create", "--principal=ida", "--operation=Read", "--topic=t", status=64)
    admin("acl", "delete", ida, status=64)
    admin("acl", "delete", ida, "-y")
    assert [acl["permission"] for acl in json.loads(admin("acl", "list", ida, "-o", "json"))] == ["deny"]


def check_console():
    flags = ["-b", cluster["bootstrap"]["sasl_ssl"], f"--ca={cluster['ca']}", "--listen=127.0.0.1:0", "--allow-writes"]
    console = subprocess.Popen([options.millrace, "console", "--sasl-login", *flags], stdout=subprocess.PIPE, text=True)

    def call(browser, route, body=None):
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(f"{url}/api/{route}", data, {"Content-Type": "application/json"})
        try:
            with browser.open(request, timeout=30) as response:
                return response.status, response.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()

    try:
        url = console.stdout.readline().strip()
        browsers = {name: urllib.request.build_opener(urllib.request.HTTPCookieProcessor()) for name in cluster["users"]}
        for name, browser in browsers.items():
            assert call(browser, "login", {"user": name, "password": "wrong"})[0] == 401
            assert call(browser, "topic/list")[0] == 401
            password = pathlib.Path(cluster["users"][name]["password_file"]).read_text(encoding="utf-8").strip()
            assert call(browser, "login", {"user": name, "password": password})[0] == 200
        assert call(browsers["admin"], "topic/create", {"name": "hidden"})[0] == 200
        assert call(browsers["app"], "topic/create", {"name": "other"})[0] == 403
        assert call(browsers["app"], "consume?topic=hidden")[0] == 403
        lists = {name: call(browser, "topic/list") for name, browser in browsers.items()}
        assert "hidden" in lists["admin"][1] and lists["app"][0] == 200 and "hidden" not in lists["app"][1], lists
        call(browsers["admin"], "logout", {})
        assert call(browsers["admin"], "topic/list")[0] == 401
    finally:
        console.terminate()
        console.wait(30)


def count_of_fox():
    lines = admin("consume", "words", "-e", "--committed", "-f", "%k %s\\n", status=None).splitlines()
    return max((int(line.split()[1]) for line in lines if "fox" in line), default=0)


def described():
    return json.loads(submitter("job", "describe", "wc", "-o", "json", status=None))


def check_job():
    admin("topic", "create", "lines", "wc.private")
    submitter("job", "submit", program, "--name", "wc", status=None)
    wait("advice", lambda: "acl grant --job wc --input lines --output words" in json.dumps(described()))
    grant = ["acl", "grant", "--job=wc", "--input=lines", "--output=words", "--submitter=User:submitter"]
    assert "wc.private" in admin(*grant, status=1)
    admin("topic", "delete", "wc.private", "-y")
    admin(*grant)
    assert "each other's topics" in admin("acl", "grant", "--job=wc.b", status=1)
    decide("job-wc", "--operation=Write", "--topic=lines", status=4)

    admin("produce", "lines", text="fox\n")
    wait("the first count", lambda: count_of_fox() == 1)
    restarts, end, sent = described()["restarts"], time.monotonic() + 8, 1
    while time.monotonic() < end:
        sent += 1
        admin("produce", "lines", text="fox\n")
        wait("a count after the token was replaced", lambda sent=sent: count_of_fox() == sent)
    assert described()["restarts"] == restarts

    def metrics():
        settings = pathlib.Path(cluster["workers"][0]["config_file"]).read_text(encoding="utf-8")
        address = settings.split("millrace.http.listener=")[1].split()[0]
        with urllib.request.urlopen(f"http://{address}/metrics", timeout=30) as response:
            return response.read().decode()

    wait("lane metrics", lambda: 'lane="0"' in metrics())
    submitter("job", "rescale", "wc", "--lanes=2")
    admin("produce", "lines", text="fox\n")
    wait("a count after the rescale", lambda: count_of_fox() == sent + 1)
    log = "".join(pathlib.Path(node["log_file"]).read_text(encoding="utf-8") for node in cluster["nodes"])
    assert any("audit.login" in line and "User:job-wc" in line for line in log.splitlines())
    assert any(all(word in line for word in ("Job:wc", "User:submitter", "rescale")) for line in log.splitlines())
    admin("user", "create", "job-wc", "--password-file", options.dir / "second")
    assert "revoked" in admin("user", "set-password", "job-wc", "--password-file", options.dir / "first", errors=True)
    admin("produce", "lines", text="fox\n")
    wait("a count after the token was revoked", lambda: count_of_fox() == sent + 2)
    assert "delegation token" in admin("user", "delete", "job-wc", errors=True)
    decide("job-wc", "--operation=Read", "--topic=lines", status=4)
    submitter("job", "cancel", "wc")
    millrace("job", "list", *certificate("app"), status=4)


try:
    settings = ["delegation.token.expiry.time.ms=6000", "group.initial.rebalance.delay.ms=0"]
    settings.append("sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512")
    flags = ["--secure", "--workers=1", f"--nodes={options.nodes}", *(f"--config={entry}" for entry in settings)]
    cluster = json.loads(millrace("local", "up", "--dir", root, "-o", "json", *flags))
    check_users()
    check_acls()
    check_console()
    check_job()
    print("users, ACLs and a job with tokens: ok")
finally:
    millrace("local", "down", "--dir", root)
