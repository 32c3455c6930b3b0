"""Transactions."""

from __future__ import annotations

import warnings
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING

from .error import Error, error, unknown_outcome
from .lake import Lake
from .upload import upload
from .write import Write

if TYPE_CHECKING:
    from .connection import Connection
    from .result import Result


class Transaction(Lake):
    """A Lake within a transaction: it reads a snapshot from the start of the transaction, plus its own changes.

        with lake.transaction() as tx:
            tx.sql("DELETE FROM orders WHERE day = ?", [day])
            tx.append("orders", frame)

    The changes are committed atomically at the end of the block, or rolled back after an exception. On a write
    conflict, the block raises an Error with the code CONFLICT, and can be retried. A transaction is aborted if its
    node stops, after 15 idle minutes, or if a statement or append fails: commit then raises an Error and changes nothing.
    """

    _caches_schemas = False  # an append with an outdated schema would abort the transaction

    def __init__(self, connection: Connection, program: str, serializable: bool = False) -> None:
        self._outside = connection
        self._id: str = connection.act("tarn.transaction.begin", {"serializable": True} if serializable else {})["id"]
        self._open = True
        super().__init__(connection.within(self._id), program)

    def commit(self) -> None:
        """Makes all changes visible, and ends the transaction. After an Error with the code OUTCOME_UNKNOWN, it may have been committed."""
        if failure := self._connection.aborted:
            with suppress(Error):  # otherwise it times out
                self.rollback()
            code = "CONFLICT" if failure.is_retryable else "INVALID_ARGUMENT"
            raise error(code, f"the transaction was rolled back, because a statement had failed: {failure.message}", "run the transaction again")

        write = Write()
        try:
            self._end("commit", write)
        except Error as cause:
            if write.in_doubt and cause.code != "CONFLICT":  # the only answer that also holds for earlier attempts
                raise unknown_outcome(cause) from None
            raise
        except KeyboardInterrupt:
            warnings.warn("the outcome of the interrupted commit is unknown", stacklevel=2)
            raise

    def rollback(self) -> None:
        """Discards all changes, and ends the transaction."""
        self._end("rollback")

    @contextmanager
    def savepoint(self) -> Iterator[None]:
        """Undoes the changes of a block if it raises an exception. The exception propagates, and the transaction can continue.

            with suppress(tarn.IntegrityError), tx.savepoint():
                tx.append("orders", frame)
        """
        self._step("savepoint", "python")  # the name means the innermost savepoint
        try:
            yield
        except Exception:
            self._step("rollback", "python")
            self._step("release", "python")
            raise
        self._step("release", "python")

    def _step(self, step: str, savepoint: str) -> None:
        try:
            self._outside.act("tarn.transaction.step", {"id": self._id, "do": step, "savepoint": savepoint}, Write())
        except Error as failure:
            self._connection.aborted = failure  # the step may or may not have run
            raise

    def read_part(self, part: str, columns: Sequence[str] | None = None) -> Result:
        """Raises an Error, because a part has its own snapshot."""
        raise error("UNSUPPORTED", "a part of a scan cannot be read in a transaction", "lake.read_part(part)")

    def _load(self, table: str, paths: Sequence[str], stdin: bytes, options: dict[str, str]) -> tuple[list[str], Error | None]:
        done = upload(self._connection, table, paths, stdin, options)  # the tarn program would commit on its own
        refusal = done.get("refusal")
        return done.get("notices", []), refusal and error(refusal["code"], refusal["message"], refusal.get("hint", ""))

    def close(self) -> None:
        """Rolls back a transaction that is still open."""
        if self._open:
            self.rollback()

    def _end(self, step: str, write: Write | None = None) -> None:
        self._open = False
        self._appender.close()
        self._outside.act("tarn.transaction.step", {"id": self._id, "do": step}, write)

    def __enter__(self) -> Transaction:
        return self

    def __exit__(self, *raised: object) -> None:
        if raised[0] is None and self._open:
            self.commit()
        self.close()
