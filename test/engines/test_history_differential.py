"""Random histories of two writers, on Tarn and on a reference catalog. TARN_STEPS and TARN_SEED change them.

A read that the reference answers must return the same rows on Tarn. Merges run, and leases are dropped, so that only
retention keeps the snapshots.
"""

from __future__ import annotations

import os
import random
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

import pytest
from pyiceberg.catalog.rest import RestCatalog
from pyiceberg.exceptions import CommitFailedException, ValidationException

from adapter import Engine
from engine_spark import catalog_settings
from tarnkit import Lake, unique
from test_commits import ids
from test_history import drop_leases, instant, read, stream

STEPS_PER_TABLE = 50


class Conflict(Exception):
    """A write was refused because of the other writer."""


class PyIcebergTable:
    """A table with two writers, each of which keeps the metadata that it last saw."""

    writes = ["append"] * 4 + ["delete", "overwrite", "transaction", "alter"]
    reads = ["at_snapshot", "at_time", "appends", "all_appends"]

    def __init__(self, catalog, name: str) -> None:
        self.reader = catalog.create_table(name, ids().schema)
        self.writers = [catalog.load_table(name) for _ in range(2)]

    def refresh(self, writer: int) -> None:
        self.writers[writer].refresh()

    def write(self, kind: str, writer: int, new: list[int], condition: str) -> None:
        table = self.writers[writer]
        try:
            with table.transaction() as changes:
                if kind == "alter":
                    changes.set_properties(note=condition)
                if kind in ("delete", "transaction"):
                    changes.delete(condition)
                if kind in ("append", "transaction"):
                    changes.append(ids(*new))
                if kind == "transaction":
                    changes.delete(f"id = {new[0]}")
                if kind == "overwrite":
                    changes.overwrite(ids(*new), condition)
        except (CommitFailedException, ValidationException) as error:
            raise Conflict from error
        except ValueError as error:
            if "older than last sequence number" in str(error):  # the reference, after a rollback to the writer's parent
                raise Conflict from error
            raise

    def snapshots(self) -> list[int]:
        return [s.snapshot_id for s in self.reader.refresh().snapshots() if not s.summary.get("tarn.role")]

    def reset(self, snapshot: int) -> None:
        self.reader.refresh().manage_snapshots().set_current_snapshot(snapshot).commit()

    def tag(self, snapshot: int) -> None:
        self.reader.refresh().manage_snapshots().create_tag(snapshot, "tag").commit()

    def expire(self, before: datetime) -> None:
        self.reader.refresh().maintenance.expire_snapshots().older_than(before).commit()

    def current(self, *_) -> list:
        return read(self.reader.refresh().scan())

    def at_tag(self, *_) -> list:
        return read(self.reader.scan().use_ref("tag"))

    def at_snapshot(self, _start, end: int, _time) -> list:
        return read(self.reader.scan(snapshot_id=end))

    def at_time(self, _start, _end, time: datetime) -> list:
        snapshot = self.reader.snapshot_as_of_timestamp(int(time.timestamp() * 1000))
        return read(self.reader.scan(snapshot_id=snapshot.snapshot_id))

    def appends(self, start: int | None, end: int, _time) -> list:
        return read(self.reader.incremental_append_scan(from_snapshot_id_exclusive=start, to_snapshot_id_inclusive=end))

    def all_appends(self, _start, end: int, time) -> list:
        return self.appends(None, end, time)


