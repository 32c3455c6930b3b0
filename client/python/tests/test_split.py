"""Parallel scans."""

from __future__ import annotations

import gc
import json
import multiprocessing
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any

import numpy as np
import pyarrow as pa
import pytest
import tarn
from conftest import Proxy
from tarnkit import Lake, Node, run, until

ROWS = 150_000
LIVE = [i for i in range(ROWS) if i % 7]


def fill(lake: tarn.Lake, name: str) -> tarn.Table:
    """Returns a table with several segments, deleted rows, and more bytes than a connection buffers."""
    draw = np.random.default_rng(1)
    for numbers in np.array_split(np.arange(ROWS), [140_000]):
        lake.append(name, {"id": numbers, "noise": [draw.bytes(100) for _ in numbers]}, create=True)
    lake.sql(f"DELETE FROM {name} WHERE id % 7 = 0")
    return lake.table(name)


@pytest.fixture(scope="module")
def events(lake: tarn.Lake) -> tarn.Table:
    return fill(lake, "split_events")


def ids(batches: Iterable[pa.RecordBatch]) -> list[int]:
    return [i for batch in batches for i in batch["id"].to_pylist()]


def read(lake: tarn.Lake, parts: list[str]) -> list[int]:
    return sorted(i for part in parts for i in ids(lake.read_part(part)))


def with_ranges(part: str, **changes: Any) -> str:
    fields = json.loads(part)
    return json.dumps(fields | {"ranges": [r | changes for r in fields["ranges"]]})


def leases(lake: tarn.Lake) -> list[dict[str, Any]]:
    return lake._act("tarn.lease.list", {})["leases"] or []


def work(address: str, part: str) -> list[int]:
    with tarn.connect(address) as lake:
        return lake.read_part(part).arrow()["id"].to_pylist()


def test_processes_read_each_row_once(node: Node, events: tarn.Table) -> None:
    with events.split(5, ["id"], "id % 2 = ?", [1]) as split, multiprocessing.get_context("spawn").Pool(2) as pool:
        found = pool.starmap(work, [(node.address, part) for part in split.parts])
    assert len(found) == 5 and sum(map(bool, found)) > 1
    assert sorted(sum(found, [])) == [i for i in LIVE if i % 2]


def test_parts_have_one_snapshot(node: Node, lake: tarn.Lake) -> None:
    lake.append("snapshot", {"id": [1, 2, 3]}, create=True)
    with lake.table("snapshot").split(3) as split:
        lake.sql("DELETE FROM snapshot")
        run("table", "expire", "snapshot", "--yes", "--addr", node.address)
        assert read(lake, split.parts) == [1, 2, 3]
        assert sorted(len(lake.read_part(part).df()["id"]) for part in split.parts) == [0, 0, 3]
    until(lambda: not leases(lake), "the end of the lease")


def test_purged_parts_fail(node: Node, lake: tarn.Lake, tmp_path: Path) -> None:
    lake.append("purged", {"id": [1, 2, 3]}, create=True)
    (tmp_path / "values").write_text("2\n")
    with lake.table("purged").split(1) as split:
        run("table", "purge", "purged", "--column", "id", "--values", tmp_path / "values", "--yes", "--addr", node.address)
        with pytest.raises(tarn.Error) as failure:
            read(lake, split.parts)
    assert failure.value.code == "VERSION_NOT_FOUND"


def test_no_part_reads_the_whole_table(lake: tarn.Lake, events: tarn.Table) -> None:
    with events.split(1) as split:
        query = json.loads(split.parts[0])["query"]
        for empty in ({}, {"segments": None}, {"segments": []}):
            assert read(lake, [json.dumps({"query": query, "ranges": [empty]})]) == []
    for part in ("", "{}", "[]", None, json.dumps({"query": query, "ranges": []}), '{"query": {"table": "split_events"}, "ranges": [{}]}'):
        with pytest.raises(tarn.ProgrammingError, match="not a part"):
            lake.read_part(part)


def test_a_closed_part_is_not_complete(lake: tarn.Lake, events: tarn.Table) -> None:
    with events.split(1) as split:
        result = lake.read_part(split.parts[0])
        result.close()
        with pytest.raises(tarn.Error, match="closed"):
            result.arrow()


def test_transactions_have_no_parts(lake: tarn.Lake, events: tarn.Table) -> None:
    with events.split(1) as split, closing(lake.transaction()) as tx:
        with pytest.raises(tarn.Error, match="transaction"):
            tx.read_part(split.parts[0])
        with pytest.raises(tarn.Error, match="transaction"):
            tx.table(events.name).split(1)


