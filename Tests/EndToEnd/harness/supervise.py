"""Run a command, then end every process that it left behind.

    supervise.py [--timeout SECONDS] [--low-priority] [--own-network] COMMAND...

This process adopts the command's orphans, such as the nodes of `millrace local`. It therefore ends only its own descendants,
and its CPU time includes theirs. The exit status is the command's, or 124 after a timeout.
"""
import argparse
import contextlib
import ctypes
import os
import signal
import subprocess
import sys
from pathlib import Path

TIMED_OUT = 124
PR_SET_PDEATHSIG, PR_SET_CHILD_SUBREAPER = 1, 36
CLONE_NEWNET = 0x40000000
libc = ctypes.CDLL(None)


class Stop(Exception):
    """A signal or the timeout ends the command."""


def stop(number, _frame):
    raise Stop(TIMED_OUT if number == signal.SIGALRM else 128 + number)


def end_descendants():
    """Killing a child makes its children ours, so repeat until none is left."""
    while True:
        for pid in Path(f"/proc/self/task/{os.getpid()}/children").read_text().split():
            os.kill(int(pid), signal.SIGKILL)
        try:
            os.wait()
        except ChildProcessError:
            return


def lower_priority():
    os.nice(19)
    # A kernel with autogroups shares the CPU between sessions, whatever the priorities of their processes.
    with contextlib.suppress(OSError):
        os.setsid()
        Path("/proc/self/autogroup").write_text("19")


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--timeout", type=int, default=0)
    parser.add_argument("--low-priority", action="store_true")
    parser.add_argument("--own-network", action="store_true", help="use a private loopback interface, if permitted")
    parser.add_argument("command", nargs=argparse.REMAINDER)
    options = parser.parse_args()
    libc.prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    libc.prctl(PR_SET_PDEATHSIG, signal.SIGTERM, 0, 0, 0)
    if options.low_priority:
        lower_priority()
    if options.own_network and libc.unshare(CLONE_NEWNET) == 0:
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    signals = (signal.SIGALRM, signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
    try:
        for number in signals:
            signal.signal(number, stop)
        signal.alarm(options.timeout)
        command = subprocess.Popen(options.command, close_fds=False)
        while (ended := os.wait())[0] != command.pid:
            pass
        status = os.waitstatus_to_exitcode(ended[1])
        return status if status >= 0 else 128 - status
    except Stop as stopped:
        return stopped.args[0]
    finally:
        for number in signals:
            signal.signal(number, signal.SIG_IGN)
        end_descendants()


if __name__ == "__main__":
    sys.exit(main())
