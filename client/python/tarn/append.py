"""Exactly-once writes: retries never duplicate rows."""

from __future__ import annotations

import hashlib
import json
import random
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from typing import Any, NamedTuple

import pyarrow as pa
import pyarrow.flight as flight

from .connection import Connection
from .error import Error, FlightFailure, error, from_flight
from .interrupt import interruptible
from .write import Write

# Writes up to this size join a group commit with other clients. Larger writes get their own commit, so that they are atomic.
_GROUPED_BYTES = 1 << 20

# The approximate size of a message.
_MESSAGE_BYTES = 2 << 20

# The initial and maximum backoff between attempts, in seconds.
_FIRST_PAUSE = 0.02
_LAST_PAUSE = 1.0

# Seconds for which a producer id is used, because the catalog may reject ids that are older than an hour.
_PRODUCER_SECONDS = 600


class Receipt(NamedTuple):
    """Confirms that rows are on disk and visible.

    duplicate is True if an earlier call had already added the rows. replaced counts the rows that replaced a row with
    the same primary key, and deleted counts the rows that were deleted without a replacement.
    """

    version: int
    rows: int
    duplicate: bool = False
    replaced: int = 0
    deleted: int = 0


class Change(NamedTuple):
    """How a write changes a table: mode is append, upsert, delete or replace. where selects the rows to replace."""

    mode: str = "append"
    where: str = ""


