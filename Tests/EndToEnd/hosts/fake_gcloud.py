"""A stand-in for `gcloud` that validates and records its calls. It never uses the network.

$FAKE_GCLOUD is the directory of its state. With $LAB, the VMs are hosts of deploy/lab; otherwise
ssh is only recorded. The flags below are a subset of those in Google's reference.
"""
import ipaddress
import json
import os
import pathlib
import re
import subprocess
import sys

# Command: (required flags, optional flags). A trailing = marks a flag with a value.
COMMANDS = {
    "networks create": ("subnet-mode=", ""),
    "networks subnets create": ("network= range= region=", ""),
    "firewall-rules create": ("network= allow= target-tags=", "source-tags= source-ranges="),
    "addresses create": ("region= subnet= addresses=", ""),
    "disks create": ("zone= size= type=", ""),
    "instances create": ("zone= machine-type= image-family= image-project= subnet= private-network-ip= tags=",
                         "boot-disk-size= disk= service-account= scopes= no-service-account no-scopes no-address"),
    "routers create": ("network= region=", ""),
    "routers nats create": ("router= region= auto-allocate-nat-external-ips nat-all-subnet-ip-ranges", ""),
    "routers describe": ("region=", ""),
    "routers nats describe": ("router= region=", ""),
    "networks describe": ("", ""),
    "networks subnets describe": ("region=", ""),
    "firewall-rules describe": ("", ""),
    "addresses describe": ("region=", ""),
    "disks describe": ("zone=", ""),
    "instances describe": ("zone=", ""),
    "regions describe": ("flatten= format=", ""),
    "project-info describe": ("flatten= format=", ""),
    "machine-types describe": ("zone= format=", ""),
    "storage buckets describe": ("", ""),
    "storage buckets create": ("location= uniform-bucket-level-access public-access-prevention", ""),
    "storage buckets add-iam-policy-binding": ("member= role=", ""),
    "iam service-accounts describe": ("", ""),
    "iam service-accounts create": ("", ""),
    "ssh": ("zone= command= tunnel-through-iap", ""),
}


def install(directory, *, replaces_millrace=False):
    """Writes `directory/bin/gcloud`, and returns the environment variables that select it.

    With `replaces_millrace`, `millrace cluster deploy` only sends its arguments to the first host, through its --ssh program.
    """
    scripts = {"gcloud": f'exec "{sys.executable}" -IS "{pathlib.Path(__file__).resolve()}" "$@"'}
    if replaces_millrace:
        scripts["millrace"] = 'test -f "$5" && exec "$7" "$(head -n 1 "$GCP_HOSTS" | cut -d " " -f 3)" "millrace $*"'
    pathlib.Path(directory, "bin").mkdir(parents=True)
    for name, line in scripts.items():
        program = pathlib.Path(directory, "bin", name)
        program.write_text(f"#!/bin/sh\n{line}\n")
        program.chmod(0o755)
    return {"FAKE_GCLOUD": str(directory), "PATH": f"{program.parent}:{os.environ['PATH']}"}


def calls(directory):
    """Returns and forgets the recorded calls."""
    assert not pathlib.Path(directory, "errors").exists(), pathlib.Path(directory, "errors").read_text()
    log = pathlib.Path(directory, "calls")
    found = [json.loads(line) for line in log.read_text().splitlines()]
    log.unlink()
    return found


def require(condition, problem):
    """The script ignores the output of `describe`, so errors are recorded too."""
    if not condition:
        with open(f"{os.environ['FAKE_GCLOUD']}/errors", "a", encoding="utf-8") as file:
            print(f"{problem}: {sys.argv}", file=file)
        raise SystemExit(f"gcloud stand-in: {problem}")


def parse(words):
    plain = [word for word in words if not word.startswith("--")]
    plain = ["compute", *plain] if plain[0] in ("storage", "iam") else plain
    command = next((name for name in COMMANDS if plain[:len(name.split()) + 1] == ["compute", *name.split()]), None)
    require(command, "unknown command")
    given = [word[2:].partition("=") for word in words if word.startswith("--")]
    required, optional = (set(names.split()) for names in COMMANDS[command])
    required |= {"project=", "quiet"}
    require(required <= {name + equals for name, equals, _ in given} <= required | optional, "wrong flags")
    require(all(value or not equals for _, equals, value in given), "empty value")
    return command, plain[len(command.split()) + 1:], {name: value for name, _, value in given}


def resource(kind, name):
    return pathlib.Path(os.environ["FAKE_GCLOUD"], f"{kind} {name}")


def load(kind, name, zone=None):
    require(resource(kind, name).exists(), f"{kind} {name} does not exist")
    flags = json.loads(resource(kind, name).read_text())
    require(zone in (None, flags.get("zone")), f"{kind} {name} is in another zone")
    return flags


