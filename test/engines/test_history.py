"""The history that engines see: time travel, incremental and change scans, rollbacks, tags, expiry and replacement."""

from __future__ import annotations

import json
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from datetime import datetime, timezone
from pathlib import Path

import pytest
from pyiceberg.catalog.rest import RestCatalog
from pyiceberg.table import Table
from pyiceberg.types import LongType

from adapter import Engine
from engine_duckdb import new_database
from s3_clients import Rclone
from tarnkit import Lake, unique, until
from test_commits import ids, key_of, load, new_table, request_of, s3_of, send, stored
from writers import writer

short = pytest.mark.short
spark = pytest.mark.only("spark")


def read(scan) -> list[int]:
    return sorted(scan.to_arrow()["id"].to_pylist())


def append(table: Table, *values: int) -> int:
    table.append(ids(*values))
    return table.current_snapshot().snapshot_id


def appended_after(table: Table, snapshot: int | None) -> list[int]:
    return read(table.incremental_append_scan(from_snapshot_id_exclusive=snapshot))


def instant() -> datetime:
    """Returns a time in another millisecond than the commits before and after it."""
    time.sleep(0.002)
    now = datetime.now(timezone.utc)
    time.sleep(0.002)
    return now


def drop_leases(lake: Lake) -> None:
    """Leaves the versions to retention, as after 15 minutes without a reader."""
    for lease in json.loads(lake.tarn("lease", "list", "--output", "json")):
        lake.tarn("lease", "drop", lease["lease"])


def thin(lake: Lake, name: str) -> None:
    lake.tarn("table", "expire", name, "--force", "--yes")


@contextmanager
def steady_appends(lake: Lake, name: str) -> Iterator[list[int]]:
    """Commits ten rows a second, one at a time. It yields the growing list of their ids."""
    committed: list[int] = []
    stop = threading.Event()

    def run() -> None:
        start = time.monotonic()
        while not stop.wait(start + len(committed) / 10 - time.monotonic()):
            lake.query(f"INSERT INTO {name} (id) VALUES ({len(committed)})")
            committed.append(len(committed))

    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(run)
        try:
            yield committed
        finally:
            stop.set()
            writer.result()


def stream(session, table: str, directory: Path, **options: str) -> list[int]:
    """Runs a Spark stream until it has caught up, and returns all that it has delivered in this directory."""
    source = session.readStream.format("iceberg").options(**options).load(table).select("id")
    sink = source.writeStream.format("parquet").option("checkpointLocation", str(directory / "checkpoint"))
    sink.trigger(availableNow=True).start(str(directory / "rows")).awaitTermination()
    return delivered(session, directory)


def delivered(session, directory: Path) -> list[int]:
    return sorted(row.id for row in session.read.schema("id long").parquet(str(directory / "rows")).collect())


@pytest.fixture
def writing(engine: Engine, lake: Lake) -> Engine:
    engine.connect(lake.gateway.url, lake.writer)
    return engine


@short
def test_rollback_starts_a_branch(lake: Lake) -> None:
    table = load(lake, new_table(lake))
    start = append(table, 0)
    undone = append(table, 666)
    table.manage_snapshots().rollback_to_snapshot(start).commit()
    assert table.current_snapshot().snapshot_id == start

    append(table, 1)
    assert table.current_snapshot().parent_snapshot_id == start
    assert appended_after(table, start) == [1]
    assert read(table.scan(snapshot_id=undone)) == [0, 666]
    with pytest.raises(ValueError, match="not a parent ancestor"):
        appended_after(table, undone)


@short
def test_ddl_adds_no_snapshot(lake: Lake) -> None:
    catalog = RestCatalog("lake", uri=lake.gateway.url, token=lake.writer)
    table = catalog.create_table(unique("public.defined"), ids().schema)
    stale = catalog.load_table(table.name())
    assert table.current_snapshot() is None and table.inspect.files().num_rows == 0

    first = append(table, 1)
    second = append(stale, 2)
    table.refresh().update_schema().add_column("more", LongType()).commit()
    assert table.current_snapshot().snapshot_id == second
    third = append(table, 3)
    chain = [(s.parent_snapshot_id, s.snapshot_id) for s in table.snapshots()]
    assert chain == [(None, first), (first, second), (second, third)]
    assert [entry.snapshot_id for entry in table.history()] == [first, second, third]


@short
def test_native_rollback_starts_a_branch(lake: Lake) -> None:
    name = new_table(lake, "id BIGINT", "(0)", "(666)")
    lake.script(f"RESTORE TABLE {name} TO VERSION AS OF 2; INSERT INTO {name} VALUES (1)")
    assert appended_after(load(lake, name), 2) == [1]


