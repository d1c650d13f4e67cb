"""The security page, the script of a job, and SQL on a read-only console with `--sasl-login`."""
import argparse
import json
import subprocess
from pathlib import Path

from browser import Browser, Console, button, tab
from playwright.sync_api import expect
from workbench import MARKUP, query

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True, type=Path)
options = parser.parse_args()
directory = options.dir / "cluster"


def millrace(*words, text=""):
    return subprocess.run([options.millrace, *words], input=text, stdout=subprocess.PIPE, text=True,
                          timeout=120, check=True).stdout


def sign_in(browser, path, user):
    page = browser.open(path)
    page.get_by_label("User name").fill(user)
    page.get_by_label("Password").fill((directory / f"users/{user}.password").read_text().strip())
    page.keyboard.press("Enter")
    return page


def check_security_page(browser):
    page = sign_in(browser, "/security", "admin")
    expect(page.get_by_role("region", name="ACLs")).to_contain_text("User:appallowReadTopicshared")
    expect(page.get_by_role("region", name="Users")).to_contain_text("appSCRAM-SHA-256")
    expect(page.get_by_role("region", name="Quotas")).to_contain_text(f"{MARKUP}–producer_byte_rate1.0 MiB/s")
    page.get_by_role("textbox", name="User", exact=True).fill("app")
    for topic, verdict in (("private", "DeniedBecause no ACL allows it"), ("shared", "AllowedBecause an ACL allows it")):
        page.get_by_label("Resource name").fill(topic)
        button(page, "Check access").click()
        expect(page.get_by_role("status")).to_contain_text(verdict)
    browser.review("security")
    expect(tab(browser.open("/job?name=copy"), "Settings")).to_contain_text("table.local-time-zoneAsia/Tokyo")
    page.get_by_role("link", name="SQL").click()
    expect(query(page, "SELECT * FROM private LIMIT 1", "finished").locator("td")).to_have_text(["private"])
    expect(query(page, "INSERT INTO shared SELECT * FROM private", "failed")).to_contain_text("--allow-writes")
    expect(button(page, "Submit as a job…")).to_have_count(0)
    button(page, "Sign out").click()
    expect(page.get_by_label("Password")).to_be_visible()


def check_rights_and_guards(browser):
    def status(route="query", sql="SELECT 1", **headers):
        return browser.page.request.post(f"{browser.url}/api/sql/{route}", data={"sql": sql}, headers=headers).status

    assert status() == 401
    page = sign_in(browser, "/sql", "app")
    expect(query(page, "SELECT * FROM shared LIMIT 1", "finished").locator("td")).to_have_text(["shared"])
    expect(query(page, "SELECT * FROM private", "failed")).to_contain_text("AUTHORIZATION_FAILED")
    assert [status(), status("submit")] == [200, 403]
    assert [status(Origin="http://other.invalid"), status(Host="other.invalid")] == [403, 403]
    assert [status(**{"Content-Type": "text/plain"}), status(sql="SELECT '\0'"), status(sql="x" * 40_000)] == [415, 400, 400]
    assert page.request.get(f"{browser.url}/api/sql/query?sql=SELECT+1").status == 405
    expect(browser.open("/security").get_by_text("Not available")).to_have_count(3)

    # This user may list jobs, but not read their bundles.
    browser.open("/job?name=copy")
    for title in ("Settings", "Program"):
        expect(tab(page, title)).to_contain_text("requires the permission to read the topic __millrace_executables")
    assert page.request.get(f"{browser.url}/api/job/describe?name=copy").json()["script"] is None
    browser.check(allow_failed_requests=True)


cluster = json.loads(millrace("local", "up", "--dir", directory, "--secure", "-o", "json"))
try:
    admin = ["-b", cluster["bootstrap"]["sasl_plaintext"], "--sasl-user", "admin",
             "--sasl-password-file", directory / "users/admin.password"]
    for name in ("shared", "private"):
        millrace("topic", "create", name, *admin)
        millrace("produce", name, *admin, text=json.dumps({"name": name}))
    millrace("acl", "create", "--principal", "User:app", "--operation", "Read", "--topic", "shared", *admin)
    millrace("quota", "set", "--client-id", MARKUP, "producer_byte_rate=1048576", *admin)

    script = options.dir / "copy.sql"
    script.write_text("SET 'table.local-time-zone' = 'Asia/Tokyo'; INSERT INTO copied SELECT * FROM private")
    millrace("job", "submit", script, *admin)
    for resource in ("--topic=__millrace_jobs", "--topic=__millrace_status", "--topic=copy.status", "--group=__millrace_workers"):
        millrace("acl", "create", "--principal", "User:app", "--operation", "Read", resource, *admin)

    flags = ["--ca", cluster["ca"], "--sasl-login"]
    with Console(options.millrace, cluster["bootstrap"]["sasl_ssl"], *flags) as console, Browser(console.url) as browser:
        check_security_page(browser)
        check_rights_and_guards(browser)
finally:
    millrace("local", "down", "--dir", directory)
print("secure pages: ok")
