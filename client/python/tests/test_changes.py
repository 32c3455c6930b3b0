"""Change feeds: a snapshot, and then every change."""

import pytest
import tarn


def changes_of(parts: list[tarn.Changes]) -> list[tuple[str, int, int]]:
    return [(row["_change_type"], row["id"], row["n"]) for part in parts for row in part.rows.to_pylist()]


def test_snapshot_then_changes(lake: tarn.Lake) -> None:
    lake.sql("CREATE TABLE followed (id BIGINT PRIMARY KEY, n BIGINT) WITH (changes = '1 day')")
    lake.sql("INSERT INTO followed VALUES (1, 10)")
    table = lake.table("followed")
    snapshot = list(table.changes())
    assert changes_of(snapshot) == [("snapshot", 1, 10)]

    lake.sql("UPDATE followed SET n = 11")
    update = [("update_preimage", 1, 10), ("update_postimage", 1, 11)]
    assert changes_of(list(table.changes(since=snapshot[-1].position))) == update
    assert changes_of([next(table.changes(since=table.version, follow=True))]) == update
    joined = "SELECT c.n, t.n FROM followed$changes SINCE VERSION ? c JOIN followed t USING (id) ORDER BY 1"
    assert lake.sql(joined, [table.version]).fetchall() == [(10, 11), (11, 11)]

    with pytest.raises(tarn.Error) as raised:
        list(table.changes(since="1@00000000"))
    assert raised.value.code == "VERSION_NOT_FOUND"
