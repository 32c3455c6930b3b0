"""Parameters are typed values, and the session has a time zone."""

import datetime as dt
import uuid
from decimal import Decimal
from zoneinfo import ZoneInfo

import numpy as np
import pandas as pd
import pyarrow as pa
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
        cursor.executemany("INSERT INTO many VALUES (?, ?)", iter([(1, 1), (2, Decimal("2.5")), (3, "x")]))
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


MIDNIGHT = dt.datetime(2026, 3, 1, tzinfo=dt.timezone(dt.timedelta(hours=1)))
NANOS = pd.Timestamp("2026-03-01 00:00:00.123456789+01:00")
DAY = dt.date(2026, 3, 1)
ID = uuid.UUID(int=2**127 + 1)


@pytest.mark.parametrize(
    ("kind", "value", "stored"),
    [
        ("JSON", b'{"a":1}', '{"a":1}'), ("JSON", {"a": [1, "x"]}, '{"a": [1, "x"]}'), ("JSON", [1, "x"], '[1, "x"]'), ("JSON", '{"a":1}', '{"a":1}'),
        ("VARCHAR", "é".encode(), "é"), ("UUID", ID.bytes, ID), ("DATE", MIDNIGHT, DAY), ("DATE", NANOS, DAY), ("TIME", MIDNIGHT, dt.time()),
        ("TIMESTAMP", MIDNIGHT, dt.datetime(2026, 3, 1)), ("TIMESTAMP", NANOS, dt.datetime(2026, 3, 1, 0, 0, 0, 123456)),
        ("TIMESTAMP_NS", NANOS, NANOS.tz_localize(None)), ("TIMESTAMPTZ", NANOS, MIDNIGHT.replace(microsecond=123456)),
        ("TIMESTAMPTZ", pd.Timestamp("2025-10-26 01:30:00.000000001Z").tz_convert("Europe/Berlin"), dt.datetime(2025, 10, 26, 1, 30, tzinfo=dt.timezone.utc)),
        ("INTEGER", 2.0, 2), ("FLOAT", 0.1, float(np.float32(0.1))), ("DECIMAL(38,20)", 19.99, Decimal("19.99")), ("DECIMAL(12,2)", np.float64(19.99), Decimal("19.99")),
        ("DATE[]", [MIDNIGHT, None], [DAY, None]), ("VARCHAR[]", ["é".encode()], ["é"]), ("FLOAT[]", [0.1], [float(np.float32(0.1))]),
        ("UUID[]", [str(ID)], [ID]), ("UUID[]", [None, ID], [None, ID]), ("STRUCT(a DATE, b VARCHAR)", {"B": b"x", "a": MIDNIGHT}, {"a": DAY, "b": "x"}),
        ("MAP(INTEGER, DATE)", {1: MIDNIGHT}, [(1, DAY)]), ("MAP(VARCHAR, INTEGER)", {}, []),
        ("MAP(VARCHAR, VARCHAR)", [("a", "b")], [("a", "b")]), ("MAP(VARCHAR, UUID)", {"a": None}, [("a", None)]),
        ("MAP(INTEGER, DATE)[]", [None, {1: MIDNIGHT}, {}, None], [None, [(1, DAY)], [], None]),
        ("STRUCT(m MAP(VARCHAR, INTEGER), n INTEGER)", {"m": {"a": 1}}, {"m": [("a", 1)], "n": None}),
        ("MAP(VARCHAR, MAP(VARCHAR, INTEGER))", {"a": {"b": 1}}, [("a", [("b", 1)])]),
        ("BLOB", memoryview(b"ab"), b"ab"), ("INTEGER", "1e2", 100), ("INTEGER", "12", 12), ("VARCHAR", "1.50", "1.50"),
        ("FLOAT", "0.1", float(np.float32(0.1))), ("DATE", "0001-02-03", dt.date(1, 2, 3)),
    ],
)  # fmt: skip
def test_values_take_the_types_of_columns(lake: tarn.Lake, joins: None, kind: str, value: object, stored: object) -> None:
    lake.sql(f"CREATE OR REPLACE TABLE adapted (v {kind})")
    lake.sql("INSERT INTO adapted VALUES (?)", [value])
    assert lake.sql("SELECT v FROM adapted").fetchall() == [(stored,)]
    assert lake.sql("SELECT v FROM adapted WHERE v = ?", [value]).fetchall() == [(stored,)]


@pytest.mark.parametrize(
    ("kind", "value"),
    [
        ("INTEGER", 1.5), ("INTEGER", True), ("INTEGER", Decimal("1.5")), ("INTEGER", float("nan")), ("INTEGER[]", [1, 1.5]), ("DOUBLE", True), ("BOOLEAN", 2),
        ("DECIMAL(4,2)", 100.0), ("VARCHAR", b"\xff"), ("VARCHAR", {"a": 1}), ("BLOB", "\\x41"), ("JSON", b"{"), ("JSON", {1: 2}),
        ("TIMESTAMP", "2026-03-01 00:00:00+01:00"), ("STRUCT(a INTEGER)", {"a": 1, "b": 2}),
        ("INTEGER", "1.5"), ("INTEGER", "15e-1"), ("INTEGER[]", ["1.5"]),
        ("DATE", "01-02-03"), ("TIMESTAMP", "1/2/3 04:05:06"),
        ("VARCHAR", float("nan")), ("VARCHAR", True), ("VARCHAR[]", [2.5]),
        ("MAP(VARCHAR, VARCHAR)", ["ab", "cd"]), ("MAP(VARCHAR, INTEGER)", [("a", 1), ("a", 2)]),
    ],
)  # fmt: skip
def test_misfits_fail(lake: tarn.Lake, kind: str, value: object) -> None:
    lake.sql(f"CREATE OR REPLACE TABLE misfits (v {kind})")
    with pytest.raises(tarn.Error, match=r"\$1.*cannot be stored|JSON"):
        lake.sql("INSERT INTO misfits VALUES (?)", [value])