@short
@pytest.mark.parametrize("columns", ["id BIGINT", "id BIGINT PRIMARY KEY"])
def test_each_snapshot_of_a_transaction(lake: Lake, columns: str) -> None:
    name = new_table(lake, columns, "(0)", "(1), (2)")
    table = load(lake, name)
    with table.transaction() as changes:
        changes.delete("id <= 1")
        changes.append(ids(5, 6).cast(table.schema().as_arrow()))
        changes.delete("id = 5")
        changes.append(ids(0).cast(table.schema().as_arrow()))

    found = [(s.summary.operation.value, read(table.scan(snapshot_id=s.snapshot_id))) for s in table.snapshots()[3:]]
    assert found == [
        ("delete", [1, 2]), ("overwrite", [2]), ("append", [2, 5, 6]), ("overwrite", [2, 6]), ("append", [0, 2, 6]),
    ]
    assert appended_after(table, 3) == [0, 5, 6]
    assert max(table.snapshots(), key=lambda s: s.timestamp_ms) == table.current_snapshot()
    assert stored(lake, name) == [0, 2, 6]


@short
def test_concurrent_repetitions_succeed_once(lake: Lake) -> None:
    name = new_table(lake, "id BIGINT", "(1), (2)")
    table = load(lake, name)
    request = request_of(table, lambda changes: changes.overwrite(ids(3), "id = 1"))
    with ThreadPoolExecutor(4) as pool:
        assert list(pool.map(lambda _: send(table, request).text, range(4))) == [""] * 4
    assert stored(lake, name) == [2, 3]


@short
def test_tags_are_named_versions(lake: Lake) -> None:
    year = 365 * 86_400_000
    name = new_table(lake, "id BIGINT", "(1)")
    lake.tarn("table", "version", "create", name, "native")
    table = load(lake, name)
    tagged = append(table, 2)
    table.manage_snapshots().create_tag(tagged, "eoy", max_ref_age_ms=year).commit()
    append(table, 3)
    thin(lake, name)

    assert table.refresh().refs()["eoy"].max_ref_age_ms == year
    assert [read(table.scan().use_ref(tag)) for tag in ("native", "eoy")] == [[1], [1, 2]]
    assert lake.select(name, "eoy").num_rows == 2
    table.manage_snapshots().create_tag(tagged, "native").commit()
    table.manage_snapshots().remove_tag("eoy").commit()
    assert sorted(table.refs()) == ["main", "native"]
    assert lake.select(name, "native").num_rows == 2


@short
def test_expiry_hides_snapshots_only_from_engines(lake: Lake) -> None:
    name = new_table(lake)
    table = load(lake, name)
    expired = append(table, 1, 2)
    version = lake.version(name)
    [file] = table.scan().plan_files()
    table.delete("id = 1")
    with pytest.raises(Exception, match="Forbidden"):
        load(lake, name, lake.reader).maintenance.expire_snapshots().by_id(expired).commit()
    table.maintenance.expire_snapshots().older_than(instant()).commit()

    assert len(table.snapshots()) == 1
    assert read(table.scan()) == [2]
    with pytest.raises(ValueError, match="Snapshot not found"):
        read(table.scan(snapshot_id=expired))
    s3 = s3_of(lake, table)
    for url in (file.file.file_path, f"{table.location()}/metadata/v{version}.metadata.json"):
        with pytest.raises(s3.exceptions.NoSuchKey):
            s3.get_object(Bucket="lake", Key=key_of(url))
    assert lake.select(name, version).num_rows == 2
    audited = f"SELECT 1 FROM system.audit WHERE object_name = '{name}' AND action = 'table expire snapshots'"
    until(lambda: lake.query(audited).num_rows == 1, "the audit entry")


@short
def test_main_is_no_tag(lake: Lake) -> None:
    name = new_table(lake, "id BIGINT", "(1)", "(2)")
    with pytest.raises(Exception, match="cannot be removed"):
        load(lake, name).manage_snapshots().remove_tag("main").commit()
    with pytest.raises(Exception, match="cannot be a tag"):
        load(lake, name).manage_snapshots().create_tag(2, "main").commit()
    assert stored(lake, name) == [1, 2]


@short
def test_change_of_type_begins_a_chain(lake: Lake) -> None:
    name = new_table(lake, "id INTEGER", "(1)")
    lake.script(f"ALTER TABLE {name} ALTER id TYPE VARCHAR; INSERT INTO {name} VALUES ('2')")
    table = load(lake, name)
    assert appended_after(table, None) == ["1", "2"]
    with pytest.raises(FileNotFoundError, match="not-retained"):
        read(table.incremental_append_scan(to_snapshot_id_inclusive=2))


@short
def test_rollback_to_an_expired_snapshot(lake: Lake) -> None:
    name = new_table(lake, "id BIGINT", "(1)", "(2)")
    load(lake, name).maintenance.expire_snapshots().older_than(instant()).commit()
    lake.query(f"RESTORE TABLE {name} TO VERSION AS OF 2")
    assert appended_after(load(lake, name), None) == [1]


