"""Install the Debian package on Debian 13, whose libraries have other names and versions, and run all executables."""
from debian_root import output, parse_options
from harness import ROOT

COMMANDS = """
apt-get install -qq --no-install-recommends -o Dpkg::Options::=--force-unsafe-io /tmp/millrace_*.deb >&2
export LD_BIND_NOW=1
cd /tmp
millrace local up --dir cluster --tls --registry --timeout 180s >&2
eval "$(millrace local env --dir cluster)"
echo '{"origin": "JFK"}' | millrace produce flights
millrace sql --bounded "SELECT LOWER(origin) AS code FROM flights WHERE REGEXP(origin, '^J')"
millrace simulate --seed=1 --nodes=1
ldd /usr/bin/millrace
millrace local down --dir cluster >&2
"""


def main():
    options = parse_options()
    root = options.dir / "root"
    root.mkdir()
    output("tar", "-C", root, "--numeric-owner", "-xf", ROOT / ".venv/root-13/system.tar")
    assert (root / "etc/debian_version").read_text().startswith("13.")
    (root / "etc/hosts").write_text("127.0.0.1 localhost\n")
    output(ROOT / "deploy/package", options.millrace, root / "tmp", "exact-deb")
    output("ip", "link", "set", "lo", "up")
    output("mount", "-t", "proc", "proc", root / "proc")
    printed = output("chroot", root, "env", "-i", "PATH=/usr/sbin:/usr/bin", "HOME=/root", "sh", "-ec", COMMANDS)
    assert "jfk" in printed and "libssl.so.3 => /lib/" in printed, printed
    print("Debian 13: ok")


if __name__ == "__main__":
    main()
