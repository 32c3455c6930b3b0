"""The examples of docs/guides/engines.md work as they are written."""

from __future__ import annotations

import subprocess
import sys

import pytest

import snippets
from engine_duckdb import new_database
from harness import PATIENCE_SECONDS, Lake


@pytest.mark.short
@pytest.mark.only("duckdb")
def test_duckdb_snippets(started_engine, lake: Lake) -> None:
    key_id, secret = lake.key("reader")
    for block in snippets.of("DuckDB", lake):
        with new_database() as database:
            rows = database.execute(block.replace("'…id…'", f"'{key_id}'").replace("'…secret…'", f"'{secret}'")).fetchall()
        snippets.assert_sums("\n".join(map(str, rows)))


@pytest.mark.only("clickhouse")
def test_clickhouse_snippet(started_engine, lake: Lake) -> None:
    [block] = snippets.of("ClickHouse", lake)
    snippets.assert_sums(run_python("import chdb, sys; print(chdb.query(sys.argv[1], 'CSV'))", block))


@pytest.mark.only("pyiceberg", "polars", "pandas")
def test_python_snippet(started_engine, lake: Lake) -> None:
    [block] = snippets.of({"pyiceberg": "PyIceberg", "polars": "Polars", "pandas": "pandas"}[started_engine.name], lake)
    snippets.assert_sums(run_python(block))


def run_python(code: str, *args: str) -> str:
    return subprocess.run([sys.executable, "-c", code, *args], stdout=subprocess.PIPE, text=True, check=True, timeout=PATIENCE_SECONDS).stdout
