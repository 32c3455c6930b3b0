"""Errors, with the codes of Tarn and the classes of DB-API 2.0."""

from __future__ import annotations

import json

import pyarrow as pa
import pyarrow.flight as flight

from .show import printable


class Error(Exception):
    """An error of a node or of this package.

    code is a stable identifier, such as TABLE_NOT_FOUND: see the list in docs/reference/cli.md. message says what failed and why, and
    hint is the next step, or "". A write that fails has changed nothing and never will, unless the code is OUTCOME_UNKNOWN.
    """

    def __init__(self, message: str, code: str = "INTERNAL", hint: str = "", answered: bool = True) -> None:
        super().__init__(printable(message if not hint else f"{message}\n  try: {hint}", keep="\n\t"))
        self.message = message
        self.code = code
        self.hint = hint
        self._answered = answered  # False: the connection broke
        self.is_killed = False  # by KILL QUERY

    @property
    def is_lost(self) -> bool:
        """Whether the connection broke before the node responded."""
        return self.code == "UNAVAILABLE" and not self._answered

    @property
    def is_unable(self) -> bool:
        """Whether the node answered that it cannot serve any call now."""
        return self.code == "UNAVAILABLE" and self._answered

    @property
    def is_rejection(self) -> bool:
        """Whether the node answered that this attempt has had no effect."""
        return self._answered and self.code not in ("OUTCOME_UNKNOWN", "CANCELED", "DEADLINE_EXCEEDED", "INTERNAL")

    @property
    def is_retryable(self) -> bool:
        """Whether the same call may succeed later. A node that stops cancels its calls."""
        return not self.is_killed and self.code in ("UNAVAILABLE", "CONFLICT", "DEADLINE_EXCEEDED", "CANCELED")


class InterfaceError(Error):
    """The package was used incorrectly."""


class DatabaseError(Error):
    """The node reports an error."""


class DataError(DatabaseError):
    """Values cannot be computed or read."""


class OperationalError(DatabaseError):
    """The node cannot be reached, or lacks memory, disk space or permissions."""


class IntegrityError(DatabaseError):
    """The rows violate the table's schema, its primary key or a legal hold."""


class InternalError(DatabaseError):
    """A bug in Tarn, or damaged files."""


class ProgrammingError(DatabaseError):
    """A statement is wrong, or names a table or column that does not exist."""


class NotSupportedError(DatabaseError):
    """Tarn does not support the operation."""


_classes: dict[str, type[Error]] = {
    "INVALID_ARGUMENT": ProgrammingError,
    "UNSUPPORTED": NotSupportedError,
    "TABLE_NOT_FOUND": ProgrammingError,
    "TABLE_EXISTS": ProgrammingError,
    "COLUMN_NOT_FOUND": ProgrammingError,
    "OBJECT_NOT_FOUND": ProgrammingError,
    "VERSION_NOT_FOUND": ProgrammingError,
    "SCHEMA_MISMATCH": IntegrityError,
    "KEY_EXISTS": IntegrityError,
    "NOT_NULL_VIOLATION": IntegrityError,
    "CHECK_VIOLATION": IntegrityError,
    "READ_ONLY": OperationalError,
    "HELD": IntegrityError,
    "BAD_INPUT": DataError,
    "CORRUPT": InternalError,
    "INTERNAL": InternalError,
}


def error(code: str, message: str, hint: str = "", answered: bool = True) -> Error:
    """Returns an error of the class that belongs to its code."""
    return _classes.get(code, OperationalError)(message, code, hint, answered)


def unknown_outcome(failure: Error) -> Error:
    """Returns the error for a write that has failed, but may still have been committed."""
    if failure.code == "OUTCOME_UNKNOWN":
        return failure
    return error("OUTCOME_UNKNOWN", f"the outcome is unknown: {failure.message}", "tarn table history TABLE shows whether the write was committed")


def result_lost(failure: Error) -> Error:
    """Returns the error for a write that was committed, but whose result cannot be read."""
    if failure.code == "OUTCOME_UNKNOWN":
        return failure
    return error("OUTCOME_UNKNOWN", f"the write was committed, but its result was lost: {failure.message}", "do not run it again")


# The exceptions that pyarrow raises for a failed call.
FlightFailure = (pa.ArrowException, flight.FlightError, OSError)

# A node ends the text of its errors with the same error in JSON.
_marker = "\n  tarn-error: "


def from_flight(cause: BaseException) -> Error:
    """Returns the error that a node has sent, or one for a connection that broke."""
    text = str(cause)
    _, found, tail = text.partition(_marker)
    if found:
        sent, _ = json.JSONDecoder().raw_decode(tail)
        failure = error(sent["code"], sent["message"], sent.get("hint", ""))
        failure.is_killed = sent.get("sqlstate") == "57014"
        return failure

    text = text.partition(". gRPC client debug context")[0]
    text = text.partition("error, with message: ")[2] or text
    text = text.rpartition("Failed to connect to remote host: ")[2]
    text, _, detail = text.partition(". Detail: ")  # get_schema raises a plain OSError, which names the status there
    for kind, status, code in _kinds:
        if isinstance(cause, kind) or detail.startswith(status):
            return error(code, text, answered=False)
    return error("INTERNAL", text, answered=False)


_kinds: list[tuple[type[BaseException], str, str]] = [
    (flight.FlightUnavailableError, "Unavailable", "UNAVAILABLE"),
    (flight.FlightTimedOutError, "TimedOut", "DEADLINE_EXCEEDED"),
    (flight.FlightCancelledError, "Cancelled", "CANCELED"),
    (flight.FlightUnauthenticatedError, "Unauthenticated", "UNAUTHENTICATED"),
    (flight.FlightUnauthorizedError, "Unauthorized", "PERMISSION_DENIED"),
]
