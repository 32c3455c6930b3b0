"""Vector search beside Faiss and LanceDB: make bench WORK=search-vectors.

Each peer has its cheapest settings that reach Tarn's recall.
"""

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
from tarnkit.bench import node_cpu, record, size
from test_vectors import connect, load, segments

VECTORS, QUERIES = embeddings.glosses()
VECTORS = VECTORS[: size(20_000, len(VECTORS))]
QUERIES = QUERIES[: size(20, len(QUERIES))]
TABLE = pa.table({"id": np.arange(len(VECTORS)), "v": embeddings.column(VECTORS)})
LISTS = int(len(VECTORS) ** 0.5)


def cpu_of(work: Callable[[], object], clock: Callable[[], float] = time.process_time) -> float:
    before = clock()
    work()
    return clock() - before


def per_query(search: Callable, rounds: int, clock: Callable[[], float] = time.process_time) -> float:
    return cpu_of(lambda: [search(query) for query in list(QUERIES) * rounds], clock) / rounds / len(QUERIES)


def recall_of(search: Callable[[np.ndarray], np.ndarray]) -> float:
    return embeddings.recall([search(query) for query in QUERIES], VECTORS, QUERIES)


def measure_tarn(directory: Path) -> tuple[float, float, float, float]:
    """Returns the recall, the node's CPU seconds for a query and for the build, and the index's relative size."""
    with Lake(directory, merge=True, memory="8GiB", tuned=False) as cluster, connect(cluster) as lake:
        clock = lambda: node_cpu(cluster)
        before = clock()
        load(cluster, TABLE, files=size(1, 8))
        until(lambda: len(segments(cluster)) == 1, "a merge")
        build = clock() - before
        [segment] = segments(cluster)
        stats = json.loads(cluster.tarn("segment", "stats", segment["path"], "--output", "json"))
        index_bytes = stats[-1]["index_bytes"]

        lake.sql("SET result_cache = off")
        nearest = "SELECT id FROM glosses ORDER BY approx_cosine_distance(v, ?) LIMIT 10"
        search = lambda query: lake.sql(nearest, [query]).arrow()["id"].to_numpy()
        return recall_of(search), per_query(search, 10, clock), build, index_bytes / VECTORS.nbytes


def cheapest(search_with: Callable[[int, int], Callable], recall: float, rounds: int) -> tuple[float, float]:
    """Returns a peer's lowest CPU time for a query with at least this recall, and its recall."""
    results = []
    for factor in (5, 10, 20):  # of reranking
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
    config = lancedb.index.IvfRq(distance_type="cosine", num_partitions=LISTS)
    build = cpu_of(lambda: table.create_index("v", config=config))

    def search_with(probes: int, factor: int) -> Callable:
        candidates = lambda query: table.search(query).nprobes(probes).refine_factor(factor)
        return lambda query: candidates(query).select(["id", "_distance"]).limit(10).to_arrow()["id"].to_numpy()

    return *cheapest(search_with, recall, 1), build


def report(engine: str, query: float, recall: float, build: float) -> None:
    record("Query", "cpu-µs", engine, query * 1e6)
    record("Query", "recall", engine, recall)
    record("Build", "cpu-s", engine, build)


def main(directory: Path) -> None:
    recall, query, build, index_share = measure_tarn(directory)
    assert recall > 0.8, recall
    report("tarn", query, recall, build)
    record("Index", "%-of-vectors", "tarn", 100 * index_share)

    required = min(recall, size(80, 100) / 100)  # on few rows, Tarn may be exact
    report("faiss", *measure_faiss(required))
    report("lancedb", *measure_lancedb(required, directory / "lance"))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        main(Path(scratch))
