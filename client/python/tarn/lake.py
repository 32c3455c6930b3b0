"""The tables of a cluster."""

from __future__ import annotations

import io
import os
import warnings
import weakref
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

import pyarrow as pa
import pyarrow.flight as flight

from .append import Appender, Change, Receipt
from .connection import DEFAULT_ADDRESS, Connection, Headers
from .credentials import Credentials
from .error import Error, error
from .frames import sparse_keys, to_arrow
from .interrupt import interruptible
from .part import PartReader
from .program import find_program, flags, notices, option_texts, run_program, with_arguments
from .result import Result
from .split import Lease
from .statement import Statement, request
from .table import Table
from .types import column_type_text, conform, fold
from .write_tables import MovePosition, Position, TableWrite, write_tables

if TYPE_CHECKING:
    from .transaction import Transaction

_LOAD_ATTEMPTS = 4


def connect(address: str = "", *, cert: str = "", token: str = "", ca: str = "", program: str = "", label: str = "") -> Lake:
    """Connects to a cluster:

        lake = tarn.connect("127.0.0.1:7460")
        lake = tarn.connect("n1:7460,n2:7460", cert="ana.pem")
        lake = tarn.connect("n1:7460,n2:7460", token="@ana.token", ca="ca.pem")

    The first reachable address is used, with failover to the rest. cert, token and ca are as on the command line.
    Omitted arguments default to TARN_ADDR, TARN_CERT, TARN_TOKEN and TARN_CA, and then to the saved login of "tarn login".
    program is the tarn executable for Lake.load and for renewing a login; the default is TARN_BIN, or tarn in PATH.
    label marks statements, loads and appends in system.query_log; the default is TARN_LABEL.
    """
    address = address or os.environ.get("TARN_ADDR", "") or DEFAULT_ADDRESS
    label = label or os.environ.get("TARN_LABEL", "")
    return Lake(Connection(address, Credentials.find(cert, token, ca, address, program), label), program)