def create(kind, name, flags):
    require(re.fullmatch(r"[a-z]([-a-z0-9]{0,61}[a-z0-9])?", name), "invalid name")
    require(not resource(kind, name).exists(), "the resource already exists")
    if "network" in flags:
        load("networks", flags["network"])
    if "router" in flags:
        load("routers", flags["router"])
    if kind == "instances":
        require(("service-account" in flags) != ("no-service-account" in flags), "the VM would get the default account")
    if kind == "iam service-accounts":
        require(6 <= len(name) <= 30, "invalid length of an account's name")
    if "service-account" in flags:
        load("iam service-accounts", flags["service-account"].partition("@")[0])
    if "no-address" in flags:
        require(resource("routers nats", flags["subnet"]).exists(), "apt needs a NAT gateway")
    if "subnet" in flags:
        subnet = load("networks subnets", flags["subnet"])
        usable = list(ipaddress.ip_network(subnet["range"]))[2:-2]
        require(ipaddress.ip_address(flags.get("addresses") or flags["private-network-ip"]) in usable, "bad address")
        require((flags.get("region") or flags["zone"].rpartition("-")[0]) == subnet["region"], "wrong region")
    if kind == "firewall-rules":
        require("source-tags" in flags or "source-ranges" in flags, "a rule without a source is open to the internet")
    disk = dict(pair.split("=") for pair in flags["disk"].split(",")) if "disk" in flags else None
    if disk:
        load("disks", disk["name"], flags["zone"])
    if kind == "instances" and "LAB" in os.environ:
        boot(flags["private-network-ip"], disk)
    resource(kind, name).write_text(json.dumps(flags))
    require(all(usage <= limit for limit, usage in quotas().values()), "a quota is exceeded")


def cpus_of(machine_type):
    return int(machine_type.rpartition("-")[2])


def quotas():
    """Returns the limit and the usage of each quota that the file `quotas` names."""
    state = pathlib.Path(os.environ["FAKE_GCLOUD"])
    machines, disks = ([json.loads(path.read_text()) for path in state.glob(f"{kind} *")] for kind in ("instances", "disks"))
    cpus = {family: sum(cpus_of(vm["machine-type"]) for vm in machines if vm["machine-type"].startswith(family))
            for family in ("e2", "n2", "")}
    usage = {"CPUS": cpus["e2"], "N2_CPUS": cpus["n2"], "CPUS_ALL_REGIONS": cpus[""],
             "SSD_TOTAL_GB": sum(int(disk["size"].removesuffix("GB")) for disk in disks),
             "IN_USE_ADDRESSES": sum("no-address" not in vm for vm in machines)}
    limits = json.loads((state / "quotas").read_text()) if (state / "quotas").exists() else {}
    return {name: (limit, usage[name]) for name, limit in limits.items()}


def describe_quotas(is_global, flags):
    """Without the file `quotas`, the account may not read them."""
    require((flags["flatten"], flags["format"]) == ("quotas", "value(quotas.metric,quotas.limit,quotas.usage)"), "wrong format")
    for name, (limit, usage) in quotas().items():
        if name.endswith("ALL_REGIONS") == is_global:
            print(f"{name}\t{limit:.1f}\t{usage:.1f}")
    return 0 if quotas() else 1


def boot(address, disk):
    """Gives a lab host an image file as its disk."""
    if disk:
        image = pathlib.Path(os.environ["FAKE_GCLOUD"], f"{disk['name']}.img")
        with open(image, "ab") as file:
            file.truncate(2 << 30)
        host = next(path.parent for path in pathlib.Path(os.environ["LAB"]).glob("*/address")
                    if path.read_text().strip() == address)
        os.link(image, host / f"home/google-{disk['device-name']}")


def connect(name, flags):
    address = load("instances", name, flags["zone"])["private-network-ip"]
    if "LAB" not in os.environ:
        return 0
    # A lab host has no block devices, so its disks are image files in /root.
    command = flags["command"].replace("/dev/disk/by-id/", os.path.expanduser("~root/"))
    return subprocess.call(["ssh", f"admin@{address}", command])


def main():
    command, words, flags = parse(sys.argv[1:])
    with open(f"{os.environ['FAKE_GCLOUD']}/calls", "a", encoding="utf-8") as file:
        file.write(json.dumps({"call": command, "words": words, **flags}) + "\n")
    kind, _, verb = command.rpartition(" ")
    require(len(words) == (kind != "project-info"), "wrong number of arguments")
    if kind in ("regions", "project-info"):
        return describe_quotas(kind == "project-info", flags)
    if kind == "machine-types":
        print(cpus_of(words[0]))
        return 0
    if kind.startswith(("storage", "iam")):
        words = [words[0].removeprefix("gs://").partition("@")[0]]
    if verb == "add-iam-policy-binding":
        load(kind, words[0])
        load("iam service-accounts", flags["member"].removeprefix("serviceAccount:").partition("@")[0])
        return 0
    if verb == "describe":
        return 0 if resource(kind, words[0]).exists() else 1
    return create(kind, words[0], flags) if verb == "create" else connect(words[0], flags)


if __name__ == "__main__":
    sys.exit(main())
