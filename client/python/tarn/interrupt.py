"""Calls that Ctrl-C can interrupt."""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import TypeVar

T = TypeVar("T")


def interruptible(call: Callable[[], T], cancel: Callable[[], object]) -> T:
    """Returns call(). If Ctrl-C interrupts it, cancel() is called, and again each second until call has ended.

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

    def repeat_cancel() -> None:  # the first one may have reached the node before the request
        while not done.wait(1) and caller.is_alive():
            cancel()

    caller = threading.Thread(target=run, daemon=True, name="tarn")
    try:
        caller.start()  # waits for the thread, so the call may be running when Ctrl-C interrupts this
        while not done.wait(1):  # on Windows, a signal waits for the end of the second
            pass
    except BaseException:
        cancel()
        threading.Thread(target=repeat_cancel, daemon=True, name="tarn-cancel").start()
        raise

    if errors:
        raise errors[0]
    return results[0]
