"""A cluster with tokens, and its gateways and mounts."""

from __future__ import annotations

import json
import os
import re
import shutil
import urllib.error
import urllib.request
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

import pyarrow as pa
import pytest
import tarn

from tarnkit.node import ANY_PORT, Node, program, run
from tarnkit.process import Process, unique, until

ANNOUNCEMENT = r"S3 and Iceberg at (\S+)"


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
        reads = [r["path"] for r in self.requests() if r["user"] == user and r["method"] == "GET"]
        return {path for path in reads if "/data/part-" in path}


class Lake:
    """A cluster with tokens on loopback, whose first node, n0, has a gateway. Commands run as the admin.

    node_flags returns more flags for the node with a name. For tuned, see Node.
    """

    def __init__(
        self, directory: Path, nodes: int = 1, merge: bool = False, memory: str = "512MiB", sqld: str = "none",
        tuned: bool = True, node_flags: Callable[[str], list] = lambda name: [],
    ) -> None:
        self.directory = directory
        self.cert = directory / "n0" / "admin.pem"
        self.size = nodes
        self.merge = merge  # a change applies to the nodes that restart
        self.nodes: list[Node] = []
        self.samples: set[str] = set()  # the tables that tests share
        self._flags = ["--memory-limit", memory, "--sqld", sqld]
        self._node_flags = node_flags
        self._tuned = tuned
        self._resources = ExitStack()

    def __enter__(self) -> Lake:
        try:
            self._form()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self._resources.close()

    @property
    def addresses(self) -> list[str]:
        return [node.address for node in self.nodes]

    @cached_property
    def client(self) -> tarn.Lake:
        """The admin's connection. A call on it costs a fraction of a command's CPU time."""
        return self._resources.enter_context(tarn.connect(",".join(self.addresses), cert=str(self.cert)))

    @cached_property
    def writer(self) -> str:
        """A token with the role writer, which tests share."""
        return self.token(unique("writer"), role="writer")

    @cached_property
    def second_gateway(self) -> Gateway:
        """A gateway process that may write, which tests share."""
        return self.start_gateway(role="write-gateway")

    def _form(self) -> None:
        run("cluster", "init", "--dir", self.directory / "n0")
        access_log = self.directory / "access.log"
        first = self._start_node(0, "--s3", ANY_PORT, "--s3-access-log", access_log)
        self.nodes.append(first)
        self.gateway = Gateway(first.expect(ANNOUNCEMENT + "\n")[1], access_log, first)

        self.ca = self.directory / "ca.pem"
        self.ca.write_text(self.tarn("cluster", "ca"))
        self.reader = self.token("reader")

        for node in range(1, self.size):
            token = self.tarn("cluster", "token", "create").strip()
            self.nodes.append(self._start_node(node, "--join", first.address, "--token", token))
        if self.size > 1:
            until(lambda: self._voters() >= self.size, "votes")

    def _voters(self) -> int:
        _, _, rows = self.tarn("node", "list", "--output", "csv").partition("\n")
        return len(re.findall("voter|leader", rows))

    def _start_node(self, node: int, *more: object) -> Node:
        name = f"n{node}"
        flags = ["--name", name, "--merge", "on" if self.merge else "off", *self._flags, *more, *self._node_flags(name)]
        return self._resources.enter_context(Node(self.directory / name, *flags, tuned=self._tuned))

    def restart(self, node: int) -> None:
        """Starts a killed node again, on its former address."""
        self.nodes[node] = self._start_node(node, "--listen", self.addresses[node])

    def start(self, *args: object) -> Process:
        """Runs a command of tarn in the background, until the lake ends. It has no credentials but those in args."""
        log = self.directory / (unique(str(args[0])) + ".log")
        return self._resources.enter_context(Process([program(), *args], log))

    def start_gateway(self, *flags: object, role: str = "gateway", token: str = "") -> Gateway:
        """Starts a gateway as a process of its own, which knows all nodes. By default, it gets a new token."""
        name = unique("gateway")
        access_log = self.directory / f"{name}.access.log"
        token = token or self.token(name, role=role)
        credentials = ["--addr", ",".join(self.addresses), "--token", token, "--ca", self.ca]
        process = self.start("gateway", "--listen", ANY_PORT, "--access-log", access_log, *credentials, *flags)
        return Gateway(process.expect(ANNOUNCEMENT + "\n")[1], access_log, process)

    def mount(self, root: Path, table: str, credentials: list) -> Process:
        """Mounts the lake, and waits until a table is visible."""
        if not os.access("/dev/fuse", os.R_OK | os.W_OK) or not (os.geteuid() == 0 or shutil.which("fusermount3")):
            pytest.skip("needs FUSE: access to /dev/fuse, and sudo apt-get install fuse3")

        root.mkdir(parents=True)
        process = self.start("mount", root, "--cache-dir", self.directory / "mount-cache", *credentials)
        until(lambda: (root / table).exists() or process.process.poll() is not None, "the mount")
        assert (root / table).exists(), process.log.read_text()
        return process

    def admin(self) -> list:
        """Returns the flags that connect a command as the admin."""
        return ["--addr", ",".join(self.addresses), "--cert", self.cert]

    def _run(self, *args: object, stdin: bytes = b"") -> bytes:
        return run(*args, *self.admin(), stdin=stdin)

    def tarn(self, *args: object) -> str:
        """Runs a command, which must succeed, and returns its output."""
        return self._run(*args).decode()

    def script(self, statements: str) -> None:
        """Runs statements in one session."""
        self._run("sql", stdin=statements.encode())

    def query(self, sql: str) -> pa.Table:
        """Runs one statement, and returns its rows."""
        return self.client.sql(sql).arrow()

    def select(self, table: str, snapshot: int | None = None, where: str = "", columns: str = "*") -> pa.Table:
        """Returns what an engine must return. Unlike a query, a scan has the stored types."""
        flags = [] if snapshot is None else ["--at", str(snapshot)]
        if where:
            flags += ["--where", where]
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
