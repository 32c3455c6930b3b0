"""Engines write through the Iceberg catalog, and Tarn has the rows that they meant."""

from __future__ import annotations

import collections
import os
import random
import re
from contextlib import ExitStack, closing
from pathlib import Path

import pyarrow as pa
import pytest

import cells
import samples
import writers
from adapter import Engine, qualified
from conftest import all_engines
from tarnkit import Lake, unique
from test_refusals import rejected
from writers import WRITERS, Rows, stored


@pytest.fixture
def engine(started_engine: Engine, lake: Lake) -> Engine:
    started_engine.connect(lake.gateway.url, lake.token(unique("writer"), role="writer"))
    return started_engine


def some(ids: range, n: int = 0) -> Rows:
    return {key: ("abc"[key % 3], n) for key in ids}


def apply(model: Rows, to: writers.SQL, operation: str, *args: object) -> bool:
    """Runs an operation, and applies it to the model if the engine has it."""
    if getattr(to, operation)(*args) is NotImplemented:
        return False
    if operation == "overwrite":
        model.clear()
    if operation in ("append", "overwrite", "merge"):
        model.update(args[0])
    for key in range(args[0], args[1] + 1) if operation in ("delete", "update") else ():
        if key in model and operation == "delete":
            del model[key]
        elif key in model:
            model[key] = (model[key][0], model[key][1] + 1)
    return True


STEPS = [
    ("append", some(range(10))), ("append", some(range(10, 20))), ("delete", 3, 4), ("delete", 4, 12), ("update", 0, 15), ("merge", some(range(18, 24), 7)),
    ("compact",), ("overwrite", some(range(30, 40))), ("delete", 0, 99), ("append", some(range(5))),
]


@pytest.mark.short
@pytest.mark.only(*WRITERS)
def test_each_operation(engine: Engine, lake: Lake) -> None:
    name = unique("written")
    table = qualified(name)
    to = writers.writer(engine, table)
    to.create()

    model: Rows = {}
    for operation, *args in STEPS:
        before = lake.tarn("segment", "list", name)
        apply(model, to, operation, *args)
        assert stored(lake, table) == model, operation
        assert {row["id"]: (row["p"], row["n"]) for row in engine.rows(table)} == model, operation
        assert operation != "compact" or lake.tarn("segment", "list", name) == before

    to.add_column("added")
    assert lake.schema(name).names == ["id", "p", "n", "added"]
    to.drop()
    assert name not in lake.tarn("table", "list", "--output", "json")


@pytest.mark.short
@pytest.mark.only("duckdb", "spark", "trino")
def test_create_table_as(engine: Engine, lake: Lake) -> None:
    schema = unique("schema")
    source = unique("source")
    samples.create(lake, source, samples.Sample("s string, st struct<a: struct<x: int32>, b: list<string>>", ["load"]))

    engine.execute(f"CREATE SCHEMA {engine.name_of(schema)}")
    engine.execute(f"CREATE TABLE {engine.name_of(schema)}.copy AS SELECT * FROM {engine.name_of(qualified(source))}")
    assert lake.query(f"SELECT * FROM {schema}.copy ORDER BY id") == lake.query(f"SELECT * FROM {source} ORDER BY id").cast(lake.schema(f"{schema}.copy"))

    engine.execute(f"ALTER TABLE {engine.name_of(schema)}.copy RENAME TO {'moved' if engine.name == 'duckdb' else schema + '.moved'}")
    with rejected("not empty|non-empty|depend"):
        engine.execute(f"DROP SCHEMA {engine.name_of(schema)}")
    engine.execute(f"DROP TABLE {engine.name_of(schema)}.moved")
    engine.execute(f"DROP SCHEMA {engine.name_of(schema)}")
    assert schema not in lake.tarn("table", "list", "--output", "json")


@pytest.mark.only("spark")
@pytest.mark.parametrize("mode", ["merge-on-read", "copy-on-write"])
@pytest.mark.parametrize("version", [2, 3])
def test_modes_of_row_changes(engine: Engine, lake: Lake, mode: str, version: int) -> None:
    """Format version 3 has deletion vectors."""
    table = f"public.{unique('modes')}"
    to = writers.writer(engine, table)
    modes = ", ".join(f"'write.{command}.mode' = '{mode}'" for command in ("delete", "update", "merge"))
    to.run(f"CREATE TABLE {{t}} (id bigint, p string, n bigint) TBLPROPERTIES ('format-version' = '{version}', {modes})")
    first = len(lake.gateway.requests())

    model: Rows = {}
    for operation, *args in STEPS[:6]:
        apply(model, to, operation, *args)
        assert stored(lake, table) == model, operation

    uploads = [request["path"] for request in lake.gateway.requests()[first:] if request["method"] == "PUT"]
    kinds = {path.rpartition("-deletes.")[2] for path in uploads if "-deletes." in path}
    assert kinds == (set() if mode == "copy-on-write" else {"parquet" if version == 2 else "puffin"})


