"""Iceberg writes beside their alternatives, as ratios of CPU time in one run: bench_writes.py [ROWS [COMMITS]]"""

from __future__ import annotations

import os
import resource
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

import pyarrow as pa
from pyiceberg.catalog.sql import SqlCatalog

from engine_duckdb import DuckDB
from tarnkit import Lake
from test_commits import load, request_of, s3_of, send

ROUNDS = 5


def cpu_seconds(lake: Lake, run: Callable[[], object]) -> tuple[float, float]:
    """Returns two CPU times in seconds: the node plus finished child processes, and this process."""

    def now() -> tuple[float, float]:
        node = sum(int(task.read_text().split()[0]) for task in Path(f"/proc/{lake.nodes[0].process.pid}/task").glob("*/schedstat")) / 1e9
        commands = resource.getrusage(resource.RUSAGE_CHILDREN)
        return node + commands.ru_utime + commands.ru_stime, time.process_time()

    before = now()
    run()
    return tuple(end - start for start, end in zip(before, now()))


def orders(first: int, rows: int, database) -> pa.Table:
    return database.sql(f"""SELECT i AS id, (hash(i) % 100000)::BIGINT AS customer, 'country ' || hash(i + 1) % 40 AS country, (hash(i + 2) % 100000) / 100 AS price,
        TIMESTAMP '2026-01-01' + to_seconds(i) AS placed, md5(i::VARCHAR)[:12] AS code FROM range({first}, {first + rows}) AS r(i)""").to_arrow_table()


COLUMNS = "id int64, customer int64, country string, price float64, placed timestamp[us], code string"


def commit_beside_ingest(directory: Path, duckdb: DuckDB, count: int) -> None:
    rows = orders(0, count, duckdb.database)
    seconds: dict[str, list[float]] = {"upload": [], "commit": [], "ingest": []}
    with Lake(directory, memory="4GiB", tuned=False) as lake:
        for i in range(ROUNDS):
            lake.create(f"committed{i}", COLUMNS)
            lake.create(f"ingested{i}", COLUMNS)
            table = load(lake, f"committed{i}")
            requests, first = [], len(lake.gateway.requests())
            seconds["upload"].append(cpu_seconds(lake, lambda: requests.append(request_of(table, lambda t: t.append(rows))))[0])

            keys = {r["path"].removeprefix("/lake/") for r in lake.gateway.requests()[first:] if r["path"].endswith(".parquet")}
            files = [directory / Path(key).name for key in keys]
            for key, file in zip(keys, files):
                s3_of(lake, table).download_file("lake", key, file)
            seconds["commit"].append(cpu_seconds(lake, lambda: send(table, *requests).raise_for_status())[0])
            seconds["ingest"].append(cpu_seconds(lake, lambda: lake.tarn("ingest", f"ingested{i}", "--atomic", *files))[0])
            assert lake.query(f"SELECT count(*) AS n FROM committed{i}")["n"][0].as_py() == count

    upload, commit, ingest = (sorted(found)[ROUNDS // 2] for found in seconds.values())
    print(f"{count:,} rows: commit {commit:.2f} s, upload {upload:.2f} s, tarn ingest {ingest:.2f} s")
    print(f"  commit / ingest = {commit / ingest:.2f} (target: at most 1.3); with the upload {(commit + upload) / ingest:.2f}")


def query_after_small_commits(directory: Path, duckdb: DuckDB, commits: int) -> None:
    """The plain table is on the local disk, which costs DuckDB less than S3."""
    query = "SELECT country, count(*), round(sum(price)) FROM {} GROUP BY ALL ORDER BY ALL"
    catalog = SqlCatalog("plain", uri=f"sqlite:///{directory}/catalog", warehouse=f"file://{directory}/plain")
    catalog.create_namespace("public")
    with Lake(directory, merge=True, tuned=False) as lake:
        lake.create("small", COLUMNS)
        table = load(lake, "small")
        # As Java does by default, so that the plain table has few manifests.
        plain = catalog.create_table("public.small", table.schema(), properties={"commit.manifest-merge.enabled": "true"})
        for i in range(commits):
            rows = orders(100 * i, 100, duckdb.database)
            table.append(rows)
            plain.append(rows)

        sources = {"Tarn": "lake.public.small", "plain": f"iceberg_scan('{plain.metadata_location}')"}
        seconds: dict[str, list[float]] = {name: [] for name in sources}
        answers = []
        for _ in range(ROUNDS):
            for name, source in sources.items():
                duckdb.connect(lake.gateway.url, lake.reader)  # drops its caches
                seconds[name].append(sum(cpu_seconds(lake, lambda: answers.append(duckdb.database.sql(query.format(source)).fetchall()))))
        assert all(answer == answers[0] for answer in answers)

    tarn, other = (sorted(found)[ROUNDS // 2] for found in seconds.values())
    print(f"a query after {commits:,} commits: Tarn with its node {1000 * tarn:.0f} ms, a plain table {1000 * other:.0f} ms")
    print(f"  plain / Tarn = {other / tarn:.1f} (target: at least 3)")


if __name__ == "__main__":
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
    sizes = [int(word) for word in sys.argv[1:]]
    for measure, size in zip((commit_beside_ingest, query_after_small_commits), sizes + [4_000_000, 1000][len(sizes):]):
        with tempfile.TemporaryDirectory() as directory:
            measure(Path(directory), DuckDB(Path(directory)), size)