class SparkTable:
    """A table in three catalogs of one session. Those of the two writers cache its metadata."""

    writes = ["append"] * 6 + ["delete", "delete", "update", "merge", "overwrite", "replace", "compact"]
    reads = ["at_snapshot", "at_time", "appends", "changes", "streamed"]

    def __init__(self, session, catalogs: list[str], name: str, mode: str, directory: Path) -> None:
        self.session, self.name, self.directory = session, name, directory
        self.catalog = catalogs[0]
        self.table, *self.writers = (f"{catalog}.{name}" for catalog in catalogs)
        modes = ", ".join(f"'write.{change}.mode' = '{mode}'" for change in ("delete", "update", "merge"))
        session.sql(f"CREATE TABLE {self.table} (id long) TBLPROPERTIES ({modes})")

    def refresh(self, writer: int) -> None:
        self.session.sql(f"REFRESH TABLE {self.writers[writer]}")

    def write(self, kind: str, writer: int, new: list[int], condition: str) -> None:
        table = self.writers[writer]
        rows = f"SELECT id FROM range({new[0]}, {new[-1] + 1})"
        if kind != "append":  # the cache expires by time, so only an append has a certain result
            self.refresh(writer)
        try:
            self.session.sql({
                "append": f"INSERT INTO {table} {rows}",
                "delete": f"DELETE FROM {table} WHERE {condition}",
                "update": f"UPDATE {table} SET id = -id WHERE {condition}",
                "merge": f"MERGE INTO {table} t USING ({rows} UNION SELECT id FROM {table} WHERE {condition}) s "
                         "ON t.id = s.id WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT *",
                "overwrite": f"INSERT OVERWRITE {table} {rows}",
                "replace": f"CREATE OR REPLACE TABLE {table} AS {rows}",
                "compact": f"CALL {self.catalog}.system.rewrite_data_files('{self.name}')",
            }[kind])
        except Exception as error:
            if "ValidationException" in str(error):  # a merge has replaced a file
                raise Conflict from error
            raise

    def select(self, query: str) -> list:
        return sorted(value for [value] in self.session.sql(query).collect())

    def call(self, procedure: str, arguments: str) -> None:
        self.session.sql(f"CALL {self.catalog}.system.{procedure}('{self.name}', {arguments})")

    def snapshots(self) -> list[int]:
        return self.select(f"SELECT snapshot_id FROM {self.table}.snapshots WHERE summary['tarn.role'] IS NULL")

    def reset(self, snapshot: int) -> None:
        self.call("set_current_snapshot", f"{snapshot}L")

    def tag(self, snapshot: int) -> None:
        self.session.sql(f"ALTER TABLE {self.table} CREATE OR REPLACE TAG tag AS OF VERSION {snapshot}")

    def expire(self, before: datetime) -> None:
        self.call("expire_snapshots", f"TIMESTAMP '{before}'")

    def current(self, *_) -> list:
        return self.select(f"SELECT id FROM {self.table}")

    def at_tag(self, *_) -> list:
        return self.select(f"SELECT id FROM {self.table} VERSION AS OF 'tag'")

    def at_snapshot(self, _start, end: int, _time) -> list:
        return self.select(f"SELECT id FROM {self.table} VERSION AS OF {end}")

    def at_time(self, _start, _end, time: datetime) -> list:
        return self.select(f"SELECT id FROM {self.table} TIMESTAMP AS OF '{time}'")

    def appends(self, start: int, end: int, _time) -> list:
        scan = self.session.read.option("start-snapshot-id", start).option("end-snapshot-id", end)
        return sorted(row.id for row in scan.table(self.table).collect())

    def changes(self, start: int, end: int, _time) -> list:
        self.call("create_changelog_view", f"'log', map('start-snapshot-id', '{start}', 'end-snapshot-id', '{end}')")
        return self.select("SELECT concat(_change_type, id) FROM log")

    def streamed(self, *_) -> list:
        skips = {f"streaming-skip-{kind}-snapshots": "true" for kind in ("delete", "overwrite")}
        return stream(self.session, self.table, self.directory / unique("stream"), **skips)


@dataclass
class Commit:
    """A write: its last snapshot in each catalog, and a time at which that was current."""

    tarn: int
    reference: int
    time: datetime


