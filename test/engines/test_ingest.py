"""Engines read whole commits while rows are added, deleted and merged: three nodes, and a gateway as a process of its own."""

from __future__ import annotations

import itertools
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pyarrow as pa
import pytest

import cells
from adapter import Engine, qualified
from tarnkit import Gateway, Lake, unique, until

GROUP = 10  # rows that come and go together; their amounts add up to zero
AMOUNTS = [*range(1, GROUP), -sum(range(GROUP))]


@pytest.fixture(scope="session")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Lake, Gateway]]:
    with Lake(tmp_path_factory.mktemp("cluster"), nodes=3, merge=True) as lake:
        yield lake, lake.start_gateway()


def write(lake: Lake, table: str, stop: threading.Event) -> None:
    """Each commit adds or deletes one group, which has rows in both partitions."""
    for group in itertools.count():
        ids = range(group * GROUP, (group + 1) * GROUP)
        lake.load(table, pa.table({"id": ids, "side": ["left", "right"] * (GROUP // 2), "amount": AMOUNTS}))
        if group % 5 == 4:
            lake.query(f"DELETE FROM {table} WHERE id >= {ids.start - 3 * GROUP} AND id < {ids.start - 2 * GROUP}")
        if stop.wait(0.1):
            return


def test_ingest_and_merges(started_engine: Engine, cluster: tuple[Lake, Gateway]) -> None:
    lake, gateway = cluster
    engine = started_engine
    table = unique("busy")
    lake.create(table, "id int64, side string, amount int64", "--partition-by", "side", "--sort-by", "amount")
    engine.connect(gateway.url, lake.reader)
    counts = set()

    def read() -> bool:
        if writer.done():
            writer.result()
        count, total = engine.totals(qualified(table), "amount")
        assert (count % GROUP, total) == (0, 0)
        counts.add(count)
        return len(counts) >= 6 and sum(version["operation"] == "merge" for version in lake.history(table)) >= 2

    stop = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write, lake, table, stop)
        try:
            until(read, "six states of the table and two merges")
        finally:
            stop.set()
        writer.result()

    cells.assert_same(engine.rows(qualified(table)), cells.rows_of(lake.select(table)), engine.reduce)
