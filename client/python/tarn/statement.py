"""SQL statements that run on a node."""

from __future__ import annotations

import json
import re
import warnings
from collections.abc import Callable, Sequence
from typing import Any, TypeVar

import pyarrow as pa
import pyarrow.flight as flight

from .bind import bind
from .connection import Connection, Headers, waited
from .error import Error, FlightFailure, error, from_flight
from .interrupt import interruptible
from .parameters import encode
from .write import Write

T = TypeVar("T")

# Matches statements that certainly change no table. Only the node parses SQL, so all others count as writes until it answers.
_query = re.compile(r"[\s(]*(select|from|values|show|describe|set|with\b(?!.*\b(insert|update|delete|merge)\b))\b", re.IGNORECASE | re.DOTALL)


def request(connection: Connection, text: str, rows: Sequence[Sequence[Any]]) -> bytes:
    """Returns a statement as a Flight ticket or command. rows has the parameter values of each execution."""
    if not isinstance(text, str):
        raise error("INVALID_ARGUMENT", f"the statement cannot be a {type(text).__name__}", "pass SQL as a str")
    fields: dict[str, Any] = {"sql": text, "time_zone": connection.session.time_zone, "session": True}
    if not connection.session.result_cache:
        fields["no_result_cache"] = True
    rows = bind(connection, text, rows, is_query=bool(_query.match(text)))
    if any(len(row) for row in rows):
        fields["parameters"] = encode(rows)
    if len(rows) > 1:
        fields["repeat"] = len(rows)
    try:
        return json.dumps(fields, ensure_ascii=False).encode()
    except UnicodeEncodeError as cause:
        raise error("INVALID_ARGUMENT", f"the statement is not valid Unicode: {cause}") from None


class Statement:
    """A statement with a unique id, so that a retried write takes effect only once."""

    def __init__(self, connection: Connection, text: str, rows: Sequence[Sequence[Any]]) -> None:
        self._connection = connection
        self._request = request(connection, text, rows)
        self._write = Write()
        self._sent = False
        self._client: flight.FlightClient | None = None
        self._reader: flight.FlightStreamReader | None = None
        self.schema: pa.Schema = self._start() if _query.match(text) else connection.write_once(self._write, self._start)

        labels = self.schema.metadata or {}
        self.is_write = b"tarn.command" in labels
        self.is_count = b"tarn.row_count" in labels  # the result is the affected row count
        if labels.get(b"tarn.command") == b"COPY":
            for notice in labels.get(b"tarn.notice", b"").decode().splitlines():  # as load reports them
                warnings.warn(notice, stacklevel=4)
        if zone := labels.get(b"tarn.time_zone"):  # SET TimeZone
            connection.session.time_zone = zone.decode()
        if value := labels.get(b"tarn.result_cache"):  # SET result_cache
            connection.session.result_cache = value == b"on"

    def read_all(self) -> pa.Table:
        """Returns all rows. If the node fails meanwhile, the statement is run again on another node."""

        def read(reader: flight.FlightStreamReader) -> pa.Table:
            table = reader.read_all()
            self.close()
            return table

        try:
            return self._run(read)
        except Error as failure:
            raise self._read_error(failure) from None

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
            raise self._read_error(from_flight(cause)) from None

    def close(self) -> None:
        """Cancels the statement, if it is still running."""
        reader = self._reader
        self._reader = None
        if reader is not None:
            reader.cancel()

    def _start(self) -> pa.Schema:
        return self._run(lambda reader: reader.schema)

    def _run(self, use: Callable[[flight.FlightStreamReader], T]) -> T:
        def call(client: flight.FlightClient, headers: Headers) -> T:
            self._client = client
            if self._reader is None:
                self._reader = client.do_get(flight.Ticket(self._request), self._options(headers))
            try:
                return use(self._reader)
            except FlightFailure:
                self._reader = None
                raise

        return interruptible(lambda: self._connection.repeat(call, self._write), self._cancel)

    def _options(self, headers: Headers) -> flight.FlightCallOptions:
        headers = headers + [(b"tarn-statement", self._write.id.encode())]
        if self._sent:
            headers.append((b"tarn-waited", waited(self._write.began)))
        self._sent = True
        return self._connection.call_options(headers)

    def _cancel(self) -> None:
        if self._client is not None:
            self._connection.cancel(self._client, self._write.id)

    def _read_error(self, failure: Error) -> Error:
        return self._connection.lose_result(failure) if self.is_write else failure  # a write has ended before its schema is sent
