"""Runs the steps of drivers_test.go with one driver, on the table of that name: every_type.py DRIVER ADDRESS"""

import asyncio
import contextlib
import json
import sys
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from uuid import UUID

TABLE, ADDRESS = sys.argv[1:]
COLUMNS = {
    "bo": (True, False, False),
    "i1": (1, -128, 127),
    "i2": (2, -(2**15), 2**15 - 1),
    "i4": (4, -(2**31), 2**31 - 1),
    "i8": (2**53 + 1, -(2**63), 2**63 - 1),
    "u8": (8, 0, 2**64 - 1),
    "f4": (1.5, float("-inf"), 0.25),
    "f8": (0.1, 5e-324, sys.float_info.max),
    "n": (Decimal("19.99"), Decimal("-1e-10"), Decimal("9" * 28 + "." + "9" * 10)),
    "s": ("it's \\ $1 é", "", "{🦆}\n"),
    "b": (b"\x00\xff\x10\\", b"", b"\\x41"),
    "d": (date(2024, 2, 29), date.min, date.max),
    "t": (time(7, 8, 9, 500000), time.min, time.max),
    "ts": (datetime(2024, 7, 1, 0, 30, 0, 123000), datetime(1, 1, 2), datetime(9999, 12, 30, 23, 59, 59, 999999)),
    "tz": (
        datetime(2024, 7, 1, 0, 30, 0, 123000, timezone(timedelta(hours=2))),
        datetime(1969, 12, 31, 23, 59, 59, 999999, timezone.utc),
        datetime(9999, 12, 30, tzinfo=timezone(-timedelta(hours=3, minutes=30))),
    ),
    "iv": (timedelta(days=2, seconds=11045.5), timedelta(microseconds=-1), timedelta(days=36500)),
    "u": (UUID("a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"), UUID(int=0), UUID(int=2**128 - 1)),
    "j": ({"a": [1, "x"]}, {}, {"é": None}),
    "li": ([1, None], [], [2**63 - 1]),
    "ls": (['a,"b"', "NULL"], [], ["", "\\"]),
}
NAMES = ["id", *COLUMNS]
ROWS = [dict(zip(NAMES, (id, *values))) for id, values in enumerate([*zip(*COLUMNS.values()), [None] * len(COLUMNS)], 1)]


def check(run, mark):
    """run(statement, values by column) returns rows. mark(number, column) is the driver's placeholder."""

    def pairs(values, separator):
        return separator.join(f"{name} = {mark(i, name)}" for i, name in enumerate(values, 1))

    def want(ids, statement, values):
        got = [row[0] for row in run(statement, values)]
        assert got == ids, (statement, values, got)

    for row in ROWS:
        want([row["id"]], f"INSERT INTO {TABLE} VALUES ({', '.join(mark(i, name) for i, name in enumerate(row, 1))}) RETURNING id", row)
        [got] = run(f"SELECT * FROM {TABLE} WHERE id = {mark(1, 'id')}", {"id": row["id"]})
        compare(got, row)
    for name, values in COLUMNS.items():
        want([1], f"SELECT id FROM {TABLE} WHERE {pairs([name], '')}", {name: values[0]})
    for id, row in (4, ROWS[0]), (1, ROWS[3]):
        values = {name: row[name] for name in COLUMNS} | {"id": id}
        want([id], f"UPDATE {TABLE} SET {pairs(COLUMNS, ', ')} WHERE id = {mark(len(values), 'id')} RETURNING id", values)
    for row in ROWS[1:3]:
        want([row["id"]], f"DELETE FROM {TABLE} WHERE {pairs(row, ' AND ')} RETURNING id", row)
    want([1], f"DELETE FROM {TABLE} WHERE id = {mark(1, 'id')} AND bo IS NULL RETURNING id", {"id": 1})


def compare(got, row):
    for (name, want), value in zip(row.items(), got, strict=True):
        value = bytes(value) if isinstance(value, memoryview) else value
        assert value == want, (row["id"], name, value, want)


def dbapi(connection, adapt, **options):
    def run(statement, values):
        with connection.cursor() as cursor:
            cursor.execute(statement, [adapt(v) if isinstance(v, dict) else v for v in values.values()], **options)
            return cursor.fetchall()

    return run


def psycopg2():
    import psycopg2.extras

    psycopg2.extras.register_uuid()
    with psycopg2.connect(ADDRESS, options="-c TimeZone=Europe/Berlin") as connection:
        check(dbapi(connection, psycopg2.extras.Json), lambda *_: "%s")


def psycopg_text():
    import psycopg

    with psycopg.connect(ADDRESS, autocommit=True) as connection:
        check(dbapi(connection, psycopg.types.json.Json), lambda *_: "%t")


