"""Results of queries."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Any, NoReturn

import pyarrow as pa

from . import show
from .error import error
from .frames import to_pandas, to_polars
from .part import PartReader
from .statement import Statement

if TYPE_CHECKING:
    import pandas
    import polars


class Result:
    """The rows of a query: as a DataFrame, an Arrow table, or in batches.

    df, arrow, pl and fetchall read all rows and cache them, so they can be called several times. Iteration streams
    batches without caching them. Libraries that read Arrow streams, such as Polars and DuckDB, accept a result itself.
    """

    def __init__(self, statement: Statement | PartReader) -> None:
        self._statement = statement
        self._read: list[pa.RecordBatch] = []  # batches that show has read
        self._table: pa.Table | None = None
        self._given = False  # iteration has begun
        self.schema: pa.Schema = pa.schema([field.remove_metadata() for field in statement.schema])

    def df(self, exact: bool = False) -> pandas.DataFrame:
        """Returns the rows as a pandas.DataFrame.

        For arithmetic and plotting, dates are converted to timestamps, decimals of up to 15 digits to floats, and intervals
        to durations (a month is 30 days). With exact=True, they stay objects of type datetime.date,
        decimal.Decimal and, if there are months, pandas.DateOffset. Integers with nulls get a nullable type, such as Int64. For other types, call
        arrow().to_pandas(…).
        """
        return to_pandas(self.arrow(), exact)

    def arrow(self) -> pa.Table:
        """Returns the rows as a pyarrow.Table."""
        if self._table is None:
            self._check_unread()
            if self._read:
                self._table = pa.Table.from_batches(list(self._batches()), self.schema)
            else:
                self._table = self._statement.read_all().cast(self.schema)
        return self._table

    def pl(self) -> polars.DataFrame:
        """Returns the rows as a polars.DataFrame. Intervals become durations, in which a month has 30 days, and JSON columns strings."""
        return to_polars(self.arrow())

    def fetchall(self) -> list[tuple[Any, ...]]:
        """Returns the rows as tuples of Python values."""
        return rows_of(self.arrow())

    def __arrow_c_stream__(self, requested_schema: object = None) -> object:
        """Exports the rows of arrow(). They are cached, because DuckDB asks for the stream several times."""
        return self.arrow().__arrow_c_stream__(requested_schema)

    def __array__(self, *_: object, **__: object) -> NoReturn:
        """Refuses pandas.DataFrame(result) and numpy.array(result), which would take each batch for a row."""
        raise error("INVALID_ARGUMENT", "a result is not an array", "call result.df() for a pandas.DataFrame")

    def __iter__(self) -> Iterator[pa.RecordBatch]:
        """Yields the rows in batches, as they arrive."""
        if self._table is not None:
            yield from self._table.to_batches()
            return
        self._check_unread()
        self._given = True
        yield from self._batches()

    def close(self) -> None:
        """Cancels the query, if rows are left."""
        self._statement.close()

    def __enter__(self) -> Result:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return show.text(*self._first())

    def _repr_html_(self) -> str:
        return show.html(*self._first())

    def _check_unread(self) -> None:
        if self._given:
            raise error("INVALID_ARGUMENT", "the rows of this result were already consumed by iteration", "keep the batches, or run the query again")

    def _batches(self) -> Iterator[pa.RecordBatch]:
        while self._read:
            yield self._read.pop(0)
        while (batch := self._next()) is not None:
            yield batch

    def _next(self) -> pa.RecordBatch | None:
        batch = self._statement.read_batch()
        return batch if batch is None else batch.cast(self.schema)

    def _first(self) -> tuple[pa.Table, bool]:
        """Returns the rows to show, and whether there are more."""
        if self._given:
            return self.schema.empty_table(), True
        table = self._table
        if table is None:
            while sum(batch.num_rows for batch in self._read) <= show.ROWS:
                batch = self._next()
                if batch is None:
                    table = self._table = pa.Table.from_batches(self._read, self.schema)
                    break
                self._read.append(batch)
            else:
                table = pa.Table.from_batches(self._read, self.schema)
        return table.slice(0, show.ROWS), table.num_rows > show.ROWS


def rows_of(table: pa.Table | pa.RecordBatch) -> list[tuple[Any, ...]]:
    """Returns the rows as tuples of Python values."""
    if table.num_columns == 0:
        return [()] * table.num_rows
    return list(zip(*(column.to_pylist() for column in table.columns)))
