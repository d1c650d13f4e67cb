"""Runs one call of an iterator `pandas_udf` across several requests."""
from __future__ import annotations

import collections
import enum
import threading
from collections.abc import Callable, Iterator, Sized

from _millrace.functions.channel import HandedOver, hand_over
from _millrace.functions.values import BadValue


def check_length(results: int, inputs: int) -> None:
    if results != inputs:
        rows = "1 row" if results == 1 else f"{results} rows"
        raise BadValue(f"the result has {rows}, but the input has {inputs}; return one value for each row")


class State(enum.Enum):
    """Where the generator is."""

    SUSPENDED = enum.auto()
    # It runs on the thread that serves the requests.
    RUNNING = enum.auto()
    # It runs on its own thread, waits there for input, or has ended there.
    DETACHED = enum.auto()
    WAITING = enum.auto()
    ENDED = enum.auto()


class Input(enum.Enum):
    """Whether more batches can come."""

    OPEN = enum.auto()
    COMPLETE = enum.auto()
    ABANDONED = enum.auto()


class IteratorCall:
    """Between requests, the generator is suspended at its `yield`.

    One that reads ahead must wait for its input instead. It is then *detached*: it keeps its thread, and another one serves the
    requests. Each response has the results so far.
    """

    def __init__(self, start: Callable[[Iterator[object]], Iterator[Sized]],
                 encode: Callable[[list[Sized]], bytes]) -> None:
        self.outputs = start(self.inputs())
        self.encode = encode
        self.changed = threading.Condition()

        self.pending: collections.deque[object] = collections.deque()
        self.results: list[Sized] = []
        self.input_rows = 0
        self.result_rows = 0
        self.failure: BaseException | None = None

        self.state = State.SUSPENDED
        self.input = Input.OPEN

    def send(self, batches: list[object], rows: int) -> bytes:
        """Without batches, end the input. Return the response."""
        with self.changed:
            self.pending += batches
            self.input_rows += rows
            self.input = Input.OPEN if batches else Input.COMPLETE
            self.changed.notify_all()

            if self.state is not State.SUSPENDED:
                if self.state is State.WAITING:
                    self.state = State.DETACHED
                self.changed.wait_for(lambda: self.state is not State.DETACHED)
                return self.response()
            self.state = State.RUNNING

        self.run()
        return self.respond_after_run()

    def respond_after_run(self) -> bytes:
        with self.changed:
            is_detached = self.state in (State.DETACHED, State.WAITING)
            self.state = State.ENDED if is_detached else State.SUSPENDED
            self.changed.notify_all()
            if is_detached:
                raise HandedOver
            return self.response()

    def abandon(self) -> None:
        """Release a thread that waits for the input of a failed query."""
        with self.changed:
            if self.input is Input.OPEN:
                self.input = Input.ABANDONED
            self.changed.notify_all()

    def run(self) -> None:
        try:
            for output in self.outputs:
                with self.changed:
                    self.results.append(output)
                    self.result_rows += len(output)
                    if self.result_rows > self.input_rows:
                        return
                    if self.result_rows == self.input_rows and self.state is State.RUNNING and self.input is not Input.COMPLETE:
                        self.state = State.SUSPENDED
                        return
        except BaseException as error:
            self.failure = error

    def response(self) -> bytes:
        if self.failure:
            raise self.failure
        if self.state in (State.SUSPENDED, State.ENDED) or self.result_rows > self.input_rows:
            check_length(self.result_rows, self.input_rows)

        encoded = self.encode(self.results)
        self.results = []
        return encoded

    def inputs(self) -> Iterator[object]:
        """The function can read them on any thread."""
        while self.wait_for_input():
            yield self.pending.popleft()

    def wait_for_input(self) -> bool:
        with self.changed:
            while not self.pending and self.input is not Input.COMPLETE:
                if self.input is Input.ABANDONED:
                    raise SystemExit
                if self.state is State.RUNNING:
                    hand_over(self.response())
                if self.state in (State.RUNNING, State.DETACHED):
                    self.state = State.WAITING

                self.changed.notify_all()
                self.changed.wait()
            return bool(self.pending)
