"""Flink's Iceberg sink writes exactly once, also with equality deletes."""

from __future__ import annotations

import http.server
import json
import subprocess
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

import jvm
from tarnkit import Lake, Process, unique, until

ROWS = 1200


@pytest.fixture
def flink(tmp_path: Path) -> Iterator[Callable[..., Process]]:
    """Returns a function that starts FlinkJob.java with system properties."""
    if missing := jvm.missing("flink-iceberg") or jvm.missing("iceberg"):
        pytest.skip(f"Flink needs {missing}")
    path = f"{tmp_path}/classes:{jvm.JARS}/flink-iceberg/*:{next(jvm.JARS.glob('iceberg/*aws-bundle*'))}"
    subprocess.run(["javac", "-proc:none", "-cp", path, "-d", tmp_path / "classes", jvm.HERE / "FlinkJob.java"], check=True)

    with ExitStack() as stack:
        def start(**properties: object) -> Process:
            properties |= {"checkpoints": tmp_path / "checkpoints", "java.io.tmpdir": tmp_path, "org.slf4j.simpleLogger.defaultLogLevel": "warn"}
            flags = [f"-D{name}={value}" for name, value in properties.items()]
            job = Process(["java", *jvm.QUICK, "--add-opens=java.base/java.util=ALL-UNNAMED", *flags, "-cp", path, "FlinkJob"], tmp_path / f"{unique('flink')}.log")
            stack.callback(job.kill)
            return job

        yield start


def last_values(rows: int, keys: int) -> list[dict]:
    return [{"id": key, "n": n} for key, n in sorted({n % keys: n for n in range(rows)}.items())]


@pytest.mark.parametrize("keys", [ROWS, 70], ids=["append", "upsert"])
def test_flink_restarts_after_other_versions(flink: Callable[..., Process], lake: Lake, tmp_path: Path, keys: int) -> None:
    table = unique("flink")
    settings = {"uri": lake.gateway.url, "token": lake.token(unique("flink"), role="writer"), "table": table, "rows": ROWS, "keys": keys}
    if keys < ROWS:
        lake.create(table, "id int64, n int64", "--primary-key", "id", "--sequence-by", "n")
    job = flink(**settings)
    until(lambda: job.process.poll() is not None or table in lake.tarn("table", "list") and lake.version(table) > 3, "three checkpoints")
    assert job.process.poll() is None, job.log.read_text()
    job.kill()

    others = tmp_path / "others"
    others.mkdir()
    for key in range(1, 1101):
        (others / f"{key}.csv").write_text(f"id,n\n{-key},0\n")
    lake.tarn("ingest", table, others)

    checkpoint = max(tmp_path.glob("checkpoints/*/chk-*/_metadata"), key=lambda file: int(file.parent.name.removeprefix("chk-")))
    flink(**settings, restore=checkpoint.parent).expect("finished")
    assert lake.query(f"SELECT * FROM {table} WHERE id >= 0 ORDER BY id").to_pylist() == last_values(ROWS, keys)


def test_ingest_applies_equality_deletes(flink: Callable[..., Process], lake: Lake, tmp_path: Path) -> None:
    """Flink writes a plain Iceberg table, which a minimal catalog serves."""
    flink(warehouse=f"file://{tmp_path}", table="plain", rows=350, keys=80).expect("finished")
    metadata = tmp_path / "public" / "plain" / "metadata"
    newest = json.loads((metadata / f"v{(metadata / 'version-hint.text').read_text()}.metadata.json").read_text())
    assert int(newest["snapshots"][-1]["summary"]["total-equality-deletes"]) > 0

    class Catalog(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(200)
            self.end_headers()
            self.wfile.write(json.dumps({"metadata": newest} if self.path.startswith("/v1/p/namespaces/public/tables/plain") else {"overrides": {"prefix": "p"}}).encode())

    with http.server.HTTPServer(("127.0.0.1", 0), Catalog) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        table = unique("moved")
        lake.tarn("ingest", table, "public.plain", "--create", "--iceberg-catalog", f"http://127.0.0.1:{server.server_port}")
        server.shutdown()
    assert lake.query(f"SELECT * FROM {table} ORDER BY id").to_pylist() == last_values(350, 80)
