"""Runs `cluster deploy` with the tar archive, a low port and a data directory, through bad hosts and interruptions.

    unshare --net deploy_faults.py --millrace PATH --dir DIR
"""
import argparse
import os
import pathlib
import signal
import subprocess

import pages
from hosts import ROOT, Hosts

DATA = "/srv/a b;c"
parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True, type=pathlib.Path)
options = parser.parse_args()
hosts = Hosts(options.millrace, options.dir, pages.NODES, timeout=400)
admin = options.dir / "admin"


def command(directory="cluster"):
    return ["millrace", "cluster", "deploy", directory, "--user", "admin", "--package", archive]


def refused(message, *flags, directory="cluster", status=1):
    output = hosts.run(*command(directory), *flags, status=status)
    assert message in output and "no host was changed" in output, output


def interrupt(step):
    """Kills the command and its connections when it reports a step."""
    with subprocess.Popen(command(), cwd=admin, env=hosts.environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, start_new_session=True) as process:
        lines = []
        for line in process.stdout:
            lines.append(line)
            if step in line:
                os.killpg(process.pid, signal.SIGKILL)
                return
    raise SystemExit(f"no step '{step}' in {''.join(lines)}")


def init(directory):
    hosts.run("millrace", "cluster", "init", "--insecure", "--out", directory, "--port", "443", "--data-dir", DATA,
              "--no-registry",
              *(f"--host={name}={address}" for name, address in pages.NODES.items()))


def events():
    return hosts.run("sh", "-c", 'eval "$(millrace cluster env cluster)"; millrace consume events --offset earliest -e')


try:
    hosts.run(ROOT / "deploy/package", admin / "bin/millrace", admin, "tar")
    [archive] = admin.glob("*.tar.gz")
    init("cluster")
    hosts.run("ssh", "b", f"mkdir '{DATA}' && echo precious >'{DATA}/photo'")
    refused("holds files")
    assert hosts.run("ssh", "b", f"cat '{DATA}/photo' && rm '{DATA}/photo'") == "precious\n"
    hosts.run("ssh", "b", "echo '/dev/missing /srv ext4 nofail' >>/etc/fstab")
    refused("/srv is in /etc/fstab but is not mounted")
    hosts.run("ssh", "b", "sed -i '$d' /etc/fstab && systemd-run --unit other /usr/sbin/sshd -D -p 444")
    hosts.lab("cut", "a", "c")
    output = hosts.run(*command(), status=1)
    assert "port 444 is in use" in output and f"cannot reach {pages.NODES['a']}:444" in output, output
    hosts.run("ssh", "b", "systemctl stop other")
    hosts.lab("heal")
    refused("do not skip a node", "--skip", "b")
    for name in pages.NODES:
        hosts.run("ssh", name, "test ! -e /usr/bin/millrace -a ! -e /var/lib/millrace-deploy")

    for step in ("uploading the package", "installing the package", "starting the node"):
        interrupt(step)
    hosts.run(*command())
    hosts.run("sh", "-c", 'eval "$(millrace cluster env cluster)"; echo kept | millrace produce events')
    hosts.run("ssh", "a", "cmp /usr/share/millrace/needrestart.conf /etc/needrestart/conf.d/millrace.conf")
    init("other")
    refused("belongs to cluster", directory="other")

    # A setting that the host cannot apply stops the run at the first node, and its correction repairs that node.
    files = [admin / f"cluster/{name}/server.properties" for name in pages.NODES]
    before = [file.read_text() for file in files]
    for file, text in zip(files, before, strict=True):
        file.write_text(text + "millrace.http.listener=192.0.2.1:9644\n")
    assert "192.0.2.1" in hosts.run(*command(), status=1)
    states = [hosts.run("ssh", name, "systemctl is-active millrace || true") for name in pages.NODES]
    assert states.count("active\n") == 2 and events() == "kept\n", states
    for file, text in zip(files, before, strict=True):
        file.write_text(text + "log.retention.hours=72\n")
    interrupt("restarting node")
    hosts.run(*command())
    assert hosts.run(*command()).count(": nothing to change\n") == 3

    # A node does not restart while the cluster cannot lose it.
    hosts.lab("kill", "c")
    files[0].write_text(before[0])
    output = hosts.run(*command(), status=3)
    assert "pass --skip c" in output and output.count("FAILURE") == 1, output
    assert "would lose its majority" in hosts.run(*command(), "--skip", "c", status=1)
    hosts.lab("start", "c")
    hosts.run("ssh", "b", "echo '# mine' >>/etc/millrace/server.properties")
    assert "was edited on the host" in hosts.run(*command())
    hosts.run("ssh", "b", "grep mine /etc/millrace/server.properties.replaced")
    assert events() == "kept\n"

    # Without any disk, no empty cluster takes the place of the old one.
    for name in pages.NODES:
        hosts.run("ssh", name, f"systemctl stop millrace && mv '{DATA}' /srv/away")
    refused("no node has its data")
    print("cluster deploy with faults: ok")
finally:
    hosts.lab("down")
