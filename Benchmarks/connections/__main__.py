"""Measure how a node's costs grow with its client connections, in plaintext and with TLS.

Each count gets a new node with one shard. Every client connects, idles, produces, sends a Fetch
that expires, parks a Fetch until a record arrives, and disconnects with another Fetch parked.
A cost per connection or per request should not depend on the count. Idle CPU may grow with it.
"""
import argparse
import resource
import shutil
import tempfile
from pathlib import Path

from Benchmarks.common.arguments import positive, suite_parser
from Benchmarks.common.processes import MILLRACE
from Benchmarks.connections import growth

PROTOCOLS = ["plaintext", "tls"]


def counts(text: str) -> list[int]:
    return [positive(part) for part in text.split(",")]


def parse_options() -> argparse.Namespace:
    parser = suite_parser(__doc__)
    add = parser.add_argument
    add("--counts", type=counts, default=[1000, 10_000], metavar="N,...",
        help="open these numbers of connections (default: 1000,10000)")
    add("--only", choices=PROTOCOLS, help="measure only this protocol")
    add("--seconds", type=positive, default=3, help="measure idle CPU and latency for this long (default: 3)")
    options = parser.parse_args()
    if max(options.counts) > growth.CONNECTIONS_MAX:
        parser.error(f"--counts must not exceed {growth.CONNECTIONS_MAX:,}")
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if max(options.counts) > files_max * 0.6:
        parser.error(f"{max(options.counts):,} connections exceed 60 % of the open-file limit of {files_max:,}; "
                     "raise `ulimit -Hn` or lower --counts")
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    return options


def main() -> None:
    options = parse_options()
    # After a failure, the directory is kept for its logs.
    work = Path(tempfile.mkdtemp(prefix="millrace-connections-"))
    for protocol in [options.only] if options.only else PROTOCOLS:
        results = [growth.measure(MILLRACE, protocol, count, options.seconds, work / "node") for count in options.counts]
        growth.report(protocol, options.counts, results)
    shutil.rmtree(work)


if __name__ == "__main__":
    main()
