"""What each engine can write, in one interface. Tables have the columns id (long), p (string) and n (long), and rows are {id: (p, n)}."""

from __future__ import annotations

import pyarrow as pa

from adapter import Engine
from tarnkit import Lake

Rows = dict[int, tuple[str, int]]
WRITERS = ("duckdb", "pyiceberg", "spark", "trino")


def values(rows: Rows) -> str:
    return "VALUES " + ", ".join(f"({key}, '{p}', {n})" for key, (p, n) in rows.items())


def stored(lake: Lake, table: str) -> Rows:
    """Returns the rows as Tarn has them."""
    found = lake.query(f"SELECT id, p, n FROM {table}").to_pylist()
    assert len({row["id"] for row in found}) == len(found), f"a row is doubled: {sorted(row['id'] for row in found)}"
    return {row["id"]: (row["p"], row["n"]) for row in found}


class SQL:
    """An engine with SQL. A method returns NotImplemented if the engine lacks the operation for any Iceberg table."""

    def __init__(self, engine: Engine, table: str) -> None:
        self.engine = engine
        self.table = table

    def run(self, statement: str) -> None:
        self.engine.execute(statement.format(t=self.engine.name_of(self.table)))

    def append(self, rows: Rows) -> None:
        self.run("INSERT INTO {t} " + values(rows))

    def overwrite(self, rows: Rows):
        return NotImplemented

    def delete(self, low: int, high: int) -> None:
        self.run(f"DELETE FROM {{t}} WHERE id BETWEEN {low} AND {high}")

    def update(self, low: int, high: int):
        self.run(f"UPDATE {{t}} SET n = n + 1 WHERE id BETWEEN {low} AND {high}")

    def merge(self, rows: Rows) -> None:
        self.run(f"MERGE INTO {{t}} AS t USING (SELECT * FROM ({values(rows)}) AS v(id, p, n)) AS s ON t.id = s.id "
                 "WHEN MATCHED THEN UPDATE SET p = s.p, n = s.n WHEN NOT MATCHED THEN INSERT (id, p, n) VALUES (s.id, s.p, s.n)")

    def compact(self):
        return NotImplemented

    def add_column(self, name: str) -> None:
        self.run(f"ALTER TABLE {{t}} ADD COLUMN {name} bigint")

    def drop(self) -> None:
        self.run("DROP TABLE {t}")


class DuckDB(SQL):
    def create(self) -> None:
        self.run("CREATE TABLE {t} (id bigint, p varchar, n bigint)")

    def overwrite(self, rows):
        self.run("BEGIN; DELETE FROM {t}; INSERT INTO {t} " + values(rows) + "; COMMIT")


class Spark(SQL):
    def create(self) -> None:
        self.run("CREATE TABLE {t} (id bigint, p string, n bigint) PARTITIONED BY (bucket(2, id))")

    def overwrite(self, rows):
        self.run("INSERT OVERWRITE {t} " + values(rows))

    def compact(self):
        self.run(f"CALL {self.engine.catalog}.system.rewrite_data_files(table => '{self.table}', options => map('rewrite-all', 'true'))")


class Trino(SQL):
    def create(self) -> None:
        self.run("CREATE TABLE {t} (id bigint, p varchar, n bigint) WITH (partitioning = ARRAY['p'])")

    def compact(self):
        self.run("ALTER TABLE {t} EXECUTE optimize")


class PyIceberg(SQL):
    columns = pa.schema({"id": pa.int64(), "p": pa.string(), "n": pa.int64()})

    def load(self):
        return self.engine.catalog.load_table(self.table)

    def frame(self, rows: Rows) -> pa.Table:
        return pa.Table.from_pylist([{"id": key, "p": p, "n": n} for key, (p, n) in rows.items()], self.columns)

    def create(self) -> None:
        self.engine.catalog.create_table(self.table, self.columns)

    def append(self, rows):
        self.load().append(self.frame(rows))

    def overwrite(self, rows):
        self.load().overwrite(self.frame(rows))

    def delete(self, low, high):
        self.load().delete(f"id >= {low} AND id <= {high}")

    def update(self, low, high):
        return NotImplemented

    def merge(self, rows):
        self.load().upsert(self.frame(rows), join_cols=["id"])

    def add_column(self, name):
        from pyiceberg.types import LongType

        self.load().update_schema().add_column(name, LongType()).commit()

    def drop(self):
        self.engine.catalog.drop_table(self.table)


class Tarn(SQL):
    """Tarn's own statements."""

    def __init__(self, lake: Lake, table: str) -> None:
        self.lake = lake
        self.table = table

    def run(self, statement):
        self.lake.query(statement.format(t=self.table))

    def merge(self, rows):
        return NotImplemented  # it needs tarn-sqld


def writer(engine: Engine, table: str) -> SQL:
    return {"duckdb": DuckDB, "pyiceberg": PyIceberg, "spark": Spark, "trino": Trino}[engine.name](engine, table)
