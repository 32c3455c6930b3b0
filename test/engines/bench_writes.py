"""Iceberg writes beside their alternatives: make bench WORK=iceberg-writes."""

from __future__ import annotations

import os
import resource
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

import pyarrow as pa
from pyiceberg.catalog.sql import SqlCatalog

from engine_duckdb import DuckDB
from tarnkit import Lake
from tarnkit.bench import node_cpu, record, size
from test_commits import load, request_of, s3_of, send

ROUNDS = size(1, 5)


def cpu_seconds(lake: Lake, run: Callable[[], object]) -> tuple[float, float]:
    """Returns two CPU times in seconds: the node plus finished child processes, and this process."""

    def now() -> tuple[float, float]:
        commands = resource.getrusage(resource.RUSAGE_CHILDREN)
        return node_cpu(lake) + commands.ru_utime + commands.ru_stime, time.process_time()

    before = now()
    run()
    return tuple(end - start for start, end in zip(before, now()))


def orders(first: int, rows: int, database) -> pa.Table:
    return database.sql(f"""SELECT i AS id, (hash(i) % 100000)::BIGINT AS customer,
        'country ' || hash(i + 1) % 40 AS country, (hash(i + 2) % 100000) / 100 AS price,
        TIMESTAMP '2026-01-01' + to_seconds(i) AS placed, md5(i::VARCHAR)[:12] AS code
        FROM range({first}, {first + rows}) AS r(i)""").to_arrow_table()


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
            upload = lambda: requests.append(request_of(table, lambda t: t.append(rows)))
            seconds["upload"].append(cpu_seconds(lake, upload)[0])

            paths = {r["path"] for r in lake.gateway.requests()[first:]}
            keys = {path.removeprefix("/lake/") for path in paths if path.endswith(".parquet")}
            files = [directory / Path(key).name for key in keys]
            for key, file in zip(keys, files):
                s3_of(lake, table).download_file("lake", key, file)
            seconds["commit"].append(cpu_seconds(lake, lambda: send(table, *requests).raise_for_status())[0])
            ingest = lambda: lake.tarn("ingest", f"ingested{i}", "--atomic", *files)
            seconds["ingest"].append(cpu_seconds(lake, ingest)[0])
            assert lake.query(f"SELECT count(*) AS n FROM committed{i}")["n"][0].as_py() == count

    record("Commit", "cpu-s", "tarn", *seconds["commit"])
    record("Commit", "cpu-s", "ingest", *seconds["ingest"])
    record("Upload and commit", "cpu-s", "tarn", *map(sum, zip(seconds["upload"], seconds["commit"])))
    record("Upload and commit", "cpu-s", "ingest", *seconds["ingest"])


def query_after_small_commits(directory: Path, duckdb: DuckDB, commits: int) -> None:
    """The plain table is on the local disk, which costs DuckDB less than S3."""
    query = "SELECT country, count(*), round(sum(price)) FROM {} GROUP BY ALL ORDER BY ALL"
    catalog = SqlCatalog("plain", uri=f"sqlite:///{directory}/catalog", warehouse=f"file://{directory}/plain")
    catalog.create_namespace("public")
    with Lake(directory, merge=True, tuned=False) as lake:
        lake.create("small", COLUMNS)
        table = load(lake, "small")
        # As Java does by default, so that the plain table has few manifests.
        properties = {"commit.manifest-merge.enabled": "true"}
        plain = catalog.create_table("public.small", table.schema(), properties=properties)
        for i in range(commits):
            rows = orders(100 * i, 100, duckdb.database)
            table.append(rows)
            plain.append(rows)

        sources = {"tarn": "lake.public.small", "plain-iceberg": f"iceberg_scan('{plain.metadata_location}')"}
        answers = []
        for _ in range(ROUNDS):
            for name, source in sources.items():
                duckdb.connect(lake.gateway.url, lake.reader)  # drops its caches
                text = query.format(source)
                seconds = cpu_seconds(lake, lambda: answers.append(duckdb.database.sql(text).fetchall()))
                record(f"Query after {commits} commits", "cpu-s", name, sum(seconds))
        assert all(answer == answers[0] for answer in answers)


if __name__ == "__main__":
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
    row_count = int(os.environ.get("TARN_BENCH_ROWS", size(10_000, 4_000_000)))
    for measure, count in (commit_beside_ingest, row_count), (query_after_small_commits, size(3, 1000)):
        with tempfile.TemporaryDirectory() as directory:
            measure(Path(directory), DuckDB(Path(directory)), count)
