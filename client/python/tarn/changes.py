"""Change feeds."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

import pyarrow as pa
from pyarrow import flight

from .connection import Connection, Headers
from .error import Error, FlightFailure, from_flight
from .interrupt import interruptible

_WAIT_NANOSECONDS = 5 * 10**9
_MAX_EXPIRED = 3  # pinned versions of pages


class Changes(NamedTuple):
    """A part of a change feed.

    rows has the columns _change_type, _commit_version, _commit_timestamp and _change_offset, and then the table's columns.
    position resumes the feed after these rows. It is None within a snapshot, which cannot be resumed.
    """

    rows: pa.Table
    position: str | None


def read_changes(connection: Connection, table: str, since: str | int | None, follow: bool) -> Iterator[Changes]:
    """Implements Table.changes."""
    position = "" if since is None else str(since)
    while True:
        page, reader = _next_page(connection, {"table": table, "since": position, "wait": _WAIT_NANOSECONDS if follow else 0})
        if reader is not None and not position:
            yield from (Changes(pa.Table.from_batches([batch]), None) for batch in _batches(reader))
            yield Changes(reader.schema.empty_table(), page["position"])
        elif reader is not None:
            yield Changes(pa.Table.from_batches(list(_batches(reader)), reader.schema), page["position"])
        elif position != page["position"]:
            yield Changes(pa.table({}), page["position"])

        position = page["position"]
        if not follow and page.get("version"):
            return


def _next_page(connection: Connection, request: dict[str, Any]) -> tuple[dict[str, Any], flight.FlightStreamReader | None]:
    """Requests a page, and starts its query if it has one. A follower outlasts an unavailable cluster."""
    expired = 0
    while True:
        page = None
        try:
            page = connection.act("tarn.table.changes", request)
            return page, _start(connection, page["query"]) if "query" in page else None
        except Error as failure:
            if page is not None and failure.code == "VERSION_NOT_FOUND" and expired < _MAX_EXPIRED:
                expired += 1
            elif request["wait"] and failure.code == "UNAVAILABLE":
                time.sleep(1)
            else:
                raise


def _start(connection: Connection, query: dict[str, Any]) -> flight.FlightStreamReader:
    def call(client: flight.FlightClient, headers: Headers) -> flight.FlightStreamReader:
        reader = client.do_get(flight.Ticket(json.dumps({"query": query}).encode()), connection.call_options(headers))
        _ = reader.schema  # raises the query's error
        return reader

    return interruptible(lambda: connection.repeat(call), lambda: None)


def _batches(reader: flight.FlightStreamReader) -> Iterator[pa.RecordBatch]:
    try:
        while True:
            yield interruptible(lambda: reader.read_chunk().data, reader.cancel)
    except StopIteration:
        return
    except FlightFailure as cause:
        raise from_flight(cause) from None
    finally:
        reader.cancel()