class Appender:
    """Adds rows to tables. It is safe for concurrent use."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._lock = threading.Lock()
        self._idle: dict[tuple[str, str], list[_Producer]] = {}

    def append(self, table: str, rows: pa.Table, key: str | None, timeout: float, change: Change) -> Receipt:
        """Adds rows, and retries for up to timeout seconds while no node is available."""
        if key is None and change.mode != "replace" and _size(rows) <= _GROUPED_BYTES:
            return self._append_grouped(table, rows, timeout, change.mode)
        write = Write()
        load = _Load(self._connection, table, rows, key, change, write.id)
        return self._write(write, load.send, load.stop, timeout)

    def close(self) -> None:
        """Closes the idle streams."""
        with self._lock:
            idle = [producer for producers in self._idle.values() for producer in producers]
            self._idle.clear()
        for producer in idle:
            producer.close()

    def _append_grouped(self, table: str, rows: pa.Table, timeout: float, mode: str) -> Receipt:
        with self._lock:
            idle = self._idle.setdefault((table, mode), [])
            producer = idle.pop() if idle else _Producer(self._connection, table, mode)
        write = producer.begin()
        batch = one_batch(rows)
        receipt = self._write(write, lambda client: producer.send(client, batch), lambda: None, timeout)
        with self._lock:  # a producer is not reused after an error, because its sequence number may have been consumed
            idle.append(producer)
        return receipt

    def _write(self, write: Write, send: Callable[[flight.FlightClient], Receipt], stop: Callable[[], None], timeout: float) -> Receipt:
        try:
            return self._retry(write, send, stop, timeout)
        except Error as failure:
            return Receipt(self._connection.resolve(write, failure)["version"], 0, duplicate=True)
        except KeyboardInterrupt:
            self._connection.interrupt(write)
            raise

    def _retry(self, write: Write, send: Callable[[flight.FlightClient], Receipt], stop: Callable[[], None], timeout: float) -> Receipt:
        end = time.monotonic() + timeout
        pause = _FIRST_PAUSE
        while True:
            failure, client = self._attempt(send, stop)
            if isinstance(failure, Receipt):
                return failure
            if client is not None:
                write.note(failure)
            if not (failure.is_retryable or failure.code == "OUTCOME_UNKNOWN" and pause < _LAST_PAUSE) or time.monotonic() + pause > end:
                raise failure
            if client is not None and (failure.is_lost or failure.is_unable):
                self._connection.leave(client, skip=failure.is_unable)
            time.sleep(pause * random.uniform(0.5, 1.5))
            pause = min(2 * pause, _LAST_PAUSE)

    def _attempt(self, send: Callable[[flight.FlightClient], Receipt], stop: Callable[[], None]) -> tuple[Receipt | Error, flight.FlightClient | None]:
        client = None
        try:
            client = self._connection.client()
            return interruptible(lambda: send(client), stop), client
        except FlightFailure as cause:
            return from_flight(cause), client
        except Error as failure:
            return failure, client


class _Producer:
    """Sends batches one at a time with sequence numbers, by which the node detects duplicates."""

    def __init__(self, connection: Connection, table: str, mode: str) -> None:
        self._connection = connection
        self._put = {"table": table, "mode": mode, "each": True}
        self._write = Write(number=0)  # the current batch
        self._renewed = self._write.began  # when the producer got its id
        self._sent = False
        self._stream: _Stream | None = None

    def begin(self) -> Write:
        """Begins the next batch."""
        self._sent = False
        self._write = Write(self._write.id, self._write.number + 1)
        if self._write.began - self._renewed > _PRODUCER_SECONDS:
            self._write = Write()
            self._renewed = self._write.began
        return self._write

    def send(self, client: flight.FlightClient, batch: pa.RecordBatch) -> Receipt:
        """Sends the current batch, for the first time or again."""
        sent = self._write.sent(again=self._sent)
        self._sent = True

        stream = self._stream
        self._stream = None  # it is used again only if this succeeds
        if stream is None or stream.client is not client or stream.schema != batch.schema:
            stream = _Stream(self._connection, client, self._put, batch.schema)
        try:
            stream.write(batch, sent)
            receipt = stream.receipt()
        except BaseException:
            stream.close()
            raise
        self._stream = stream
        return receipt

    def close(self) -> None:
        """Ends the stream."""
        if self._stream is not None:
            self._stream.close()


class _Load:
    """Rows that form one commit. An idempotency key ensures that they are added only once."""

    def __init__(self, connection: Connection, table: str, rows: pa.Table, key: str | None, change: Change, write: str) -> None:
        self._connection = connection
        self._rows = rows
        mode = "load" if change.mode == "append" else change.mode
        self._put = {"table": table, "mode": mode, "id": write, "key": key or write, "where": change.where}
        self._content = _hash(rows) if key else ""
        self._may_be_known = key is not None
        self._stopped = False

    def stop(self) -> None:
        """Makes send commit nothing, if it has not sent all rows yet."""
        self._stopped = True

    def send(self, client: flight.FlightClient) -> Receipt:
        """Sends all rows, unless the node knows the key."""
        if self._may_be_known and (known := self._find(client)):
            return known
        self._may_be_known = True
        with closing(_Stream(self._connection, client, self._put, self._rows.schema)) as stream:
            complete = False
            try:
                for batch in _slices(self._rows):
                    if self._stopped:
                        break
                    stream.write(batch)
                complete = not self._stopped
            finally:
                # close ends a stream in the regular way, which would commit the rows so far. With a wrong number of rows,
                # the node rejects them.
                stream.end({"rows": self._rows.num_rows if complete else -1, "content": self._content})
            return stream.receipt()

    def _find(self, client: flight.FlightClient) -> Receipt | None:
        """Returns the receipt of an earlier load with the key, or None. It sends no rows.

        The node answers a known key at once, and pyarrow loses that answer if it is still writing.
        """
        probe = {"table": self._put["table"], "key": self._put["key"]}  # a replacement without rows would delete rows
        with closing(_Stream(self._connection, client, probe, self._rows.schema)) as stream:
            stream.end(None)
            receipt = stream.receipt()
        if receipt.duplicate and self._content and stream.content not in ("", self._content):
            raise error(
                "BAD_INPUT",
                f"different rows were already added with the key {self._put['key']!r}, in version {receipt.version}: nothing was added now",
                "use a new key for new rows",
            )
        return receipt if receipt.duplicate else None


class _Stream:
    """A stream of batches to a node."""

    def __init__(self, connection: Connection, client: flight.FlightClient, put: dict[str, Any], schema: pa.Schema) -> None:
        self.client = client
        self.schema = schema
        command = flight.FlightDescriptor.for_command(json.dumps({"put": put}))
        self._writer, self._reader = client.do_put(command, schema, connection.call_options())
        self.content = ""

    def write(self, batch: pa.RecordBatch, metadata: dict[str, Any] | None = None) -> None:
        if metadata is None:
            self._writer.write_batch(batch)
        else:
            self._writer.write_with_metadata(batch, json.dumps(metadata).encode())

    def end(self, metadata: dict[str, Any] | None) -> None:
        """Sends the end of a load. Errors are ignored, because receipt has their reason."""
        try:
            if metadata is not None:
                self.write(pa.RecordBatch.from_pylist([], schema=self.schema), metadata)
            self._writer.done_writing()
        except FlightFailure:
            pass

    def close(self) -> None:
        """Frees the stream. Errors are ignored, because receipt has raised them; pyarrow would print them later."""
        try:
            self._writer.close()
        except FlightFailure:
            pass

    def receipt(self) -> Receipt:
        """Returns the answer of the node."""
        answer = self._reader.read()
        if answer is None:
            self._writer.close()  # raises the error of the node
            raise error("UNAVAILABLE", "the node closed the stream without a response", answered=False)
        sent = json.loads(answer.to_pybytes())
        if sent.get("undone"):
            raise error(
                "BAD_INPUT",
                f"the rows with this key were added in version {sent['version']}, but that version was rolled back: nothing was added now",
                "use a new key to add the rows again",
            )
        self.content = sent.get("content", "")
        return Receipt(sent["version"], sent["rows"], sent.get("duplicate", False), sent.get("replaced", 0), sent.get("deleted", 0))


def one_batch(rows: pa.Table) -> pa.RecordBatch:
    """Returns the rows as one batch."""
    batches = rows.combine_chunks().to_batches()
    if len(batches) > 1:
        raise error("LIMIT_EXCEEDED", "the rows do not fit one batch", "append them in a transaction")
    return batches[0] if batches else pa.RecordBatch.from_pylist([], schema=rows.schema)


def _size(rows: pa.Table) -> int:
    """Returns the size in bytes, or an upper bound for sliced string views, which pyarrow 22 cannot measure."""
    try:
        return int(rows.nbytes)
    except pa.ArrowTypeError:
        return int(rows.get_total_buffer_size())


def _slices(rows: pa.Table) -> Iterator[pa.RecordBatch]:
    size = max(1, rows.num_rows * _MESSAGE_BYTES // max(1, _size(rows)))
    yield from rows.to_batches(max_chunksize=size)


def _hash(rows: pa.Table) -> str:
    """Returns a hash of the columns and values, which does not depend on how they are cut into batches."""
    digest = hashlib.sha256(str(rows.schema).encode())
    for batch in _slices(rows.combine_chunks()):
        digest.update(batch.serialize())
    return digest.hexdigest()
