"""Spark streams on tables that Tarn merges and thins, with the retention of a production node."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pyarrow as pa
import pytest

from adapter import Engine
from tarnkit import Lake, until
from test_commits import load, new_table
from test_history import delivered, drop_leases, read, steady_appends, stream

pytestmark = pytest.mark.only("spark")

COMMITS = int(os.environ.get("TARN_STEPS", 6000))  # ten minutes
PATIENCE = 1800  # seconds


@pytest.fixture
def lake(tmp_path: Path) -> Iterator[Lake]:
    with Lake(tmp_path, merge=True, tuned=False) as found:
        yield found


def follow(engine: Engine, name: str, directory: Path):
    source = engine.session.readStream.format("iceberg").load(engine.name_of(f"public.{name}"))
    sink = source.writeStream.format("parquet").option("checkpointLocation", str(directory / "checkpoint"))
    return sink.start(str(directory / "rows"))


def test_streams_with_a_pause(engine: Engine, lake: Lake, tmp_path: Path) -> None:
    covered, default = new_table(lake), new_table(lake)
    lake.tarn("table", "alter", covered, "set", "retain-versions=3000")
    with ExitStack() as writers:
        committed = {name: writers.enter_context(steady_appends(lake, name)) for name in (covered, default)}

        def reach(share: float) -> None:
            until(lambda: len(committed[covered]) >= share * COMMITS, "native commits", PATIENCE)

        queries = {name: follow(engine, name, tmp_path / name) for name in committed}
        reach(0.3)
        for query in queries.values():
            query.stop()
        reach(0.6)
        queries = {name: follow(engine, name, tmp_path / name) for name in committed}
        reach(0.8)
        late = follow(engine, default, tmp_path / "late")
        reach(1)

    for query, name, directory in ((queries[covered], covered, covered), (late, default, "late")):
        query.processAllAvailable()
        query.stop()
        assert delivered(engine.session, tmp_path / directory) == committed[name]

    try:
        queries[default].processAllAvailable()
        queries[default].stop()
    except Exception as error:
        assert "expired or removed" in str(error) or "not an ancestor" in str(error)
    found = delivered(engine.session, tmp_path / default)
    assert found == committed[default][: len(found) if queries[default].exception() else None]
    print(f"with the defaults: {len(found)} of {len(committed[default])} rows\n", lake.tarn("table", "show", default))


def test_snapshots_outlast_merges(engine: Engine, lake: Lake, tmp_path: Path) -> None:
    """The same appends from an engine and from Tarn's client. Retention thins only the second table."""
    by_engine, native = (new_table(lake, "id BIGINT, text VARCHAR") for _ in range(2))
    table = load(lake, by_engine)
    snapshots = []
    for first in range(0, 20_000, 250):
        rows = pa.table({"id": range(first, first + 250), "text": [os.urandom(100).hex() for _ in range(250)]})
        table.append(rows)
        snapshots.append(max(table.snapshots(), key=lambda s: (s.snapshot_id >= 2**32, s.sequence_number)).snapshot_id)
        lake.load(native, rows)
    drop_leases(lake)
    until(lambda: len(lake.history(native)) < lake.version(native), "retention", PATIENCE)

    table.refresh()
    assert [table.scan(snapshot_id=s).count() for s in snapshots] == list(range(250, 20_001, 250))
    assert read(table.scan(snapshot_id=snapshots[0])) == list(range(250))
    for name in (by_engine, native):
        assert stream(engine.session, engine.name_of(f"public.{name}"), tmp_path / name) == list(range(20_000))
