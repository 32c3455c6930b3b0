"""Rows are added once, and all or none of them."""

import datetime as dt
import subprocess
import sys
import uuid
from collections.abc import Callable

import pandas as pd
import pytest
import tarn
from conftest import Proxy
from tarnkit import Node

LARGE = {"n": range(1_000_000)}


@pytest.mark.parametrize("rows", [{"n": [1, 2]}, LARGE], ids=["small", "large"])
def test_lost_receipt(lake: tarn.Lake, proxy: Proxy, rows: dict[str, object]) -> None:
    """The node has committed the rows, but the connection breaks before its receipt arrives."""
    lake.sql("DROP TABLE IF EXISTS once")
    with tarn.connect(proxy.address) as other:
        other.append("once", {"n": [0]}, create=True)
        proxy.lose = b'"version":'
        receipt = other.append("once", rows)
    assert proxy.lost == 1 and receipt.duplicate
    assert lake.table("once").rows == 1 + len(rows["n"])  # type: ignore[arg-type]


def test_lost_statement(lake: tarn.Lake, proxy: Proxy) -> None:
    lake.sql("CREATE TABLE inserted (n BIGINT)")
    with tarn.connect(proxy.address) as other:
        proxy.lose = b"count"
        assert other.sql("INSERT INTO inserted VALUES (1), (2)").fetchall() == [(2,)]
    assert proxy.lost == 1 and lake.table("inserted").rows == 2


def test_lost_rows(lake: tarn.Lake, proxy: Proxy) -> None:
    """A query whose rows get lost is run again."""
    lake.append("read", {"word": ["tarn"]}, create=True)
    with tarn.connect(proxy.address) as other:
        proxy.lose = b"tarn\0"
        assert other.sql("SELECT * FROM read").fetchall() == [("tarn",)]
    assert proxy.lost == 1


def test_key(lake: tarn.Lake) -> None:
    first = lake.append("keyed", LARGE, create=True, key="2024-05-06")
    again = lake.append("keyed", LARGE, key="2024-05-06")
    assert not first.duplicate and again.duplicate and again.version == first.version
    with pytest.raises(tarn.DataError, match="different rows"):
        lake.append("keyed", {"n": [1]}, key="2024-05-06")
    assert lake.table("keyed").rows == 1_000_000


def test_key_after_rollback(lake: tarn.Lake) -> None:
    before = lake.append("undone", {"n": [1]}, create=True)
    lake.append("undone", {"n": [2]}, key="k")
    lake.sql(f"RESTORE TABLE undone TO VERSION AS OF {before.version}")
    with pytest.raises(tarn.DataError, match="rolled back"):
        lake.append("undone", {"n": [2]}, key="k")


def test_interrupted_load_adds_nothing(lake: tarn.Lake, monkeypatch: pytest.MonkeyPatch) -> None:
    lake.append("partly", {"n": [0]}, create=True)
    write = tarn.append._Stream.write
    batches = []

    def fail(self: tarn.append._Stream, batch: object, metadata: object = None) -> None:
        if metadata is None:
            batches.append(batch)
            if len(batches) == 3:
                raise KeyboardInterrupt
        write(self, batch, metadata)  # type: ignore[arg-type]

    monkeypatch.setattr(tarn.append._Stream, "write", fail)
    with pytest.raises(KeyboardInterrupt):
        lake.append("partly", LARGE)
    monkeypatch.undo()
    lake.append("partly", {"n": [1]})
    assert lake.table("partly").rows == 2


def test_changed_table(lake: tarn.Lake) -> None:
    """The client knows the columns of a table, which others may change."""
    lake.append("changing", {"n": [1]}, create=True)
    lake.sql("DROP TABLE changing")
    lake.sql("CREATE TABLE changing (n INTEGER)")
    lake.append("changing", {"n": [2]})
    with pytest.raises(tarn.IntegrityError, match='no column "m"'):
        lake.append("changing", {"m": [2]})
    assert lake.sql("SELECT n FROM changing").fetchall() == [(2,)]


