"""DuckDB with its extensions for Iceberg and S3."""

from __future__ import annotations

import sys

import cells
from adapter import Engine, Limit, select


def new_database():
    """Returns an empty database. Its extensions come from their Python packages, so that DuckDB downloads nothing."""
    import duckdb
    from duckdb_extensions import import_extension

    database = duckdb.connect(config={"threads": 2, "extension_directory": f"{sys.prefix}/duckdb"})
    for name in ("avro", "httpfs", "iceberg"):
        import_extension(name, con=database)
    database.execute("LOAD httpfs; LOAD iceberg; SET TimeZone = 'UTC'")
    return database


class DuckDB(Engine):
    name = "duckdb"
    limits = [
        Limit("it rejects a table with the type timestamptz_ns", tests="test_rows:nanos"),
        Limit("it rounds a timestamp before 1970 to the wrong month, and skips its partition", tests="test_filters:by_month.t"),
        Limit("it fails to truncate a decimal of a filter", tests="test_filters:by_truncate.d test_partition_pruning:truncate_decimal"),
    ]

    def __init__(self, directory):
        super().__init__(directory)
        self.database = new_database()
        self.url = None

    def connect(self, url, token):
        self.attach(url, f"TOKEN '{token}'")

    def connect_with_oauth(self, url, client_id, secret):
        self.attach(url, f"CLIENT_ID '{client_id}', CLIENT_SECRET '{secret}'")

    def attach(self, url: str, options: str, settings: str = "") -> None:
        if self.url not in (None, url):  # DuckDB may send the request over an open connection to the previous gateway
            self.database.close()
            self.database = new_database()
        self.url = url
        self.database.execute("DETACH DATABASE IF EXISTS lake; SET enable_external_file_cache = false; SET enable_external_file_cache = true")
        for [secret] in self.database.sql("SELECT name FROM duckdb_secrets()").fetchall():
            self.database.execute(f'DROP SECRET "{secret}"')
        self.database.execute(f"{settings} ATTACH 'lake' AS lake (TYPE iceberg, ENDPOINT '{url}', {options})")

    def close(self):
        self.database.close()

    def rows(self, table, snapshot=None, where=(), columns=None):
        version = "" if snapshot is None else f" AT (VERSION => {snapshot})"
        found = self.database.sql(select(f"lake.{table}{version}", columns) + cells.where_clause(where))
        uuids = [name for name, kind in zip(found.columns, found.types) if "UUID" in str(kind)]
        return [row | {name: cells.uuid_bytes(row[name]) for name in uuids} for row in cells.rows_of(found.to_arrow_table())]

    def totals(self, table, column):
        return self.database.sql(f"SELECT count(*), coalesce(sum({column}), 0) FROM lake.{table}").fetchone()

    def insert(self, table):
        self.database.execute(f"INSERT INTO lake.{table} VALUES (1)")

    def execute(self, statement):
        self.database.execute(statement)
