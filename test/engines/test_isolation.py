"""The snapshot that a commit asserts is checked against the commits of other engines."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

import pytest
from pyiceberg.exceptions import CommitFailedException, ValidationException
from pyiceberg.table import Table

from adapter import Engine
from tarnkit import Lake
from test_commits import ids, load, new_table, request_of, send, stored
from test_refusals import rejected

pytestmark = pytest.mark.short


def append_of(table: Table, key: int) -> dict:
    return request_of(table, lambda t: t.append(ids(key)))


def assertion_of(table: Table) -> dict:
    """Returns the part of a transaction for a table that it has only read."""
    requirement = {"type": "assert-ref-snapshot-id", "ref": "main", "snapshot-id": table.current_snapshot().snapshot_id}
    return request_of(table, lambda t: None) | {"requirements": [requirement]}


@pytest.mark.parametrize("loads", [[], ["(1)"]], ids=["empty", "filled"])
def test_second_overwrite_of_a_new_key_fails(lake: Lake, loads: list[str]) -> None:
    name = new_table(lake, "id BIGINT", *loads)
    first, second = load(lake, name), load(lake, name)
    first.overwrite(ids(7), "id = 7")
    with pytest.raises(ValidationException):
        second.overwrite(ids(7), "id = 7")
    assert stored(lake, name).count(7) == 1


@pytest.mark.only("duckdb")
@pytest.mark.parametrize("loads", [[], ["(1)"]], ids=["empty", "filled"])
def test_second_merge_of_a_new_key_fails(engine: Engine, lake: Lake, loads: list[str]) -> None:
    name = new_table(lake, "id BIGINT", *loads)
    merge = f"""MERGE INTO lake.public.{name} t USING (SELECT 7 AS id) s ON t.id = s.id
        WHEN MATCHED THEN UPDATE SET id = s.id WHEN NOT MATCHED THEN INSERT VALUES (s.id)"""
    engine.connect(lake.gateway.url, lake.writer)
    with engine.database.cursor() as second:
        second.execute(f"BEGIN; {merge}")
        engine.execute(merge)
        with rejected("409|branch main has changed"):
            second.execute("COMMIT")
        second.execute(merge)
    assert stored(lake, name).count(7) == 1


def test_stale_append_succeeds_with_a_retry(lake: Lake) -> None:
    name = new_table(lake)
    stale = load(lake, name)
    load(lake, name).append(ids(1))
    assert send(stale, append_of(stale, 2)).status_code == 409
    stale.append(ids(2))
    assert stored(lake, name) == [1, 2]


def test_racing_appends_store_the_acknowledged_rows(lake: Lake) -> None:
    name = new_table(lake)
    tables = [load(lake, name) for _ in range(4)]

    def append(key: int) -> bool:
        try:
            tables[key].append(ids(key))
        except CommitFailedException:
            return False
        return True

    with ThreadPoolExecutor(len(tables)) as pool:
        acknowledged = [key for key, ok in enumerate(pool.map(append, range(len(tables)))) if ok]
    assert acknowledged and stored(lake, name) == acknowledged


def test_rollback_of_an_engine_is_a_conflict(lake: Lake) -> None:
    name = new_table(lake, "id BIGINT", "(7)")
    lake.query(f"DELETE FROM {name}")
    table = load(lake, name)
    request = append_of(table, 7)
    table.manage_snapshots().rollback_to_snapshot(2).commit()
    assert (send(table, request).status_code, stored(lake, name)) == (409, [7])


def test_expired_snapshot_is_a_conflict(lake: Lake) -> None:
    name = new_table(lake)
    table = load(lake, name)
    stale = [append_of(table, 7), assertion_of(table)]
    table.append(ids(7))
    lake.query(f"INSERT INTO {name} VALUES (8)")
    lake.tarn("table", "expire", name, "--yes", "--force")
    assert len(lake.history(name)) == 1

    assert [send(table, request).status_code for request in stale] == [409, 409]
    assert send(table, append_of(table.refresh(), 9)).ok
    assert stored(lake, name) == [7, 8, 9]


def test_one_stale_table_fails_the_transaction(lake: Lake) -> None:
    names = [new_table(lake), new_table(lake)]
    fresh, changed = (load(lake, name) for name in names)
    stale = [append_of(changed, 7), assertion_of(changed)]
    changed.append(ids(7))

    assert [send(fresh, append_of(fresh, 1), request).status_code for request in stale] == [409, 409]
    lake.query(f"INSERT INTO {names[1]} VALUES (8)")
    assert send(fresh, append_of(fresh, 2), assertion_of(changed)).ok
    assert [stored(lake, name) for name in names] == [[2], [7, 8]]


@pytest.mark.parametrize("count", [1, 2], ids=["same_table", "write_skew"])
def test_one_commit_wins_on_two_gateways(lake: Lake, count: int) -> None:
    """Each commit writes one table, and asserts all of them."""
    urls = [lake.gateway.url, lake.second_gateway.url]
    names = [new_table(lake) for _ in range(count)]
    keys = [1, 2, 3]
    for key in keys:
        tables = [load(lake, name) for name in names]
        commits = [
            [append_of(table, key) if table is written else assertion_of(table) for table in tables]
            for written in (tables[0], tables[-1])
        ]
        with ThreadPoolExecutor() as pool:
            answers = [pool.submit(send, tables[0], *commit, url=url) for commit, url in zip(commits, urls)]
        assert sorted(answer.result().status_code for answer in answers) == [204, 409]
    assert sorted(key for name in names for key in stored(lake, name)) == keys
