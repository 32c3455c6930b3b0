"""Filters return the rows of tarn query, and engines read only the files that have such rows."""

from __future__ import annotations

from datetime import date, datetime, timedelta, timezone
from decimal import Decimal

import pyarrow as pa
import pytest

import cells
import samples
from adapter import Engine, qualified
from tarnkit import Lake, unique, until

EPOCH = datetime(1970, 1, 1)

# For each column its type, and its value in row n. The values grow with n, and pass zero or the highest bit.
COLUMNS = {
    "i32": ("int32", lambda n: n * 1000),
    "i64": ("int64", lambda n: n * 10**12),
    "u32": ("uint32", lambda n: 2**31 + n),
    "u64": ("uint64", lambda n: Decimal(2**63 + n)),
    "f64": ("float64", lambda n: n / 4),
    "price": ("decimal(9,2)", lambda n: n * Decimal("1.25")),
    "name": ("string", lambda n: f"é{n + 50}" + "語" * 40),
    "d": ("date", lambda n: EPOCH.date() + timedelta(days=n)),
    "t": ("timestamp[s]", lambda n: EPOCH + timedelta(minutes=30 * n)),
    "utc": ("timestamp[us, UTC]", lambda n: EPOCH.replace(tzinfo=timezone.utc) + timedelta(days=20 * n)),
}

# For each transform its expression, its column, and a row that is the first of its partition.
TRANSFORMS = {
    "identity": ("i32", "i32", 0), "year": ("year(utc)", "utc", 19), "month": ("month(utc)", "utc", 2), "day": ("day(d)", "d", 3), "hour": ("hour(t)", "t", 2),
    "truncate_integer": ("truncate(3000, i32)", "i32", 0), "truncate_text": ("truncate(2, name)", "name", 0),
    "truncate_decimal": ("truncate(5, price)", "price", 0),
}


def ascending(lake: Lake, table: str, loads: list[range], *flags: str) -> str:
    """Creates a table of COLUMNS unless the lake has it. The column "sparse" is null unless n is 0 to 4."""
    if table in lake.samples:
        return table

    lake.samples.add(table)
    lake.create(table, ", ".join(["id int64 not null", *(f"{name} {kind}" for name, (kind, _) in COLUMNS.items()), "sparse int32"]), *flags)
    schema = samples.schema_of(lake, table)
    for load in loads:
        columns = {name: [value(n) for n in load] for name, (_, value) in COLUMNS.items()}
        lake.load(table, pa.table({"id": load, **columns, "sparse": [n if 0 <= n < 5 else None for n in load]}).cast(schema))
    return table


def bounded(lake: Lake) -> str:
    """Returns a table of four files without partitions."""
    return ascending(lake, "bounded", [range(first, first + 5) for first in (-10, -5, 0, 5)])


def between(column: str, low: int, high: int) -> cells.Where:
    value = COLUMNS[column][1]
    return [(column, ">=", value(low)), (column, "<=", value(high))]


def compare_ids(engine: Engine, lake: Lake, table: str, where: cells.Where) -> None:
    print(where)
    want = cells.rows_of(lake.select(table, where=cells.condition(where), columns="id"))
    assert want, "the filter of the test selects nothing"
    cells.assert_same(engine.rows(qualified(table), where=where, columns=["id"]), want)


def files_read(engine: Engine, lake: Lake, table: str, where: cells.Where) -> int:
    """Compares the rows, and counts the data files in the access log."""
    user = unique("counted")
    engine.connect(lake.gateway.url, lake.token(user))
    compare_ids(engine, lake, table, where)

    # A line of the log follows its response, so that one more request lets the last lines arrive.
    until(lambda: lake.gateway.accepts(lake.reader) and lake.gateway.data_files(user), "a data file in the access log")
    return len(lake.gateway.data_files(user))


def test_no_pruning(engine: Engine, lake: Lake) -> None:
    assert files_read(engine, lake, bounded(lake), []) == 4


@pytest.mark.parametrize("column", [pytest.param("i64", marks=pytest.mark.short), *(name for name in COLUMNS if name != "i64")])
def test_bounds_pruning(engine: Engine, lake: Lake, column: str) -> None:
    """The filter selects the last row of the second file and the first row of the third."""
    assert files_read(engine, lake, bounded(lake), between(column, -1, 0)) == 2


