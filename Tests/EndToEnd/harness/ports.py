"""Ports for servers that a test configures itself."""
import random
import socket

# Below the ports of `millrace local` and of outgoing connections, so neither takes a port while its server is down.
PORTS = range(10_000, 15_000)
_claims = []


def free_port(host="127.0.0.1"):
    """Return an unused TCP port. No other call in any process returns it while this process lives."""
    for port in random.SystemRandom().sample(PORTS, len(PORTS)):
        claim = socket.socket(socket.AF_UNIX)
        try:
            claim.bind(f"\0millrace-test-port-{port}")
            with socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET) as probe:
                probe.bind((host, port))
        except OSError:
            claim.close()
            continue
        _claims.append(claim)
        return port
    raise RuntimeError(f"no port from {PORTS[0]} to {PORTS[-1]} is free on {host}")
