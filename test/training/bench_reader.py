"""An epoch of a shuffling reader beside a plain scan of the same columns. CPU time includes the node."""

from __future__ import annotations

import tempfile
import time
from collections.abc import Callable, Iterable
from pathlib import Path

import numpy as np
import pyarrow as pa
import tarn

from tarnkit import Lake
from tarnkit.bench import node_cpu, record, size

REPEATS = size(1, 3)


def tables(random: np.random.Generator) -> Iterable[tuple[str, int, int, Callable[[int], dict]]]:
    """Yields the name, row count and batch size of each table, and a function that generates rows."""
    words = np.array([f"category {i}" for i in range(1000)])
    yield "ratings: 3 integers", 16_000_000, 4096, lambda n: {
        name: random.integers(0, top, n) for name, top in [("person", 10**6), ("item", 10**5), ("stars", 5)]}
    yield "tabular: 24 floats, 2 strings", 4_000_000, 4096, lambda n: {
        **{f"f{i}": random.random(n, np.float32) for i in range(24)},
        "a": random.choice(words, n), "b": random.choice(words, n), "label": random.integers(0, 2, n)}
    yield "embeddings: 384 floats", 400_000, 256, lambda n: {
        "v": pa.FixedSizeListArray.from_arrays(random.random(n * 384, np.float32), 384),
        "label": random.integers(0, 10, n)}
    yield "images: 100 KB", 6_000, 256, lambda n: {
        "jpeg": [random.bytes(100_000) for _ in range(n)], "label": random.integers(0, 10, n)}


def measure(cluster: Lake, read: Callable[[], Iterable[pa.RecordBatch]], rows: int) -> np.ndarray:
    """Returns the elapsed and CPU seconds of a read."""

    def clocks() -> np.ndarray:
        return np.array([time.monotonic(), time.process_time() + node_cpu(cluster)])

    start = clocks()
    assert sum(len(batch) for batch in read()) == rows
    return clocks() - start


def main() -> None:
    with tempfile.TemporaryDirectory() as directory, Lake(Path(directory), memory="8GiB", tuned=False) as cluster:
        lake = tarn.connect(cluster.addresses[0], cert=f"{directory}/n0/admin.pem")
        lake.sql("SET result_cache = off")
        for title, rows, batch_size, generate in tables(np.random.default_rng(1)):
            rows //= size(100, 1)
            name = title.partition(":")[0]
            for _ in range(4):
                lake.append(name, pa.table(generate(rows // 4)), create=True)
            table = lake.table(name)
            reads = {"scan": table.scan, "tarn": lambda: table.reader(batch_size=batch_size)}
            for _ in range(REPEATS):
                for engine, read in reads.items():
                    elapsed, cpu = measure(cluster, read, rows)
                    record(f"Epoch/{title}", "s", engine, elapsed)
                    record(f"Epoch/{title}", "cpu-s", engine, cpu)


if __name__ == "__main__":
    main()
