"""Tables and their versions."""

from __future__ import annotations

import datetime as dt
import operator
from collections.abc import Iterator, Sequence
from html import escape
from typing import TYPE_CHECKING, Any, NamedTuple, SupportsIndex

import pyarrow as pa

from .changes import Changes, read_changes
from .error import Error, error
from .parameters import quote
from .show import NO_FORMULAS
from .split import Split
from .statement import request

if TYPE_CHECKING:
    import pandas
    import polars
    from numpy.typing import ArrayLike

    from .lake import Lake
    from .reader import Reader
    from .result import Result
    from .rows import Rows


class Commit(NamedTuple):
    """One version of a table. rows is the number of rows that it added, and total_rows the table's row count.

    The operation "merge" is a background merge of segments. It changes no rows, and rows is the number of rows that it rewrote.
    """

    version: int
    time: dt.datetime
    operation: str
    rows: int
    total_rows: int
    detail: str
    key: str
    by: str


class NamedVersion(NamedTuple):
    """A table version that is kept under a name. until is None if the name does not expire."""

    name: str
    version: int
    until: dt.datetime | None


class Table:
    """A table or a view. Its attributes are a snapshot from when it was fetched; its methods read the newest version."""

    def __init__(self, lake: Lake, info: dict[str, Any]) -> None:
        self._lake = lake
        self.name: str = info["name"]
        self.is_view = "view" in info
        self.query: str = info["view"]["query"] if self.is_view else ""
        self.rows: int | None = None if self.is_view or info.get("restricted") else info["rows"]
        self.bytes: int | None = None if self.rows is None else info["bytes"]  # as stored
        self.version: int | None = None if self.is_view else info["version"]

    @property
    def schema(self) -> pa.Schema:
        """The columns and their stored types. Queries return the types of SQL, such as the session's time zone."""
        stored = None if self.is_view else self._lake._stored_schema(self.name)
        return self._lake.schema(f"SELECT * FROM {quote(self.name)}") if stored is None else stored

    def scan(
        self,
        columns: Sequence[str] | None = None,
        where: str = "",
        parameters: Sequence[Any] = (),
        at: int | dt.date | str | None = None,
        limit: int | None = None,
    ) -> Result:
        """Reads the table, optionally with selected columns, a filter or an earlier version.

            orders.scan(columns=["order_id", "total"], where="country = ?", parameters=["IT"], at="2024-05-06")

        where is an SQL condition. at is a version number, a version name, or a time as a datetime or string.
        """
        return self._lake.sql(self._select(columns, where, at) + ("" if limit is None else f" LIMIT {int(limit)}"), parameters)

    def lazy(self, at: int | dt.date | str | None = None) -> polars.LazyFrame:
        """Returns the newest version, or the one at, as a polars.LazyFrame. DuckDB reads it too.

            orders = lake.table("orders").lazy()
            orders.filter(polars.col("country") == "IT").select("total").collect()
            duckdb.sql("SELECT sum(total) FROM orders WHERE country = 'IT'")

        Each query reads that version in parallel. The nodes select its columns, and apply its limit and simple filters.
        """
        from .lazy import LazyTable

        return LazyTable(self, at).frame()

    def split(
        self,
        count: int,
        columns: Sequence[str] | None = None,
        where: str = "",
        parameters: Sequence[Any] = (),
        at: int | dt.date | str | None = None,
    ) -> Split:
        """Divides a scan into count parts of similar size, for Lake.read_part in other threads or processes. Some may be empty.

            with orders.split(4, ["total"], "country = ?", ["IT"]) as split:
                totals = pool.map(work, split.parts)

        columns, where, parameters and at are as in scan. Keep the result open until the last part has been read.
        """
        connection = self._lake._connection
        split = Split(connection, request(connection, self._select(columns, where, at), [parameters or ()]), operator.index(count))
        self._lake._leases.add(split._lease)
        return split

    def reader(
        self,
        columns: Sequence[str] | None = None,
        where: str = "",
        seed: int | None = 0,
        batch_size: int = 1024,
        *,
        parameters: Sequence[Any] = (),
        at: int | dt.date | str | None = None,
        rank: int = 0,
        world_size: int = 1,
        last: str = "keep",
    ) -> Reader:
        """Returns a shuffling reader for training. It requires NumPy.

            reader = samples.reader(["features", "label"], "split = 'train'", seed=7, batch_size=256)
            for batch in reader:  # an epoch of pyarrow.RecordBatch
                train(batch)

        columns, where, parameters and at are as in scan. seed=None reads in table order. batch_size is the global batch size: each of
        world_size ranks gets an equal part. last is "keep", "drop" or "pad", for the incomplete last batch.
        """
        from .reader import Reader

        if world_size != 1 and at is None:
            raise error("INVALID_ARGUMENT", "at= is required when world_size > 1, so that all ranks read the same version", 'name_version("run-1", exist_ok=True), then at="run-1"')
        rows = self._rows(columns, where, parameters, at)
        rows.keep_version()
        return Reader(rows, seed, batch_size, rank, world_size, last)

    def take(self, rows: ArrayLike, columns: Sequence[str] | None = None, *, at: int | dt.date | str | None = None) -> pa.Table:
        """Returns the rows with these numbers, in the given order. It requires NumPy.

            images.take([17, 4, 90210], ["jpeg"], at="run-1")

        The rows of a version are numbered from 0 in table order. Reader.take is faster for repeated calls, and can filter.
        """
        return self._rows(columns, "", (), at).take(rows)

    def _rows(self, columns: Sequence[str] | None, where: str, parameters: Sequence[Any], at: int | dt.date | str | None) -> Rows:
        from .rows import Rows

        connection = self._lake._connection
        return Rows(connection, request(connection, self._select(columns, where, at), [parameters or ()]))

    def _select(self, columns: Sequence[str] | None, where: str, at: int | dt.date | str | None) -> str:
        if isinstance(columns, str) or columns is not None and len(columns) == 0:
            raise error("INVALID_ARGUMENT", f"columns must be a list of names; got {columns!r}", 'columns=["id"]')
        selected = ", ".join(map(quote, columns)) if columns is not None else "*"
        text = f"SELECT {selected} FROM {quote(self.name)}{_as_of(at)}"
        return f"{text} WHERE ({where}\n)" if where else text  # the line ends a comment

    def name_version(self, name: str, at: int | dt.date | str | None = None, *, keep: dt.timedelta | None = None, exist_ok: bool = False) -> NamedVersion:
        """Names a version, by default the newest, and keeps it from expiring.

            samples.name_version("run-1", keep=datetime.timedelta(days=90))

        A name begins with a letter. Without keep, it lasts until drop_version_name. Naming the same version again changes the expiry.
        If another version has the name, the Error has the code CONFLICT. With exist_ok and without at, an existing name is returned unchanged.
        """
        if keep is not None and not (isinstance(keep, dt.timedelta) and dt.timedelta(0) < keep < dt.timedelta(days=100_000)):
            raise error("INVALID_ARGUMENT", f"keep must be a positive timedelta of less than 100000 days; got {keep!r}", "keep=datetime.timedelta(days=90)")
        reuses = exist_ok and at is None
        if reuses and (known := self.named_versions().get(name)):
            return known
        lifetime = 0 if keep is None else keep // dt.timedelta(microseconds=1) * 1000
        try:
            return _named(self._lake._connection.change("tarn.table.version.name", {"table": self.name, "name": name, "at": _at(at), "for": lifetime}))
        except Error as failure:
            if not reuses or failure.code != "CONFLICT":
                raise
            return self.named_versions()[name]  # another process was faster

    def named_versions(self) -> dict[str, NamedVersion]:
        """Returns the named versions, by name."""
        return {v["name"]: _named(v) for v in self._lake._act("tarn.table.version.list", {"name": self.name})["versions"] or []}

    def drop_version_name(self, name: str) -> None:
        """Drops the name of a version, so that the version can expire."""
        self._lake._connection.change("tarn.table.version.name", {"table": self.name, "name": name, "drop": True})

    def df(self, exact: bool = False) -> pandas.DataFrame:
        """Returns all rows as a pandas.DataFrame; see Result.df."""
        return self.scan().df(exact)

    def history(self) -> list[Commit]:
        """Returns the retained versions, oldest first."""
        commits = self._lake._act("tarn.table.history", {"name": self.name})["commits"]
        return [
            Commit(c["version"], _time(c["time"]), c["operation"], c["rows"], c["total_rows"], c.get("detail", ""), c.get("key", ""), c.get("by", ""))
            for c in commits
        ]

    def changes(self, since: str | int | None = None, follow: bool = False) -> Iterator[Changes]:
        """Reads the table's change feed, in commit order and without gaps.

            for changes in orders.changes(since=saved, follow=True):
                apply(changes.rows)

        since is a Changes.position, a version, or "now". Without it, the rows begin with a snapshot. follow waits for new changes.
        An Error with the code VERSION_NOT_FOUND means that the next changes have expired.
        """
        return read_changes(self._lake._connection, self.name, since, follow)

    def clone(self, name: str, at: int | dt.date | str | None = None) -> Table:
        """Creates a table with the rows, columns and options of this one, and returns it. No row is copied.

            trial = orders.clone("trial")
            march = orders.clone("orders_march", at="2024-03-31")

        The two tables then change independently. at is a version, or a time, as in scan.
        """
        return Table(self._lake, self._lake._connection.change("tarn.table.clone", {"name": self.name, "as": name, "at": _at(at)}))

    def rollback(self, to: int | dt.date | str) -> Table:
        """Rolls the table back to an earlier version, in a new commit, and returns the table."""
        return Table(self._lake, self._lake._connection.change("tarn.table.rollback", {"name": self.name, "to": _at(to)}))

    def __repr__(self) -> str:
        if self.is_view:
            return f"<view {self.name}>"
        if self.rows is None:
            return f"<table {self.name}: restricted, version {self.version}>"
        return f"<table {self.name}: {self.rows:,} rows, version {self.version}>"

    def _repr_html_(self) -> str:
        rows = "".join(f"<tr><td>{escape(f.name)}</td><td>{escape(str(f.type))}</td></tr>" for f in self.schema)
        return f"<p>{escape(repr(self)[1:-1])}</p><table {NO_FORMULAS}><thead><tr><th>column</th><th>type</th></tr></thead><tbody>{rows}</tbody></table>"


