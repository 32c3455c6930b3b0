"""Background processes, and waiting for conditions."""

from __future__ import annotations

import ctypes
import itertools
import re
import signal
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Self, TypeVar

T = TypeVar("T")

PATIENCE_SECONDS = 180  # only ends a test that hangs
PR_SET_PDEATHSIG = 1
LIBC = ctypes.CDLL(None)

numbers = itertools.count(1)


def unique(prefix: str) -> str:
    """Returns a name that no other table or token of this run has."""
    return f"{prefix}_{next(numbers)}"


def until(condition: Callable[[], T], what: str, seconds: float = PATIENCE_SECONDS) -> T:
    """Waits for a true result of condition, and returns it."""
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        assert time.monotonic() < deadline, f"waited in vain for {what}"
        time.sleep(0.02)
    return result


class Process:
    """A program in the background, with its output in a file. The kernel ends it with the thread that started it."""

    def __init__(self, command: list, log: Path, env: dict[str, str] | None = None) -> None:
        self.log = log
        with log.open("wb") as output:
            self.process = subprocess.Popen(
                [str(word) for word in command], stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=env,
                preexec_fn=lambda: LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGTERM))

    def expect(self, pattern: str) -> re.Match:
        """Waits until the output matches the regular expression."""

        def search() -> re.Match | None:
            ended = self.process.poll() is not None
            output = self.log.read_text(errors="replace")
            found = re.search(pattern, output)
            assert found or not ended, f"{self.process.args} ended:\n{output}"
            return found

        return until(search, f"{pattern!r} in {self.log}")

    def kill(self) -> None:
        """Ends the process as in a crash."""
        self.process.kill()
        self.process.wait()

    def stop(self) -> None:
        """Ends the process by SIGTERM."""
        self.process.terminate()
        self.process.send_signal(signal.SIGCONT)  # it may be frozen
        try:
            self.process.wait(PATIENCE_SECONDS)
        except subprocess.TimeoutExpired:
            self.kill()

    def close(self) -> None:
        """Ends the process after its test."""
        self.stop()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
