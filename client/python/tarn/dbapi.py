"""The DB-API 2.0 (PEP 249) of Tarn:

    with tarn.dbapi.connect("127.0.0.1:7460") as connection:
        cursor = connection.cursor()
        cursor.execute("SELECT country, sum(total) FROM orders WHERE total > ? GROUP BY 1", [100])
        for country, total in cursor: ...

Each statement is a commit of its own, unless the connection has autocommit=False:

    with tarn.dbapi.connect("127.0.0.1:7460", autocommit=False) as connection:
        connection.cursor().execute("DELETE FROM orders WHERE id = 7")
        connection.commit()  # or rollback()
"""

from __future__ import annotations

import contextlib
import datetime as dt
import itertools
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

import pyarrow as pa

from . import lake
from .bind import bind
from .error import (
    DatabaseError,
    DataError,
    Error,
    IntegrityError,
    InterfaceError,
    InternalError,
    NotSupportedError,
    OperationalError,
    ProgrammingError,
)
from .result import Result, rows_of
from .statement import Statement
from .transaction import Transaction

__all__ = [
    "BINARY", "Binary", "Connection", "Cursor", "DATETIME", "DataError", "DatabaseError", "Date", "DateFromTicks", "Error", "IntegrityError",
    "InterfaceError", "InternalError", "NUMBER", "NotSupportedError", "OperationalError", "ProgrammingError", "ROWID", "STRING", "Time",
    "TimeFromTicks", "Timestamp", "TimestampFromTicks", "Warning", "apilevel", "connect", "paramstyle", "threadsafety",
]  # fmt: skip

apilevel = "2.0"
threadsafety = 2  # threads may share the module and connections
paramstyle = "qmark"


class Warning(Exception):  # the name that PEP 249 requires
    """Not raised by this module."""


class _Kind:
    """A PEP 249 type object, which compares equal to the type codes of matching columns."""

    def __init__(self, *names: str) -> None:
        self._names = names

    def __eq__(self, other: object) -> bool:
        return self is other or isinstance(other, str) and other.startswith(self._names)

    def __hash__(self) -> int:
        return hash(self._names)


STRING = _Kind("string", "large_string")
BINARY = _Kind("binary", "fixed_size_binary")
NUMBER = _Kind("int", "uint", "float", "double", "halffloat", "decimal")
DATETIME = _Kind("timestamp", "date", "time")
ROWID = _Kind("rowid")  # there are no such columns

Date = dt.date
Time = dt.time
Timestamp = dt.datetime
Binary = bytes


def DateFromTicks(ticks: float) -> dt.date:
    """Returns the local day of a time in seconds since 1970."""
    return dt.date.fromtimestamp(ticks)


def TimeFromTicks(ticks: float) -> dt.time:
    """Returns the local time of day of a time in seconds since 1970."""
    return dt.datetime.fromtimestamp(ticks).time()


def TimestampFromTicks(ticks: float) -> dt.datetime:
    """Returns the local time for a time in seconds since 1970."""
    return dt.datetime.fromtimestamp(ticks)


def connect(address: str = "", *, autocommit: bool = True, **options: str) -> Connection:
    """Connects to a cluster, with the arguments of tarn.connect.

    With autocommit=False, statements belong to a transaction, which begins with the first one and ends with commit or
    rollback.
    """
    return Connection(lake.connect(address, **options), autocommit)


class Connection:
    """A connection. Cursors of several threads may share it."""

    def __init__(self, of: lake.Lake, autocommit: bool = True) -> None:
        self.lake = of
        self.autocommit = autocommit
        self._changed = False
        self._transaction: Transaction | None = None

    def cursor(self) -> Cursor:
        """Returns a new cursor."""
        return Cursor(self)

    def commit(self) -> None:
        """Commits the current transaction. With autocommit it does nothing."""
        self._changed = False
        if ended := self._end():
            ended.commit()

    def rollback(self) -> None:
        """Rolls back the current transaction. With autocommit, changes cannot be rolled back."""
        changed = self._changed
        self._changed = False
        if ended := self._end():
            ended.rollback()
        elif changed:
            raise NotSupportedError("each statement is committed at once, so rollback cannot undo it", "UNSUPPORTED", "connect(…, autocommit=False)")

    def close(self) -> None:
        """Closes the connection. Uncommitted changes are rolled back."""
        if ended := self._end():
            ended.close()
        self.lake.close()

    def _end(self) -> Transaction | None:
        ended = self._transaction
        self._transaction = None
        return ended

    def _within(self) -> lake.Lake:
        """Returns the lake for the next statement."""
        if self.autocommit:
            return self.lake
        if self._transaction is None:
            self._transaction = self.lake.transaction()
        return self._transaction

    def __enter__(self) -> Connection:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


