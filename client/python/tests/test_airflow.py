"""A real Airflow, with its scheduler and API server, runs examples/airflow_dag.py."""

from __future__ import annotations

import json
import os
import runpy
import signal
import socket
import sqlite3
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import tarn
from conftest import Proxy
from tarnkit import Node

PROGRAM = Path(sys.executable).with_name("airflow")
DAGS = Path(__file__).parents[1] / "examples"
ROWS = 400_000
PARTIAL_BYTES = 4_000_000  # less than the upload of all rows

pytestmark = pytest.mark.skipif(not PROGRAM.exists(), reason="runs in make integration SUITE=airflow")


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


class Airflow:
    """An Airflow installation with its own home directory and SQLite database."""

    def __init__(self, home: Path, tarn_address: str, postgres_port: int) -> None:
        self._home = home
        self._port = free_port()
        self._servers: list[subprocess.Popen[bytes]] = []
        self._environment = os.environ | {
            "AIRFLOW_HOME": str(home),
            "AIRFLOW__CORE__DAGS_FOLDER": str(DAGS),
            "AIRFLOW__CORE__DAGS_ARE_PAUSED_AT_CREATION": "false",
            "AIRFLOW__CORE__DEFAULT_TASK_RETRY_DELAY": "1",
            "AIRFLOW__CORE__EXECUTION_API_SERVER_URL": f"http://127.0.0.1:{self._port}/execution/",
            "AIRFLOW__CORE__LOAD_EXAMPLES": "false",
            "AIRFLOW__CORE__PARALLELISM": "2",
            "AIRFLOW_CONN_TARN": f"postgres://ana@127.0.0.1:{postgres_port}/lake",
            "TARN_ADDR": tarn_address,
        }

    def start(self) -> None:
        self._run("db", "migrate")
        self._serve("api-server", "--apps", "execution", "--host", "127.0.0.1", "--port", str(self._port))
        self._run("dags", "reserialize")
        self._wait(self._is_listening)
        self._serve("scheduler", "--skip-serve-logs")  # the log server would listen on all interfaces

    def stop(self) -> None:
        """Kills the sessions of the servers, because each task has its own process group."""
        for server in self._servers:
            server.kill()
            subprocess.run(["pkill", "-KILL", "--session", str(server.pid)])
            server.wait()

    def trigger(self, run: str, file: Path) -> None:
        self._run("dags", "trigger", "revenue", "--run-id", run, "--conf", json.dumps({"file": str(file)}))

    def tasks(self, run: str, column: str) -> dict[str, Any]:
        """Returns a column of the run's task instances, by task."""
        with closing(sqlite3.connect(self._home / "airflow.db", timeout=60)) as database:
            return dict(database.execute(f"SELECT task_id, {column} FROM task_instance WHERE run_id = ?", [run]))

    def wait_for(self, run: str, **wanted: str) -> None:
        """Waits until the named tasks have the wanted states."""

        def reached() -> bool:
            states = self.tasks(run, "state")
            assert "failed" not in states.values() and (states["model"] != "success" or "model" in wanted), states
            return wanted.items() <= states.items()

        self._wait(reached)

    def _run(self, *arguments: str) -> None:
        subprocess.run([PROGRAM, *arguments], env=self._environment, check=True)

    def _serve(self, *arguments: str) -> None:
        self._servers.append(subprocess.Popen([PROGRAM, *arguments], env=self._environment, start_new_session=True))

    def _is_listening(self) -> bool:
        with socket.socket() as client:
            return client.connect_ex(("127.0.0.1", self._port)) == 0

    def _wait(self, condition: Callable[[], bool]) -> None:
        deadline = time.monotonic() + 600  # only ends a test that hangs
        while not condition():
            assert time.monotonic() < deadline and all(server.poll() is None for server in self._servers), f"see the logs in {self._home}"
            time.sleep(0.2)


