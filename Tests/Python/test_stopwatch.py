"""A request's time leaves out its waits for a processor."""
from _millrace.spark.udf import stopwatch


def test_waiting_for_a_processor_does_not_end_a_request(monkeypatch):
    clock = {"now": 100.0, "waited": 7.0}
    monkeypatch.setattr(stopwatch.time, "monotonic", lambda: clock["now"])
    monkeypatch.setattr(stopwatch, "waited_seconds", lambda: clock["waited"])
    watch = stopwatch.Stopwatch()
    watch.restart()

    clock.update(now=102.03125, waited=9.0)
    assert (watch.must_pause(), watch.seconds()) == (False, 0.03125)
    clock.update(now=102.0625)
    assert (watch.must_pause(), watch.seconds()) == (True, 0.0625)
