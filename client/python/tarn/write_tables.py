"""Changes of several tables in one call and one commit."""

from __future__ import annotations

import json
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

import pyarrow as pa
import pyarrow.flight as flight

from .append import one_batch
from .connection import Connection
from .error import FlightFailure, error, from_flight
from .interrupt import interruptible
from .write import Write


class TableWrite(NamedTuple):
    """One change of Lake.write. rows is as in Lake.append, and mode is append, upsert or delete."""

    table: str
    rows: Any
    mode: str = "append"


class Position(str):
    """The value of a position."""

    retain: int  # for a reader: the oldest table version that it keeps; otherwise 0
    lost: bool  # versions from retain on are missing, so the reader needs a new snapshot

    def __new__(cls, value: str, retain: int = 0, lost: bool = False) -> Position:
        position = super().__new__(cls, value)
        position.retain, position.lost = retain, lost
        return position


class MovePosition(NamedTuple):
    """Moves a table's position by compare-and-set. An empty old value creates the position, and an empty new value drops it."""

    table: str
    name: str
    old: str
    new: str
    retain: int = 0  # for a reader: the oldest table version to keep


def write_tables(connection: Connection, changes: Sequence[TableWrite], positions: Sequence[MovePosition]) -> None:
    """Commits changes whose rows are Arrow tables, without a retry, which a transaction could not deduplicate."""
    if not all(isinstance(field, str) for p in positions for field in p[:4]):
        raise error("INVALID_ARGUMENT", "position values must be strings", 'convert an offset with str(); "" stands for no position')
    write = Write()
    request = {
        "changes": [{"table": c.table, "mode": c.mode} for c in changes],
        "positions": [{"table": p.table, "name": p.name, "from": p.old, "to": p.new, "retain": p.retain} for p in positions],
    }
    command = flight.FlightDescriptor.for_command(json.dumps({"write": request}))
    messages = [message for change in changes for message in _messages(change.rows)]

    def call(client: flight.FlightClient) -> None:
        writer, _ = client.do_put(command, pa.schema([]), connection.call_options([(b"tarn-statement", write.id.encode())]))
        with suppress(*FlightFailure):  # close raises the reason
            for message in messages:
                writer.write_metadata(message)
        writer.close()

    def send() -> None:
        client = connection.client()
        try:
            call(client)
        except FlightFailure as cause:
            failure = write.note(from_flight(cause))
            if failure.is_lost or failure.is_unable:
                connection.leave(client, skip=failure.is_unable)
            connection.resolve(write, failure)

    try:
        interruptible(send, lambda: None)
    except KeyboardInterrupt:
        connection.interrupt(write)
        raise


def _messages(rows: pa.Table) -> Iterator[pa.Buffer]:
    """Returns the IPC messages of one batch. They are sent as metadata, because pyarrow cannot change the schema of a stream."""
    sink = pa.BufferOutputStream()
    with pa.ipc.new_stream(sink, rows.schema) as stream:
        stream.write_batch(one_batch(rows))
    return (message.serialize() for message in pa.ipc.MessageReader.open_stream(sink.getvalue()))