@pytest.mark.only("spark")
@pytest.mark.parametrize("name, value", [("format-version", "1"), ("write.format.default", "avro")])
def test_other_formats(engine: Engine, lake: Lake, name: str, value: str) -> None:
    table = f"public.{unique('formats')}"
    to = writers.writer(engine, table)
    to.run(f"CREATE TABLE {{t}} (id bigint, p string, n bigint) PARTITIONED BY (p) TBLPROPERTIES ('{name}' = '{value}')")
    model: Rows = {}
    for operation, *args in STEPS:
        apply(model, to, operation, *args)
        assert stored(lake, table) == model, operation
    assert any(row["value"] == value for row in engine.session.sql(f"SHOW TBLPROPERTIES {engine.name_of(table)} ('{name}')").collect())


@pytest.mark.only("trino")
@pytest.mark.parametrize("name", ["numbers", "decimals", "texts", "instants", "times", "lists", "structs", "maps", "uuids"])
def test_types_in_avro_files(engine: Engine, lake: Lake, name: str) -> None:
    table = unique("avro")
    samples.create(lake, table, samples.ALL[name])
    before = cells.rows_of(lake.select(table))

    engine.execute(f"ALTER TABLE {engine.name_of(qualified(table))} SET PROPERTIES format = 'AVRO'")
    engine.execute("INSERT INTO {0} SELECT * FROM {0}".format(engine.name_of(qualified(table))))
    assert any("/data/" in r["path"] and r["path"].endswith(".avro") for r in lake.gateway.requests())
    assert sorted(cells.rows_of(lake.select(table)), key=lambda row: row["id"]) == sorted(before * 2, key=lambda row: row["id"])


@pytest.mark.only("trino")
@pytest.mark.parametrize("kind, transforms, literals", [
    ("uuid", ["c"], [f"UUID '{digit}0000000-0000-0000-0000-000000000001'" for digit in "07f"]),
    ("time(6)", ["c", "bucket(c, 4)"], ["TIME '00:00:00'", "TIME '22:31:08.12'"]),
    ("varbinary", ["c", "truncate(c, 2)"], ["X''", "X'00'", "X'FFFE01'"]),
])
def test_filters_find_each_partition(engine: Engine, lake: Lake, kind: str, transforms: list[str], literals: list[str]) -> None:
    for transform in transforms:
        table = f"public.{unique('parted')}"
        to = writers.writer(engine, table)
        to.run(f"CREATE TABLE {{t}} (id bigint, c {kind}) WITH (partitioning = ARRAY['{transform}'])")
        to.run("INSERT INTO {t} VALUES " + ", ".join(f"({i}, {value})" for i, value in enumerate(literals)))
        for i, value in enumerate(literals):
            to.run(f"DELETE FROM {{t}} WHERE c = {value}")
            assert lake.query(f"SELECT id FROM {table} ORDER BY id")["id"].to_pylist() == list(range(i + 1, len(literals))), (transform, value)


@pytest.mark.only("spark")
@pytest.mark.parametrize("kind, transform, shown, literals", [
    ("float", "c", "c", [f"float('{text}')" for text in ("0.1", "-0.0", "NaN", "-Infinity")]),
    ("decimal(9,2)", "truncate(50, c)", "truncate(0.5, c) AS c_trunc", ["10.49", "10.65", "-0.01"]),
])
def test_spark_finds_each_partition(engine: Engine, lake: Lake, kind: str, transform: str, shown: str, literals: list[str]) -> None:
    """The table is in a namespace with two levels, and its partition column is widened."""
    top = unique("parted")
    to = writers.writer(engine, f"{top}.eu.t")
    engine.execute(f"CREATE NAMESPACE {engine.catalog}.{top}.eu")
    to.run(f"CREATE TABLE {{t}} (id bigint, c {kind}) PARTITIONED BY ({transform})")
    to.run("INSERT INTO {t} VALUES " + ", ".join(f"({i}, {value})" for i, value in enumerate(literals)))
    to.run(f"ALTER TABLE {{t}} ALTER COLUMN c TYPE {'double' if kind == 'float' else 'decimal(12,2)'}")
    assert f"PARTITION BY ({shown})" in lake.tarn("query", f'SHOW CREATE TABLE "{top}~eu".t')

    for i, value in enumerate(literals):
        engine.session.sql(f"SELECT {i + 10}L AS id, {value} AS c").writeTo(engine.name_of(to.table)).overwritePartitions()
        found = lake.query(f'SELECT id FROM "{top}~eu".t ORDER BY id')["id"].to_pylist()
        assert found == [*range(i + 1, len(literals)), *range(10, 11 + i)], value


