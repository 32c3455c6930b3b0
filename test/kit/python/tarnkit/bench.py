"""What the scripts of "make bench" share: their size, a node's CPU time, and Go's benchmark format."""

from __future__ import annotations

import os
from pathlib import Path

from .lake import Lake


def size(short: int, full: int) -> int:
    return short if os.environ.get("TARN_BENCH_SHORT") else full


def node_cpu(lake: Lake) -> float:
    """Returns the CPU seconds of the first node."""
    tasks = Path(f"/proc/{lake.nodes[0].process.pid}/task").glob("*/schedstat")
    return sum(int(task.read_text().split()[0]) for task in tasks) / 1e9


def record(case: str, unit: str, engine: str, *samples: float) -> None:
    for sample in samples:
        print(f"Benchmark{case.replace(' ', '_')} 1 {sample:.6g} {engine}:{unit}")