class Lake:
    """A connection to a cluster. It is safe for concurrent use."""

    _caches_schemas = True

    def __init__(self, connection: Connection, program: str = "") -> None:
        self._connection = connection
        self._program = program
        self._appender = Appender(connection)
        self._schemas: dict[str, pa.Schema] = {}  # cached schemas of the tables that append has written to
        self._leases: weakref.WeakSet[Lease] = weakref.WeakSet()  # of splits

    def __reduce__(self) -> tuple[Any, ...]:
        """A copy, and so that of a Table, opens its own connection. The pickle contains a token that was given as text."""
        return Lake, (self._connection, self._program)

    def sql(self, text: str, parameters: Sequence[Any] | None = None) -> Result:
        """Runs an SQL statement.

            lake.sql("SELECT country, sum(total) FROM orders WHERE total > ? GROUP BY 1", [100]).df()

        Parameters are the values of each ?, or of $1, $2 and so on. Each takes the type of the column that it is assigned
        to or compared with. A statement that changes tables is committed when sql returns, and takes effect only once, even if
        the node fails. Ctrl-C cancels the statement on the node.
        SET TimeZone and SET result_cache apply to all later statements of this Lake.
        """
        return Result(Statement(self._connection, text, [() if parameters is None else parameters]))

    def read_part(self, part: str, columns: Sequence[str] | None = None) -> Result:
        """Reads a part of Table.split, or of Split in Go, with this connection's rights. columns selects some of its columns.

            for batch in lake.read_part(part): ...

        If a node fails, the read resumes at the next row on another node, and it waits up to a minute for one. An Error with
        the code VERSION_NOT_FOUND means that the version has expired, or that rows of the part were purged.
        """
        return Result(PartReader(self._connection, part, columns))

    def schema(self, text: str, parameters: Sequence[Any] = ()) -> pa.Schema:
        """Returns the columns that a query would return, without running it."""
        return self._describe(text, [parameters])

    def _describe(self, text: str, rows: Sequence[Sequence[Any]]) -> pa.Schema:
        return self._schema_of(flight.FlightDescriptor.for_command(request(self._connection, text, rows)))

    def _schema_of(self, descriptor: flight.FlightDescriptor) -> pa.Schema:
        def call(client: flight.FlightClient, headers: Headers) -> pa.Schema:
            return client.get_schema(descriptor, self._connection.call_options(headers)).schema

        found = interruptible(lambda: self._connection.repeat(call), lambda: None)
        return pa.schema([field.remove_metadata() for field in found])

    def append(
        self,
        table: str,
        rows: Any,
        *,
        mode: str = "append",
        where: str = "",
        create: bool = False,
        key: str | None = None,
        index: bool | None = None,
        timeout: float = 60,
    ) -> Receipt:
        """Adds rows to a table atomically.

            lake.append("orders", frame)

        rows is a DataFrame of pandas or polars, Arrow data, a list of dicts, or a dict of columns. When append returns,
        the rows are on disk and visible. It retries for up to timeout seconds if nodes fail, and never adds rows twice.

        mode="upsert" replaces the rows with the same primary keys, except for the columns that rows lacks, and
        mode="delete" deletes them. mode="replace" replaces all partitions that the new rows fall into, or the rows that
        match the SQL condition where.

        create creates the table if it does not exist. key is an idempotency key: a second call with it adds nothing, even
        from another program. index controls a non-default index of a pandas.DataFrame: True sends it as columns, False
        omits it.

        append never changes the columns of a table; load(table, rows, evolve=True) does.
        """
        known = self._schemas.get(table) if self._caches_schemas else None
        if known is None:
            known = self._stored_schema(table)
        sent = to_arrow(rows, index, known)
        if known is None:
            known = self._target(table, sent, create)
        self._schemas[table] = known
        if mode != "delete":
            self._check_defaults(table, sparse_keys(rows))

        change = Change(mode, where)
        try:
            return self._appender.append(table, conform(sent, known), key, timeout, change)
        except Error as failure:
            self._schemas.pop(table, None)
            if failure.code not in ("SCHEMA_MISMATCH", "TABLE_NOT_FOUND") or not self._caches_schemas:  # the failure has aborted a transaction
                raise
            current = self._target(table, sent, create)
            if current == known and failure.code != "TABLE_NOT_FOUND":
                raise
        return self._appender.append(table, conform(sent, current), key, timeout, change)  # the table has changed since the last call

    def write(self, changes: Sequence[TableWrite], positions: Sequence[MovePosition] = ()) -> None:
        """Applies changes to several tables in order, and moves positions, in one commit.

            lake.write([TableWrite("orders", orders), TableWrite("stock", stock, "upsert")], [MovePosition("orders", "shop", "100", "200")])

        An Error with the code CONFLICT means that a position has another value, or that write conflicts persisted. The node
        holds all rows in memory; use a transaction for large changes.
        """
        write_tables(self._connection, [self._conformed(change) for change in changes], positions)

    def _conformed(self, change: TableWrite) -> TableWrite:
        known = self._schema_of(flight.FlightDescriptor.for_path(change.table))
        if change.mode != "delete":
            self._check_defaults(change.table, sparse_keys(change.rows))
        return change._replace(rows=conform(to_arrow(change.rows, None, known), known))

    def positions(self, table: str) -> dict[str, Position]:
        """Returns the values of a table's positions, by name. They are strings with the attributes retain and lost."""
        listed = self._act("tarn.table.position.list", {"table": table}).get("positions") or []
        return {p["name"]: Position(p["value"], p.get("retain", 0), p.get("lost", False)) for p in listed}

    def _check_defaults(self, table: str, sparse: set[str]) -> None:
        """Rejects rows that omit a column with a default while other rows have it, because a batch would send null for them."""
        if not sparse:
            return
        for field in self._act("tarn.table.get", {"name": table})["schema"]["fields"]:
            if "default" in field and fold(field["name"]) in sparse:
                message = f'column "{field["name"]}" has the default {field["default"]["sql"]}, and only some of the rows have this key'
                raise error("BAD_INPUT", message, "give every row the key, or append the rows without it separately")

    def _stored_schema(self, table: str) -> pa.Schema | None:
        """Returns a table's column types, which unlike those of a query do not depend on the session, or None if there is no such table."""
        try:
            return self._schema_of(flight.FlightDescriptor.for_path(table))
        except Error as failure:
            if failure.code != "TABLE_NOT_FOUND":
                raise
            return None

    def _target(self, table: str, rows: pa.Table, create: bool) -> pa.Schema:
        """Returns the schema of a table, after creating the table if create is set."""
        if create:
            fields = [
                {"id": i + 1, "name": f.name, "type": column_type_text(f.type), "nullable": True, "inferred": True}
                for i, f in enumerate(rows.schema)
            ]
            self._connection.change("tarn.table.create", {"name": table, "fields": fields, "if_not_exists": True})
        try:
            return self._schema_of(flight.FlightDescriptor.for_path(table))
        except Error as failure:
            raise _with_create(failure) from None

    def load(self, table: str, *files: Any, create: bool = False, key: str | None = None, **options: Any) -> Table:
        """Loads CSV, NDJSON, JSON, Parquet, Avro, Arrow or Excel files into a table, and returns it.

            lake.load("orders", "data/*.csv", create=True, partition_by="month(at)", sort_by="at")

        options are the flags of "tarn ingest": max_rejects=100 is --max-rejects 100. With a key, each file is loaded only once.
        If the tarn program is installed, it reads the files. Otherwise, and in a transaction, a node reads them, and commits
        them together. The rows are the same, but a node has the options and limits of COPY.

        In place of files it takes rows, as append does. With evolve=True, the table gets the columns and types that they need,
        and a warning reports each change.
        """
        stdin = b""
        if len(files) == 1 and not isinstance(files[0], (str, os.PathLike)):
            stdin = self._arrow_stream(table, files[0], options)
            files = ("-",)
            options.setdefault("allow_missing_columns", True)  # as in append
        for file in files:
            if not isinstance(file, (str, os.PathLike)):
                raise error("INVALID_ARGUMENT", f"load expects file paths, not a {type(file).__name__}", "load rows in a call of their own")
        texts = option_texts({"create": create, "key": key, **options})
        paths = [os.path.expanduser(os.fspath(file)) for file in files]
        try:
            found, refusal = self._load(table, paths, stdin, texts)
        except Error as failure:
            raise with_arguments(_with_create(failure)) from None
        for notice in found:
            warnings.warn(notice, stacklevel=2)
        if refusal:
            raise with_arguments(refusal)
        return self.table(table)

    def _load(self, table: str, paths: Sequence[str], stdin: bytes, options: dict[str, str]) -> tuple[list[str], Error | None]:
        """Returns the notices of a load, and the error for a file that it has passed over."""
        if program := find_program(self._program):
            environment = {"TARN_ADDR": ",".join(self._connection.addresses), **self._connection.credentials.environment()}
            environment["TARN_LABEL"] = self._connection.label
            return notices(run_program(program, ["ingest", *flags(options), "--", table, *paths], environment, stdin)), None

        for _ in range(_LOAD_ATTEMPTS - 1):
            try:
                with self.transaction() as tx:
                    return tx._load(table, paths, stdin, options)
            except Error as failure:
                if failure.code != "CONFLICT":
                    raise
        with self.transaction() as tx:
            return tx._load(table, paths, stdin, options)

    def _arrow_stream(self, table: str, rows: Any, options: dict[str, Any]) -> bytes:
        """Returns rows as an input file for load, and removes the option index."""
        known = self._stored_schema(table)
        sent = to_arrow(rows, options.pop("index", None), known)
        if known is not None and options.get("mode") != "delete":
            self._check_defaults(table, sparse_keys(rows))
        stream = io.BytesIO()
        with pa.ipc.new_stream(stream, sent.schema) as writer:
            writer.write_table(sent)
        return stream.getvalue()

    def table(self, name: str) -> Table:
        """Returns a table or a view."""
        return Table(self, self._act("tarn.table.get", {"name": name}))

    def tables(self) -> list[Table]:
        """Returns all tables and views, sorted by name."""
        found = self._act("tarn.table.list", {})
        infos = (found["tables"] or []) + found.get("views", [])
        return sorted((Table(self, info) for info in infos), key=lambda table: table.name)

    def transaction(self, *, serializable: bool = False) -> Transaction:
        """Begins a transaction: changes that take effect together, or not at all.

            with lake.transaction() as tx:
                tx.sql("DELETE FROM orders WHERE day = ?", [day])
                tx.append("orders", frame)

        With serializable, the commit also conflicts with concurrent changes of the rows that its queries have read.
        """
        from .transaction import Transaction  # which is a Lake

        return Transaction(self._connection, self._program, serializable)

    def _act(self, action: str, request: Any) -> Any:
        return self._connection.act(action, request)

    def close(self) -> None:
        """Closes the connection, and its splits."""
        for lease in list(self._leases):
            lease.close()
        self._appender.close()
        self._connection.close()

    def __enter__(self) -> Lake:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<lake at {', '.join(self._connection.addresses)}>"


def _with_create(failure: Error) -> Error:
    """Returns the error of a call that adds rows, with a hint if the table does not exist."""
    if failure.code != "TABLE_NOT_FOUND":
        return failure
    return error(failure.code, failure.message, "create=True, which creates the table from the rows")
