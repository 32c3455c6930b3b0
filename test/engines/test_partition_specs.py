"""Engines name partition fields, and change the spec of an empty table."""

from __future__ import annotations

import pytest
from pyiceberg.transforms import BucketTransform

import writers
from adapter import Engine, qualified
from tarnkit import Lake, unique
from test_refusals import rejected
from test_writes import engine, some  # noqa: F401
from writers import stored

STATEMENTS = {
    "spark": [
        ("ADD PARTITION FIELD p", "p"), ("ADD PARTITION FIELD bucket(4, id) AS shard", "p, bucket(4, id) AS shard"),
        ("REPLACE PARTITION FIELD shard WITH bucket(8, id) AS shard", "p, bucket(8, id) AS shard"),
        ("DROP PARTITION FIELD p", "bucket(8, id) AS shard"), ("DROP PARTITION FIELD shard", ""),
    ],
    "duckdb": [
        ("SET PARTITIONED BY (p)", "p AS identity_p_2"),
        ("SET PARTITIONED BY (n, p)", "n AS identity_n_3, p AS identity_p_2"), ("RESET PARTITIONED BY", ""),
    ],
}


def partition_key(lake: Lake, name: str) -> str:
    return lake.query(f"SELECT partition_by FROM system.tables WHERE name = '{name}'")["partition_by"][0].as_py() or ""


@pytest.mark.only("spark", "duckdb")
def test_statements_change_the_spec(engine: Engine, lake: Lake) -> None:
    name = unique("parted")
    to = writers.writer(engine, qualified(name))
    to.run("CREATE TABLE {t} (id bigint, p string, n bigint)")
    for statement, key in STATEMENTS[engine.name]:
        to.append(some(range(6)))
        with rejected("the table has rows"):
            to.run("ALTER TABLE {t} " + statement)
        to.run("DELETE FROM {t}")
        to.run("ALTER TABLE {t} " + statement)
        assert partition_key(lake, name) == key
        to.append(some(range(10, 16)))
        to.run("DELETE FROM {t} WHERE p = 'b' AND id = 10")
        assert stored(lake, name) == some(range(11, 16))

    lake.query(f"ALTER TABLE {name} DROP p")  # the source of former specs
    engine.connect(lake.gateway.url, lake.reader)
    assert engine.totals(qualified(name), "id") == (5, 65)


@pytest.mark.only("pyiceberg")
def test_old_snapshots_keep_their_spec(engine: Engine, lake: Lake) -> None:
    name = unique("parted")
    to = writers.writer(engine, qualified(name))
    to.create()
    stale = to.load()
    to.load().update_spec().add_identity("p").add_field("id", BucketTransform(4), "shard").commit()
    assert [(f.field_id, f.name) for f in to.load().spec().fields] == [(1000, "p"), (1001, "shard")]
    with rejected("changed"):
        stale.update_spec().add_identity("n").commit()
    stale.append(to.frame(some(range(9))))  # Tarn partitions its file
    old = to.load().current_snapshot().snapshot_id
    with rejected("the table has rows"):
        to.load().update_spec().remove_field("p").commit()

    lake.query(f"TRUNCATE {name}")
    with to.load().transaction() as both:
        both.update_spec().remove_field("shard").commit()
        both.append(to.frame(some(range(20, 23))))
    table = to.load()
    assert (table.spec().spec_id, partition_key(lake, name), stored(lake, name)) == (2, "p", some(range(20, 23)))
    for key in range(9):
        assert table.scan(f"id = {key}", snapshot_id=old).to_arrow()["id"].to_pylist() == [key]
    with rejected("older than its partition key"):
        table.manage_snapshots().rollback_to_snapshot(old).commit()

    copy = engine.catalog.create_table(qualified(unique("named")), table.schema(), partition_spec=table.specs()[1])
    assert [f.name for f in copy.spec().fields] == ["p", "shard"]