class History:
    """The same random steps on a table of each catalog."""

    def __init__(self, tarn, reference, rng: random.Random, counts: Counter) -> None:
        self.tarn, self.reference, self.rng, self.counts = tarn, reference, rng, counts
        self.commits: list[Commit] = []  # that the reference has not expired
        self.rows: list[int] = []

    def step(self, number: int) -> None:
        choice = self.rng.random()
        if choice < 0.87 or not self.commits:
            self.write(list(range(10 * number + 1, 10 * number + self.rng.randint(3, 6))))
        elif choice < 0.97:
            commit = self.rng.choice(self.commits[-6:])
            kind = self.rng.choice(["reset", "tag"])
            getattr(self.tarn, kind)(commit.tarn)
            getattr(self.reference, kind)(commit.reference)
            self.counts[kind] += 1
        else:
            self.expire(self.rng.choice(self.commits).time)

        self.rows = self.reference.current()
        assert self.tarn.current() == self.rows
        for kind in self.rng.sample([*self.tarn.reads, "at_tag"], 2) if self.commits else []:
            self.compare(kind)

    def write(self, new: list[int]) -> None:
        kind = self.rng.choice(self.tarn.writes) if self.rows else "append"
        low = self.rng.choice(self.rows or [0])
        writer = self.rng.randrange(2)
        if self.rng.random() < 0.7:
            self.refresh(writer)
        change = (new, f"id >= {low} AND id <= {low + self.rng.choice([0, 12, 40])}")
        known = {*self.tarn.snapshots(), *self.reference.snapshots()}
        try:
            self.tarn.write(kind, writer, *change)
        except Conflict:
            assert kind != "append"
            self.counts["conflict"] += 1
            self.refresh(writer)
            return
        try:
            self.reference.write(kind, writer, *change)
        except Conflict:  # it depends on the bounds of files; Tarn's result must then be the serial one
            self.counts["conflict only on the reference"] += 1
            self.refresh(writer)
            self.reference.write(kind, writer, *change)
        self.counts[kind] += 1

        ours, theirs = ([s for s in t.snapshots() if s not in known and s >= 2**32] for t in (self.tarn, self.reference))
        for earlier in ours[:-1]:
            self.tarn.at_snapshot(None, earlier, None)
        if ours and theirs:
            self.commits.append(Commit(ours[-1], theirs[-1], instant()))

    def expire(self, before: datetime) -> None:
        self.tarn.expire(before)
        self.reference.expire(before)
        ours, theirs = self.tarn.snapshots(), self.reference.snapshots()
        assert [c.tarn in ours for c in self.commits] == [c.reference in theirs for c in self.commits]
        self.commits = [c for c in self.commits if c.reference in theirs]
        self.counts["expire"] += 1
        for writer in range(2):  # a stale writer could read files that no longer exist
            self.refresh(writer)

    def refresh(self, writer: int) -> None:
        self.tarn.refresh(writer)
        self.reference.refresh(writer)

    def compare(self, kind: str) -> None:
        last = self.rng.randrange(len(self.commits))
        start, end = self.commits[max(0, last - self.rng.choice([1, 3, 20]))], self.commits[last]
        try:
            want = getattr(self.reference, kind)(start.reference, end.reference, end.time)
        except Exception:
            self.counts[f"{kind} fails on the reference"] += 1
            return
        assert getattr(self.tarn, kind)(start.tarn, end.tarn, end.time) == want, (kind, start, end)
        self.counts[kind] += 1


def run_histories(lake: Lake, steps: int, new_tables: Callable[[str, int], list]) -> None:
    rng = random.Random(int(os.environ.get("TARN_SEED", 1)))
    counts: Counter = Counter()
    histories = []
    for number in range(int(os.environ.get("TARN_STEPS", steps)) // STEPS_PER_TABLE):
        name = unique("history")
        history = History(*new_tables(f"public.{name}", number), rng, counts)
        for step in range(STEPS_PER_TABLE):
            history.step(step)
            if step % 5 == 0:
                drop_leases(lake)
        histories.append(history)
        for older in histories[-3:-1]:  # retention has had its time
            assert older.tarn.current() == older.rows
            for kind in 3 * older.tarn.reads:
                older.compare(kind)
        counts["merges by Tarn"] += sum(commit["operation"] == "merge" for commit in lake.history(name))
    print(sorted(counts.items()))
    assert all(counts[kind] for kind in [*history.tarn.reads, "merges by Tarn"])


def test_pyiceberg(tmp_path: Path) -> None:
    from pyiceberg.catalog.sql import SqlCatalog

    reference = SqlCatalog("reference", uri=f"sqlite:///{tmp_path}/catalog.db", warehouse=str(tmp_path / "reference"))
    reference.create_namespace("public")
    with Lake(tmp_path, merge=True) as lake:
        tarn = RestCatalog("lake", uri=lake.gateway.url, token=lake.writer)
        run_histories(lake, 2000, lambda name, _: [PyIcebergTable(catalog, name) for catalog in (tarn, reference)])


@pytest.mark.only("spark")
def test_spark(started_engine: Engine, tmp_path: Path) -> None:
    session = started_engine.session
    with Lake(tmp_path, merge=True) as lake:
        sides = [[unique(side) for _ in range(3)] for side in ("tarn", "reference")]
        for i, (ours, theirs) in enumerate(zip(*sides)):
            key = f"spark.sql.catalog.{theirs}"
            settings = catalog_settings(ours, lake.gateway.url, lake.writer) | {
                key: "org.apache.iceberg.spark.SparkCatalog",
                f"{key}.type": "hadoop",
                f"{key}.warehouse": str(tmp_path / "reference"),
                f"{key}.cache-enabled": i > 0,
                f"spark.sql.catalog.{ours}.cache-enabled": i > 0,
            }
            for setting in settings.items():
                session.conf.set(*setting)

        def new_tables(name: str, number: int) -> list[SparkTable]:
            mode = "merge-on-read" if number % 3 == 2 else "copy-on-write"
            return [SparkTable(session, catalogs, name, mode, tmp_path) for catalogs in sides]

        run_histories(lake, 200, new_tables)