@short
def test_engines_get_the_newest_version_after_a_listing(lake: Lake) -> None:
    name = new_table(lake, "id BIGINT", "(1)")
    table = load(lake, name)
    s3, location = s3_of(lake, table), key_of(table.location())
    s3.list_objects_v2(Bucket="lake", Prefix=f"{location}/")
    lake.query(f"INSERT INTO {name} VALUES (2)")
    assert s3.get_object(Bucket="lake", Key=f"{location}/metadata/version-hint.text")["Body"].read() == b"3"


def thinned_table(lake: Lake) -> tuple[str, list[datetime]]:
    """Returns a table with the rows 1, 3, 4 and 5, and a time after each change. Only the second and the last remain."""
    name = unique("thinned")
    lake.query(f"CREATE TABLE {name} (id BIGINT) PARTITION BY (truncate(100, id))")
    times = []
    for change in ("(1), (2)", "(3)", None, "(4)", "(5)"):
        lake.query(f"INSERT INTO {name} VALUES {change}" if change else f"DELETE FROM {name} WHERE id = 2")
        times.append(instant())
    lake.tarn("table", "version", "create", name, "kept", "--at", "3")
    thin(lake, name)
    return name, times


@short
def test_incremental_scans_of_a_thinned_table(lake: Lake) -> None:
    table = load(lake, thinned_table(lake)[0])
    assert appended_after(table, None) == [1, 3, 4, 5]
    for before_the_gap in (1, 3):
        with pytest.raises(ValueError, match="not a parent ancestor"):
            appended_after(table, before_the_gap)
    with pytest.raises(FileNotFoundError, match="not-retained"):
        read(table.incremental_append_scan(to_snapshot_id_inclusive=3))


@short
@pytest.mark.only("duckdb", "spark", "trino")
def test_time_travel_is_exact_or_fails(engine: Engine, lake: Lake) -> None:
    name, times = thinned_table(lake)
    clause, run = {
        "duckdb": ("AT (TIMESTAMP => TIMESTAMP '{}')", lambda query: engine.database.sql(query).fetchone()),
        "spark": ("TIMESTAMP AS OF '{}'", lambda query: engine.session.sql(query).first()),
        "trino": ("FOR TIMESTAMP AS OF TIMESTAMP '{} UTC'", lambda query: list(engine.sql(query)[0].values())),
    }[engine.name]

    def count(at: datetime, where: str) -> int:
        moment = clause.format(at.replace(tzinfo=None))
        return run(f"SELECT count(*) FROM {engine.name_of('public.' + name)} {moment} {where}")[0]

    for where in ("", "WHERE id BETWEEN 1 AND 9"):
        assert [count(times[1], where), count(times[4], where)] == [3, 4]
        for lost in (times[0], times[2], times[3]):
            with pytest.raises(Exception, match="not-retained"):
                count(lost, where)


@spark
def test_spark_on_a_thinned_table(writing: Engine, lake: Lake, tmp_path: Path) -> None:
    name, times = thinned_table(lake)
    table = writing.name_of(f"public.{name}")
    call = f"CALL {writing.catalog}.system."
    assert stream(writing.session, table, tmp_path) == [1, 3, 4, 5]
    lake.query(f"INSERT INTO {name} VALUES (6)")
    assert stream(writing.session, table, tmp_path) == [1, 3, 4, 5, 6]
    with pytest.raises(Exception, match="no valid snapshot older"):
        writing.execute(f"{call}rollback_to_timestamp('public.{name}', TIMESTAMP '{times[3]}')")

    lake.script(f"INSERT INTO {name} VALUES (7); INSERT INTO {name} VALUES (8)")
    thin(lake, name)
    with pytest.raises(Exception, match="expired or removed"):
        stream(writing.session, table, tmp_path)
    lake.query(f"INSERT INTO {name} VALUES (9)")
    writing.execute(f"{call}expire_snapshots('public.{name}', TIMESTAMP '{instant()}')")
    assert writing.totals(f"public.{name}", "id") == (8, 43)


@spark
def test_change_scan(writing: Engine) -> None:
    name = unique("public.changed")
    table = writing.name_of(name)
    writing.execute(f"CREATE TABLE {table} (id long, p string) PARTITIONED BY (p) "
                    "TBLPROPERTIES ('write.delete.mode' = 'copy-on-write')")
    writing.execute(f"INSERT INTO {table} VALUES (1, 'a'), (2, 'a'), (3, 'b')")
    writing.execute(f"DELETE FROM {table} WHERE id = 2")
    writing.execute(f"DELETE FROM {table} WHERE p = 'b'")
    writing.execute(f"CALL {writing.catalog}.system.create_changelog_view('{name}', 'log')")
    changes = writing.session.sql("SELECT concat(_change_type, id) FROM log ORDER BY _change_ordinal, id").collect()
    assert [change for [change] in changes] == ["INSERT1", "INSERT2", "INSERT3", "DELETE2", "DELETE3"]


