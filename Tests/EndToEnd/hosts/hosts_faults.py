"""What docs/cluster/recovery.md says of hosts, networks and disks that fail, on three hosts of deploy/lab, under a load that is
judged.

    unshare --net hosts_faults.py --millrace PATH --dir DIR
"""
import argparse

from hosts import HostedCluster, Hosts
from harness.load import LAB_INTERVAL, Load

DATA = "/var/lib/millrace"
parser = argparse.ArgumentParser()
parser.add_argument("--millrace", required=True)
parser.add_argument("--dir", required=True)
options = parser.parse_args()
hosts = Hosts(options.millrace, options.dir, {name: f"10.77.0.{i}" for i, name in enumerate("abc", start=1)}, system="machine")
story = []


def others(victim):
    return [name for name in hosts.addresses if name != victim]


def goes_on(what):
    """The load does, without what has just failed."""
    story.append(f"{what}: {load.progress():.1f} s")
    print(story[-1], flush=True)


def mended():
    hosts.lab("heal")
    cluster.wait_for_voters([1, 2, 3])  # who was cut off tells clients of old leaders before
    cluster.wait_until_in_sync(load.topic, 3)


def lines():
    """Lines that carry nothing, or nothing in one direction: a leader does not know what it misses, or who hears it."""
    first, second = others(cluster.controller())
    hosts.lab("cut", first, second)
    goes_on(f"{first} and {second} reach the controller, not each other")
    mended()

    victim = cluster.controller()
    for other in [*others(victim), "outside"]:
        hosts.lab("mute", victim, other)
    goes_on(f"{victim}, the controller's host, is heard by nobody")
    mended()

    victim = cluster.leader(load.topic)
    for other in [*others(victim), "outside"]:
        hosts.lab("mute", other, victim)
    goes_on(f"{victim}, who leads, hears nobody")
    mended()

    victim = cluster.controller()
    for other in others(victim):
        hosts.lab("mute", other, victim)
    goes_on(f"{victim}, the controller's host, hears clients only")
    mended()


def majority():
    """Two of three are lost, for longer than their sessions; one that comes back is enough."""
    first, second = others(cluster.leader(load.topic))
    hosts.lab("kill", first, second)
    load.silence(range(load.partitions), 5)
    hosts.lab("start", first)
    goes_on(f"{first} and {second} were dead, {first} is back")
    hosts.lab("start", second)
    mended()


def disk():
    """A lost one's place takes an empty one; when that is full, its node stops writing until there is room."""
    victim = cluster.leader(load.topic)
    # Without a reserve, the next write after the filler fails.
    hosts.lab("on", victim, "echo millrace.disk.min.free.bytes=0 >>/etc/millrace/server.properties")
    # A running node could write a checkpoint to the new disk, which would then not be empty.
    hosts.lab("on", victim, f"systemctl stop millrace && mount -t tmpfs -o size=64m tmpfs {DATA} && systemctl start millrace")
    goes_on(f"{victim} has an empty disk")
    mended()

    hosts.lab("on", victim, f"cat /dev/zero >{DATA}/filler 2>/dev/null || true")
    hosts.wait_for_line(victim, "storage.offline", "the disk is full")
    goes_on(f"{victim} has a full disk")
    hosts.lab("on", victim, f"rm {DATA}/filler && systemctl restart millrace")
    mended()


try:
    hosts.found()
    cluster = HostedCluster(hosts)
    cluster.wait_for_voters([1, 2, 3])
    load = Load(cluster, "load", interval=LAB_INTERVAL)
    load.progress()
    lines()
    majority()
    disk()  # last: the small disk would be lost with its host's power
    print(f"{load.finish()} records acknowledged over {'; '.join(story)}: ok")
finally:
    hosts.lab("down")
