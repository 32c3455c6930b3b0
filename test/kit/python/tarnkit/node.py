"""Commands of tarn, and the one launcher of nodes."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

from tarnkit.process import PATIENCE_SECONDS, Process, unique

ANY_PORT = "127.0.0.1:0"
DEFAULT_FLAGS = [
    "--listen", ANY_PORT, "--gossip", ANY_PORT, "--http", "none", "--memory-limit", "512MiB", "--watermarks", "none",
]


def program() -> str:
    """Returns the path of tarn."""
    assert "TARN_BIN" in os.environ, "TARN_BIN is not set: run these tests with make"
    return os.environ["TARN_BIN"]


def run(*args: object, stdin: bytes = b"") -> bytes:
    """Runs a command of tarn, which must succeed, and returns its output."""
    done = subprocess.run([program(), *map(str, args)], input=stdin, capture_output=True, timeout=PATIENCE_SECONDS)
    assert done.returncode == 0, f"tarn {args}: {done.stderr.decode()}"
    return done.stdout


class Node(Process):
    """A node that is ready. Its log is beside its directory, and its flags override the defaults.

    Unless tuned is False, as for benchmarks, it spills manifests, compacts its log and thins versions after a few
    commits.
    """

    def __init__(self, directory: Path, *flags: object, tuned: bool = True) -> None:
        self.directory = directory
        sqld = os.environ.get("TARN_SQLD_BIN", "none")
        command = [program(), "server", "--dir", directory, *DEFAULT_FLAGS, "--sqld", sqld, *flags]
        env = os.environ | {"TARN_TUNING": "test" if tuned else ""}
        super().__init__(command, directory.with_name(unique(directory.name) + ".log"), env)
        self.address = self.expect(r"ready at (\S+),")[1]

    def close(self) -> None:
        """Ends the node. A kill is faster, but only a clean exit writes coverage counters."""
        if os.environ.get("GOCOVERDIR"):
            self.stop()
        else:
            self.kill()
