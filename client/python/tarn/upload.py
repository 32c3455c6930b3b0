"""Lets a node load files of this machine. The node asks for their bytes, and only it parses them."""

from __future__ import annotations

import glob
import hashlib
import itertools
import json
import os
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

import pyarrow as pa
import pyarrow.flight as flight

from .connection import Connection
from .error import FlightFailure, error, from_flight
from .interrupt import interruptible

_STDIN = "/dev/stdin"  # the path of rows that are in memory
_LISTED_NAMES = 1000


class Files:
    """The files of one load. The node can read no others, except for their copies."""

    def __init__(self, patterns: Sequence[str], stdin: bytes) -> None:
        self.listed: list[dict[str, Any]] = []
        self.roots: list[str] = []  # below them, a directory such as country=IT becomes a column
        self.second_name = ""  # of a listed file, through a link
        self._stdin = stdin
        self._entries: dict[str, str] = {}  # the first name of each file
        self._versions: dict[str, tuple[int, int]] = {}
        self._folders: set[str] = set()
        self._digests: dict[int, dict[str, bytes]] = {}  # by size and path
        self._copy = ""  # the last file that _is_copy has accepted
        if stdin:
            self.listed.append({"path": _STDIN, "size": len(stdin), "given": "-"})
            return

        for pattern in patterns:
            for path, below in _expand(pattern):
                self._add(path, below)
        self.roots = [_root(pattern) for pattern in patterns if not os.path.isfile(pattern)]
        if single := [os.path.dirname(os.path.realpath(path)) for path in patterns if os.path.isfile(path)]:
            self.roots.append(os.path.commonpath(single))

    def _add(self, path: str, below: str) -> None:
        real = os.path.realpath(path)
        entry = os.path.join(os.path.realpath(os.path.dirname(path)), os.path.basename(path))
        if self._entries.setdefault(real, entry) != entry:
            self.second_name = path
        if real in self._versions:
            return
        if _partitions(os.path.abspath(path)) - _partitions(real):
            raise error("UNSUPPORTED", f"{path}: a node would miss its partition, because it is a link", "load it with tarn ingest")
        self._versions[real] = _version(os.stat(real))
        self._folders.update(map(str, Path(real).parents))
        relative = os.path.relpath(path)
        given = os.path.normpath(path) if relative.startswith("..") else relative
        self.listed.append({"path": real, "size": self._versions[real][0], "below": below, "given": given})

    def answer(self, step: dict[str, Any]) -> bytes:
        """Returns what a step of the node asks for."""
        if "list" in step:
            return json.dumps(self._names(step["list"].rstrip("/"))).encode()
        path, offset, length = step["read"], step.get("offset", 0), step["length"]
        if self._stdin and path == _STDIN:
            return self._stdin[offset : offset + length]
        if path not in self._versions:
            return self._read_copy(path, offset, length)
        with open(path, "rb") as file:
            content = os.pread(file.fileno(), length, offset)
            if _version(os.fstat(file.fileno())) != self._versions[path]:
                raise error("BAD_INPUT", f"{path}: has changed while it was read", "load it when its writer has finished")
        return content

    def _read_copy(self, path: str, offset: int, length: int) -> bytes:
        """Reads an earlier file of the table, by which the node tells an equal new file from a moved one."""
        with suppress(OSError):
            if path == self._copy or self._is_copy(path):
                self._copy = path
                with open(path, "rb") as file:
                    return os.pread(file.fileno(), length, offset)
        return b""

    def _is_copy(self, path: str) -> bool:
        """Reports whether a file has the bytes of a file of the load, and is not that file under another name."""
        if not os.path.isfile(path):
            return False
        size = os.path.getsize(path)
        if size not in self._digests:
            self._digests[size] = {name: _digest(name) for name, version in self._versions.items() if version[0] == size}
        digest = _digest(path)
        equal = [name for name, other in self._digests[size].items() if other == digest]
        return bool(equal) and not any(os.path.samefile(path, name) for name in equal)

    def _names(self, folder: str) -> list[str]:
        if os.path.dirname(folder) not in self._folders:
            return []
        with suppress(OSError), os.scandir(folder) as entries:
            return [entry.name for entry in itertools.islice(entries, _LISTED_NAMES)]
        return []


def _version(status: os.stat_result) -> tuple[int, int]:
    return status.st_size, status.st_mtime_ns


def _digest(path: str) -> bytes:
    digest = hashlib.sha256()
    with open(path, "rb") as file:
        while block := file.read(1 << 20):
            digest.update(block)
    return digest.digest()


def _partitions(path: str) -> set[str]:
    return {part for part in Path(path).parent.parts if "=" in part}


def _root(pattern: str) -> str:
    """Returns a directory, or the directory of a pattern before its first wildcard."""
    return os.path.realpath(pattern if os.path.isdir(pattern) else os.path.dirname(re.split(r"[*?[]", pattern)[0]))


def _expand(pattern: str) -> Iterator[tuple[str, str]]:
    """Yields the files of a path or a pattern, each with its path below the directory in which it was found."""
    matches = [pattern] if os.path.exists(pattern) else sorted(glob.glob(pattern))
    if not matches:
        raise error("BAD_INPUT", f"{pattern}: no such file", "check the path; load objects with SQL: COPY TABLE FROM 'URL'")
    for match in matches:
        if os.path.isfile(match):
            yield match, ""
        elif os.path.isdir(match):
            found = (Path(folder, name) for folder, _, names in os.walk(match, onerror=_raise) for name in names)
            yield from ((str(path), str(path.relative_to(match))) for path in sorted(found) if path.is_file())
        else:
            raise error("UNSUPPORTED", f"{match}: a node cannot read a pipe or a device of this machine", "load it with tarn ingest")


def _raise(failure: OSError) -> None:
    raise failure


def upload(connection: Connection, table: str, patterns: Sequence[str], stdin: bytes, options: dict[str, str]) -> dict[str, Any]:
    """Loads files in the transaction of a connection, and returns the node's last message."""

    def call(files: Files) -> dict[str, Any]:
        if files.second_name and not options.get("key"):  # tarn ingest loads it twice
            raise error("UNSUPPORTED", f"{files.second_name}: a node cannot load a file under two names", "load it with tarn ingest")
        command = flight.FlightDescriptor.for_command(json.dumps({"upload": {"table": table, "options": options, "roots": files.roots}}))
        writer, steps = connection.client().do_put(command, pa.schema([]), connection.call_options([]))
        try:
            answer = json.dumps(files.listed).encode()
            while True:
                with suppress(*FlightFailure):  # close raises the reason
                    writer.write_metadata(answer)
                step = json.loads(bytes(steps.read() or b"null"))
                if step is None:
                    writer.close()
                    raise error("UNAVAILABLE", "the node has ended the load without a result")
                if "done" in step:
                    writer.close()
                    return dict(step["done"])
                answer = files.answer(step)
        finally:
            with suppress(*FlightFailure):
                writer.close()

    def send() -> dict[str, Any]:
        try:
            return call(Files(patterns, stdin))
        except FlightFailure as cause:
            if isinstance(cause, OSError) and cause.filename:
                raise error("BAD_INPUT", f"{cause.filename}: {cause.strerror}") from None
            raise from_flight(cause) from None

    try:
        return interruptible(send, lambda: None)
    except KeyboardInterrupt:
        connection.aborted = error("CANCELED", "a load was interrupted")
        raise
