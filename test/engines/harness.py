"""Real processes of the program at TARN_BIN: nodes, gateways and mounts."""

from __future__ import annotations

import ctypes
import itertools
import json
import os
import re
import shutil
import signal
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import TypeVar

import pyarrow as pa
import pytest

import cells

T = TypeVar("T")

PATIENCE_SECONDS = 120  # only ends a test that hangs
PR_SET_PDEATHSIG = 1
LIBC = ctypes.CDLL(None)
ANNOUNCEMENT = r"S3 and Iceberg at (\S+)"

numbers = itertools.count(1)


def unique(prefix: str) -> str:
    """Returns a name that no other table or token of this run has."""
    return f"{prefix}_{next(numbers)}"


def until(condition: Callable[[], T], what: str) -> T:
    """Waits for a true result of condition, and returns it."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not (result := condition()):
        assert time.monotonic() < deadline, f"waited in vain for {what}"
        time.sleep(0.02)
    return result


class Process:
    """A program in the background, with its output in a file. The kernel ends it if the thread that started it ends first."""

    def __init__(self, command: list, log: Path, env: dict[str, str] | None = None) -> None:
        self.log = log
        with log.open("wb") as output:
            self.process = subprocess.Popen(
                [str(word) for word in command], stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=env,
                preexec_fn=lambda: LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGTERM))

    def expect(self, pattern: str) -> re.Match:
        """Waits until the output matches the regular expression."""

        def search() -> re.Match | None:
            ended = self.process.poll() is not None
            output = self.log.read_text(errors="replace")
            found = re.search(pattern, output)
            assert found or not ended, f"{self.process.args} ended:\n{output}"
            return found

        return until(search, f"{pattern!r} in {self.log}")

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def stop(self) -> None:
        self.process.terminate()
        try:
            self.process.wait(10)
        except subprocess.TimeoutExpired:
            self.kill()


@dataclass
class Gateway:
    """An endpoint for S3 and Iceberg: that of a node, or a process of its own."""

    url: str
    access_log: Path
    process: Process

    def requests(self) -> list[dict]:
        """Returns the lines of the access log."""
        lines = self.access_log.read_text().split("\n")
        return [json.loads(line) for line in lines[:-1]]

    def accepts(self, token: str) -> bool:
        request = urllib.request.Request(self.url + "/v1/namespaces", headers={"Authorization": f"Bearer {token}"})
        try:
            urllib.request.urlopen(request).close()
        except urllib.error.HTTPError:
            return False
        return True

    def data_files(self, user: str) -> set[str]:
        """Returns the paths of Iceberg's data files that the token of this name has read."""
        return {r["path"] for r in self.requests() if r["user"] == user and r["method"] == "GET" and "/data/part-" in r["path"]}


