"""A table as a source of Polars."""

from __future__ import annotations

import datetime as dt
from collections import deque
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from typing import TYPE_CHECKING

import polars as pl
from polars.io.plugins import register_io_source

from .frames import to_polars
from .pushdown import Condition, condition_for, in_zones_of

if TYPE_CHECKING:
    from .table import Table

# The size of a part, which a thread reads into memory at once.
_PART_ROWS = 1 << 20
_PART_BYTES = 32 << 20  # as stored
_MAX_PARTS = 10_000


class LazyTable:
    """One version of a table. It is leased until the last LazyFrame that reads it is collected."""

    def __init__(self, table: Table, at: int | dt.date | str | None) -> None:
        self._table = table
        self._whole = table.split(1, at=at)
        self._version = self._whole.version
        self._empty = table.scan(at=self._version, limit=0).arrow()

    def frame(self) -> pl.LazyFrame:
        return register_io_source(self._read, schema=to_polars(self._empty).schema)

    def _read(
        self, columns: list[str] | None, predicate: pl.Expr | None, limit: int | None, _batch_size: int | None,
    ) -> Iterator[pl.DataFrame]:
        """Yields the rows that Polars asks for. Its limit applies before its predicate."""
        wanted = self._empty.column_names if columns is None else columns
        tested = [] if predicate is None else predicate.meta.root_names()
        read = list(dict.fromkeys([*wanted, *tested])) or self._empty.column_names[:1]

        if limit is not None:
            frames = iter([self._table.scan(read, at=self._version, limit=limit).pl()])
        elif predicate is None:
            frames = self._read_parts(read, Condition())
        else:
            frames = self._read_parts(read, condition_for(predicate, self._empty.schema))

        test = None if predicate is None else in_zones_of(predicate, self._empty.schema)
        for frame in frames:
            yield (frame if test is None else frame.filter(test)).select(wanted or read)

    def _read_parts(self, columns: list[str], where: Condition) -> Iterator[pl.DataFrame]:
        """Yields the parts in order, while the next ones are being read."""
        def read(part: str) -> pl.DataFrame:
            return self._table._lake.read_part(part).pl()

        threads = pl.thread_pool_size()
        [whole] = self._whole.parts
        count = min(max(threads, whole.rows // _PART_ROWS, whole.bytes // _PART_BYTES), _MAX_PARTS)
        with (
            self._table.split(count, columns, where.text, where.parameters, self._version) as split,
            ThreadPoolExecutor(threads) as pool,
        ):
            running: deque[Future[pl.DataFrame]] = deque()
            for part in split.parts:
                running.append(pool.submit(read, part))
                if len(running) > threads:
                    yield running.popleft().result()
            while running:
                yield running.popleft().result()