def test_comparisons(lake: tarn.Lake) -> None:
    lake.sql("CREATE TABLE compared (id INTEGER, day DATE, valid_to TIMESTAMPTZ, r FLOAT, d DECIMAL(12,2), u UUID)")
    lake.sql("INSERT INTO compared VALUES (2, '2026-03-01', '9999-12-31', 0.1, 19.99, ?)", [ID])
    for where, value in [
        ("valid_to > ?", NANOS), ("id > ?", 1.5), ("id < ?", 1e300), ("id IN ?", [1.5, 2.0]), ("d > ?", 19.989), ("d IN ?", [19.99]), ("r IN ?", [0.1]),
        ("r < ?", 1e300), ("r > ?", pa.scalar(0.1)), ("day IN ?", [MIDNIGHT]), ("day IN ?", ["2026-03-01"]), ("day = ?::DATE", MIDNIGHT), ("u IN ?", [str(ID)]),
    ]:  # fmt: skip
        assert lake.table("compared").scan(["id"], where, [value]).fetchall() == [(2,)], where
    assert lake.table("compared").reader(where="day = ?", parameters=[MIDNIGHT]).rows == 1

    with pytest.raises(tarn.ProgrammingError, match=r"\$1 is used with columns of different types"):
        lake.sql("UPDATE compared SET day = $1, valid_to = $1", [MIDNIGHT])
    with pytest.raises(tarn.ProgrammingError, match="different types"):
        lake.sql("UPDATE compared SET id = $1 WHERE day > $1", [1.5])
    with pytest.raises(tarn.ProgrammingError, match="parameter"):
        lake.sql("UPDATE compared SET day = ?", [MIDNIGHT, MIDNIGHT])


def test_compared_numerals_are_exact(lake: tarn.Lake, joins: None) -> None:
    lake.sql("CREATE TABLE numerals (n INTEGER, price DECIMAL(12,2))")
    lake.sql("INSERT INTO numerals VALUES (2, 20.00)")
    for where, value, count in [
        ("price = ?", "19.995", 0), ("price > ?", "19.995", 1), ("price = ?", "2e1", 1), ("price IN ?", ["19.995"], 0),
        ("n > ?", "1.5", 1), ("n = ?", " 15E-1 ", 0), ("n = ?", "2.0", 1), ("n < ?", "1e20", 1),
        ("n IN ?", ["1.5", "3"], 0), ("n IN ?", ["1.5", "2"], 1),
    ]:  # fmt: skip
        found = lake.sql(f"SELECT count(*) FROM numerals WHERE {where}", [value]).fetchall()
        assert found == [(count,)], (where, value)
    assert lake.sql("DELETE FROM numerals WHERE price = ?", ["19.995"]).fetchall() == [(0,)]


def test_types_in_a_transaction(node: Node) -> None:
    with tarn.dbapi.connect(node.address, autocommit=False) as connection, connection.cursor() as cursor:
        cursor.execute("CREATE TABLE fresh (day DATE, doc JSON)")
        cursor.executemany("INSERT INTO fresh VALUES (?, ?)", [(MIDNIGHT, b"[1]"), (None, {"a": 1})])
        cursor.executemany("UPDATE fresh SET doc = ? WHERE day = ?", [([2], MIDNIGHT), (["x"], NANOS)])
        assert cursor.execute("SELECT * FROM fresh ORDER BY day").fetchall() == [(DAY, '["x"]'), (None, '{"a": 1}')]


def test_round_trips(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    with tarn.dbapi.connect(node.address) as connection, connection.cursor() as cursor:
        cursor.execute("CREATE TABLE trips (id BIGINT, name VARCHAR, day DATE)")
        actions = []
        act = connection.lake._connection.act
        monkeypatch.setattr(connection.lake._connection, "act", lambda action, *more: actions.append(action) or act(action, *more))
        cursor.execute("SELECT * FROM trips WHERE id IN ? AND id > ? AND name = ? AND day = ?", [[1, 2], np.int64(0), "x", DAY])
        cursor.execute("SELECT ?", [np.ones(3, np.float32)])
        assert actions == []
        cursor.executemany("UPDATE trips SET day = ?", [[MIDNIGHT]] * 3)
        assert actions.count("tarn.query.parameters") == 1


def test_append_takes_bytes_as_json_text(lake: tarn.Lake) -> None:
    lake.sql("CREATE TABLE marshaled (doc JSON)")
    lake.append("marshaled", [{"doc": b'{"a":1}'}])
    for rows in ([{"doc": b"{"}], [{"doc": b'"\xff"'}], pa.table({"doc": [b"{"]})):
        with pytest.raises(tarn.Error):
            lake.append("marshaled", rows)
    assert lake.sql("SELECT doc FROM marshaled").fetchall() == [('{"a":1}',)]
