"""Transactions: all changes of a block, or none."""

import pandas as pd
import pytest
import tarn


def test_commit_and_rollback(lake: tarn.Lake) -> None:
    lake.sql("CREATE TABLE shelf (id BIGINT, n BIGINT)")
    with lake.transaction() as tx:
        tx.sql("INSERT INTO shelf VALUES (1, 10)")
        tx.append("shelf", pd.DataFrame({"id": [2], "n": [20]}))
        assert len(tx.sql("SELECT * FROM shelf").df()) == 2
        assert len(lake.sql("SELECT * FROM shelf").df()) == 0
    assert len(lake.sql("SELECT * FROM shelf").df()) == 2

    with pytest.raises(ZeroDivisionError), lake.transaction() as tx:
        tx.sql("DELETE FROM shelf")
        1 / 0
    assert len(lake.sql("SELECT * FROM shelf").df()) == 2


def test_conflict(lake: tarn.Lake) -> None:
    lake.sql("CREATE TABLE seats (id BIGINT, owner VARCHAR)")
    lake.sql("INSERT INTO seats VALUES (1, NULL)")
    with pytest.raises(tarn.Error) as raised, lake.transaction() as tx:
        tx.sql("UPDATE seats SET owner = 'ada' WHERE id = 1")
        lake.sql("UPDATE seats SET owner = 'ben' WHERE id = 1")
    assert raised.value.code == "CONFLICT"
    assert lake.sql("SELECT owner FROM seats").fetchall() == [("ben",)]


def test_error_aborts(lake: tarn.Lake) -> None:
    lake.sql("CREATE TABLE aborted (id BIGINT NOT NULL)")
    with pytest.raises(tarn.Error, match="rolled back"), lake.transaction() as tx:
        tx.sql("INSERT INTO aborted VALUES (1)")
        with pytest.raises(tarn.Error):
            tx.sql("INSERT INTO aborted VALUES (NULL)")
    assert lake.sql("SELECT * FROM aborted").fetchall() == []


def test_append_reports_its_own_error(lake: tarn.Lake) -> None:
    lake.sql("CREATE TABLE typed (id BIGINT)")
    with pytest.raises(tarn.Error) as raised, lake.transaction() as tx:
        tx.append("typed", [{"id": [1]}])
    assert raised.value.code == "SCHEMA_MISMATCH"


def test_write(lake: tarn.Lake) -> None:
    lake.sql("CREATE TABLE sold (item VARCHAR)")
    lake.sql("CREATE TABLE on_hand (id BIGINT PRIMARY KEY, n INTEGER)")
    sold = tarn.TableWrite("sold", pd.DataFrame({"item": pd.Categorical(["pen", "ink"] * 200_000)}))
    stock = [tarn.TableWrite("on_hand", {"id": [1, 2], "n": [5, 6]}, "upsert"), tarn.TableWrite("on_hand", {"id": [2]}, "delete")]
    move = tarn.MovePosition("sold", "shop", "", "1")
    assert lake.positions("sold") == {}
    with pytest.raises(tarn.Error, match="must be strings"):
        lake.write([], [tarn.MovePosition._make(["sold", "shop", "", 1, 0])])
    lake.write([sold, *stock], [move])

    for code, changes, moves in [
        ("CONFLICT", [sold], [move]),
        ("KEY_EXISTS", [sold, tarn.TableWrite("on_hand", {"id": [1]})], []),
        ("INVALID_ARGUMENT", [sold._replace(mode="replace")] * 5, []),  # rejected while the client is sending
    ]:
        with pytest.raises(tarn.Error) as raised:
            lake.write(changes, moves)
        assert raised.value.code == code
    with lake.transaction() as tx:
        tx.write([sold])
        tx.rollback()

    assert lake.positions("sold") == {"shop": "1"}
    assert lake.sql("SELECT count(*) FROM sold").fetchall() == [(400_000,)]
    assert lake.sql("SELECT * FROM on_hand").fetchall() == [(1, 5)]


def test_savepoint(lake: tarn.Lake) -> None:
    lake.sql("CREATE TABLE saved (id BIGINT PRIMARY KEY)")
    with lake.transaction() as tx, tx.savepoint():
        tx.append("saved", [{"id": 1}])
        with pytest.raises(tarn.IntegrityError), tx.savepoint():
            tx.append("saved", [{"id": 2}])
            tx.append("saved", [{"id": 1}])
        tx.append("saved", [{"id": 3}])
    assert lake.sql("SELECT id FROM saved ORDER BY id").fetchall() == [(1,), (3,)]


def test_reader_position(lake: tarn.Lake) -> None:
    lake.sql("CREATE TABLE exported_rows (id BIGINT)")
    lake.write([], [tarn.MovePosition("exported_rows", "export", "", "1", retain=1)])
    position = lake.positions("exported_rows")["export"]
    assert (position, position.retain, position.lost) == ("1", 1, False)