@pytest.mark.only("spark", "trino")
def test_replace(writing: Engine, lake: Lake) -> None:
    name = unique("replaced")
    replace = f"CREATE OR REPLACE TABLE {writing.name_of('public.' + name)}"
    writing.execute(f"{replace} (id date)")
    writing.execute(f"{replace} AS SELECT CAST(1 AS bigint) AS id")
    first = load(lake, name).current_snapshot().snapshot_id
    writing.execute(f"{replace} AS SELECT CAST(2 AS bigint) AS id")
    writing.execute(f"{replace} AS SELECT 'x' AS more, CAST(3 AS bigint) AS id")
    assert lake.select(name).to_pylist() == [{"more": "x", "id": 3}]
    assert read(load(lake, name).scan(snapshot_id=first)) == [1]
    assert load(lake, name).current_snapshot().parent_snapshot_id is None or writing.name == "trino"

    partitioned = {"spark": "PARTITIONED BY (id)", "trino": "WITH (partitioning = ARRAY['id'])"}[writing.name]
    for value in ("a", "b"):
        writing.execute(f"{replace} {partitioned} AS SELECT '{value}' AS id")
        assert writing.rows(f"public.{name}") == [{"id": value}]
    assert [f.name for f in load(lake, name).spec().fields] == ["id"]
    writing.execute(f"{replace} (id varchar(9)) {partitioned}")
    assert stored(lake, name) == []


@spark
def test_replace_keeps_masks_and_options(writing: Engine, lake: Lake) -> None:
    name = new_table(lake, "id BIGINT PRIMARY KEY, email VARCHAR CHECK (email <> '')")
    replace = f"CREATE OR REPLACE TABLE {writing.name_of('public.' + name)} AS SELECT 1L id, "
    writing.execute(replace + "'a' email")
    assert "CHECK" in str(lake.query(f"SHOW CREATE TABLE {name}").to_pylist())
    lake.query(f"ALTER TABLE {name} ALTER email SET TAG private")
    writing.connect(lake.gateway.url, lake.token(unique("admin"), role="admin"))
    with pytest.raises(Exception, match="tagged column"):
        writing.execute(f"CREATE OR REPLACE TABLE {writing.name_of('public.' + name)} AS SELECT 1L id, 'b' EMAIL")


@spark
def test_save_as_table_and_tag(writing: Engine, lake: Lake) -> None:
    name = unique("saved")
    table = writing.name_of(f"public.{name}")
    writing.session.range(2).write.mode("overwrite").saveAsTable(table)
    writing.execute(f"ALTER TABLE {table} CREATE TAG eoy RETAIN 365 DAYS")
    writing.session.range(3).write.mode("overwrite").saveAsTable(table)
    assert stored(lake, name) == [0, 1, 2]
    assert writing.session.sql(f"SELECT * FROM {table} VERSION AS OF 'eoy'").count() == 2


@pytest.mark.only("duckdb", "pyiceberg", "spark", "trino")
def test_appends_beside_native_commits(started_engine: Engine, tmp_path: Path) -> None:
    with Lake(tmp_path, merge=True) as lake:
        name = new_table(lake, "id BIGINT, p VARCHAR, n BIGINT")
        started_engine.connect(lake.gateway.url, lake.writer)
        with steady_appends(lake, name) as committed:
            for key in range(-20, 0):
                until(lambda: len(committed) > 5 * (key + 20), "native commits")
                writer(started_engine, f"public.{name}").append({key: ("p", 0)})
        assert stored(lake, name) == list(range(-20, len(committed)))


@pytest.mark.parametrize("flags", [[], ["--fast-list", "--s3-list-chunk", "2"]])
def test_copy_outlives_the_lake(tmp_path: Path, flags: list[str]) -> None:
    with Lake(tmp_path, merge=True) as lake:
        name = new_table(lake, "id BIGINT", "(-1), (-2)")
        lake.query(f"DELETE FROM {name} WHERE id = -2")
        location = key_of(load(lake, name).location())
        with steady_appends(lake, name) as committed:
            until(lambda: len(committed) >= 10, "native commits")
            rclone = Rclone(lake.gateway.url, *lake.key("reader"))
            rclone.copy("copy", "--tpslimit", "4", *flags, f":s3:lake/{location}", tmp_path / "copy")

    query = f"SELECT list(id ORDER BY id) FROM iceberg_scan('{tmp_path}/copy', allow_moved_paths = true)"
    [found] = new_database().sql(query).fetchone()
    assert len(found) > 10 and found == list(range(-1, len(found) - 1))
