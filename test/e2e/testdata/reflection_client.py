"""Reads the system catalogs with SQLAlchemy, asyncpg and ADBC. The argument is the URL of the PostgreSQL port."""

import asyncio
import decimal
import sys

import adbc_driver_postgresql.dbapi as adbc
import asyncpg
import pandas
import pyarrow
import sqlalchemy

url = sys.argv[1]


def check(got, want):
    assert got == want, f"got {got!r}; want {want!r}"


engine = sqlalchemy.create_engine(url.replace("postgres:", "postgresql+psycopg:"))
with engine.begin() as c:
    c.exec_driver_sql("CREATE TABLE t (a int, b text DEFAULT 'x', c int CONSTRAINT positive CHECK (c > 0), PRIMARY KEY (b, a))")
    c.exec_driver_sql("COMMENT ON TABLE t IS 'things'")
    c.exec_driver_sql("INSERT INTO t VALUES (1, 'y', 2)")

inspector = sqlalchemy.inspect(engine)
check(inspector.get_pk_constraint("t")["constrained_columns"], ["b", "a"])
check([(k["name"], k["sqltext"]) for k in inspector.get_check_constraints("t")], [("positive", "c > 0")])
check([(k["default"], k["nullable"]) for k in inspector.get_columns("t")], [(None, False), ("'x'", False), (None, True)])
check(inspector.get_indexes("t"), [])
check(sqlalchemy.Table("t", sqlalchemy.MetaData(), autoload_with=engine).comment, "things")

pandas.DataFrame({"j": [{"a": [1]}], "k": [{"b": None}]}).to_sql("docs", engine, index=False, dtype={"j": sqlalchemy.JSON, "k": sqlalchemy.dialects.postgresql.JSONB})
check(pandas.read_sql_table("docs", engine).to_dict("records"), [{"j": {"a": [1]}, "k": {"b": None}}])


async def arrays():
    c = await asyncpg.connect(url)
    check(await c.fetchval("SELECT [a, c] FROM t WHERE a = ANY($1)", [1, 5], timeout=60), [1, 2])
    await c.close()


asyncio.run(arrays())

with adbc.connect(url) as c:
    check([str(f.type) for f in c.adbc_get_table_schema("t")], ["int32", "string", "int32"])

with adbc.connect(url, autocommit=True) as c, c.cursor() as cursor:  # the driver would create a plain numeric, which has 19 whole digits
    price = decimal.Decimal("12345678901234567890.1234567")
    cursor.execute("CREATE TABLE prices (p numeric(30, 7))")
    check(cursor.adbc_ingest("prices", pyarrow.table({"p": [price]}), mode="append"), 1)
    cursor.execute("SELECT p::text FROM prices")
    check(cursor.fetchone(), (str(price),))
