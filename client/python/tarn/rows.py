"""Reading the rows of a table version by number."""

from __future__ import annotations

import base64
import json
import threading
import time
import weakref
import zlib
from contextlib import suppress
from typing import Any

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc
from numpy.typing import ArrayLike, NDArray
from pyarrow import flight

from .connection import Connection, Headers
from .error import Error, error
from .interrupt import interruptible
from .types import dimensions

Numbers = NDArray[np.int64]

_BLOCKS_PER_REQUEST = 64  # with a bitmap of up to 8 KiB for each block
_RETRY_SECONDS = 60
_KEEP_ALIVE_SECONDS = 15  # a node keeps a version for a minute after a query


class Rows:
    """The result rows of a query that only selects and filters, numbered from 0 in table order. It is safe for concurrent use."""

    def __init__(self, connection: Connection, statement: bytes) -> None:
        counts = connection.act("tarn.query.blocks", json.loads(statement))
        blocks = counts["blocks"] or []
        self.connection = connection
        self._query: dict[str, Any] = counts["query"]
        self._blocks: list[tuple[str, int]] = [(b["segment"], b["block"]) for b in blocks]
        self.bounds: Numbers = np.cumsum([0, *(b["rows"] for b in blocks)], dtype=np.int64)  # first row of each block, then the row count
        self.is_volatile: bool = counts.get("is_volatile", False)
        self.filter_checksum = zlib.crc32(json.dumps([self._query.get("where"), self.bounds.tolist()], sort_keys=True).encode())
        self.table: str = self._query["at"]["table"]  # id
        self.version: int = self._query["at"]["version"]

    def __len__(self) -> int:
        return int(self.bounds[-1])

    def take(self, numbers: ArrayLike) -> pa.Table:
        """Returns the rows with these numbers, in the given order. Numbers may repeat."""
        wanted = np.asarray(numbers)
        if wanted.ndim != 1 or wanted.size and wanted.dtype.kind not in "iu":
            raise error("INVALID_ARGUMENT", "take requires a list of integer row numbers", "take([0, 17, 4])")
        if not wanted.size:
            return self._read({"limit": 0})
        for number in (int(wanted.min()), int(wanted.max())):
            if not 0 <= number < len(self):
                raise error("INVALID_ARGUMENT", f"row number {number} is out of range: version {self.version} has {len(self)} matching rows, numbered from 0")
        return self.gather(*np.unique(wanted.astype(np.int64), return_inverse=True))

    def gather(self, numbers: Numbers, positions: Numbers) -> pa.Table:
        """Returns the rows numbers[positions], in a single chunk. numbers are distinct and ascending."""
        if len(positions) < len(numbers):
            is_used = np.zeros(len(numbers), bool)
            is_used[positions] = True
            numbers = numbers[is_used]
            positions = np.cumsum(is_used)[positions] - 1
        rows = self._read_ascending(numbers)
        indices = positions.astype(np.min_scalar_type(len(numbers)))  # every column reads them
        return pa.Table.from_arrays([_gather(column, indices) for column in rows.columns], schema=rows.schema)

    def _read_ascending(self, numbers: Numbers) -> pa.Table:
        ends = np.searchsorted(numbers, self.bounds)
        blocks = np.flatnonzero(np.diff(ends))
        parts = []
        for first in range(0, len(blocks), _BLOCKS_PER_REQUEST):
            take: dict[str, dict[int, Any]] = {}
            for i in blocks[first : first + _BLOCKS_PER_REQUEST]:
                segment, block = self._blocks[i]
                take.setdefault(segment, {})[block] = _bitmap(numbers[ends[i] : ends[i + 1]] - self.bounds[i])
            parts.append(self._read({"segments": list(take), "take": take}))

        rows = pa.concat_tables(parts)
        if rows.num_rows != len(numbers):
            raise error("INTERNAL", f"the node returned {rows.num_rows} instead of {len(numbers)} rows of version {self.version}")
        return rows

    def keep_version(self) -> None:
        """Keeps the version from expiring for as long as this object exists."""
        threading.Thread(target=_keep_alive, args=[weakref.ref(self)], name="tarn-reader", daemon=True).start()

    def _read(self, subset: dict[str, Any]) -> pa.Table:
        """Runs the query for a subset of its rows. It outlasts an election and a node restart."""
        ticket = flight.Ticket(json.dumps({"query": self._query | subset}).encode())

        def call(client: flight.FlightClient, headers: Headers) -> pa.Table:
            rows = client.do_get(ticket, self.connection.call_options(headers)).read_all()
            return pa.Table.from_arrays([_with_vectors(column) for column in rows.columns], rows.column_names)

        deadline = time.monotonic() + _RETRY_SECONDS
        while True:
            try:
                return interruptible(lambda: self.connection.repeat(call), lambda: None)
            except Error as failure:
                if not failure.is_retryable or self.connection.is_closed or time.monotonic() > deadline:
                    raise
            time.sleep(0.5)


def _with_vectors(column: pa.ChunkedArray) -> pa.ChunkedArray:
    """Returns a vector column as a fixed-size list, and any other column unchanged."""
    if not (size := dimensions(column.type)):
        return column
    kind = pa.list_(pa.float32(), size)
    chunks = [chunk.cast(kind) if chunk.null_count < len(chunk) else pa.nulls(len(chunk), kind) for chunk in column.chunks]  # pyarrow crashes on a cast without elements
    return pa.chunked_array(chunks, kind)


def _gather(column: pa.ChunkedArray, positions: NDArray[np.unsignedinteger[Any]]) -> pa.Array:
    values = column.combine_chunks()
    if pa.types.is_fixed_size_list(values.type) and values.type.value_type == pa.float32() and not values.null_count:
        size = values.type.list_size  # Arrow would take each element separately
        vectors = values.flatten().to_numpy(zero_copy_only=False).reshape(-1, size).take(positions, axis=0)
        return pa.FixedSizeListArray.from_arrays(vectors.ravel(), type=values.type)
    return pc.take(values, positions, boundscheck=False)


def _bitmap(ranks: Numbers) -> dict[str, Any]:
    """Encodes ascending row numbers within a block as expr.Ranks."""
    first = int(ranks[0])
    selected = np.ones(int(ranks[-1]) - first + 1, bool)
    if len(selected) != len(ranks):
        selected[:] = False
        selected[ranks - first] = True
    return {"first": first, "bits": base64.b64encode(np.packbits(selected, bitorder="little").tobytes()).decode()}


def _keep_alive(reference: weakref.ref[Rows]) -> None:
    while (rows := reference()) is not None and not rows.connection.is_closed:
        with suppress(Error):  # the next read reports it
            rows.take([])
        del rows  # so that it can be collected
        time.sleep(_KEEP_ALIVE_SECONDS)
