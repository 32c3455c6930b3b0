"""Engines read views as files of a mount."""

from __future__ import annotations

import os
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import duckdb
import pyarrow.parquet
import pytest

from tarnkit import Lake

pandas = pytest.importorskip("pandas")
polars = pytest.importorskip("polars")

READERS = {
    "duckdb": lambda path: duckdb.sql(f"FROM '{path}'").fetchall(),
    "pandas": lambda path: list(pandas.read_parquet(path).itertuples(index=False, name=None)),
    "polars": lambda path: polars.read_parquet(path).rows(),
    "pyarrow": lambda path: [tuple(row.values()) for row in pyarrow.parquet.read_table(path).to_pylist()],
}


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lake]:
    """A lake that is mounted by a user who may read only the view."""
    with Lake(tmp_path_factory.mktemp("views"), merge=True, sqld=os.environ["TARN_SQLD_BIN"]) as lake:
        lake.create("sales", "id int64, secret string")
        lake.script("""CREATE VIEW ids WITH (security_invoker = false) AS SELECT id, 'no. ' || id AS label FROM sales;
            CREATE VIEW hidden WITH (security_invoker = false) AS FROM sales;
            CREATE USER ana; GRANT SELECT ON ids TO ana""")
        token = lake.token("pc", role="ana")
        lake.mount(lake.directory / "mnt", ".views", ["--addr", lake.addresses[0], "--token", token, "--ca", lake.ca])
        yield lake


def view(lake: Lake, name: str) -> Path:
    return lake.directory / "mnt" / ".views" / f"{name}.parquet"


def append(lake: Lake) -> int:
    """Appends the next id, and returns the number of rows."""
    [(count,)] = lake.client.sql("SELECT count(*) FROM sales").fetchall()
    lake.client.append("sales", {"id": [count]})
    return count + 1


def first_rows(count: int) -> list[tuple]:
    return [(i, f"no. {i}") for i in range(count)]


def test_only_the_granted_view_exists(shop: Lake) -> None:
    assert [view(shop, name).exists() for name in ["ids", "hidden", "sales"]] == [True, False, False]


@pytest.mark.parametrize("reader", READERS)
def test_a_read_sees_the_write_before_it(shop: Lake, reader: str) -> None:
    READERS[reader](view(shop, "ids"))
    for _ in range(20):
        count = append(shop)
        assert sorted(READERS[reader](view(shop, "ids"))) == first_rows(count)


@pytest.mark.parametrize("reader", READERS)
def test_a_read_beside_writes_has_one_state(shop: Lake, reader: str) -> None:
    done = threading.Event()

    def write() -> None:
        while not done.is_set():
            append(shop)

    with ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            for _ in range(50):
                rows = sorted(READERS[reader](view(shop, "ids")))
                assert rows == first_rows(len(rows))
        finally:
            done.set()
        writer.result()