class Killer:
    """Kills the task load twice: in the middle of the upload, and after the commit but before its response arrives."""

    def __init__(self, airflow: Airflow, lake: tarn.Lake) -> None:
        self.rows_at_kills: list[int] = []
        self._airflow = airflow
        self._lake = lake
        self._lock = threading.Lock()

    def __call__(self, size: int) -> bool:
        with self._lock:
            rows = sum(table.rows for table in self._lake.tables() if table.name == "orders")
            due = [size > PARTIAL_BYTES, rows > 0, False][len(self.rows_at_kills)]
            if due:
                os.killpg(self._airflow.tasks("first", "pid")["load"], signal.SIGKILL)  # the task and its "tarn ingest"
                self.rows_at_kills.append(rows)
            return due


@pytest.fixture(scope="module")
def postgres_port() -> int:
    return free_port()


@pytest.fixture
def node(tmp_path: Path, postgres_port: int) -> Iterator[Node]:
    with Node(tmp_path / "lake", "--postgres", f"127.0.0.1:{postgres_port}") as found:
        yield found


@pytest.fixture
def airflow(tmp_path: Path, proxy: Proxy, postgres_port: int) -> Iterator[Airflow]:
    found = Airflow(tmp_path / "airflow", proxy.address, postgres_port)
    try:
        found.start()
        yield found
    finally:
        found.stop()


def run_dag(airflow: Airflow, lake: tarn.Lake, run: str, file: Path, ids: range, rate: int) -> None:
    """Runs the DAG on new orders, and publishes the exchange rate only after the sensor has found no new version."""
    file.write_text("id,currency,total\n" + "".join(f"{i},{'CHF' if i % 2 else 'GBP'},10\n" for i in ids))
    airflow.trigger(run, file)
    airflow.wait_for(run, load="success", wait_for_rates="up_for_reschedule")

    lake.append("rates", {"currency": ["CHF", "GBP"], "rate": [rate, rate + 1]}, mode="upsert")
    airflow.wait_for(run, model="success")


def test_retries_add_nothing_twice(airflow: Airflow, node: Node, proxy: Proxy, tmp_path: Path) -> None:
    with tarn.connect(node.address) as lake:
        lake.sql("CREATE TABLE rates (currency VARCHAR PRIMARY KEY, rate DECIMAL(10,4))")
        lake.sql("INSERT INTO rates VALUES ('CHF', 1), ('GBP', 1)")
        proxy.cut = killer = Killer(airflow, lake)

        run_dag(airflow, lake, "first", tmp_path / "orders.csv", range(ROWS), rate=2)
        assert killer.rows_at_kills == [0, ROWS]
        assert airflow.tasks("first", "try_number") == {"load": 3, "wait_for_rates": 1, "model": 1}
        assert lake.sql("SELECT * FROM revenue ORDER BY 1").fetchall() == [("CHF", 200_000, 4_000_000), ("GBP", 200_000, 6_000_000)]

        # A new run has a new key, so it loads the same path again.
        run_dag(airflow, lake, "second", tmp_path / "orders.csv", range(ROWS, ROWS + 2), rate=4)
        assert lake.sql("SELECT id FROM orders ORDER BY id").arrow()["id"].to_pylist() == list(range(ROWS + 2))
        assert lake.sql("SELECT * FROM revenue ORDER BY 1").fetchall() == [("CHF", 200_001, 8_000_040), ("GBP", 200_001, 10_000_050)]


def test_sensor_ignores_merges(node: Node, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("AIRFLOW_HOME", str(tmp_path))
    monkeypatch.setenv("TARN_ADDR", node.address)
    poke = runpy.run_path(str(DAGS / "airflow_dag.py"))["revenue"]().get_task("wait_for_rates").python_callable

    with tarn.connect() as lake:
        lake.append("rates", {"rate": [1]}, create=True)
        while (history := lake.table("rates").history())[-1].operation != "merge":
            lake.append("rates", {"rate": [1]})
            time.sleep(0.2)
        run = SimpleNamespace(run_after=history[-2].time)
        assert not poke(run)

        lake.append("rates", {"rate": [2]})
        assert poke(run)