# Limits for one statement of executemany: parameter values, and their approximate bytes. A node accepts 16 MiB in base64.
_MAX_VALUES = 20_000
_MAX_BYTES = 2 << 20


class Cursor:
    """Runs statements, and reads their rows one after another. It is not safe for concurrent use."""

    def __init__(self, connection: Connection) -> None:
        self.connection = connection
        self.arraysize = 1
        self.rowcount = -1
        self.description: list[tuple[Any, ...]] | None = None
        self._result: Result | None = None
        self._rows: Iterator[tuple[Any, ...]] = iter(())
        self._closed = False

    def execute(self, operation: str, parameters: Sequence[Any] | None = None) -> Cursor:
        """Runs a statement. Each parameter is the value of a ?."""
        return self._execute(self.connection._within(), operation, [() if parameters is None else parameters])

    def _execute(self, within: lake.Lake, operation: str, rows: Sequence[Sequence[Any]]) -> Cursor:
        if self._closed:
            raise InterfaceError("the cursor is closed", "INVALID_ARGUMENT")
        self._end()
        self.rowcount = -1
        statement = Statement(within._connection, operation, rows)
        result = Result(statement)
        self.connection._changed |= statement.is_write
        if statement.is_count:
            written = result.fetchall()  # nothing, for a statement without rows
            self.rowcount = written[0][0] if written else -1
            return self
        self._result = result
        self.description = [(field.name, str(field.type), None, None, *_digits(field.type), field.nullable) for field in result.schema]
        self._rows = (row for batch in result for row in rows_of(batch))
        return self

    def executemany(self, operation: str, seq_of_parameters: Iterable[Sequence[Any]]) -> Cursor:
        """Runs a statement for each element, atomically. A node takes thousands of them in one call."""
        within = self.connection._within()
        groups = (bind(within._connection, operation, group, is_query=False) for group in _groups(seq_of_parameters))
        first = list(itertools.islice(groups, 2))
        is_one_call = len(first) < 2 and all(_repeats(within, operation, group) for group in first)
        count = 0
        returned: list[tuple[Any, ...]] = []
        with contextlib.ExitStack() as stack:
            if self.connection.autocommit and not is_one_call:
                within = stack.enter_context(within.transaction())
            for group in itertools.chain(first, groups):
                calls = [group] if is_one_call or _repeats(within, operation, group) else [[row] for row in group]
                for rows in calls:
                    count += max(0, self._execute(within, operation, rows).rowcount)
                    returned.extend(self._rows)
        self.rowcount = count + len(returned)
        self._rows = iter(returned)
        return self

    def fetchone(self) -> tuple[Any, ...] | None:
        """Returns the next row, or None at the end."""
        self._check_rows()
        return next(self._rows, None)

    def fetchmany(self, size: int | None = None) -> list[tuple[Any, ...]]:
        """Returns up to size rows."""
        self._check_rows()
        return [row for _, row in zip(range(size or self.arraysize), self._rows)]

    def fetchall(self) -> list[tuple[Any, ...]]:
        """Returns the remaining rows."""
        self._check_rows()
        return list(self._rows)

    def __iter__(self) -> Iterator[tuple[Any, ...]]:
        self._check_rows()
        return self._rows

    def setinputsizes(self, sizes: Sequence[Any]) -> None:
        """Does nothing."""

    def setoutputsize(self, size: int, column: int | None = None) -> None:
        """Does nothing."""

    def close(self) -> None:
        """Cancels the statement, if rows are left."""
        self._end()
        self._closed = True

    def __enter__(self) -> Cursor:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _check_rows(self) -> None:
        if self.description is None:
            raise InterfaceError("there is no result set", "INVALID_ARGUMENT", "execute a query first")

    def _end(self) -> None:
        if self._result is not None:
            self._result.close()
        self._result = None
        self._rows = iter(())
        self.description = None


def _repeats(within: lake.Lake, operation: str, rows: Sequence[Sequence[Any]]) -> bool:
    """Reports whether the node runs a statement for these rows of parameters at once."""
    try:
        within._describe(operation, rows[:2])
    except NotSupportedError:
        return False
    return True


def _digits(kind: pa.DataType) -> tuple[int | None, int | None]:
    return (kind.precision, kind.scale) if pa.types.is_decimal(kind) else (None, None)


def _groups(rows: Iterable[Sequence[Any]]) -> Iterator[list[Sequence[Any]]]:
    """Yields rows of parameters in groups that fit into one statement."""
    group: list[Sequence[Any]] = []
    values = 0
    size = 0
    for row in rows:
        row_size = sum(len(value if isinstance(value, (str, bytes)) else str(value)) for value in row)
        if group and (values + len(row) > _MAX_VALUES or size + row_size > _MAX_BYTES):
            yield group
            group = []
            values = 0
            size = 0
        group.append(row)
        values += max(1, len(row))
        size += row_size
    if group:
        yield group