class Lake:
    """A cluster with tokens on loopback. Its first node has a gateway. Commands run as its admin."""

    def __init__(self, directory: Path, nodes: int = 1, merge: bool = False, memory: str = "512MiB", sqld: str = "none") -> None:
        self.directory = directory
        self.size = nodes
        self.flags = ["--http", "none", "--memory-limit", memory, "--sqld", sqld, "--watermarks", "none", "--merge", "on" if merge else "off"]
        self.nodes: list[Process] = []
        self.addresses: list[str] = []
        self.processes: list[Process] = []
        self.samples: set[str] = set()

    def __enter__(self) -> Lake:
        try:
            self._form()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for process in reversed(self.processes):
            if process in self.nodes:
                process.kill()
            else:
                process.stop()

    def _form(self) -> None:
        self.tarn("cluster", "init", "--dir", self.directory / "n0")
        access_log = self.directory / "access.log"
        first = self._start_node("--s3", "127.0.0.1:0", "--s3-access-log", access_log)
        self.gateway = Gateway(first.expect(ANNOUNCEMENT + "\n")[1], access_log, first)

        self.ca = self.directory / "ca.pem"
        self.ca.write_text(self.tarn("cluster", "ca"))
        self.reader = self.token("reader")

        for _ in range(1, self.size):
            self._start_node("--join", self.addresses[0], "--token", self.tarn("cluster", "token").strip())
        if self.size > 1:
            until(lambda: len(re.findall("voter|leader", self.tarn("node", "list", "--output", "csv").partition("\n")[2])) >= self.size, "votes")

    def _start_node(self, *flags: object) -> Process:
        name = f"n{len(self.nodes)}"
        node = self.start("server", "--dir", self.directory / name, "--name", name, "--listen", "127.0.0.1:0", "--gossip", "127.0.0.1:0", *self.flags, *flags)
        self.nodes.append(node)
        self.addresses.append(node.expect(r"ready at (\S+),")[1])
        return node

    def restart(self, node: int) -> None:
        """Starts a killed node again, on its former address."""
        name = f"n{node}"
        self.nodes[node] = self.start("server", "--dir", self.directory / name, "--name", name, "--listen", self.addresses[node], "--gossip", "127.0.0.1:0", *self.flags)
        self.nodes[node].expect("ready at")

    def start(self, *args: object) -> Process:
        """Runs a command of tarn in the background, until the lake ends. It has no credentials but those in args."""
        process = Process([os.environ["TARN_BIN"], *args], self.directory / (unique(str(args[0])) + ".log"))
        self.processes.append(process)
        return process

    def start_gateway(self, *flags: object, role: str = "gateway") -> Gateway:
        """Starts a gateway as a process of its own, which knows all nodes."""
        name = unique("gateway")
        access_log = self.directory / f"{name}.access.log"
        credentials = ["--addr", ",".join(self.addresses), "--token", self.token(name, role=role), "--ca", self.ca]
        process = self.start("gateway", "--listen", "127.0.0.1:0", "--access-log", access_log, *credentials, *flags)
        return Gateway(process.expect(ANNOUNCEMENT + "\n")[1], access_log, process)

    def mount(self, root: Path, table: str, credentials: list) -> Process:
        """Mounts the lake, and waits until a table is visible."""
        if not os.access("/dev/fuse", os.R_OK | os.W_OK) or not (os.geteuid() == 0 or shutil.which("fusermount3")):
            pytest.skip("this machine has no FUSE")

        root.mkdir(parents=True)
        process = self.start("mount", root, "--cache-dir", self.directory / "mount-cache", *credentials)
        until(lambda: (root / table).exists() or process.process.poll() is not None, "the mount")
        assert (root / table).exists(), process.log.read_text()
        return process

    def admin(self) -> list:
        """Returns the flags that connect a command as the admin."""
        return ["--addr", ",".join(self.addresses), "--cert", self.directory / "n0" / "admin.pem"] if self.addresses else []

    def _run(self, *args: object, stdin: bytes = b"") -> bytes:
        command = [os.environ["TARN_BIN"], *map(str, args), *map(str, self.admin())]
        done = subprocess.run(command, input=stdin, capture_output=True, timeout=PATIENCE_SECONDS)
        assert done.returncode == 0, f"tarn {args}: {done.stderr.decode()}"
        return done.stdout

    def tarn(self, *args: object) -> str:
        """Runs a command, which must succeed, and returns its output."""
        return self._run(*args).decode()

    def script(self, statements: str) -> None:
        """Runs statements in one session."""
        self._run("sql", stdin=statements.encode())

    def query(self, sql: str) -> pa.Table:
        return pa.ipc.open_file(self._run("query", "--output", "arrow", sql)).read_all()

    def select(self, table: str, snapshot: int | None = None, where: cells.Where = (), columns: str = "*") -> pa.Table:
        """Returns what an engine must return. Unlike a query, a scan has the stored types."""
        flags = [] if snapshot is None else ["--at", str(snapshot)]
        if condition := cells.where_clause(where).removeprefix(" WHERE "):
            flags += ["--where", condition]
        return pa.ipc.open_file(self._run("scan", table, "--output", "arrow", "--select", columns, *flags)).read_all()

    def schema(self, table: str, snapshot: int | None = None) -> pa.Schema:
        """Returns the stored columns of a table."""
        flags = [] if snapshot is None else ["--at", str(snapshot)]
        return pa.ipc.open_file(self._run("scan", table, "--output", "arrow", "--limit", "0", *flags)).schema

    def create(self, table: str, columns: str, *flags: str) -> None:
        self.tarn("table", "create", table, "--schema", " ".join(columns.split()), "--flush-interval", "5ms", *flags)

    def load(self, table: str, rows: pa.Table) -> None:
        """Appends rows in one commit."""
        sink = pa.BufferOutputStream()
        with pa.ipc.new_file(sink, rows.schema) as writer:
            writer.write_table(rows)
        self._run("ingest", table, "-", "--format", "arrow", stdin=sink.getvalue().to_pybytes())

    def history(self, table: str) -> list[dict]:
        return json.loads(self.tarn("table", "history", table, "--output", "json"))

    def version(self, table: str) -> int:
        """Returns the newest version, which is also the id of a snapshot."""
        return self.history(table)[-1]["version"]

    def token(self, name: str, *flags: str, role: str = "reader") -> str:
        return self.tarn("token", "create", name, "--role", role, *flags).strip()

    def revoke(self, name: str, token: str) -> None:
        """Revokes a token, and waits until the gateway rejects it."""
        self.tarn("token", "revoke", name)
        until(lambda: not self.gateway.accepts(token), "the revocation")

    def key(self, name: str) -> tuple[str, str]:
        """Returns the id and the secret of the S3 key of a token."""
        variables = dict(line.split("=", 1) for line in self.tarn("token", "key", name).split())
        return variables["AWS_ACCESS_KEY_ID"], variables["AWS_SECRET_ACCESS_KEY"]
