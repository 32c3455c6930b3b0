"""The module for DB-API 2.0."""

import datetime as dt
from decimal import Decimal

import pytest
import tarn.dbapi
from tarnkit import Node


def test_dbapi(node: Node) -> None:
    with tarn.dbapi.connect(node.address) as connection, connection.cursor() as cursor:
        cursor.execute("CREATE TABLE people (id BIGINT, name VARCHAR, born DATE)")
        cursor.executemany("INSERT INTO people (id, name, born) VALUES (?, ?, ?)", [(i, f"it's {i}", dt.date(2000, 1, 1)) for i in range(50_000)])
        assert cursor.rowcount == 50_000 and cursor.description is None
        cursor.execute("SELECT id, name, born FROM people WHERE id < ? ORDER BY id", (5,))
        assert [c[0] for c in cursor.description] == ["id", "name", "born"]
        assert cursor.description[0][1] == tarn.dbapi.NUMBER != cursor.description[1][1] == tarn.dbapi.STRING
        assert cursor.fetchone() == (0, "it's 0", dt.date(2000, 1, 1))
        assert len(cursor.fetchmany(2)) == 2 and len(cursor.fetchall()) == 2 and cursor.fetchone() is None
        cursor.execute("DELETE FROM people WHERE id < ? RETURNING id, name", (2,))
        assert sorted(cursor.fetchall()) == [(0, "it's 0"), (1, "it's 1")]
        with pytest.raises(tarn.dbapi.NotSupportedError):
            connection.rollback()
        with pytest.raises(tarn.dbapi.ProgrammingError):
            cursor.execute("SELECT nosuch FROM people")
        with pytest.raises(tarn.dbapi.InterfaceError):
            cursor.fetchall()


def test_transactions(lake: tarn.Lake, node: Node) -> None:
    lake.sql("CREATE TABLE moved (id BIGINT)")
    with tarn.dbapi.connect(node.address, autocommit=False) as connection:
        cursor = connection.cursor()
        for end, rows in [(connection.rollback, []), (connection.commit, [(1,)])]:
            cursor.execute("INSERT INTO moved VALUES (1)")
            assert cursor.execute("SELECT id FROM moved").fetchall() == [(1,)]
            end()
            assert cursor.execute("SELECT id FROM moved").fetchall() == rows
        connection.rollback()
        cursor.execute("DELETE FROM moved")
    assert len(lake.sql("SELECT * FROM moved").df()) == 1  # close has undone the last change


def test_failed_executemany_changes_nothing(node: Node) -> None:
    with tarn.dbapi.connect(node.address) as connection, connection.cursor() as cursor:
        cursor.execute("CREATE TABLE stock (id BIGINT, n BIGINT CHECK (n > 0))")
        cursor.executemany("INSERT INTO stock VALUES (?, ?)", [(1, 1), (2, 1)])
        with pytest.raises(tarn.dbapi.Error, match="stock_n_check"):
            cursor.executemany("UPDATE stock SET n = ? WHERE id = ?", [(5, 1), (-5, 2)])
        assert cursor.execute("SELECT max(n) FROM stock").fetchall() == [(1,)]


def test_executemany_keeps_the_order_of_its_rows(node: Node) -> None:
    with tarn.dbapi.connect(node.address) as connection, connection.cursor() as cursor:
        cursor.execute("CREATE TABLE counters (id BIGINT PRIMARY KEY, n BIGINT)")
        upsert = "INSERT INTO counters VALUES (?, ?) ON CONFLICT (id) DO UPDATE SET n = counters.n * 10 + excluded.n"
        assert cursor.executemany(upsert, [(1, 1), (2, 5), (1, 2), (3, 7), (1, 3)]).rowcount == 5
        assert cursor.executemany("UPDATE counters SET n = n * ? WHERE id = ?", [(2, 2), (2, 9), (3, 2)]).rowcount == 2
        assert cursor.executemany("DELETE FROM counters WHERE id = ?", [(3,), (3,)]).rowcount == 1
        assert cursor.execute("SELECT * FROM counters ORDER BY id").fetchall() == [(1, 123), (2, 30)]


def test_executemany_keeps_each_value_and_returned_row(node: Node) -> None:
    with tarn.dbapi.connect(node.address) as connection, connection.cursor() as cursor:
        cursor.execute("CREATE TABLE prices (id BIGINT, label VARCHAR, n DOUBLE)")
        assert cursor.executemany("INSERT INTO prices VALUES (?, '', 2) RETURNING id + ?", [(1, 10), (2, 20), (3, 30)]).rowcount == 3
        assert cursor.fetchall() == [(11,), (22,), (33,)]
        cursor.executemany("UPDATE prices SET label = 'EUR ' || ? WHERE id = ?", [(Decimal("1.50"), 1), (Decimal("2.125"), 2)])
        cursor.executemany("UPDATE prices SET n = n * ? WHERE id = ?", [(2, 1), (1.5, 2), (None, 3)])
        assert cursor.execute("SELECT label, n FROM prices ORDER BY id").fetchall() == [("EUR 1.50", 4), ("EUR 2.125", 3), ("", None)]
