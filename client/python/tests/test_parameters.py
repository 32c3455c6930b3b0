"""Parameters are typed values, and the session has a time zone."""

import datetime as dt
import uuid
from decimal import Decimal
from zoneinfo import ZoneInfo

import numpy as np
import pandas as pd
import pytest
import tarn
import tarn.dbapi
from tarnkit import Node


@pytest.mark.parametrize(
    ("kind", "value"),
    [
        ("BOOLEAN", True), ("BIGINT", 2**63 - 1), ("UBIGINT", 2**64 - 1), ("DOUBLE", 0.1), ("DECIMAL(38,10)", Decimal("-1234567890123456789.0123456789")),
        ("VARCHAR", "it's ? $1 -- \\"), ("BLOB", b"\x00\xff\x10"), ("DATE", dt.date(1, 1, 1)), ("TIME", dt.time(23, 59, 59, 999999)),
        ("TIMESTAMP", dt.datetime(9999, 12, 31, 1, 2, 3, 4)), ("TIMESTAMP_NS", pd.Timestamp(1)), ("UUID", uuid.UUID(int=2**127 + 1)),
        ("TIMESTAMPTZ", dt.datetime(2024, 1, 1, tzinfo=ZoneInfo("Asia/Tokyo"))), ("INTEGER[]", [1, None, 3]), ("STRUCT(a INTEGER, b VARCHAR)", {"a": 1, "b": "x"}),
        ("SMALLINT", np.int16(7)),
    ],
)  # fmt: skip
def test_round_trip(lake: tarn.Lake, kind: str, value: object) -> None:
    lake.sql(f"CREATE OR REPLACE TABLE parameters (v {kind})")
    lake.sql("INSERT INTO parameters VALUES (?), (?)", [value, None])
    assert lake.sql("SELECT v FROM parameters WHERE v = ?", [value]).fetchall() == [(value,)]
    assert lake.sql("SELECT ?", [value]).fetchall() == [(value,)]
    assert lake.sql("DELETE FROM parameters WHERE v = $1", [value]).fetchall() == [(1,)]


def test_values_never_become_text(lake: tarn.Lake) -> None:
    lake.sql("CREATE TABLE kept AS SELECT 1 AS a")
    assert lake.sql("/* /* */ DELETE FROM kept -- */ SELECT $q$ ? $q$, ?", ["$q$"]).fetchall() == [(" ? ", "$q$")]
    assert lake.sql("SELECT a FROM kept").fetchall() == [(1,)]
    noon = dt.datetime(2024, 1, 1, 12, tzinfo=dt.timezone.utc)
    assert lake.sql("SELECT ? AT TIME ZONE 'Asia/Tokyo'", [noon]).fetchall() == [(dt.datetime(2024, 1, 1, 21),)]


def test_decimals_and_floats(lake: tarn.Lake) -> None:
    assert lake.sql("SELECT 19.99").df().iloc[0, 0] == 19.99
    lake.sql("CREATE TABLE priced (d DECIMAL(10,2))")
    lake.sql("INSERT INTO priced VALUES (?)", [19.99])
    lake.append("priced", [{"d": 19.99}])
    assert lake.sql("SELECT d FROM priced").fetchall() == [(Decimal("19.99"),)] * 2


def test_time_zone(node: Node) -> None:
    with tarn.connect(node.address) as lake:
        lake.sql("CREATE TABLE zoned AS SELECT TIMESTAMPTZ '2023-12-31 23:30:00Z' AS b")
        assert lake.sql("SELECT year(b) FROM zoned").fetchall() == [(2023,)]
        lake.sql("SET TimeZone = 'Europe/Berlin'")
        with pytest.raises(tarn.Error, match="Mars"):
            lake.sql("SET TimeZone = 'Mars/Olympus'")
        with lake.transaction() as tx:
            assert tx.sql("SELECT year(b), round(year(b)) FROM zoned").fetchall() == [(2024, 2024)]


def test_executemany_keeps_each_value(node: Node) -> None:
    with tarn.dbapi.connect(node.address, autocommit=False) as connection:
        cursor = connection.cursor()
        cursor.execute("CREATE TABLE many (id BIGINT, s VARCHAR)")
        cursor.executemany("INSERT INTO many VALUES (?, ?)", iter([(1, 1), (2, 2.5), (3, "x")]))
        assert cursor.executemany("UPDATE many SET id = ? WHERE id = ?", [(4, 3), (5, 4)]).rowcount == 2
        assert cursor.execute("SELECT * FROM many ORDER BY id").fetchall() == [(1, "1"), (2, "2.5"), (5, "x")]


def test_untyped_lists(lake: tarn.Lake, joins: None) -> None:
    lake.sql("CREATE TABLE listed AS SELECT 1 AS id")
    assert lake.sql("SELECT id IN $1, id = ANY($1), id = ANY($2), $1 FROM listed", [[], [None]]).fetchall() == [(False, False, None, [])]


def test_result_cache_setting(lake):
    lake.sql("SET result_cache = off")
    assert lake.sql("SHOW result_cache").arrow().to_pylist() == [{"result_cache": "off"}]
    lake.sql("RESET result_cache")
    assert lake.sql("SHOW result_cache").arrow().to_pylist() == [{"result_cache": "on"}]