def _as_of(at: int | dt.date | str | None) -> str:
    if at is None:
        return ""
    if isinstance(at, SupportsIndex):
        return f" AS OF VERSION {int(at)}"
    moment = at if isinstance(at, str) else _at(at)["time"]
    return f" AS OF {'VERSION' if _is_name(at) else 'TIMESTAMP'} '" + moment.replace("'", "''") + "'"


def _is_name(at: int | dt.date | str | None) -> bool:
    return isinstance(at, str) and at[:1].isalpha()


def _at(at: int | dt.date | str | None) -> dict[str, Any]:
    """Returns a version or a time as actions take it. Times without a zone are in UTC."""
    if at is None:
        return {}
    if isinstance(at, SupportsIndex):
        return {"version": int(at)}
    if _is_name(at):
        return {"name": at}
    moment = dt.datetime.fromisoformat(at if isinstance(at, str) else at.isoformat())
    return {"time": (moment if moment.tzinfo else moment.replace(tzinfo=dt.timezone.utc)).isoformat()}


def _named(fields: dict[str, Any]) -> NamedVersion:
    return NamedVersion(fields["name"], fields["version"], _time(fields["until"]) if "until" in fields else None)


def _time(text: str) -> dt.datetime:
    """Reads a time such as 2024-05-06T07:08:09.123456789Z. Python 3.10 knows no Z, and no nanoseconds."""
    seconds, _, fraction = text.removesuffix("Z").partition(".")
    moment = dt.datetime.fromisoformat(seconds).replace(tzinfo=dt.timezone.utc)
    return moment.replace(microsecond=int(fraction[:6].ljust(6, "0")) if fraction else 0)
