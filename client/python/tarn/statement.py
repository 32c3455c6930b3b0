"""SQL statements that run on a node."""

from __future__ import annotations

import re
import time
import uuid
from collections.abc import Callable, Iterator
from typing import TypeVar

import pyarrow as pa
import pyarrow.flight as flight

from .connection import Connection, Headers, waited
from .error import Error, FlightFailure, error, from_flight
from .interrupt import interruptible

T = TypeVar("T")

_changes = {"ALTER", "CREATE", "DELETE", "DROP", "INSERT", "MERGE", "TRUNCATE", "UPDATE"}

# Comments, texts, names in quotes, words, brackets and commas.
_parts = re.compile(r"--[^\n]*|/\*.*?\*/|'(?:[^']|'')*'|\"(?:[^\"]|\"\")*\"|[^\W\d]\w*|[(),]", re.S)


def _words(text: str) -> Iterator[str]:
    """Yields the parts of a statement in capitals, without comments."""
    for part in _parts.finditer(text):
        if not part[0].startswith(("--", "/*")):
            yield part[0].upper()


def is_change(text: str) -> bool:
    """Reports whether a statement changes tables, by its first word, or the first one after WITH."""
    words = _words(text)
    first = next(words, "")
    if first != "WITH":
        return first in _changes
    depth = 0
    last = ""
    for word in words:
        if depth == 0 and last == ")" and word not in ("AS", ","):
            return word in _changes
        depth += (word == "(") - (word == ")")
        last = word
    return False


def returns_rows(text: str) -> bool:
    """Reports whether a statement that changes tables has RETURNING."""
    return "returning" in text.lower() and "RETURNING" in _words(text)


class Statement:
    """A statement with a unique id, so that a retried write takes effect only once."""

    def __init__(self, connection: Connection, text: str) -> None:
        self._connection = connection
        self._text = text
        self._id = str(uuid.uuid4())
        self._began = time.monotonic()
        self._sent = False
        self._client: flight.FlightClient | None = None
        self._reader: flight.FlightStreamReader | None = None
        self.schema: pa.Schema = self._run(lambda reader: reader.schema)

    def read_all(self) -> pa.Table:
        """Returns all rows. If the node fails meanwhile, the statement is run again on another node."""

        def read(reader: flight.FlightStreamReader) -> pa.Table:
            table = reader.read_all()
            self.close()
            return table

        return self._run(read)

    def read_batch(self) -> pa.RecordBatch | None:
        """Returns the next rows, or None at the end."""
        reader = self._reader
        if reader is None:
            return None
        try:
            return interruptible(lambda: reader.read_chunk().data, self.close)
        except StopIteration:
            self.close()
            return None
        except FlightFailure as cause:
            self.close()
            raise from_flight(cause) from None

    def close(self) -> None:
        """Cancels the statement, if it is still running."""
        reader = self._reader
        self._reader = None
        if reader is not None:
            reader.cancel()

    def _run(self, use: Callable[[flight.FlightStreamReader], T]) -> T:
        def call(client: flight.FlightClient, headers: Headers) -> T:
            self._client = client
            if self._reader is None:
                self._reader = client.do_get(flight.Ticket(self._text.encode()), self._options(headers))
            try:
                return use(self._reader)
            except FlightFailure:
                self._reader = None
                raise

        try:
            return interruptible(lambda: self._connection.repeat(call), self._cancel)
        except Error as failure:
            raise self._outcome(failure) from None

    def _options(self, headers: Headers) -> flight.FlightCallOptions:
        headers = headers + [(b"tarn-statement", self._id.encode())]
        if self._sent:
            headers.append((b"tarn-waited", waited(self._began)))
        self._sent = True
        return self._connection.call_options(headers)

    def _cancel(self) -> None:
        if self._client is not None:
            self._connection.cancel(self._client, self._id)

    def _outcome(self, failure: Error) -> Error:
        if not is_change(self._text) or not failure.is_lost:
            return failure
        return error(
            failure.code,
            f"the node did not answer ({failure.message}): it is unknown whether the statement was committed",
            "tarn table history TABLE shows whether it was",
            answered=False,
        )
