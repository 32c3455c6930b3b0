"""Scans that are divided into parts; see docs/internals/protocol.md#parallel-scans."""

from __future__ import annotations

import json
import os
import secrets
import socket
import sys
import threading
import weakref
from contextlib import suppress
from typing import Any

from .connection import Connection
from .error import Error, error

# Seconds between two updates of a lease, which lasts for five minutes.
_RENEW_SECONDS = 60.0
_RETRY_SECONDS = 1.0

# Seconds to wait for an answer.
_UPDATE_SECONDS = 10.0
_CLOSE_SECONDS = 2.0


class Part(str):
    """A share of a scan, for Lake.read_part in any process. Its text is all that a reader needs.

    For planners, rows and bytes estimate its stored size, before the filter and with all columns. node is the address
    of a node that stores its first rows, or "". An unknown size is 0.
    """

    rows: int
    bytes: int
    node: str


def _part(query: dict[str, Any], ranges: list[dict[str, Any]]) -> Part:
    part = Part(json.dumps({"query": query, "ranges": ranges}, separators=(",", ":")))
    part.rows = sum(r.get("rows", 0) for r in ranges)
    part.bytes = sum(r.get("bytes", 0) for r in ranges)
    part.node = ranges[0].get("node", "")
    return part


class Split:
    """A scan that is divided into parts; see Table.split. It leases the table version until it is closed or collected.

    Each row is in exactly one of the parts, which are strings for Lake.read_part. version is the table version.
    """

    def __init__(self, connection: Connection, statement: bytes, count: int) -> None:
        plan = connection.act("tarn.query.split", json.loads(statement) | {"parts": count})
        at = plan["query"]["at"]
        self.parts = [_part(plan["query"], ranges) for ranges in plan["parts"]]
        self.version: int = at["version"]
        self._lease = Lease(connection, at["table"], self.version)
        weakref.finalize(self, self._lease.ending.set).atexit = False  # a finalizer must not wait, because it may run under any lock

    def close(self) -> None:
        """Ends the lease. The parts then fail as soon as the version expires."""
        self._lease.close()

    def __enter__(self) -> Split:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<split: {len(self.parts)} parts of version {self.version}>"


class Lease:
    """Keeps a table version from expiring. A thread renews the lease until ending is set, and then deletes it."""

    def __init__(self, connection: Connection, table: str, version: int) -> None:
        self.ending = threading.Event()
        self._connection = connection
        self._versions = [{"table": table, "version": version}]
        self._identity = {"id": secrets.token_hex(8), "client": f"scan by {os.path.basename(sys.argv[0]) or 'python':.200} on {socket.gethostname()}"}
        self._sequence = 0

        state = self._update({"add": self._versions})
        self._thread = threading.Thread(target=self._renew, args=[state["first_sequence"]], name="tarn-lease", daemon=True)
        self._thread.start()
        if state.get("missing"):
            self.close()
            raise error("VERSION_NOT_FOUND", f"version {version} of the table has expired, or may no longer be read", "split the scan again")

    def close(self) -> None:
        """Releases the version. If the cluster does not answer soon, the lease times out."""
        self.ending.set()
        self._thread.join(_CLOSE_SECONDS)

    def _renew(self, first_sequence: int) -> None:
        pause = _RENEW_SECONDS
        while not self.ending.wait(pause):
            pause = _RETRY_SECONDS
            with suppress(Error):  # if the version expires meanwhile, the parts report it
                # The version is leased again after a timeout, but not after an administrator has released it.
                if self._update({})["first_sequence"] != first_sequence:
                    first_sequence = self._update({"add": self._versions})["first_sequence"]
                pause = _RENEW_SECONDS
        with suppress(Error):
            self._update({"close": True})

    def _update(self, change: dict[str, Any]) -> Any:
        self._sequence += 1
        return self._connection.act("tarn.lease.update", {**self._identity, "sequence": self._sequence, **change}, timeout=_UPDATE_SECONDS)