@pytest.mark.only("spark", "trino")
def test_partitions_by_struct_fields(engine: Engine, lake: Lake) -> None:
    name = unique("parted")
    to = writers.writer(engine, qualified(name))
    if engine.name == "spark":
        to.run("CREATE TABLE {t} (id bigint, s struct<city: string, n: int>) PARTITIONED BY (s.city, bucket(4, s.n))")
    else:
        to.run("""CREATE TABLE {t} (id bigint, s ROW(city varchar, n int)) WITH (partitioning = ARRAY['"s.city"', 'bucket("s.n", 4)'])""")
    row = "struct" if engine.name == "spark" else "ROW"
    to.run(f"INSERT INTO {{t}} VALUES (1, {row}('a', 1)), (2, {row}('b', 2)), (3, NULL), (4, {row}('b', 3))")
    lake.load(name, pa.Table.from_pylist([{"id": 5, "s": {"city": "a", "n": 34}}], lake.schema(name)))
    assert "PARTITION BY (s.city, bucket(4, s.n))" in lake.tarn("query", f"SHOW CREATE TABLE {name}")

    for condition, left in (("s.n = 2", [1, 3, 4, 5]), ("s.city = 'a'", [3, 4]), ("s.city IS NULL", [4])):
        to.run(f"DELETE FROM {{t}} WHERE {condition}")
        assert lake.query(f"SELECT id FROM {name} ORDER BY id")["id"].to_pylist() == left, condition


@pytest.mark.only("duckdb")
def test_merge_needs_row_ids(engine: Engine, lake: Lake) -> None:
    table = f"public.{unique('vectors')}"
    to = writers.writer(engine, table)
    to.run("CREATE TABLE {t} (id bigint, p varchar, n bigint) WITH ('format-version' = '3')")
    model: Rows = {}
    for operation, *args in STEPS:
        apply(model, to, operation, *args)
        assert stored(lake, table) == model, operation


@pytest.mark.only("spark")
def test_maintenance_jobs_change_nothing(engine: Engine, lake: Lake) -> None:
    name = unique("maintained")
    to = writers.writer(engine, qualified(name))
    to.run("CREATE TABLE {t} (id bigint, p string, n bigint) TBLPROPERTIES ('write.spark.accept-any-schema' = 'true')")
    frame = engine.session.sql("SELECT 1L AS id, 'a' AS p, 0L AS n, named_struct('home', named_struct('lat', 1, 'lon', 2), 'lon', 3, 'lat', 4) AS s")
    frame.writeTo(engine.name_of(qualified(name))).option("mergeSchema", "true").append()

    for call in ("expire_snapshots(table => '{}', older_than => TIMESTAMP '2100-01-01')", "rewrite_manifests('{}')"):
        engine.execute(f"CALL {engine.name_of('system')}.{call.format(qualified(name))}")
    assert lake.query(f"SELECT s FROM {name}").to_pylist() == [{"s": {"home": {"lat": 1, "lon": 2}, "lon": 3, "lat": 4}}]
    to.run("DROP TABLE {t} PURGE")
    assert name not in lake.tarn("table", "list", "--output", "json")


@pytest.mark.only("trino", "duckdb")
@pytest.mark.parametrize("name", ["numbers", "decimals", "texts", "fixed", "instants", "times", "durations", "lists", "structs", "maps", "uuids"])
def test_types_return_unchanged(engine: Engine, lake: Lake, name: str) -> None:
    table = unique("types")
    samples.create(lake, table, samples.ALL[name])
    before = cells.rows_of(lake.select(table))

    engine.execute("INSERT INTO {0} SELECT * FROM {0}".format(engine.name_of(qualified(table))))
    assert sorted(cells.rows_of(lake.select(table)), key=lambda row: row["id"]) == sorted(before * 2, key=lambda row: row["id"])


