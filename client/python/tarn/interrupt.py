"""Calls that Ctrl-C can interrupt."""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import TypeVar

T = TypeVar("T")


def interruptible(call: Callable[[], T], cancel: Callable[[], object]) -> T:
    """Returns call(). If Ctrl-C interrupts it, cancel() is called, which should end it soon.

    pyarrow ignores signals while it waits for a node, so the call runs in its own thread. Only the main
    thread gets signals; in others, call runs directly.
    """
    if threading.current_thread() is not threading.main_thread():
        return call()

    results: list[T] = []
    errors: list[BaseException] = []
    done = threading.Event()

    def run() -> None:
        try:
            results.append(call())
        except BaseException as e:  # it is raised in the main thread
            errors.append(e)
        finally:
            done.set()

    threading.Thread(target=run, daemon=True, name="tarn").start()
    try:
        while not done.wait(1):  # on Windows, a signal waits for the end of the second
            pass
    except BaseException:
        cancel()
        raise

    if errors:
        raise errors[0]
    return results[0]
