"""The library iceberg-go, through the program in iceberg-go/."""

from __future__ import annotations

import datetime
import decimal
import functools
import json
import subprocess

import pyarrow as pa

import cells
import jvm
from adapter import Engine, Limit
from tarnkit import PATIENCE_SECONDS

PROGRAM = jvm.BIN / "iceberg-go"
OPERATORS = {"=": "eq", "<>": "not-eq", "!=": "not-eq", "<": "lt", "<=": "lt-eq", ">": "gt", ">=": "gt-eq", "IS NULL": "is-null", "IS NOT NULL": "not-null"}


def predicate(column: str, operator: str, value: object) -> dict:
    """Returns a condition in the JSON of Iceberg's REST protocol."""
    if isinstance(value, datetime.date):
        value = value.isoformat()
    if isinstance(value, decimal.Decimal):
        value = str(value)
    return {"type": OPERATORS[operator], "term": column} | ({} if value is None else {"value": value})


class IcebergGo(Engine):
    name = "iceberg-go"
    limits = [
        Limit("a filter on a column that was widened from int to long fails, because it rejects the older bounds of 4 bytes",
              tests="test_filters:promoted.c_2 test_filters:promoted.c_4"),
    ]

    @classmethod
    def missing(cls):
        return None if PROGRAM.exists() else "its program: test/install.sh iceberg"

    def connect(self, url, token):
        self.login = ["-uri", url, "-token", token]

    def run(self, *flags: str) -> bytes:
        done = subprocess.run([PROGRAM, *self.login, *flags], capture_output=True, timeout=PATIENCE_SECONDS)
        if done.returncode != 0:
            raise RuntimeError(done.stderr.decode())
        return done.stdout

    def rows(self, table, snapshot=None, where=(), columns=None):
        flags = ["-table", table, "-snapshot", str(snapshot or 0), "-columns", ",".join(columns or "*")]
        if where:
            predicates = [predicate(*condition) for condition in where]
            flags += ["-filter", json.dumps(functools.reduce(lambda left, right: {"type": "and", "left": left, "right": right}, predicates))]
        return cells.rows_of(pa.ipc.open_stream(self.run(*flags)).read_all())

    def insert(self, table):
        self.run("-table", table, "-append", '[{"id": 1}]')