@pytest.mark.only("spark")
def test_column_changes(engine: Engine, lake: Lake) -> None:
    name = unique("altered")
    table = qualified(name)
    for statement in ("CREATE TABLE {} (id bigint, s struct<a: int, b: int>)", "INSERT INTO {} VALUES (1, struct(2, 3))", "ALTER TABLE {} ADD COLUMN n int FIRST",
                      "ALTER TABLE {} DROP COLUMN s.a", "ALTER TABLE {} RENAME COLUMN s.b TO c", "ALTER TABLE {} ADD COLUMN s.a int FIRST",
                      "ALTER TABLE {} ALTER COLUMN id AFTER s", "INSERT INTO {} VALUES (4, struct(5, 6), 7)"):
        engine.execute(statement.format(engine.name_of(table)))
    want = [{"n": None, "s": {"a": None, "c": 3}, "id": 1}, {"n": 4, "s": {"a": 5, "c": 6}, "id": 7}]
    assert lake.query(f"SELECT * FROM {table} ORDER BY id").to_pylist() == want
    cells.assert_same(engine.rows(table), cells.rows_of(lake.select(name)), engine.reduce)


@pytest.mark.only("spark")
@pytest.mark.parametrize("statement, reason", [
    ("ALTER TABLE {t} WRITE ORDERED BY n", "sort order"),
    ("ALTER TABLE {t} CREATE BRANCH b", "branches"),
    ("CREATE TABLE {t}_elsewhere (id bigint) LOCATION 's3://other/path'", "location"),
])
def test_refused_by_name(engine: Engine, lake: Lake, statement: str, reason: str) -> None:
    table = f"public.{unique('refusing')}"
    to = writers.writer(engine, table)
    to.create()
    to.append(some(range(3)))
    with rejected(f"Tarn does not support.*{reason}"):
        to.run(statement)
    assert stored(lake, table) == some(range(3))


def random_step(rng: random.Random, fresh: int) -> tuple:
    """Returns an operation with its arguments. Ids from fresh on are unused."""
    low = rng.randrange(max(0, fresh - 200), fresh + 1)
    new = range(fresh, fresh + rng.randint(1, 9))
    choices = [
        (30, ("append", some(new))), (15, ("delete", low, low + 8)), (15, ("update", low, low + 30)), (20, ("merge", some(range(low, min(low + 9, fresh + 1)), fresh))),
        (2, ("overwrite", some(new))), (3, ("compact",)),
    ]
    return rng.choices([step for _, step in choices], [weight for weight, _ in choices])[0]


# The errors of Java engines that find, before they commit, that a merge has replaced whole files that they remove.
AFTER_MERGE = {"compact": "Missing required files|Cannot commit|Found conflicting", "delete": "Cannot delete file where some, but not all, rows match"}


def test_model(request: pytest.FixtureRequest, tmp_path: Path) -> None:
    """All engines and Tarn change one table, which is merged meanwhile. TARN_STEPS and TARN_SEED change the run."""
    chosen = request.config.getoption("engines").split(",")
    kinds = [kind for kind in all_engines() if kind.name in WRITERS and not kind.missing() and (kind.name in chosen or chosen == [""])]
    rng = random.Random(int(os.environ.get("TARN_SEED", 1)))
    counts: collections.Counter[str] = collections.Counter()

    with Lake(tmp_path, merge=True) as lake, ExitStack() as stack:
        lake.create("model", "id int64, p string, n int64", "--partition-by", "p", "--sort-by", "n")
        everyone: list[writers.SQL] = [writers.Tarn(lake, "model")]
        for kind in kinds:
            (tmp_path / kind.name).mkdir()
            engine = stack.enter_context(closing(kind(tmp_path / kind.name)))
            engine.connect(lake.gateway.url, lake.token(kind.name, role="writer"))
            everyone.append(writers.writer(engine, "public.model"))

        model: Rows = {}
        step = 0
        while counts.total() < int(os.environ.get("TARN_STEPS", 1000)):
            step += 1
            to = rng.choice(everyone)
            operation, *args = random_step(rng, 10 * step)
            try:
                if apply(model, to, operation, *args):
                    counts[f"{type(to).__name__} {operation}"] += 1
            except Exception as error:
                assert re.search(AFTER_MERGE.get(operation, "^$"), str(error)), f"step {step}: {error}"
            assert stored(lake, "model") == model, f"step {step}: {type(to).__name__} {operation} {args}"

        merges = sum(commit["operation"] == "merge" for commit in lake.history("model"))
        print(dict(sorted(counts.items())), f"{merges} retained merges")
        assert merges > 0
