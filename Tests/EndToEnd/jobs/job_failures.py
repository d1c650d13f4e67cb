"""The job commands show why a job fails, and a job that reaches the end of its input stays finished.

usage: job_failures.py --millrace PROGRAM --dir DIRECTORY
"""
import glob
import json

from harness.job_pool import Pool

pool = Pool(workers=1)


def listed(name):
    return next(job for job in json.loads(pool.job("list", "-o", "json").stdout) if job["name"] == name)


def wait_for_error(name, state, *parts):
    def is_shown():
        job = listed(name)
        return job["state"] == state and all(part in (job["trouble"] or "") for part in parts)

    pool.wait(name, f"{state} with {parts}", is_shown)
    pool.job("describe", name, status=2)


def state_directories(name):
    return glob.glob(f"{pool.dir}/cluster/worker-*/**/state/{name}", recursive=True)


def invalid_arguments():
    for arguments, message in [(["--threshold", "5"], "unknown option --threshold"),
                               (["--param", "prefix=", "--param", "gap=1"], "unknown parameter 'gap'")]:
        errors = pool.job("submit", pool.program, "--name", "usage", "--", *arguments, status=2).stderr
        assert message in errors, errors
        pool.job("cancel", "usage")


def printing():
    pool.submit("print", "--param", "variant=print")
    pool.send("print", [("a", 1)])
    pool.wait("print", "the printed line", lambda: "saw a\n" in pool.job("logs", "print").stdout)
    assert state_directories("print")
    pool.job("cancel", "print")
    pool.wait("print", "the removal of its state directory", lambda: not state_directories("print"))


def out_of_memory():
    pool.submit("memory", "--param", "variant=memory")
    pool.send("memory", [("a", 3 << 30)])
    wait_for_error("memory", "crash-looping", "out of memory", "2048 MiB", "millrace.worker.memory.max.bytes")
    pool.job("cancel", "memory")


def overflow():
    pool.submit("overflow")
    pool.send("overflow", [("a", 2**63 - 1), ("a", 1)])
    wait_for_error("overflow", "crash-looping", "terminated by signal", "lane 0 last read overflow-in-0 offsets")
    pool.job("cancel", "overflow")


def failing_sink():
    pool.submit("batch", "--param", "variant=batch", partitions=2)
    pool.send("batch", [("a", 1)])
    wait_for_error("batch", "failing", "the database is unavailable")
    assert "the database is unavailable" in pool.job("progress", "batch").stdout
    pool.send("batch", [("a", 1)] * 50)
    pool.wait("batch", "a lag of 50", lambda: sum(
        source["end"] - source["position"] for lane in pool.describe("batch")["lanes"] for source in lane["sources"]) == 50)
    pool.job("cancel", "batch")


def warning():
    pool.submit("warn", "--param", "variant=initial-value")
    for verb in ("describe", "progress"):
        pool.wait("warn", f"a warning in {verb}", lambda verb=verb: "\nWarning: " in pool.job(verb, "warn", status=None).stdout)
    pool.job("cancel", "warn")


def until_end():
    pool.submit("end", "--until-end", flags=["--processes", "0"], partitions=2)
    rows = {key: 1 for key in "abcdefgh"}
    pool.send("end", rows.items())
    pool.job("scale", "end", "2")
    pool.wait("end", "finished", lambda: listed("end")["state"] == "finished")
    assert pool.table("end-out") == rows
    pool.cluster.local("kill", "worker-1")
    pool.cluster.local("start", "worker-1")
    pool.wait("end", "the new worker", lambda: [w["lines"] for w in pool.describe("end")["workers"]] == [[]])
    job = json.loads(pool.job("describe", "end", "-o", "json").stdout)
    assert (job["state"], job["running"], job["restarts"]) == ("finished", 0, 0), job
    assert state_directories("end")


for scenario in (invalid_arguments, printing, out_of_memory, overflow, failing_sink, warning, until_end):
    scenario()
    print(scenario.__name__, flush=True)
print("job failures: ok")
