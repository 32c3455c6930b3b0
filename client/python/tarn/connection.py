"""Connections to a cluster: to one node at a time, with failover."""

from __future__ import annotations

import json
import os
import re
import threading
import time
import warnings
import weakref
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, TypeVar
from urllib.parse import quote

import pyarrow.flight as flight

from .credentials import Credentials, check_loopback
from .error import Error, FlightFailure, error, from_flight, result_lost, unknown_outcome
from .interrupt import interruptible
from .write import Write

T = TypeVar("T")
Headers = list[tuple[bytes, bytes]]

DEFAULT_ADDRESS = "127.0.0.1:7460"

# Seconds to wait for the first answer of a node.
CONNECT_SECONDS = 5.0

# Seconds for a node whose connection has broken to answer again, before the others are tried. It may have a transaction, or be frozen.
_RETURN_SECONDS = 0.5

# A connection with calls is pinged after 10 seconds of silence, and replaced unless the ping is answered within 8.
KEEPALIVE = [
    ("grpc.keepalive_time_ms", 10_000),
    ("grpc.keepalive_timeout_ms", 8_000),
    ("grpc.http2.ping_timeout_ms", 8_000),  # newer versions of gRPC use this instead
    ("grpc.http2.max_pings_without_data", 0),  # otherwise the pings end during a slow query
]

# Seconds to wait for the outcome of a write that has no answer.
_RESOLVE_SECONDS = 5.0

# Seconds for which the parts of a scan prefer other nodes to one that has failed.
_AVOID_SECONDS = 30.0

# Marks the retry of a call during which a node died, because the call may have crashed it.
SUSPECT = (b"tarn-suspect", b"1")

_connections: weakref.WeakSet[Connection] = weakref.WeakSet()


@dataclass
class Session:
    """The settings that a connection shares with its transactions."""

    time_zone: str = "UTC"
    result_cache: bool = True


