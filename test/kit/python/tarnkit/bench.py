"""What the scripts of "make bench" share: their size, a node's CPU time, and Go's benchmark format."""

from __future__ import annotations

import os
import time
from pathlib import Path

from .lake import Lake


def size(short: int, full: int) -> int:
    return short if os.environ.get("TARN_BENCH_SHORT") else full


def process_cpu(*pids: int) -> float:
    """Returns the CPU seconds of processes, by the clocks of clock_getcpuclockid(3)."""
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)


def node_cpu(lake: Lake) -> float:
    """Returns the CPU seconds of the first node."""
    return process_cpu(lake.nodes[0].process.pid)


def sent_bytes(pid: int) -> int:
    """Returns the bytes that a process has written. A node that only answers queries writes them all to sockets."""
    counters = dict(line.split(": ") for line in Path(f"/proc/{pid}/io").read_text().splitlines())
    return int(counters["wchar"])


def record(case: str, unit: str, engine: str, *samples: float) -> None:
    for sample in samples:
        print(f"Benchmark{case.replace(' ', '_')} 1 {sample:.6g} {engine}:{unit}")
