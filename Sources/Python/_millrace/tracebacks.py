"""Decides which frames of this package a user sees, and prints them with their source lines."""
from __future__ import annotations

import os
import sys
from types import TracebackType

ROOT = os.path.join(os.path.dirname(__file__), "")


def is_internal(file: str) -> bool:
    return file.startswith((ROOT, "<string>", "<frozen importlib"))


def entries(trace: TracebackType | None) -> list[tuple[str, TracebackType]]:
    """Each frame's file and entry, from the outermost."""
    found = []
    while trace:
        found.append((trace.tb_frame.f_code.co_filename, trace))
        trace = trace.tb_next
    return found


def without_internal_frames(error: BaseException, is_expected: bool = False, hidden: tuple[str, ...] = ()) -> BaseException:
    """Remove this package's frames, and those of files that start with `hidden`.

    If this package has raised an error that is not expected, its innermost frames stay, because they may show a bug.
    """
    found, trace = entries(error.__traceback__), None
    shows_own = not is_expected and not isinstance(error, (SyntaxError, ImportError))
    for file, entry in reversed(found):
        shows_own = shows_own and file.startswith(ROOT)
        if shows_own or not (is_internal(file) or file.startswith(hidden)):
            trace = TracebackType(trace, entry.tb_frame, entry.tb_lasti, entry.tb_lineno)
    return error.with_traceback(trace)


def has_own_frames(error: BaseException | None) -> bool:
    seen: list[BaseException] = []
    while error is not None and not any(error is other for other in seen):
        seen.append(error)
        error = error.__cause__ or error.__context__
    return any(file.startswith(ROOT) for each in seen for file, _ in entries(each.__traceback__))


def install_hook() -> None:
    """Before Python 3.13, the interpreter's hook reads source lines only from files. `traceback` asks the module's loader."""
    previous = sys.excepthook

    def report(kind: type[BaseException], error: BaseException, trace: TracebackType | None) -> None:
        if has_own_frames(error):
            import traceback

            traceback.print_exception(kind, error, trace)
        else:
            previous(kind, error, trace)

    sys.excepthook = report


def install_thread_hook() -> None:
    """The same for the uncaught exceptions of threads."""
    import threading
    import traceback

    previous = threading.excepthook

    def report(failure: threading.ExceptHookArgs) -> None:
        if failure.thread and failure.exc_type is not SystemExit and has_own_frames(failure.exc_value):
            print(f"Exception in thread {failure.thread.name}:", file=sys.stderr)
            traceback.print_exception(failure.exc_type, failure.exc_value, failure.exc_traceback)
        else:
            previous(failure)

    threading.excepthook = report