@pytest.mark.parametrize(
    "rows",
    [
        pd.DataFrame({"a": [7, 8]}).to_dict(),
        {"a": "text"},
        {"a": {7, 8}},
        {"a": pd.Series([7, 8]), "b": pd.Series([1, 2], index=[1, 0])},
        {"a": [dt.date(2024, 1, 1), dt.datetime(2024, 1, 1, 12)]},
        {"a": [dt.datetime(2024, 1, 1), dt.datetime(2024, 1, 1, tzinfo=dt.timezone(dt.timedelta(hours=2)))]},
        {"a": [dt.time(1, tzinfo=dt.timezone.utc)]},
        {"a": ["a", b"b"]},
        {"a": [1.5, True]},
        pd.DataFrame({"a": [dt.date(2024, 1, 1), dt.datetime(2024, 1, 1, 12)]}),
    ],
)
def test_values_that_would_change_are_refused(lake: tarn.Lake, rows: object) -> None:
    with pytest.raises(tarn.Error):
        lake.append("never_created", rows, create=True)
    assert "never_created" not in [table.name for table in lake.tables()]


def dict_of(values: list[object]) -> object:
    return {"a": values}


def pandas_objects(values: list[object]) -> object:
    return pd.DataFrame({"a": pd.Series(values, dtype=object)})


def polars_objects(values: list[object]) -> object:
    import polars

    return polars.DataFrame({"a": polars.Series(values, dtype=polars.Object)})


@pytest.mark.long
def test_unknown_polars_objects_are_refused(lake: tarn.Lake) -> None:
    test_values_that_would_change_are_refused(lake, polars_objects([object()]))


@pytest.mark.parametrize(
    "values",
    [[pd.Timestamp(1), pd.NaT], [uuid.UUID(int=7), None], [2**64 - 1, None], [[pd.Timestamp(1, tz="UTC")], None], [{"x": 2**60 + 1}, None], ["a", None]],
)
@pytest.mark.parametrize("frame", [dict_of, pandas_objects, pytest.param(polars_objects, marks=pytest.mark.long)])
def test_objects_keep_their_values(lake: tarn.Lake, values: list[object], frame: Callable[..., object]) -> None:
    lake.sql("DROP TABLE IF EXISTS boxed")
    lake.append("boxed", frame(values), create=True)
    assert lake.sql("SELECT a FROM boxed").fetchall() == [(values[0],), (None,)]


def test_first_append_from_threads(node: Node) -> None:
    program = f"""
import concurrent.futures, tarn
lake = tarn.connect("{node.address}")
lake.sql("CREATE TABLE from_threads (a BIGINT)")
with concurrent.futures.ThreadPoolExecutor(8) as pool:
    list(pool.map(lambda i: lake.append("from_threads", [{{"a": i}}]), range(16)))
assert lake.sql("SELECT count(*) FROM from_threads").fetchall() == [(16,)]
"""
    subprocess.run([sys.executable, "-c", program], check=True)


@pytest.mark.parametrize("mode", ["append", "replace"])
def test_rows_from_the_mount(lake: tarn.Lake, mode: str) -> None:
    table = f"visits_{mode}"
    lake.sql(f"CREATE TABLE {table} (id BIGINT, country VARCHAR) PARTITION BY (country)").fetchall()
    rows = pd.DataFrame({"id": [1, 2], "country": ["SE", None], "country_part": pd.Categorical(["_SE", "NULL"])})
    lake.append(table, rows, mode=mode)
    assert lake.sql(f"SELECT * FROM {table} ORDER BY id").fetchall() == [(1, "SE"), (2, None)]
    with pytest.raises(tarn.Error, match='no column "country_part"'):
        lake.append(table, rows.assign(country_part="north"), mode=mode)
