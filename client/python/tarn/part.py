"""Reading a part of a split scan; see docs/internals/protocol.md#parallel-scans."""

from __future__ import annotations

import json
import random
import threading
import time
from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any, TypeVar

import pyarrow as pa
import pyarrow.flight as flight

from .connection import SUSPECT, Connection
from .error import Error, FlightFailure, error, from_flight
from .interrupt import interruptible

T = TypeVar("T")

# What a part endures without getting a row.
_PATIENCE_SECONDS = 60.0  # so that it outlasts a restart
_MAX_BREAKS = 4  # of connections

# The initial and maximum backoff between attempts, in seconds.
_FIRST_PAUSE = 0.05
_LAST_PAUSE = 2.0


@dataclass
class _Failures:
    """The failed attempts since the last row."""

    since: float = field(default_factory=time.monotonic)
    pause: float = _FIRST_PAUSE
    broken_at: list[str] = field(default_factory=list)  # the address of each connection that broke during a read


class PartReader:
    """Reads the ranges of a part in order. After a failure it resumes at the next row, on any node."""

    def __init__(self, connection: Connection, part: str, columns: Sequence[str] | None = None) -> None:
        self._connection = connection
        self._ranges = _parse(part)  # without those that have been read
        if columns is not None:
            self._ranges = deque((node, _with_columns(query, columns)) for node, query in self._ranges)
        self._rows = 0  # that the caller has of the first range
        self._reader: flight.FlightStreamReader | None = None  # of the rest of the first range
        self._address = ""  # of the last attempt
        self._failures: _Failures | None = None
        self._closed = threading.Event()
        self.schema: pa.Schema = self._run(lambda reader: reader.schema)

    def read_all(self) -> pa.Table:
        """Returns the remaining rows."""
        return pa.Table.from_batches(iter(self.read_batch, None), self.schema)

    def read_batch(self) -> pa.RecordBatch | None:
        """Returns the next rows, or None at the end."""
        while self._ranges:
            batch = self._run(_next_batch)
            if batch is None:
                self._ranges.popleft()
                self._reader = None
                self._rows = 0
                self._failures = None
            elif batch.num_rows:
                self._rows += batch.num_rows
                self._failures = None
                return batch
        return None

    def close(self) -> None:
        """Cancels the read, if rows are left."""
        self._closed.set()
        if (reader := self._reader) is not None:
            reader.cancel()

    def _run(self, use: Callable[[flight.FlightStreamReader], T]) -> T:
        """Returns use(reader). Any exception closes the part, so that no later call returns only some of its rows."""
        try:
            return interruptible(lambda: self._retry(use), lambda: None)
        except BaseException:
            self.close()
            raise

    def _retry(self, use: Callable[[flight.FlightStreamReader], T]) -> T:
        while not self._closed.is_set():
            try:
                if self._reader is None:
                    self._reader = self._request()
                return use(self._reader)
            except FlightFailure as cause:
                failure = from_flight(cause)
                self._await_retry(failure, failure.is_lost)
            except Error as failure:  # the request was not sent
                self._await_retry(failure, False)
        raise error("CANCELED", "the read of this part has failed, or was closed", "read the part again")

    def _request(self) -> flight.FlightStreamReader:
        hint, query = self._ranges[0]
        suspects = self._failures.broken_at if self._failures else []
        # A read that may have crashed two nodes is not sent to a third. It returns to these, because the network may have failed instead.
        addresses = suspects if len(set(suspects)) > 1 else self._connection.addresses_near(hint)
        self._address = self._connection.healthiest(addresses)
        client = self._connection.sibling(self._address)
        ticket = flight.Ticket(json.dumps({"query": query | {"offset": self._rows}}).encode())
        return client.do_get(ticket, self._connection.call_options([SUSPECT] if suspects else []))

    def _await_retry(self, failure: Error, is_break: bool) -> None:
        """Waits until the next attempt, or raises the failure."""
        self._reader = None
        if not failure.is_retryable or self._closed.is_set() or self._connection.is_closed:
            raise failure from None
        self._connection.avoid(self._address)

        failures = self._failures = self._failures or _Failures()
        if is_break:
            failures.broken_at.append(self._address)
        if len(failures.broken_at) > _MAX_BREAKS or time.monotonic() - failures.since > _PATIENCE_SECONDS:
            raise failure from None
        self._closed.wait(failures.pause * random.uniform(0.5, 1.5))
        failures.pause = min(2 * failures.pause, _LAST_PAUSE)


def _next_batch(reader: flight.FlightStreamReader) -> pa.RecordBatch | None:
    try:
        return reader.read_chunk().data
    except StopIteration:
        return None


def _with_columns(query: dict[str, Any], columns: Sequence[str]) -> dict[str, Any]:
    """Returns a query that selects some of its columns."""
    if isinstance(columns, str) or not columns:
        raise error("INVALID_ARGUMENT", f"columns must be a list of names; got {columns!r}", 'columns=["id"]')
    if not query.get("select"):
        return query | {"select": [{"expr": {"op": "col", "name": name}} for name in columns]}

    items = {item.get("as") or item.get("name") or item["expr"].get("name"): item for item in query["select"]}
    if missing := [name for name in columns if name not in items]:
        raise error("COLUMN_NOT_FOUND", f'the part has no column "{missing[0]}"', f"choose from {list(items)}")
    return query | {"select": [items[name] for name in columns]}


def _parse(part: str) -> deque[tuple[str, dict[str, Any]]]:
    """Returns the node and the query of each range of a wire.ScanPart."""
    try:
        fields = json.loads(part)
        query = fields["query"]
        if query["is_part"] and fields["ranges"]:  # a query without a list of segments would read the whole table
            return deque((str(r.get("node") or ""), query | {"segments": r.get("segments") or [], "blocks": r.get("blocks")}) for r in fields["ranges"])
    except (ValueError, TypeError, KeyError, AttributeError):
        pass
    raise error("INVALID_ARGUMENT", "this is not a part of a scan", "pass an element of table.split(count).parts")
