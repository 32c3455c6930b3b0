"""A Spark cluster reads and writes while a node is killed, and reads through a gateway on each worker."""

from __future__ import annotations

import json
import os
import re
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import numpy as np
import pyarrow as pa
import pytest

import jvm
import spark_cluster
from tarnkit import Lake, Process, until

WORKERS = 3
FILES = 96
ROWS = 96_000
WIDE_ROWS = 1_080_000
NOTE_BYTES = 256
SUMS = "SELECT kind, count(*), sum(id), sum(amount) FROM {} GROUP BY kind ORDER BY kind"


@pytest.fixture(autouse=True)
def needs_spark() -> None:
    if missing := jvm.missing("spark"):
        pytest.skip(f"Spark needs {missing}")


@pytest.fixture
def master(tmp_path: Path) -> Iterator[str]:
    with spark_cluster.start(tmp_path, [spark_cluster.environment()] * WORKERS) as address:
        yield address


def remote_ports(process: Process) -> set[int]:
    """Returns the ports that a process has TCP connections to."""
    proc = Path("/proc", str(process.process.pid))
    sockets = {os.path.realpath(link).rpartition("/")[2] for link in (proc / "fd").iterdir()}
    connections = [line.split() for line in (proc / "net" / "tcp").read_text().splitlines()[1:]]
    return {int(words[2].partition(":")[2], 16) for words in connections if f"socket:[{words[9]}]" in sockets}


def load_sales(lake: Lake) -> None:
    ids = np.arange(ROWS)
    lake.create("sales", "id int64 not null, store int64, kind int64, amount int64", "--partition-by", "store")
    lake.load("sales", pa.table({"id": ids, "store": ids % FILES, "kind": ids % 7, "amount": np.random.default_rng(1).integers(10**9, size=ROWS)}))
    lake.query("DELETE FROM sales WHERE id % 11 = 0")


def start_job(
    master: str, directory: Path, url: str, token: str, statement: str, environment: dict[str, str] | None = None,
    workers: int = WORKERS,
) -> Process:
    settings = spark_cluster.settings(master, workers, directory, url, token)
    command = [sys.executable, jvm.HERE / "spark_job.py", json.dumps(settings), statement]
    return Process(command, directory / "job.log", environment or spark_cluster.environment())


def expected_sums(lake: Lake) -> list[list]:
    return [list(row) for row in lake.client.sql(SUMS.format("sales")).fetchall()]


def test_each_worker_reads_from_its_own_gateway(tmp_path: Path) -> None:
    with Lake(tmp_path) as lake:
        load_sales(lake)
        lake.script("CREATE USER job; GRANT SELECT ON sales TO job")
        token = lake.token("nightly", role="job")
        url, (driver, *workers) = spark_cluster.start_machines(lake, token, workers=2)

        statement = SUMS.format("tarn.public.sales")
        with (
            spark_cluster.start(tmp_path, [worker.environment for worker in workers]) as master,
            start_job(master, tmp_path, url, token, statement, driver.environment, workers=2) as job,
        ):
            assert json.loads(job.expect(r"rows: (.*)\n")[1]) == expected_sums(lake)
            job.process.wait()

        first, second = (worker.gateway.data_files("nightly") for worker in workers)
        assert first
        assert second
        assert len(first | second) == FILES
        assert not driver.gateway.data_files("nightly")


def test_spark_workers_outlive_a_node(master: str, tmp_path: Path) -> None:
    with Lake(tmp_path, nodes=3) as lake, ExitStack() as stack:
        load_sales(lake)
        want = expected_sums(lake)
        gateway = lake.start_gateway()

        job = start_job(master, tmp_path, gateway.url, lake.reader, SUMS.format("tarn.public.sales"))
        stack.callback(job.stop)

        until(lambda: gateway.requests() or job.process.poll() is not None, "the start of the query")
        until(lambda: len(gateway.data_files("reader")) >= 2 * WORKERS or job.process.poll() is not None, "reads of data files")
        assert int(lake.addresses[0].partition(":")[2]) in remote_ports(gateway.process), "the gateway does not use the first node"
        lake.nodes[0].kill()
        read_before = gateway.data_files("reader")

        assert json.loads(job.expect(r"rows: (.*)\n")[1]) == want
        assert 0 < len(read_before) < FILES == len(gateway.data_files("reader")), "the node was not killed in the middle of the read"
        for worker in range(WORKERS):
            assert any("Finished task" in log.read_text() for log in tmp_path.glob(f"worker{worker}/*/*/stderr")), f"worker {worker} has run no task"
        job.process.wait()


def load_wide(lake: Lake, table: str, seed: int) -> np.ndarray:
    """Loads rows with random text, so that the table is larger than a node's memory on the disks too. Returns their amounts by id."""
    rng = np.random.default_rng(seed)
    amounts = rng.integers(10**9, size=WIDE_ROWS)
    lake.create(table, "id int64, amount int64, note binary")
    for ids in np.array_split(rng.permutation(WIDE_ROWS), 18):
        notes = pa.FixedSizeBinaryArray.from_buffers(pa.binary(NOTE_BYTES), len(ids), [None, pa.py_buffer(rng.bytes(NOTE_BYTES * len(ids)))])
        lake.load(table, pa.table({"id": ids, "amount": amounts[ids], "note": notes.cast(pa.binary())}))
    return amounts


def test_spark_writes_a_join_while_a_node_is_killed(master: str, tmp_path: Path) -> None:
    """Runs the example statement of docs/guides/iceberg.md."""
    with Lake(tmp_path, nodes=3, merge=True, memory="256MiB") as lake, ExitStack() as stack:
        ordered, paid = load_wide(lake, "orders", 1), load_wide(lake, "payments", 2)
        assert all(row["bytes"] > 256 << 20 for row in json.loads(lake.tarn("table", "list", "--output", "json")))
        gateway = lake.start_gateway(role="write-gateway")

        guide = (jvm.HERE.parents[1] / "docs" / "guides" / "iceberg.md").read_text()
        statement = re.search(r"CREATE TABLE tarn\.public\.balances[^;]*", guide)[0]
        job = start_job(master, tmp_path, gateway.url, lake.token("spark", role="writer"), statement)
        stack.callback(job.stop)

        ended = lambda: job.process.poll() is not None
        while not (any(r["method"] == "PUT" and r["status"] == 200 for r in gateway.requests()) or ended()):
            time.sleep(0.2)
        assert not ended(), job.log.read_text()
        assert int(lake.addresses[0].partition(":")[2]) in remote_ports(gateway.process), "the gateway does not use the first node"
        lake.nodes[0].kill()

        assert job.process.wait() == 0, job.log.read_text()
        result = lake.query("SELECT id, balance FROM balances ORDER BY id")
        assert np.array_equal(result["id"], np.arange(WIDE_ROWS)) and np.array_equal(result["balance"], ordered - paid)
