"""Prints the CPU time of vector search beside Faiss and LanceDB, each with its cheapest settings that reach Tarn's recall: make bench-search."""

from __future__ import annotations

import itertools
import json
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

import faiss
import lancedb
import numpy as np
import pyarrow as pa

import embeddings
from tarnkit import Lake, until
from test_vectors import connect, load, segments

VECTORS, QUERIES = embeddings.glosses()
TABLE = pa.table({"id": np.arange(len(VECTORS)), "v": embeddings.column(VECTORS)})
LISTS = int(len(VECTORS) ** 0.5)


def cpu_of(work: Callable[[], object], clock: Callable[[], float] = time.process_time) -> float:
    before = clock()
    work()
    return clock() - before


def per_query(search: Callable[[np.ndarray], object], rounds: int, clock: Callable[[], float] = time.process_time) -> float:
    return cpu_of(lambda: [search(query) for query in list(QUERIES) * rounds], clock) / rounds / len(QUERIES)


def recall_of(search: Callable[[np.ndarray], np.ndarray]) -> float:
    return embeddings.recall([search(query) for query in QUERIES], VECTORS, QUERIES)


def measure_tarn(directory: Path) -> tuple[float, float, float, float]:
    """Returns the recall, the node's CPU seconds for a query and for the load and the merge, and the index size relative to the vectors."""
    with Lake(directory, merge=True, memory="8GiB", tuned=False) as cluster, connect(cluster) as lake:
        tasks = Path(f"/proc/{cluster.nodes[0].process.pid}/task")
        clock = lambda: sum(int(task.read_text().split()[0]) for task in tasks.glob("*/schedstat")) / 1e9
        build = cpu_of(lambda: (load(cluster, TABLE, files=8), until(lambda: len(segments(cluster)) == 1, "a merge")), clock)
        [segment] = segments(cluster)
        index_bytes = json.loads(cluster.tarn("segment", "stats", segment["path"], "--output", "json"))[-1]["index_bytes"]

        lake.sql("SET result_cache = off")
        search = lambda query: lake.sql("SELECT id FROM glosses ORDER BY approx_cosine_distance(v, ?) LIMIT 10", [query]).arrow()["id"].to_numpy()
        return recall_of(search), per_query(search, 10, clock), build, index_bytes / VECTORS.nbytes


def cheapest(search_with: Callable[[int, int], Callable], recall: float, rounds: int) -> tuple[float, float]:
    """Returns a peer's lowest CPU time for a query with at least this recall, and its recall. The settings are the probes and the rerank factor."""
    results = []
    for factor in (5, 10, 20):
        for probes in itertools.takewhile(lambda n: n <= LISTS, (round(32 * 1.25**i) for i in itertools.count())):
            search = search_with(probes, factor)
            if (reached := recall_of(search)) >= recall:
                results.append((per_query(search, rounds), reached))
                break
    return min(results)


def measure_faiss(recall: float) -> tuple[float, float, float]:
    faiss.omp_set_num_threads(1)  # idle threads would spin
    index = faiss.index_factory(embeddings.DIMENSIONS, f"RR,IVF{LISTS},RaBitQfs,RFlat")
    build = cpu_of(lambda: (index.train(VECTORS), index.add(VECTORS)))

    def search_with(probes: int, factor: int) -> Callable:
        faiss.ParameterSpace().set_index_parameters(index, f"nprobe={probes},k_factor_rf={factor}")
        return lambda query: index.search(query[None], 10)[1][0]

    return *cheapest(search_with, recall, 10), build


def measure_lancedb(recall: float, directory: Path) -> tuple[float, float, float]:
    table = lancedb.connect(directory).create_table("glosses", TABLE)
    build = cpu_of(lambda: table.create_index("v", config=lancedb.index.IvfRq(distance_type="cosine", num_partitions=LISTS)))

    def search_with(probes: int, factor: int) -> Callable:
        return lambda query: table.search(query).nprobes(probes).refine_factor(factor).select(["id", "_distance"]).limit(10).to_arrow()["id"].to_numpy()

    return *cheapest(search_with, recall, 1), build


def ratio(value: float, limit: float) -> str:
    return f"{value:.2f} (at most {limit:.2g})" + (", **missed**" if value > limit else "")


def main(directory: Path) -> None:
    recall, query, build, size = measure_tarn(directory)
    print(f"\n| {len(VECTORS)} vectors | recall@10 | CPU of a query, µs | Tarn / peer | CPU of the build, s | Tarn / peer |\n|---|---:|---:|---:|---:|---:|")
    print(f"| Tarn | {recall:.3f} | {query * 1e6:.0f} | | {build:.1f} | |", flush=True)
    peer, reached, built = measure_faiss(recall)
    print(f"| Faiss | {reached:.3f} | {peer * 1e6:.0f} | {ratio(query / peer, 3)} | {built:.1f} | {ratio(build / built, 2)} |", flush=True)
    peer, reached, built = measure_lancedb(recall, directory / "lance")
    print(f"| LanceDB | {reached:.3f} | {peer * 1e6:.0f} | {ratio(query / peer, 1 / 3)} | {built:.1f} | {build / built:.2f} |")
    print(f"\nTarn's index size in percent of the vectors: {ratio(100 * size, 5)}.")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        main(Path(scratch))