class Connection:
    """A connection to the first reachable node in a list. It is safe for concurrent use."""

    def __init__(self, addresses: str, credentials: Credentials, label: str = "") -> None:
        self.addresses = [address.strip() for address in addresses.split(",")]
        self.credentials = credentials
        self.label = label
        self.session = Session()
        self.aborted: Error | None = None  # of a write that may or may not be part of the transaction
        self._process = os.getpid()
        self._in_transaction = False
        self._outside: Connection | None = None  # of a transaction; it shares the client
        self._headers = credentials.headers()
        if label:  # the node keeps 128 bytes
            self._headers = [*self._headers, (b"tarn-label", quote(label[:128], errors="replace").encode())]
        self._options = credentials.options()
        self._lock = threading.Lock()
        self._client: flight.FlightClient | None = None
        self._at = 0  # index of the address of _client
        self._is_doubted = False  # the last connection to that address broke
        self._siblings: dict[str, flight.FlightClient] = {}  # by address
        self._avoided: dict[str, float] = {}  # until when, by address
        self.is_closed = False
        for address in self.addresses:
            if not re.fullmatch(r".*:\d+", address):
                raise error("INVALID_ARGUMENT", f'"{address}" is not an address of the form HOST:PORT', f"write it like {DEFAULT_ADDRESS}; separate several addresses by commas")
            if not credentials.secure:
                check_loopback(address)
        self.client()
        _connections.add(self)

    def __reduce__(self) -> tuple[Any, ...]:
        """A copy in another process, such as a DataLoader worker, opens its own connection."""
        if self._in_transaction:
            raise error("INVALID_ARGUMENT", "a transaction cannot be passed to another process")
        return Connection, (",".join(self.addresses), self.credentials, self.label), {"session": self.session}

    @property
    def is_inherited(self) -> bool:
        """Whether a parent process opened the connection before a fork."""
        return self._process != os.getpid()

    def within(self, transaction: str) -> Connection:
        """Returns a connection whose calls belong to a transaction."""
        inside = object.__new__(Connection)  # copy.copy would call __reduce__, and connect to the first address
        vars(inside).update(vars(self))
        inside._in_transaction = True
        inside._outside = self
        inside._headers = [*self._headers, (b"tarn-transaction", transaction.encode())]
        return inside

    def client(self) -> flight.FlightClient:
        """Returns the client of the current node. Without one, it connects to the first node that answers."""
        self._check_process()
        with self._lock:
            self._check_open()
            if self._client is None:
                self._client = interruptible(self._connect, lambda: None)
            return self._client

    def _check_process(self) -> None:
        if self.is_inherited or self._client is None and any(c.is_inherited and (c._client or c._siblings) for c in list(_connections)):  # gRPC would hang
            message = "a forked process cannot use Tarn if its parent had an open connection"
            raise error("INVALID_ARGUMENT", message, 'use the start method "spawn" or "forkserver": DataLoader(…, multiprocessing_context="spawn")')

    def _check_open(self) -> None:
        if self.is_closed:
            raise error("UNAVAILABLE", "the lake is closed")

    def addresses_near(self, hint: str) -> list[str]:
        """Returns the addresses for a read, the best first. hint may be hostile, so it needs TLS, which shows it to be a node of this cluster."""
        at = self._at % len(self.addresses)
        own = self.addresses[at:] + self.addresses[:at]
        return [hint, *own] if hint and self.credentials.secure else own

    def healthiest(self, addresses: list[str]) -> str:
        """Returns the first address without a recent failure, or else the one with the oldest."""
        now = time.monotonic()
        return min(addresses, key=lambda address: max(now, self._avoided.get(address, now)))

    def avoid(self, address: str) -> None:
        """Records the failure of a sibling, and discards its client."""
        self._avoided[address] = time.monotonic() + _AVOID_SECONDS
        self._siblings.pop(address, None)

    def sibling(self, address: str) -> flight.FlightClient:
        """Returns a client of one node, without failover. The node has just answered, so that a dead node is no suspect of the next call."""
        self._check_process()
        self._check_open()
        try:
            client = self._siblings.get(address) or self._dial(address)
            list(client.list_actions(self.call_options(timeout=CONNECT_SECONDS)))
        except FlightFailure as cause:
            failure = from_flight(cause)
            if address in self.addresses and not failure.is_retryable:
                raise failure from None
            raise error("UNAVAILABLE", f"no Tarn node answers at {address}: {failure.message}", "tarn status") from None
        self._siblings[address] = client
        return client

    def leave(self, client: flight.FlightClient, skip: bool) -> None:
        """Discards a client that failed. With skip, the next address is tried first."""
        with self._lock:
            if self._client is client:  # else another thread was faster
                self._client = None
                self._at += int(skip)
                self._is_doubted = not skip
        if self._outside is not None and not skip:
            self._outside.leave(client, skip)

    def close(self) -> None:
        """Closes the connection."""
        with self._lock:
            self.is_closed = True
            self._client = None
            self._siblings = {}
        if self.credentials.login and not self._in_transaction:
            self.credentials.login.close()

    def call_options(self, headers: Headers | None = None, timeout: float | None = None) -> flight.FlightCallOptions:
        """Returns the options of a call, with the headers of the credentials."""
        return flight.FlightCallOptions(headers=self._headers + self.credentials.login_headers() + (headers or []), timeout=timeout)

    def _connect(self) -> flight.FlightClient:
        count = len(self.addresses)
        attempts = [((self._at + i) % count, CONNECT_SECONDS) for i in range(count)]
        if self._is_doubted and count > 1:
            attempts = [(self._at % count, _RETURN_SECONDS), *attempts[1:], attempts[0]]

        failures: dict[int, Error] = {}
        for at, seconds in attempts:
            client = self._dial(self.addresses[at])
            try:
                list(client.list_actions(self.call_options(timeout=seconds)))
            except FlightFailure as cause:
                failures[at] = from_flight(cause)
                continue
            self._at = at
            return client
        raise self._unreachable([failures[at] for at in range(count)])

    def _dial(self, address: str) -> flight.FlightClient:
        scheme = "grpc+tls" if self.credentials.secure else "grpc"
        options: list[tuple[str, str | int]] = [
            ("grpc.enable_http_proxy", 0),
            ("grpc.use_local_subchannel_pool", 1),  # so that a new client does not inherit the backoff of an old one
            ("grpc.min_reconnect_backoff_ms", int(CONNECT_SECONDS * 1000)),  # the time limit of a reconnect, otherwise 20 seconds
        ]
        if self.credentials.secure:  # another machine may fail without closing the connection
            options += KEEPALIVE
        host = address if not address.startswith(":") else "127.0.0.1" + address
        return flight.FlightClient(f"{scheme}://{host}", generic_options=options, **self._options)

    def _unreachable(self, failures: list[Error]) -> Error:
        worst = next((e for e in failures if e.code not in ("UNAVAILABLE", "DEADLINE_EXCEEDED")), failures[0])
        if worst.code not in ("UNAVAILABLE", "DEADLINE_EXCEEDED"):
            return worst
        hint = worst.hint or f"start a node with: tarn server --dir DIR --listen {self.addresses[0]}"
        if self.credentials.secure:
            hint = worst.hint or "restart the cluster's nodes, each with its previous --dir"
        if len(self.addresses) == 1:
            return error("UNAVAILABLE", f"no Tarn node answers at {self.addresses[0]}: {worst.message}", hint)
        reasons = "; ".join(f"{a}: {e.message}" for a, e in zip(self.addresses, failures))
        return error("UNAVAILABLE", f"none of {len(self.addresses)} nodes answers: {reasons}", hint)

    def repeat(self, call: Callable[[flight.FlightClient, Headers], T], write: Write | None = None) -> T:
        """Returns call(client, headers). If the node stops or is unavailable, the call fails over to another node.

        A node that died during the call may have been crashed by it. The call is then retried only once, and marked
        as suspect. write records the failed attempts.
        """
        headers: Headers = []
        for left in range(len(self.addresses), -1, -1):
            client = self.client()
            try:
                return call(client, headers)
            except FlightFailure as cause:
                failure = from_flight(cause)
            if write is not None:
                write.note(failure)
            self._after(failure, client, left, bool(headers))
            if failure.is_lost:
                headers = [SUSPECT]
        raise AssertionError("unreachable")

    def _after(self, failure: Error, client: flight.FlightClient, left: int, suspect: bool) -> None:
        """Abandons the node if the call may be retried on another node, and otherwise raises the failure."""
        other = failure.is_unable and len(self.addresses) > 1
        if failure.is_killed or not other and not failure.is_lost and failure.code not in ("CANCELED", "OUTCOME_UNKNOWN"):
            raise failure
        self.leave(client, skip=failure.is_unable)
        if failure.is_lost and suspect:
            raise error(
                "UNAVAILABLE",
                f"a second node failed while running this call. It is not retried again, because it may be the cause: {failure.message}",
                "narrow the query, and check the node logs for the cause",
                answered=False,
            )
        if left == 0:
            raise failure

    def act(self, action: str, request: Any, write: Write | None = None, timeout: float | None = None) -> Any:
        """Runs an action that may be repeated, and returns its answer. write identifies an action that changes something."""
        named = [] if write is None else [(b"tarn-statement", write.id.encode())]

        def call(client: flight.FlightClient, headers: Headers) -> Any:
            return _act(client, action, request, self.call_options(headers + named, timeout))

        return interruptible(lambda: self.repeat(call, write), lambda: None)

    def change(self, action: str, request: Any) -> Any:
        """Runs an action that changes a table, at most once, and returns its answer."""
        write = Write()
        return self.write_once(write, lambda: self.act(action, request, write))

    def write_once(self, write: Write, run: Callable[[], T]) -> T:
        """Returns run(). If that fails although the write was committed, it calls run again, only for the result."""
        try:
            return run()
        except Error as failure:
            self.resolve(write, failure)
        except KeyboardInterrupt:
            self.interrupt(write)
            raise

        try:
            return run()
        except Error as failure:
            raise result_lost(failure) from None

    def resolve(self, write: Write, failure: Error) -> dict[str, Any]:
        """Returns the outcome of a write that was committed despite its failure. Otherwise it prevents the commit, and raises an Error."""
        if not write.in_doubt:
            raise failure from None
        final = failure
        if failure.code == "OUTCOME_UNKNOWN":
            final = error("UNAVAILABLE", "the node could not complete the write; nothing was committed", "run it again")
        if self._in_transaction:
            self.aborted = final
            raise final from None

        try:
            outcome: dict[str, Any] = self.act("tarn.write.resolve", write.sent(), timeout=_RESOLVE_SECONDS)
        except Error:
            raise unknown_outcome(failure) from None
        if not outcome["committed"]:
            raise final from None
        return outcome

    def lose_result(self, failure: Error) -> Error:
        """Returns the error for a write that has run, but whose result cannot be read."""
        if not self._in_transaction:
            return result_lost(failure)
        self.aborted = failure
        return failure

    def interrupt(self, write: Write) -> None:
        """Prevents the commit of a write after Ctrl-C, and warns if it is too late."""
        write.in_doubt = True
        try:
            self.resolve(write, error("CANCELED", "interrupted"))
            warnings.warn("the interrupted write was committed", stacklevel=2)
        except Error as failure:
            if failure.code == "OUTCOME_UNKNOWN":
                warnings.warn("the outcome of the interrupted write is unknown", stacklevel=2)

    def cancel(self, client: flight.FlightClient, statement: str) -> None:
        """Cancels a running statement. Errors are ignored, because nothing more can be done."""
        try:
            _act(client, "tarn.query.cancel", {"statement": statement}, self.call_options(timeout=2))
        except FlightFailure:
            pass


def _act(client: flight.FlightClient, action: str, request: Any, options: flight.FlightCallOptions) -> Any:
    answers = list(client.do_action(flight.Action(action, json.dumps(request).encode()), options))
    return json.loads(answers[0].body.to_pybytes())


def waited(began: float) -> bytes:
    """Returns the time since began, formatted for the header of a retried statement."""
    return f"{int(1000 * (time.monotonic() - began))}ms".encode()