def psycopg_binary():
    import psycopg

    with psycopg.connect(ADDRESS) as connection:
        check(dbapi(connection, psycopg.types.json.Jsonb, binary=True, prepare=True), lambda _, name: "%s" if name in ("li", "ls") else "%b")


def asyncpg():
    import asyncpg

    with asyncio.Runner() as runner:
        connection = runner.run(asyncpg.connect(ADDRESS))
        wait = runner.get_loop().run_until_complete
        wait(connection.set_type_codec("json", schema="pg_catalog", encoder=lambda v: json.dumps(v).encode(), decoder=json.loads, format="binary"))
        wait(connection.copy_records_to_table(TABLE, records=[tuple(row.values()) for row in ROWS]))
        for row in ROWS:
            compare(wait(connection.fetchrow(f"DELETE FROM {TABLE} WHERE id = ANY($1) RETURNING *", [row["id"], 9])), row)
        check(lambda statement, values: wait(connection.fetch(statement, *values.values())), lambda i, _: f"${i}")


def sqlalchemy():
    import sqlalchemy as sa

    with sa.create_engine(ADDRESS.replace("postgresql:", "postgresql+psycopg:")).begin() as connection:
        table = sa.Table(TABLE, sa.MetaData(), sa.Column("j", sa.JSON(none_as_null=True)), autoload_with=connection)

        def matches(values):
            return sa.and_(*(table.c[name] == sa.literal(value, table.c[name].type) for name, value in values.items()))

        connection.execute(table.insert(), ROWS)
        for got, row in zip(connection.execute(table.select().order_by("id")), ROWS, strict=True):
            compare(got, row)
        for name, values in COLUMNS.items():
            assert connection.scalars(sa.select(table.c.id).where(matches({name: values[0]}))).all() == [1], name
        for id, row in (4, ROWS[0]), (1, ROWS[3]):
            assert connection.execute(table.update().where(table.c.id == id).values(row | {"id": id})).rowcount == 1
        for row in ROWS[1], ROWS[2], {"id": 1}:
            assert connection.execute(table.delete().where(matches(row))).rowcount == 1, row


def adbc(connection, mark, types):
    """Values travel as Arrow arrays. types has the columns whose Arrow type the driver dictates."""
    import pyarrow as pa

    types = {"id": pa.int32(), "u8": pa.uint64(), "n": pa.decimal128(38, 10), "iv": pa.month_day_nano_interval(), "j": pa.string()} | types
    encode = {
        "iv": lambda v: (0, v.days, (v.seconds * 10**6 + v.microseconds) * 1000),
        "u": lambda v: str(v) if types["u"] == pa.string() else v.bytes,
        "j": json.dumps,
    }
    decode = {
        "u8": int,
        "n": Decimal,
        "iv": lambda v: timedelta(days=v.days, microseconds=v.nanoseconds // 1000),
        "u": lambda v: UUID(bytes=v) if isinstance(v, bytes) else UUID(str(v)),
        "j": json.loads,
    }

    def convert(by, name, value):
        return by[name](value) if name in by and value is not None else value

    def batch(rows):
        kinds = {name: types.get(name) or pa.scalar(ROWS[0][name]).type for name in rows[0]}
        return pa.record_batch({name: pa.array([convert(encode, name, row[name]) for row in rows], kind) for name, kind in kinds.items()})

    def run(statement, values):
        with connection.cursor() as cursor:
            cursor.execute(statement, batch([values]))
            return [[convert(decode, *item) for item in row.items()] for row in cursor.fetch_arrow_table().to_pylist()]

    with contextlib.closing(connection):
        check(run, mark)
        with connection.cursor() as cursor:
            rows = batch(ROWS).select(["id", "bo", "i8", "f8", "s", "b", "d", "ts", "iv", "ls"])
            cursor.adbc_ingest(TABLE + "_ingested", rows)
            cursor.execute(f"SELECT * FROM {TABLE}_ingested ORDER BY id")
            assert cursor.fetch_arrow_table().to_pylist() == rows.to_pylist()


def adbc_postgresql():
    import adbc_driver_postgresql.dbapi as driver
    import pyarrow as pa

    adbc(driver.connect(ADDRESS, autocommit=True), lambda i, _: f"${i}", {"u": pa.string(), "u8": pa.decimal128(20, 0)})


def adbc_flightsql():
    import adbc_driver_flightsql.dbapi as driver
    import pyarrow as pa

    adbc(driver.connect(ADDRESS, autocommit=True), lambda *_: "?", {"u": pa.uuid()})


globals()[TABLE]()
