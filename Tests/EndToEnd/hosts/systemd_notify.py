"""A node reports its state to NOTIFY_SOCKET. With --without-quorum, it is ready although the other voters are missing."""
import argparse
import os
import socket
import subprocess

parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
parser.add_argument("--without-quorum", action="store_true")
options = parser.parse_args()

# Bound sockets keep the ports of the missing voters from being used by another test.
ports = [socket.socket() for _ in range(3)]
for each in ports:
    each.bind(("127.0.0.1", 0))
addresses = [f"127.0.0.1:{each.getsockname()[1]}" for each in ports]
voters = ",".join(f"{node}@{address}" for node, address in enumerate(addresses[:3 if options.without_quorum else 1], 1))
settings = ["node.id=1", "process.roles=broker,controller", f"log.dirs={options.dir}/data",
            f"listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://{addresses[0]}", f"controller.quorum.voters={voters}",
            "controller.listener.names=CONTROLLER", "millrace.http.listener=127.0.0.1:0"]
flags = [f"--override={setting}" for setting in settings]
subprocess.run([options.millrace, "storage", "format", "--cluster-id=bWlsbHJhY2Utbm90aWZ5MQ", *flags], check=True)

name = f"@millrace-test-{os.getpid()}" if options.without_quorum else f"{options.dir}/notify"
systemd = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
systemd.bind(name.replace("@", "\0"))
systemd.settimeout(60)
ports[0].close()
with subprocess.Popen([options.millrace, "server", *flags], env={**os.environ, "NOTIFY_SOCKET": name}) as node:
    try:
        state = systemd.recv(4096).decode()
        assert state.startswith("READY=1\nSTATUS=" + ("Not serving yet" if options.without_quorum else "Serving")), state
        node.terminate()
        assert b"STOPPING=1" in systemd.recv(4096)
        # A node that never loaded its metadata does not record a clean shutdown.
        assert node.wait(60) == 0 or options.without_quorum
    finally:
        node.kill()

for path in [os.path.expanduser("~root/data"), "/srv/../tmp//data"]:
    init = subprocess.run([options.millrace, "cluster", "init", "--host=a=127.0.0.1", f"--out={options.dir}/init",
                           "--data-dir", path], capture_output=True, text=True, check=False)
    assert init.returncode == 64 and "the systemd unit hides" in init.stderr, init
print("systemd: ok")
