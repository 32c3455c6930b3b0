"""Readers on three nodes, with merges, failures and row policies."""

from __future__ import annotations

import itertools
import json
from pathlib import Path

import numpy as np
import pytest
import tarn
from tarn import shuffle

from tarnkit import Lake, until

ROWS = 400_000


def global_batches(table: tarn.Table, ranks: int):
    readers = [table.reader(["id"], "id % 5 <> 0", 7, 2048, at="run", rank=rank, world_size=ranks) for rank in range(ranks)]
    return (np.concatenate([part["id"] for part in parts]).tolist() for parts in zip(*readers, strict=True))


def test_the_same_batches_after_a_merge_and_a_killed_node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(shuffle, "_WINDOW_BYTES", 1 << 19)
    with Lake(tmp_path, nodes=3) as cluster, tarn.connect(",".join(cluster.addresses), cert=str(tmp_path / "n0/admin.pem")) as lake:
        for ids in np.array_split(np.arange(ROWS), 10):
            lake.append("samples", {"id": ids}, create=True)
        lake.sql("DELETE FROM samples WHERE id % 3 = 0")
        table = lake.table("samples")
        table.name_version("run")
        wanted = list(global_batches(table, 1))
        assert sorted(itertools.chain(*wanted)) == [i for i in range(ROWS) if i % 3 and i % 5]

        cluster.merge = True
        for node in range(3):
            cluster.nodes[node].stop()
            cluster.restart(node)
        until(lambda: len(json.loads(cluster.tarn("segment", "list", "samples", "--output", "json"))) < 10, "a merge")
        lake.sql("DELETE FROM samples WHERE id % 2 = 0")
        cluster.tarn("table", "expire", "samples", "--yes")
        for ranks in (2, 4, 8):
            assert list(global_batches(table, ranks)) == wanted

        batches = global_batches(table, 2)
        first = list(itertools.islice(batches, 10))
        cluster.nodes[lake._connection._at % 3].kill()  # the node that serves the readers
        assert first + list(batches) == wanted
        for ranks in (1, 4, 8):
            assert list(global_batches(table, ranks)) == wanted


def test_a_purge_ends_a_reader(tmp_path: Path) -> None:
    with Lake(tmp_path) as cluster, tarn.connect(cluster.addresses[0], cert=str(tmp_path / "n0/admin.pem")) as lake:
        lake.append("people", {"email": ["ana", "bob"]}, create=True)
        people = lake.table("people")
        people.name_version("run")
        reader = people.reader(at="run")
        (tmp_path / "values").write_text("ana\n")
        cluster.tarn("table", "purge", "people", "--column", "email", "--values", tmp_path / "values", "--yes")
        with pytest.raises(tarn.Error, match="rows were purged"):
            list(reader)
        assert people.take([0], at="run")["email"].to_pylist() == ["bob"]


def test_policies_and_masks_apply(tmp_path: Path) -> None:
    with Lake(tmp_path) as cluster, tarn.connect(cluster.addresses[0], cert=str(tmp_path / "n0/admin.pem")) as admin:
        admin.append("people", {"id": range(100_000), "odd": [False, True] * 50_000, "email": ["secret"] * 100_000}, create=True)
        for statement in ["CREATE USER ana", "GRANT SELECT ON people TO ana", "CREATE POLICY odd ON people USING (odd)",
                          "ALTER TABLE people ALTER email SET TAG pii", "CREATE MASK hide ON TAG pii USING NULL"]:
            admin.sql(statement)
        people = tarn.connect(cluster.addresses[0], token=cluster.token("laptop", role="ana"), ca=str(cluster.ca)).table("people")
        reader = people.reader()
        batches = list(reader)
        assert sorted(np.concatenate([batch["id"] for batch in batches])) == list(range(1, 100_000, 2))
        assert all(batch["email"].null_count == len(batch) for batch in batches)
        assert people.take([0, 49_999])["id"].to_pylist() == [1, 99_999]
        with pytest.raises(tarn.Error, match="permission denied"):
            people.name_version("mine")

        cluster.tarn("query", "CREATE POLICY even ON people USING (NOT odd)")  # the row numbers change
        with pytest.raises(tarn.Error, match="changed"):
            list(reader)
