"""Tables and their versions."""

from __future__ import annotations

import datetime as dt
from collections.abc import Iterator, Sequence
from html import escape
from typing import TYPE_CHECKING, Any, NamedTuple

import pyarrow as pa

from .changes import Changes, read_changes
from .parameters import quote
from .show import NO_FORMULAS

if TYPE_CHECKING:
    import pandas

    from .lake import Lake
    from .result import Result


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


class Table:
    """A table or a view. Its attributes are a snapshot from when it was fetched; its methods read the newest version."""

    def __init__(self, lake: Lake, info: dict[str, Any]) -> None:
        self._lake = lake
        self.name: str = info["name"]
        self.is_view = "view" in info
        self.query: str = info["view"]["query"] if self.is_view else ""
        self.rows: int | None = None if self.is_view or info.get("restricted") else info["rows"]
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

        where is an SQL condition. at is a version number, or a time as a datetime or string.
        """
        selected = ", ".join(map(quote, columns)) if columns is not None else "*"
        text = f"SELECT {selected} FROM {quote(self.name)}{_as_of(at)}"
        if where:
            text += f" WHERE ({where}\n)"  # the line ends a comment
        if limit is not None:
            text += f" LIMIT {int(limit)}"
        return self._lake.sql(text, parameters)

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
    if isinstance(at, int):
        return f" AS OF VERSION {at}"
    moment = at if isinstance(at, str) else _at(at)["time"]
    return " AS OF TIMESTAMP '" + moment.replace("'", "''") + "'"


def _at(at: int | dt.date | str | None) -> dict[str, Any]:
    """Returns a version or a time as actions take it. Times without a zone are in UTC."""
    if at is None:
        return {}
    if isinstance(at, int):
        return {"version": at}
    moment = dt.datetime.fromisoformat(at if isinstance(at, str) else at.isoformat())
    return {"time": (moment if moment.tzinfo else moment.replace(tzinfo=dt.timezone.utc)).isoformat()}


def _time(text: str) -> dt.datetime:
    """Reads a time such as 2024-05-06T07:08:09.123456789Z. Python 3.10 knows no Z, and no nanoseconds."""
    seconds, _, fraction = text.removesuffix("Z").partition(".")
    moment = dt.datetime.fromisoformat(seconds).replace(tzinfo=dt.timezone.utc)
    return moment.replace(microsecond=int(fraction[:6].ljust(6, "0")) if fraction else 0)
