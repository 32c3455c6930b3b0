"""Real nodes for the tests: TARN_BIN is the tarn program, and TARN_SQLD_BIN the one for joins."""

from __future__ import annotations

import os
import socket
import threading
from collections.abc import Callable, Iterator

import pytest
import tarn
from tarnkit import Node


@pytest.fixture(scope="session")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    with Node(tmp_path_factory.mktemp("shared") / "lake", "--result-cache", "0") as found:
        yield found


@pytest.fixture(scope="session")
def lake(node: Node) -> Iterator[tarn.Lake]:
    with tarn.connect(node.address) as found:
        yield found


@pytest.fixture
def joins() -> None:
    if "TARN_SQLD_BIN" not in os.environ:
        pytest.skip("TARN_SQLD_BIN is not set: make sql builds tarn-sqld")


class Proxy:
    """Passes connections on to a node, and breaks one instead of delivering an answer with the text lose.

    It also breaks a connection if cut returns True. cut receives the number of bytes so far in one direction, before each delivery.
    """

    def __init__(self, target: str) -> None:
        self.lose = b""
        self.lost = 0
        self.cut: Callable[[int], bool] = lambda size: False
        self._target = target
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address = "127.0.0.1:%d" % self._listener.getsockname()[1]
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self) -> None:
        while True:
            try:
                client, _ = self._listener.accept()
            except OSError:
                return
            host, port = self._target.split(":")
            server = socket.create_connection((host, int(port)))
            threading.Thread(target=self._copy, args=[client, server, False], daemon=True).start()
            threading.Thread(target=self._copy, args=[server, client, True], daemon=True).start()

    def _copy(self, source: socket.socket, target: socket.socket, answers: bool) -> None:
        size = 0
        try:
            while data := source.recv(1 << 16):
                size += len(data)
                if self.cut(size):
                    break
                if answers and self.lose and self.lose in data:
                    self.lose = b""
                    self.lost += 1
                    break
                target.sendall(data)
        except OSError:
            pass
        for end in (source, target):
            try:
                end.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass

    def close(self) -> None:
        self._listener.close()


@pytest.fixture
def proxy(node: Node) -> Iterator[Proxy]:
    found = Proxy(node.address)
    yield found
    found.close()