def test_leases_end(node: Node, lake: tarn.Lake, events: tarn.Table) -> None:
    with tarn.connect(node.address) as other:
        splits = [other.table(events.name).split(1) for _ in range(2)]
        assert len(leases(lake)) == 2
        splits.pop()
        gc.collect()
        until(lambda: len(leases(lake)) == 1, "the end of the collected split's lease")
    until(lambda: not leases(lake), "the end of the closed lake's lease")


def test_a_lease_is_renewed_after_its_timeout(lake: tarn.Lake, events: tarn.Table, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tarn.split, "_RENEW_SECONDS", 0.01)
    with events.split(1) as split:
        [first] = leases(lake)
        until(lambda: leases(lake)[0]["renewed"] != first["renewed"], "a renewal")
        lake._act("tarn.lease.update", {"id": first["id"], "client": "test", "sequence": split._lease._sequence + 10_000, "close": True})
        until(lambda: leases(lake), "the new lease")


def test_a_part_resumes(proxy: Proxy, events: tarn.Table) -> None:
    rows: list[int] = []
    cuts = [0]  # the number of rows at each

    def cut(size: int) -> bool:
        is_due = size > 1 << 20 and len(rows) > cuts[-1]
        if is_due:
            cuts.append(len(rows))
        return is_due

    with tarn.connect(proxy.address) as lake, events.split(1) as split:
        proxy.cut = cut
        for batch in lake.read_part(split.parts[0]):
            rows += ids([batch])
    assert len(cuts) > 1
    assert sorted(rows) == LIVE


def test_a_part_waits_for_a_node(proxy: Proxy, events: tarn.Table, monkeypatch: pytest.MonkeyPatch) -> None:
    with tarn.connect(proxy.address) as lake, events.split(1, ["id"]) as split:
        refusals = iter([True] * 4)
        proxy.cut = lambda size: next(refusals, False)
        assert read(lake, split.parts) == LIVE

        monkeypatch.setattr(tarn.part, "_PATIENCE_SECONDS", 0.1)
        proxy.cut = lambda size: True
        with pytest.raises(tarn.OperationalError, match="no Tarn node answers"):
            read(lake, split.parts)


@pytest.fixture
def proxies(node: Node) -> Iterator[list[Proxy]]:
    with ExitStack() as stack:
        yield [stack.enter_context(closing(Proxy(node.address))) for _ in range(3)]


def test_a_suspect_read_reaches_no_third_node(proxies: list[Proxy], events: tarn.Table, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tarn.part, "_FIRST_PAUSE", 0.001)
    with tarn.connect(",".join(p.address for p in proxies)) as lake, events.split(1) as split:
        for proxy in proxies[:2]:
            proxy.cut = lambda size: size > 50_000  # within the first batch
        with pytest.raises(tarn.OperationalError):
            read(lake, split.parts)


def test_an_address_needs_tls(lake: tarn.Lake, proxy: Proxy, events: tarn.Table) -> None:
    sizes: list[int] = []
    proxy.cut = lambda size: bool(sizes.append(size))
    with events.split(1, ["id"]) as split:
        assert read(lake, [with_ranges(split.parts[0], node=proxy.address)]) == LIVE
    assert not sizes


def test_a_part_is_read_from_its_node(node: Node, tmp_path: Path) -> None:
    with Lake(tmp_path) as cluster, closing(Proxy(cluster.addresses[0])) as near:
        lake = cluster.client
        lake.append("t", {"id": [1]}, create=True)
        sizes: list[int] = []
        near.cut = lambda size: bool(sizes.append(size))
        with lake.table("t").split(1) as split:
            for address in (near.address, node.address, "127.0.0.1:1", "no address"):  # node is not of this cluster
                assert read(lake, [with_ranges(split.parts[0], node=address)]) == [1]
        assert sizes


@pytest.mark.long
def test_a_killed_node(tmp_path: Path) -> None:
    with Lake(tmp_path, nodes=3) as cluster, fill(cluster.client, "t").split(1) as split:
        batches = iter(cluster.client.read_part(split.parts[0]))
        first = next(batches)
        cluster.nodes[cluster.addresses.index(json.loads(split.parts[0])["ranges"][0]["node"])].kill()
        assert sorted(ids([first, *batches])) == LIVE
        assert read(cluster.client, split.parts) == LIVE
