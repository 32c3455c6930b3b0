"""Training readers, rows by number, and named versions."""

from __future__ import annotations

import datetime as dt
import itertools
import json
import multiprocessing
import pickle
import random
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd
import pyarrow as pa
import pyarrow.parquet as pq
import pytest
import tarn
from conftest import Proxy
from tarn import shuffle
from tarnkit import Node

ROWS = 200_003
LIVE = [i for i in range(ROWS) if i % 7 != 3]


@pytest.fixture(autouse=True)
def small_windows(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(shuffle, "_WINDOW_BYTES", 1 << 20)


@pytest.fixture(scope="module")
def samples(lake: tarn.Lake) -> tarn.Table:
    """A table that is sorted by its label, with deleted rows and the named version "run"."""
    for ids in np.array_split(np.arange(ROWS), [70_000, 70_010]):
        lake.append("samples", {"id": ids, "label": ids * 10 // ROWS, "text": [f"row {i}" for i in ids]}, create=True)
    lake.sql("DELETE FROM samples WHERE id % 7 = 3")
    table = lake.table("samples")
    table.name_version("run")
    lake.sql("DELETE FROM samples WHERE label < 5")
    return table


def ids(batches: Iterable[pa.RecordBatch]) -> list[list[int]]:
    return [batch["id"].to_pylist() for batch in batches]


def global_batches(table: tarn.Table, ranks: int, state: dict[str, Any] | None = None, **options: Any) -> list[list[int]]:
    readers = [table.reader(at="run", rank=rank, world_size=ranks, **options) for rank in range(ranks)]
    for reader in readers if state else []:
        reader.load_state_dict(state)
    return [sum(parts, []) for parts in zip(*map(ids, readers), strict=True)]


@pytest.mark.parametrize("last", ["keep", "drop", "pad"])
def test_global_batches_do_not_depend_on_ranks(samples: tarn.Table, last: str, short: bool) -> None:
    batches = global_batches(samples, 1, batch_size=1000, seed=5, last=last)
    for ranks in (4,) if short else (2, 4, 8):
        assert global_batches(samples, ranks, batch_size=1000, seed=5, last=last) == batches

    rows = list(itertools.chain(*batches))
    assert {len(batch) for batch in batches} == ({1000, len(LIVE) % 1000} if last == "keep" else {1000})
    assert len(set(rows)) == (len(LIVE) // 1000 * 1000 if last == "drop" else len(LIVE))
    assert len(rows) == len(set(rows)) or last == "pad"
    assert set(rows) <= set(LIVE)


def test_orders_are_permutations(short: bool) -> None:
    draw = random.Random(1)
    for _ in range(100 if short else 300):
        rows = draw.choice([0, 1, 5, draw.randrange(300 if short else 3000)])
        size = draw.choice([1, 3, 16, 17, 100, 5000])
        order = shuffle.Order(rows, shuffle.Layout(draw.choice([1, 7, 64, 4000]), 1 << draw.randrange(14)), size, draw.choice([None, 0, 2**63]), draw.randrange(3))
        windows = [order.window(w, range(size)) for w in range(-(-order.full_steps // order.window_steps))]
        assert all((np.diff(numbers) > 0).all() for numbers, _ in windows)
        full = [numbers[positions].ravel() for numbers, positions in windows]
        assert sorted(np.concatenate([*full, order.remainder(pad=False)])) == list(range(rows))
        if rows % size:
            assert len(order.remainder(pad=True)) == size
            assert set(order.remainder(pad=False)) <= set(order.remainder(pad=True))


def test_a_sorted_table_is_mixed(samples: tarn.Table) -> None:
    reader = samples.reader(batch_size=256, at="run")
    first = list(reader)
    for batch in first:
        assert np.bincount(batch["label"]).max() < len(batch) / 2
        assert batch["text"].to_pylist() == [f"row {i}" for i in batch["id"].to_pylist()]
    assert (reader.epoch, reader.step) == (1, 0)
    assert ids(reader)[0] != ids(first)[0]
    assert ids(samples.reader(batch_size=256, at="run", seed=1))[0] != ids(first)[0]


def test_resume_on_other_ranks(samples: tarn.Table) -> None:
    reader = samples.reader(batch_size=512, at="run", last="pad")
    reader.set_epoch(3)
    batches = iter(reader)
    done = ids(itertools.islice(batches, 100))
    state = json.loads(json.dumps(reader.state_dict()))
    assert (state["epoch"], state["step"]) == (3, len(done))
    assert global_batches(samples, 4, state, batch_size=512, last="pad") == ids(batches)

    for change in [{"seed": 1}, {"batch_size": 256}, {"where": "label > 0"}, {"at": None}]:
        with pytest.raises(tarn.Error, match="the checkpoint has"):
            samples.reader(**{"batch_size": 512, "at": "run", **change}).load_state_dict(state)


def test_checkpoints_identify_the_rows(lake: tarn.Lake) -> None:
    states = []
    for name, fold in [("folds", 0), ("folds", 1), ("other_folds", 0)]:
        lake.append(name, {"id": range(100)}, create=True, key="once")
        reader = lake.table(name).reader(where="id % 2 = ?", parameters=[fold], seed=np.int64(1), at=np.int64(2))
        for state in states:
            with pytest.raises(tarn.Error, match="the checkpoint has"):
                reader.load_state_dict(state)
        states.append(json.loads(json.dumps(reader.state_dict())))


def test_the_last_batch_ends_an_epoch(samples: tarn.Table) -> None:
    reader = samples.reader(where="id < 1000", batch_size=100, at="run")
    assert ids(itertools.islice(reader, len(reader))) != ids(itertools.islice(reader, len(reader)))


def test_a_forked_process_gets_an_error(samples: tarn.Table, node: Node) -> None:
    def connect() -> None:
        with pytest.raises(tarn.Error, match="forked process"):
            tarn.connect(node.address)

    child = multiprocessing.get_context("fork").Process(target=connect)
    child.start()
    child.join()
    assert child.exitcode == 0


def test_vector_columns_from_python_and_files(lake: tarn.Lake, tmp_path: Path) -> None:
    matrix = np.arange(12, dtype=np.float32).reshape(3, 4)
    lake.append("from_matrix", {"v": matrix}, create=True)
    lake.append("from_pandas", pd.DataFrame({"v": list(matrix)}), create=True)
    lake.append("from_query", lake.sql("FROM from_matrix").arrow(), create=True)
    pq.write_table(lake.table("from_matrix").take([0, 1, 2]), tmp_path / "v.parquet")
    lake.load("from_file", tmp_path / "v.parquet", create=True)
    for name in ("from_matrix", "from_pandas", "from_query", "from_file"):
        query = f"SELECT v FROM {name} ORDER BY approx_distance(v, ?) LIMIT ?::INTEGER"
        assert lake.sql(query, [matrix[1], 1]).fetchall() == [([4, 5, 6, 7],)], name


def test_null_vectors(lake: tarn.Lake) -> None:
    lake.append("late", {"id": [0, 1, 2]}, create=True)
    lake.sql("ALTER TABLE late ADD v FLOAT[2]")
    lake.append("late", {"id": [3, 4], "v": [[1.0, 2.0], None]})
    table = lake.table("late")
    assert table.take([0])["v"].to_pylist() == [None]
    assert table.take([4, 3, 1])["v"].to_pylist() == [None, [1, 2], None]


def test_a_materialized_view_follows_a_name(lake: tarn.Lake, joins: None) -> None:
    lake.append("releases", {"id": [1]}, create=True)
    table = lake.table("releases")
    table.name_version("prod")
    lake.append("releases", {"id": [2]})
    lake.sql("CREATE MATERIALIZED VIEW released AS SELECT count(*) AS n FROM releases AS OF VERSION 'prod'")
    table.drop_version_name("prod")
    table.name_version("prod")
    lake.sql("REFRESH MATERIALIZED VIEW released")
    assert lake.sql("FROM released").fetchall() == [(2,)]


def test_filters_and_table_order(samples: tarn.Table) -> None:
    reader = samples.reader(["id"], "text LIKE ? AND id > 100", None, 999, parameters=["%1%"], at="run")
    wanted = [i for i in LIVE if "1" in str(i) and i > 100]
    assert sum(ids(reader), []) == wanted
    assert reader.take([5, 0])["id"].to_pylist() == [wanted[5], wanted[0]]
    assert list(samples.reader(where="id < 0")) == []


def test_take(samples: tarn.Table) -> None:
    numbers = [len(LIVE) - 1, 0, 0, *random.Random(2).sample(range(len(LIVE)), 500)]
    assert samples.take(numbers, ["id"], at="run")["id"].to_pylist() == [LIVE[i] for i in numbers]
    assert samples.take([]).schema.names == ["id", "label", "text"]
    for bad in ([-1], [len(LIVE)], [1.5], [[1]]):
        with pytest.raises(tarn.ProgrammingError):
            samples.take(bad, at="run")


def test_images(lake: tarn.Lake) -> None:
    images = [random.Random(i).randbytes(100_000 + i) for i in range(200)]
    lake.append("images", {"id": range(200), "jpeg": images}, create=True)
    assert lake.table("images").take([199, 3], ["jpeg"])["jpeg"].to_pylist() == [images[199], images[3]]
    read = pa.Table.from_batches(lake.table("images").reader(batch_size=16)).sort_by("id")
    assert read["jpeg"].to_pylist() == images


def test_a_broken_connection_and_a_copy(samples: tarn.Table, proxy: Proxy) -> None:
    wanted = ids(samples.reader(at="run"))
    with tarn.connect(proxy.address) as lake:
        reader = lake.table("samples").reader(at="run")
        assert ids(pickle.loads(pickle.dumps(reader))) == wanted
        cuts = itertools.count()
        proxy.cut = lambda size: size > 1 << 20 and next(cuts) < 3
        assert ids(reader) == wanted
        assert next(cuts) > 0


@pytest.mark.parametrize("options, message", [
    ({"batch_size": 0}, "batch_size must be"),
    ({"seed": -1}, "seed must be"),
    ({"world_size": 3, "at": "run"}, "not a multiple"),
    ({"world_size": 2, "rank": 2, "at": "run"}, "rank must be an integer from 0 to 1"),
    ({"world_size": 2}, "at= is required"),
    ({"world_size": 8, "at": "run", "where": "id < 2"}, "too few for 8 ranks"),
    ({"last": "fill"}, "last must be"),
    ({"at": "nun"}, 'no version named "nun"'),
    ({"where": "now() > DATE '2020-01-01'"}, "current time"),
    ({"where": "current_date > DATE '2020-01-01'"}, "current time"),
    ({"columns": "id"}, "list of names"),
    ({"where": "random() < 0.5"}, "function random"),
    ({"where": "true) ORDER BY (id"}, "ORDER BY"),
    ({"columns": ["lable"]}, "lable"),
])
def test_refusals(samples: tarn.Table, options: dict[str, Any], message: str) -> None:
    with pytest.raises(tarn.Error, match=message):
        samples.reader(**options)


def test_views_are_refused(lake: tarn.Lake, samples: tarn.Table, joins: None) -> None:
    lake.sql("CREATE VIEW as_caller AS FROM samples")
    lake.sql("CREATE VIEW as_owner WITH (security_invoker = false) AS FROM samples")
    lake.sql("CREATE MATERIALIZED VIEW additive AS SELECT label, count(*) AS n FROM samples GROUP BY label")
    for name in ("as_caller", "as_owner", "additive"):
        with pytest.raises(tarn.NotSupportedError, match="requires a table"):
            lake.table(name).reader()


def test_named_versions(lake: tarn.Lake, joins: None) -> None:
    lake.append("runs", {"id": [1]}, create=True)
    table = lake.table("runs")
    named = table.name_version("first", keep=dt.timedelta(days=2))
    assert named.until is not None and table.named_versions() == {"first": named}
    assert table.name_version("first", exist_ok=True) == named
    lake.append("runs", {"id": [2]})
    with pytest.raises(tarn.Error, match="already has the name"):
        table.name_version("first")
    with pytest.raises(tarn.Error, match='named version "first"'):
        lake.sql("DROP TABLE runs")

    assert table.scan(at="first").fetchall() == [(1,)]
    assert lake.sql("SELECT id, row_number() OVER () FROM runs AS OF VERSION 'first'").fetchall() == [(1, 1)]
    assert table.clone("first_run", at="first").rows == 1
    assert table.rollback("first").rows == 1
    table.drop_version_name("first")
    lake.sql("DROP TABLE runs")
