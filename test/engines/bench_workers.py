"""Counts the bytes that a Spark cluster reads with a gateway on each worker, beside the same columns as zstd Parquet."""

from __future__ import annotations

import os
import tempfile
from pathlib import Path

import duckdb
from pyspark.sql import SparkSession

import spark_cluster
from tarnkit import Lake, run
from tarnkit.bench import record, sent_bytes, size

WORKERS = 2
TABLES = ["order_lines", "orders"]

# Each query with the columns that it reads; an empty list is all of them. The scan reads a clone, so that the gateways
# cache nothing for the join.
QUERIES = {
    "scan": ("SELECT sum(hash(*)) FROM copied", {"order_lines": []}),
    "join": (
        "SELECT channel, sum(quantity * unit_price) FROM order_lines JOIN orders USING (order_id) GROUP BY channel",
        {"order_lines": ["order_id", "quantity", "unit_price"], "orders": ["order_id", "channel"]},
    ),
}


def load(lake: Lake) -> None:
    """Loads the tables, and writes each as one file with DuckDB."""
    shop = lake.directory / "shop"
    run("generate", shop, "--rows", size(100_000, 16_000_000))
    for table in TABLES:
        lake.tarn("ingest", table, shop / table, "--create", "--atomic")
        lake.tarn("table", "optimize", table)
        rows = duckdb.from_arrow(lake.client.table(table).scan().arrow())
        rows.to_parquet(str(lake.directory / f"{table}.parquet"), compression="zstd")


def zstd_bytes(file: Path, columns: list[str]) -> int:
    chunks = duckdb.sql(f"SELECT path_in_schema, total_compressed_size FROM parquet_metadata('{file}')").fetchall()
    return sum(stored for name, stored in chunks if name in columns or not columns)


def measure(lake: Lake, session: SparkSession, workers: list[spark_cluster.Machine]) -> None:
    def served() -> int:
        return sum(request["bytes"] for worker in workers for request in worker.gateway.requests())

    for name, (query, columns) in QUERIES.items():
        zstd = sum(zstd_bytes(lake.directory / f"{table}.parquet", read) for table, read in columns.items())
        before = served(), sent_bytes(lake.nodes[0].process.pid)
        session.sql(query).collect()
        after = served(), sent_bytes(lake.nodes[0].process.pid)
        for source, first, last in zip(["the gateways", "the node"], before, after, strict=True):
            record(f"{name}, from {source}", "MB", "tarn", (last - first) / 1e6)
            record(f"{name}, from {source}", "MB", "zstd", zstd / 1e6)

    frame = session.sql("SELECT order_id FROM order_lines")
    tasks = frame.selectExpr("spark_partition_id() AS task", "order_id").groupBy("task").count().collect()
    rows = [task["count"] for task in tasks]
    record("the largest task", "rows", "tarn", max(rows))
    record("the largest task", "rows", "even", sum(rows) / frame.rdd.getNumPartitions())


with tempfile.TemporaryDirectory() as home, Lake(Path(home), merge=True, memory="2GiB", tuned=False) as lake:
    load(lake)
    lake.client.table("order_lines").clone("copied")
    url, (driver, *machines) = spark_cluster.start_machines(lake, lake.reader, WORKERS)
    os.environ.update(driver.environment)
    with spark_cluster.start(lake.directory, [machine.environment for machine in machines]) as master:
        job = spark_cluster.settings(master, WORKERS, lake.directory, url, lake.reader)
        with SparkSession.builder.config(map=job).getOrCreate() as spark:
            spark.sql("USE tarn.public")
            measure(lake, spark, machines)
            java = spark.sparkContext._gateway.proc
        java.stdin.close()  # the JVM ends with its input
