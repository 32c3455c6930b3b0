"""Rows are added once, and all or none of them."""

import pytest
import tarn
from conftest import Proxy

LARGE = {"n": range(1_000_000)}


@pytest.mark.parametrize("rows", [{"n": [1, 2]}, LARGE], ids=["small", "large"])
def test_lost_receipt(lake: tarn.Lake, proxy: Proxy, rows: dict[str, object]) -> None:
    """The node has committed the rows, but the connection breaks before its receipt arrives."""
    lake.sql("DROP TABLE IF EXISTS once")
    with tarn.connect(proxy.address) as other:
        other.append("once", {"n": [0]}, create=True)
        proxy.lose = b'"version":'
        receipt = other.append("once", rows)
    assert proxy.lost == 1 and receipt.duplicate
    assert lake.table("once").rows == 1 + len(rows["n"])  # type: ignore[arg-type]


def test_lost_statement(lake: tarn.Lake, proxy: Proxy) -> None:
    lake.sql("CREATE TABLE inserted (n BIGINT)")
    with tarn.connect(proxy.address) as other:
        proxy.lose = b"count"
        assert other.sql("INSERT INTO inserted VALUES (1), (2)").fetchall() == [(2,)]
    assert proxy.lost == 1 and lake.table("inserted").rows == 2


def test_lost_rows(lake: tarn.Lake, proxy: Proxy) -> None:
    """A query whose rows get lost is run again."""
    lake.append("read", {"word": ["tarn"]}, create=True)
    with tarn.connect(proxy.address) as other:
        proxy.lose = b"tarn\0"
        assert other.sql("SELECT * FROM read").fetchall() == [("tarn",)]
    assert proxy.lost == 1


def test_key(lake: tarn.Lake) -> None:
    first = lake.append("keyed", LARGE, create=True, key="2024-05-06")
    again = lake.append("keyed", LARGE, key="2024-05-06")
    assert not first.duplicate and again.duplicate and again.version == first.version
    with pytest.raises(tarn.DataError, match="different rows"):
        lake.append("keyed", {"n": [1]}, key="2024-05-06")
    assert lake.table("keyed").rows == 1_000_000


def test_interrupted_load_adds_nothing(lake: tarn.Lake, monkeypatch: pytest.MonkeyPatch) -> None:
    lake.append("partly", {"n": [0]}, create=True)
    write = tarn.append._Stream.write
    batches = []

    def fail(self: tarn.append._Stream, batch: object, metadata: object = None) -> None:
        if metadata is None:
            batches.append(batch)
            if len(batches) == 3:
                raise KeyboardInterrupt
        write(self, batch, metadata)  # type: ignore[arg-type]

    monkeypatch.setattr(tarn.append._Stream, "write", fail)
    with pytest.raises(KeyboardInterrupt):
        lake.append("partly", LARGE)
    monkeypatch.undo()
    lake.append("partly", {"n": [1]})
    assert lake.table("partly").rows == 2


def test_changed_table(lake: tarn.Lake) -> None:
    """The client knows the columns of a table, which others may change."""
    lake.append("changing", {"n": [1]}, create=True)
    lake.sql("DROP TABLE changing")
    lake.sql("CREATE TABLE changing (n INTEGER)")
    lake.append("changing", {"n": [2]})
    with pytest.raises(tarn.IntegrityError, match='no column "m"'):
        lake.append("changing", {"m": [2]})
    assert lake.sql("SELECT n FROM changing").fetchall() == [(2,)]
