"""PySpark with Iceberg's runtime."""

from __future__ import annotations

import datetime
import os
import re
import sys
import uuid
from pathlib import Path

import cells
import jvm
from adapter import Engine, Limit
from tarnkit import unique

# Without these, Spark listens on the host's address, and looks for Python in PATH.
ENVIRONMENT = {"SPARK_LOCAL_IP": "127.0.0.1", "SPARK_LOCAL_HOSTNAME": "127.0.0.1", "PYSPARK_PYTHON": sys.executable}


def settings(directory: Path) -> dict[str, str]:
    """Returns the settings of a small Spark on loopback, whose files are in directory."""
    found = {
        "spark.driver.host": "127.0.0.1",
        "spark.driver.bindAddress": "127.0.0.1",
        "spark.local.dir": str(directory),
        "spark.log.level": "ERROR",
        "spark.sql.extensions": "org.apache.iceberg.spark.extensions.IcebergSparkSessionExtensions",
        "spark.sql.session.timeZone": "UTC",
        "spark.sql.shuffle.partitions": "2",
        "spark.sql.warehouse.dir": str(directory / "warehouse"),
        "spark.ui.enabled": "false",
        "spark.ui.showConsoleProgress": "false",
    }
    for role in ("driver", "executor"):
        found[f"spark.{role}.extraClassPath"] = f"{jvm.JARS}/spark/*"
        found[f"spark.{role}.extraJavaOptions"] = " ".join([*jvm.QUICK, f"-Djava.io.tmpdir={directory}"])
    return found


def catalog_settings(name: str, url: str, token: str) -> dict[str, str]:
    key = f"spark.sql.catalog.{name}"
    return {key: "org.apache.iceberg.spark.SparkCatalog", f"{key}.type": "rest", f"{key}.uri": url, f"{key}.token": token, f"{key}.cache-enabled": "false"}


def literal(value: object) -> str:
    if isinstance(value, datetime.datetime) and value.tzinfo is None:
        return f"TIMESTAMP_NTZ '{value}'"
    if isinstance(value, str):
        return "'" + value.replace("\\", "\\\\").replace("'", "\\'") + "'"
    return cells.literal(value)


class Spark(Engine):
    name = "spark"
    limits = [
        Limit("Spark has no timestamps in nanoseconds", tests="test_rows:*nanos"),
        Limit("Spark has no time of day", tests="test_rows:times test_rows:by_time"),
        Limit("it skips the partition -0 for the filter = 0", tests="test_float_partitions:*float32*"),
    ]

    @classmethod
    def missing(cls):
        return jvm.missing("spark")

    def __init__(self, directory):
        from pyspark.sql import SparkSession

        super().__init__(directory)
        os.environ.update(ENVIRONMENT)
        self.session = SparkSession.builder.master("local[2]").config(map=settings(directory)).getOrCreate()

    def close(self):
        context = type(self.session.sparkContext)
        java = context._gateway
        self.session.stop()
        java.shutdown()
        java.proc.stdin.close()  # the JVM ends with its input
        java.proc.wait()
        context._gateway = context._jvm = None  # so that another session can start

    def connect(self, url, token):
        # Spark reads the settings of a catalog only once.
        self.catalog = unique("tarn")
        for key, value in catalog_settings(self.catalog, url, token).items():
            self.session.conf.set(key, value)

    def rows(self, table, snapshot=None, where=(), columns=None):
        selected = ", ".join(f"`{column}`" for column in columns) if columns else "*"
        version = "" if snapshot is None else f" VERSION AS OF {snapshot}"
        frame = self.session.sql(f"SELECT {selected} FROM {self.catalog}.{table}{version}{cells.where_clause(where, literal)}")
        return cells.rows_of(frame.toArrow())

    def totals(self, table, column):
        return tuple(self.session.sql(f"SELECT count(*), coalesce(sum({column}), 0) FROM {self.catalog}.{table}").collect()[0])

    def insert(self, table):
        self.session.sql(f"INSERT INTO {self.catalog}.{table} VALUES (1)")

    def execute(self, statement):
        self.session.sql(statement).collect()

    def name_of(self, name):
        return f"{self.catalog}.{name}"

    def reduce(self, cell):
        """Spark has no type for a uuid, and returns its text."""
        if isinstance(cell, list):
            return [self.reduce(element) for element in cell]
        return uuid.UUID(cell).bytes if isinstance(cell, str) and re.fullmatch("[0-9a-f-]{36}", cell) else cell
