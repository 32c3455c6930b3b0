"""ClickHouse, as the library chdb."""

from __future__ import annotations

import datetime
import importlib.util
from decimal import Decimal

import pyarrow as pa

import cells
from adapter import Engine, Limit, select


def literal(value: object) -> str:
    if isinstance(value, datetime.datetime):
        return f"toDateTime64('{value.replace(tzinfo=None)}', 6, 'UTC')"
    if isinstance(value, datetime.date):
        return f"toDate32('{value}')"
    if isinstance(value, Decimal):
        return f"'{value}'"  # gets the type of the column; -1.25 would be a float, and skip no files
    return cells.literal(value)


class ClickHouse(Engine):
    name = "clickhouse"
    limits = [
        Limit("it returns a time of day as a number of microseconds", columns="times.s times.ms times.us by_time.t"),
        Limit("it parses the 16 bytes of a uuid partition value as text", tests="test_rows:by_uuid"),
        Limit("it does not use the counts of nulls in manifests", tests="test_null_pruning"),
        Limit("it applies a filter to the column of an old file that had this name", tests="test_filters:renamed.b"),
    ]

    @classmethod
    def missing(cls):
        return None if importlib.util.find_spec("chdb") else "the package chdb"

    def __init__(self, directory):
        from chdb.session import Session

        super().__init__(directory)
        self.session = Session(str(directory))
        self.session.query("SET allow_database_iceberg = 1, max_threads = 2, session_timezone = 'UTC', output_format_arrow_string_as_string = 0")

    def close(self):
        self.session.close()

    def connect(self, url, token):
        self.attach(url, f"auth_header = 'Authorization: Bearer {token}'")

    def connect_with_oauth(self, url, client_id, secret):
        self.attach(url, f"catalog_credential = '{client_id}:{secret}'")

    def attach(self, url: str, login: str) -> None:
        self.session.query("DROP DATABASE IF EXISTS lake")
        self.session.query(f"""CREATE DATABASE lake ENGINE = DataLakeCatalog('{url}/v1')
            SETTINGS catalog_type = 'rest', warehouse = 'lake', {login}, storage_endpoint = '{url}/lake'""")

    def query(self, sql: str) -> list[cells.Row]:
        return cells.rows_of(pa.ipc.open_file(self.session.query(sql, "Arrow").bytes()).read_all())

    def rows(self, table, snapshot=None, where=(), columns=None):
        version = "" if snapshot is None else f" SETTINGS iceberg_snapshot_id = {snapshot}"
        return self.query(select(f'lake."{table}"', columns) + cells.where_clause(where, literal) + version)

    def totals(self, table, column):
        row = self.query(f'SELECT count(*) AS n, coalesce(sum({column}), 0) AS total FROM lake."{table}"')[0]
        return row["n"], row["total"]

    def insert(self, table):
        self.session.query(f'INSERT INTO lake."{table}" SETTINGS allow_insert_into_iceberg = 1 VALUES (1)')

    def reduce(self, cell):
        """ClickHouse has one type for text and bytes. Its lists and maps are empty instead of null, and its structs have null fields."""
        if isinstance(cell, str):
            return cell.encode()
        if isinstance(cell, list):
            return [self.reduce(element) for element in cell] or None
        if isinstance(cell, dict):
            fields = {name: self.reduce(value) for name, value in cell.items()}
            return fields if any(value is not None for value in fields.values()) else None
        return cell
