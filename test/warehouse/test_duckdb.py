"""DuckDB's extension postgres."""

import duckdb
import pytest
from duckdb_extensions import import_extension

ROWS = """SELECT i AS id, md5(i::text) AS name, (i / 4)::decimal(10,2) AS price, i % 2 = 0 AS paid, i / 7 AS ratio,
    DATE '2024-01-01' + i::int AS day, TIMESTAMP '2024-01-01' + to_seconds(i) AS placed, [i, NULL] AS items,
    md5(i::text)::uuid AS token, unhex(md5(i::text)) AS hash FROM range(20000) t(i)"""


@pytest.fixture
def duck(url, tmp_path):
    with duckdb.connect(config={"extension_directory": str(tmp_path)}) as connection:
        import_extension("postgres_scanner", con=connection)
        connection.execute(f"ATTACH '{url}' AS pg (TYPE postgres)")
        yield connection


def test_write_and_read(duck, url):
    duck.execute(f"CREATE TABLE local AS {ROWS}")
    duck.execute("CREATE TABLE pg.copied AS FROM local WHERE id < 15000")
    duck.execute("INSERT INTO pg.copied FROM local WHERE id >= 15000")
    duck.execute("CALL pg_clear_cache()")  # the extension reads the table's size again

    for query in [
        "FROM {} ORDER BY id",
        "SELECT count(*) FROM {}",
        "SELECT id FROM {} WHERE name < '01' AND price > 10.25 AND day > '2025-01-01' AND paid ORDER BY id",
        "SELECT sum(a.price) FROM {0} a JOIN {0} b ON a.id = 2 * b.id WHERE b.id IN (1, 5, 9)",
        "FROM {} ORDER BY name DESC LIMIT 3",
    ]:
        want = duck.sql(query.format("local")).fetchall()
        for table in ["pg.copied", f"postgres_scan('{url}', 'public', 'copied')", "postgres_query(pg, 'TABLE copied')"]:
            assert duck.sql(query.format(table)).fetchall() == want, query.format(table)


def test_views_and_keys(duck, db):
    db.execute("CREATE SCHEMA stock")
    db.execute("CREATE TABLE stock.items (id int PRIMARY KEY, code varchar(5) UNIQUE, tags text[])")
    db.execute("INSERT INTO stock.items VALUES (1, 'a', '{x,y}')")
    db.execute("CREATE VIEW stock.tagged AS SELECT code, tags FROM stock.items")
    assert duck.sql("FROM pg.stock.tagged").fetchall() == [("a", ["x", "y"])]
    assert duck.sql("SELECT key FROM (DESCRIBE pg.stock.items)").fetchall() == [("PRI",), ("UNI",), (None,)]
