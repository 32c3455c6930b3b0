"""Lazy tables give Polars and DuckDB the rows of the collected table."""

from __future__ import annotations

import datetime as dt
import math
import random
from collections.abc import Iterator
from decimal import Decimal
from typing import Any

import duckdb
import pytest
import tarn
from tarnkit import Lake

pl = pytest.importorskip("polars")

NOON = dt.datetime(2024, 3, 31, 12, tzinfo=dt.timezone.utc)
VALUES: dict[str, tuple[str, list[Any]]] = {
    "i": ("INTEGER", [-(2**31), -1, 0, 7, 2**31 - 1]),
    "u": ("UBIGINT", [0, 7, 2**53 + 1, 2**64 - 1]),
    "f": ("FLOAT", [-math.inf, -0.0, 0.0, 0.10000000149011612, math.inf, math.nan]),
    "g": ("DOUBLE", [-0.0, 0.0, 0.1, 1e300, math.nan]),
    "d": ("DECIMAL(10,2)", [Decimal("-0.01"), Decimal("0.10"), Decimal("1.50"), Decimal("7.00")]),
    "the s": ("VARCHAR", ["", "a", "A", "a.c", "abc", "a%", "é", "it's"]),
    "b": ("BOOLEAN", [False, True]),
    "day": ("DATE", [dt.date(1969, 12, 31), dt.date(2024, 3, 31)]),
    "clock": ("TIMESTAMP", [dt.datetime(2024, 3, 31, 2, 30), dt.datetime(2024, 3, 31, 12, 0, 0, 1)]),
    "moment": ("TIMESTAMPTZ", [NOON, NOON + dt.timedelta(microseconds=1), NOON - dt.timedelta(hours=11)]),
}
NUMBERS = [-1, 0, 0.1, 1.5, 7, Decimal("1.505"), 2**53, math.nan]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lake]:
    draw = random.Random(1)
    with Lake(tmp_path_factory.mktemp("lazy")) as lake:
        columns = ", ".join(f'"{name}" {kind}' for name, (kind, _) in VALUES.items())
        lake.client.sql(f"CREATE TABLE t (id BIGINT, {columns})")
        for first in range(0, 300, 100):
            rows = {name: draw.choices([*values, None], k=100) for name, (_, values) in VALUES.items()}
            lake.client.append("t", {"id": list(range(first, first + 100))} | rows)
        lake.script("CREATE USER ana; GRANT SELECT ON t TO ana; CREATE POLICY own ON t TO ana USING (id > 120)")
        yield lake


@pytest.fixture(params=["admin", "ana"])
def table(cluster: Lake, request: pytest.FixtureRequest) -> Iterator[tarn.Table]:
    token = cluster.token(request.node.name.replace("[", "-").strip("]"), role=request.param)
    with tarn.connect(cluster.addresses[0], token=token, ca=str(cluster.ca)) as lake:
        lake.sql("SET TimeZone = 'Europe/Berlin'")
        yield lake.table("t")


def constant(draw: random.Random, name: str) -> Any:
    is_number = name in "iufgd"
    return draw.choice(NUMBERS if is_number and draw.random() < 0.3 else VALUES[name][1])


def random_filter(draw: random.Random, depth: int = 0) -> Any:
    if depth < 2 and draw.random() < 0.5:
        a, b = random_filter(draw, depth + 1), random_filter(draw, depth + 1)
        return draw.choice([a & b, a | b, ~a])
    name = draw.choice(list(VALUES))
    column, value, other = pl.col(name), constant(draw, name), constant(draw, name)
    if name == "moment":
        value, other = (pl.lit(v).dt.convert_time_zone("Europe/Berlin") for v in (value, other))
    tests = [
        column == value, column != value, column < value, column <= value, column > value, column >= value,
        column.is_null(), column.is_not_null(), column.eq_missing(value),
        column.is_between(pl.lit(value), pl.lit(other), draw.choice(["both", "left", "right", "none"])),
        column.is_in(draw.sample([*VALUES[name][1], None], 2)),
    ]
    if name == "the s":
        tests += [column.str.contains(value), column.str.starts_with(value), column.str.ends_with(value)]
    return draw.choice([column, ~column] if name == "b" and draw.random() < 0.5 else tests)


def test_filters_of_polars(table: tarn.Table, short: bool) -> None:
    draw = random.Random(2)
    lazy, whole = table.lazy(), table.scan().pl().lazy()
    compared = 0
    for _ in range(100 if short else 1000):
        try:
            condition = random_filter(draw)
            want = whole.filter(condition).select("id").collect()
        except (pl.exceptions.PolarsError, TypeError, OverflowError):
            continue
        assert sorted(lazy.filter(condition).select("id").collect()["id"]) == sorted(want["id"]), condition
        compared += 1
    assert compared > 50


def test_filters_of_duckdb(table: tarn.Table, short: bool) -> None:
    draw = random.Random(3)
    database = duckdb.connect()
    database.register("lazy", table.lazy())
    database.from_arrow(table.scan().pl().to_arrow()).create("whole")
    for _ in range(50 if short else 500):
        names = draw.choices(list(VALUES), k=2)
        tests = [f'"{name}" {draw.choice(["=", "<>", "<", ">=", "IS DISTINCT FROM"])} ?' for name in names]
        query = f"SELECT id FROM {{}} WHERE {draw.choice([' AND ', ' OR ']).join(tests)} ORDER BY id"
        values = [constant(draw, name) for name in names]
        want = database.execute(query.format("whole"), values).fetchall()
        assert database.execute(query.format("lazy"), values).fetchall() == want, (query, values)


def test_the_node_filters(table: tarn.Table, monkeypatch: pytest.MonkeyPatch) -> None:
    received = []
    read_part = tarn.Lake.read_part

    def record(lake: tarn.Lake, part: str) -> tarn.Result:
        received.append(read_part(lake, part))
        return received[-1]

    monkeypatch.setattr(tarn.Lake, "read_part", record)
    condition = pl.col("i").is_in([0, 7]) & (pl.col("d") > 1) & pl.col("the s").str.contains("a")
    rows = table.lazy().filter(condition).select("id").collect()
    assert 0 < len(rows) == sum(len(result.arrow()) for result in received)
    assert set(received[0].schema.names) == {"id", "i", "d", "the s"}


def test_a_frame_keeps_its_version(lake: tarn.Lake) -> None:
    lake.append("lazy_versions", {"id": [1, 2, 3]}, create=True)
    lazy = lake.table("lazy_versions").lazy()
    lake.sql("DELETE FROM lazy_versions WHERE id = 1")
    assert lazy.select(pl.len()).collect().item() == 3
    assert lazy.head(2).filter(pl.col("id") > 1).collect()["id"].to_list() == [2]