def test_null_pruning(engine: Engine, lake: Lake) -> None:
    assert files_read(engine, lake, bounded(lake), [("sparse", "IS NOT NULL", None)]) == 1
    assert files_read(engine, lake, bounded(lake), [("sparse", "IS NULL", None)]) == 3


@pytest.mark.parametrize("transform", [pytest.param("month", marks=pytest.mark.short), *(name for name in TRANSFORMS if name != "month")])
def test_partition_pruning(engine: Engine, lake: Lake, transform: str) -> None:
    """The filter selects the last row of one partition and the first row of the next."""
    expression, column, first = TRANSFORMS[transform]
    table = ascending(lake, f"pruned_by_{transform}", [range(-20, 20)], "--partition-by", expression)
    assert files_read(engine, lake, table, between(column, first - 1, first)) == 2


# Each of these would lose rows if a bound or a partition value were wrong.
FILTERS = {
    "numbers": [("i8", "=", -128), ("i64", "=", 2**63 - 1), ("u8", "=", 255), ("u32", "=", 2**32 - 1), ("u64", "=", Decimal(2**64 - 1)),
                ("f64", "=", 0.0), ("f64", "<", -1.5), ("f32", "<", -1.5), ("f16", "=", 65504.0), ("none_i64", "IS NULL", None)],
    "decimals": [("d9", "=", Decimal("-9999999.99")), ("d19", "=", Decimal(10**19 - 1)), ("hundreds", "=", Decimal(9999900))],
    "texts": [("s", "=", ""), ("s", "=", "\U0010ffff" * 40), ("s", ">", "z" * 299), ("long_s", ">=", "ä" * 100), ("s", "IS NULL", None)],
    "instants": [("d", "=", date(1900, 1, 1)), ("s", "=", datetime(1900, 1, 1)), ("ms", ">", datetime(2261, 12, 31))],
    "added": [("i", "IS NULL", None), ("last", "IS NULL", None), ("i", "=", 0)],
    "added_again": [("c", "IS NULL", None), ("b", "=", "größe")],
    "renamed": [("a", "=", -1), ("b", "=", "größe")],
    "renamed_partition": [("country_code", "=", "SE")],
    "promoted": [("c_2", "=", -(2**31)), ("c_4", "=", 65535), ("c_7", "<", -1.5), ("c_9", "=", Decimal("9999999.99"))],
    "converted": [("c_0", "=", "-1"), ("c_0", ">", "3"), ("c_1", "=", datetime(1900, 1, 1)), ("c_6", "=", Decimal("9999999.990000"))],
    "deleted": [("id", ">=", 50)],
    "deleted_v3": [("id", ">=", 50)],
    "by_text": [("s", "=", ""), ("s", "=", "null"), ("s", "=", "größe"), ("s", "IS NULL", None)],
    "by_numbers": [("u32", "=", 2**32 - 1), ("i8", "<", 0)],
    "by_decimals": [("d", "=", Decimal("-0.01")), ("u64", "=", Decimal(2**64 - 1))],
    "by_timestamp": [("t", "=", datetime(1900, 1, 1))],
    "by_year": [("d", "=", date(1969, 12, 31)), ("t", "<", EPOCH), ("d", "IS NULL", None)],
    "by_month": [("d", "=", date(1969, 12, 31)), ("t", "=", EPOCH.replace(tzinfo=timezone.utc) - timedelta(microseconds=1))],
    "by_day": [("d", "=", date(1969, 12, 31)), ("t", "<", EPOCH.replace(tzinfo=timezone.utc))],
    "by_hour": [("t", "=", EPOCH - timedelta(microseconds=1))],
    "by_truncate": [("s", "=", "größe"), ("d", "=", Decimal("-0.01")), ("small_i", "=", 100)],
    "by_bucket": [("id", "=", n) for n in range(4)],
    "by_bucket_and_text": [("id", "=", 7), ("country", "=", "SE")],
}


@pytest.mark.parametrize("name", [f"{table}.{column}" for table, filters in FILTERS.items() for column in dict.fromkeys(c for c, _, _ in filters)])
def test_filters(engine: Engine, lake: Lake, name: str) -> None:
    table, column = name.split(".")
    for condition in FILTERS[table]:
        if condition[0] == column:
            compare_ids(engine, lake, samples.table(lake, table), [condition])
