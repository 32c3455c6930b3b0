"""Commits under conflicts, faults, rights and bad files. The client is PyIceberg, with its files or requests changed where a test needs it."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path

import boto3
import pyarrow as pa
import pyarrow.parquet as pq
import pytest
import requests
from pyiceberg.catalog.rest import RestCatalog
from pyiceberg.manifest import ManifestContent
from pyiceberg.table import Table, Transaction
from pyiceberg.table.update.snapshot import ManageSnapshots
from pyiceberg.types import IntegerType, LongType, NestedField, StringType, StructType

from adapter import Engine
from tarnkit import Lake, unique, until
from test_refusals import rejected

pytestmark = pytest.mark.short


def ids(*values: int) -> pa.Table:
    return pa.table({"id": pa.array(values, pa.int64())})


def stored(lake: Lake, table: str) -> list[int]:
    return lake.query(f"SELECT id FROM {table} ORDER BY id")["id"].to_pylist()


def load(lake: Lake, name: str, token: str = "", url: str = "") -> Table:
    token = token or lake.writer
    return RestCatalog("lake", uri=url or lake.gateway.url, token=token).load_table(f"public.{name}")


def new_table(lake: Lake, columns: str = "id BIGINT", *loads: str) -> str:
    name = unique("committed")
    for statement in (f"CREATE TABLE {name} ({columns})", *(f"INSERT INTO {name} VALUES {rows}" for rows in loads)):
        lake.query(statement)
    return name


def s3_of(lake: Lake, table: Table):
    keys = [table.io.properties[f"s3.{name}"] for name in ("access-key-id", "secret-access-key", "session-token")]
    credentials = dict(zip(("aws_access_key_id", "aws_secret_access_key", "aws_session_token"), keys))
    return boto3.client("s3", "tarn", endpoint_url=lake.gateway.url, **credentials)


def key_of(url: str) -> str:
    return url.removeprefix("s3://lake/")


def request_of(table: Table, write: Callable) -> dict:
    """Uploads the files of write(transaction), and returns the commit instead of sending it."""
    transaction = table.transaction()
    write(transaction)
    parts = {"updates": transaction._updates, "requirements": transaction._requirements}
    request = {name: [part.model_dump(mode="json") for part in found] for name, found in parts.items()}
    return request | {"identifier": {"namespace": ["public"], "name": table.name()[-1]}}


def send(table: Table, *changes: dict, url: str = "") -> requests.Response:
    headers = {"Authorization": f"Bearer {table.catalog.properties['token']}"}
    return requests.post(f"{url or table.catalog.uri}/v1/transactions/commit", json={"table-changes": changes}, headers=headers)


def last_upload(lake: Lake) -> str:
    return [r["path"] for r in lake.gateway.requests() if r["method"] in ("PUT", "POST") and r["path"].endswith(".parquet")][-1].removeprefix("/lake/")


def test_append_ignores_native_commits(lake: Lake) -> None:
    name = new_table(lake)
    table = load(lake, name)
    request = request_of(table, lambda t: t.append(ids(1)))
    lake.query(f"INSERT INTO {name} VALUES (2)")

    assert send(table, request).status_code == 204
    assert stored(lake, name) == [1, 2]


@pytest.mark.parametrize("other, status, rows", [
    ("INSERT INTO {} VALUES (5)", 204, [2, 3, 4, 5]), ("DELETE FROM {} WHERE id = 3", 204, [2, 4]),
    ("DELETE FROM {} WHERE id = 2", 409, [1, 3, 4]), ("UPDATE {} SET id = 7 WHERE id = 2", 409, [1, 3, 4, 7]), ("engine", 409, [1, 2, 3, 4, 9]),
    ("UPDATE {} SET id = 1 WHERE id = 3", 409, [1, 1, 2, 4]),
])
def test_conflicts_are_by_row(lake: Lake, other: str, status: int, rows: list[int]) -> None:
    """The engine rewrites the file with the rows 1 and 2."""
    name = new_table(lake, "id BIGINT", "(1), (2)", "(3), (4)")
    table = load(lake, name)
    request = request_of(table, lambda t: t.delete("id = 1"))
    if other == "engine":
        load(lake, name).append(ids(9))
    else:
        lake.query(other.format(name))

    assert (send(table, request).status_code, stored(lake, name)) == (status, rows)


def test_append_conflicts_with_a_merge(lake: Lake) -> None:
    """An overwrite whose filter matches no row is an append, too."""
    name = new_table(lake, "id BIGINT", "(1)")
    table = load(lake, name)
    request = request_of(table, lambda t: t.append(ids(2)))
    lake.query(f"INSERT INTO {name} SELECT max(id) + 1 FROM {name}")

    assert (send(table, request).status_code, stored(lake, name)) == (409, [1, 2])


def test_overwrite_sees_earlier_rows(lake: Lake) -> None:
    name = new_table(lake, "id BIGINT", "(1)")
    table = load(lake, name)
    lake.query(f"INSERT INTO {name} VALUES (2)")
    assert (send(table, request_of(table, lambda t: t.overwrite(ids(3)))).status_code, stored(lake, name)) == (409, [1, 2])


def test_delete_follows_a_merge(tmp_path: Path) -> None:
    with Lake(tmp_path, merge=True) as lake:
        name = unique("merged")
        lake.create(name, "id int64", "--retain-versions", "1000")  # the engine's snapshot must outlast the merge
        lake.load(name, ids(1, 2))
        table = load(lake, name)
        request = request_of(table, lambda t: t.delete("id = 1"))
        segment = lake.tarn("segment", "list", name, "--output", "csv").splitlines()[1].partition(",")[0]

        added = []
        while segment in lake.tarn("segment", "list", name, "--output", "csv"):
            added.append(10 + len(added))
            lake.query(f"INSERT INTO {name} VALUES ({added[-1]})")
        assert (send(table, request).status_code, stored(lake, name)) == (204, [2, *added])


def test_tables_change_together_and_once(lake: Lake) -> None:
    names = [new_table(lake), new_table(lake, "id BIGINT CHECK (id > 0)")]
    token = lake.writer
    first, second = (load(lake, name, token) for name in names)
    good = [request_of(table, lambda t: t.append(ids(1))) for table in (first, second)]

    refusal = send(first, good[0], request_of(second, lambda t: t.append(ids(-1))))
    assert refusal.status_code == 400 and "check" in refusal.text
    assert [stored(lake, name) for name in names] == [[], []]

    good.insert(0, request_of(load(lake, new_table(lake), token), lambda t: t.update_schema().add_column("n", LongType()).commit()))
    for url in (lake.gateway.url, lake.second_gateway.url):  # as after a lost answer
        assert send(first, *good, url=url).status_code == 204
    assert [stored(lake, name) for name in names] == [[1], [1]]
    assert load(lake, names[0]).current_snapshot().snapshot_id == good[1]["updates"][0]["snapshot"]["snapshot-id"]


def test_commit_deletes_its_uploads(lake: Lake) -> None:
    table = load(lake, new_table(lake))
    table.append(ids(1))
    with rejected("NoSuchKey"):
        s3_of(lake, table).get_object(Bucket="lake", Key=last_upload(lake))


def flipped(file: bytes) -> bytes:
    return file[:-12] + bytes(byte ^ 0xFF for byte in file[-12:-8]) + file[-8:]


def other_field_id(file: bytes) -> bytes:
    rows = pq.read_table(pa.BufferReader(file))
    sink = pa.BufferOutputStream()
    pq.write_table(rows.cast(pa.schema([pa.field("id", pa.int64(), metadata={"PARQUET:field_id": "9"})])), sink, store_schema=False, write_statistics=False, compression="none")
    other = sink.getvalue().to_pybytes()
    footer = len(other) - 8 - int.from_bytes(other[-8:-4], "little")
    return other[:footer] + bytes(len(file) - len(other)) + other[footer:]  # with the size in the manifest


@pytest.mark.parametrize("damage, reason", [(lambda file: file[:-1], "bytes, but"), (flipped, "parquet"), (other_field_id, "field id 9"), (None, "does not exist")])
def test_bad_file_fails_the_commit(lake: Lake, damage: Callable[[bytes], bytes] | None, reason: str) -> None:
    name = new_table(lake)
    table = load(lake, name)
    request = request_of(table, lambda t: t.append(ids(1, 2, 3)))
    s3, file = s3_of(lake, table), {"Bucket": "lake", "Key": last_upload(lake)}
    if damage:
        s3.put_object(**file, Body=damage(s3.get_object(**file)["Body"].read()))
    else:
        s3.delete_object(**file)

    answer = send(table, request)
    assert answer.status_code == 400 and file["Key"] in answer.text and reason in answer.text, answer.text
    assert stored(lake, name) == []


def test_constraints_holds_and_feeds_apply(lake: Lake) -> None:
    name = new_table(lake, "id BIGINT PRIMARY KEY, n TINYINT", "(1, 1)")
    lake.query(f"ALTER TABLE {name} SET (changes = '1 day')")
    table = load(lake, name)
    rows = lambda key, n: pa.Table.from_pylist([{"id": key, "n": n}], table.schema().as_arrow())

    with rejected("duplicate primary key"):
        table.append(rows(1, 2))
    with rejected("1000"):
        table.append(rows(2, 1000))
    table.append(rows(2, 2))
    until(lambda: lake.query(f'SELECT id FROM "{name}$changes"')["id"].to_pylist() == [2], "the change")

    lake.tarn("hold", "create", unique("case"), "--table", name)
    with rejected("hold"):
        table.delete("id = 1")
    assert stored(lake, name) == [1, 2]


def test_vended_credentials_write_only_uploads(lake: Lake) -> None:
    name = new_table(lake, "id BIGINT", "(1)")
    table, other = load(lake, name), load(lake, new_table(lake))
    s3, own = s3_of(lake, table), key_of(table.location()) + "/data/mine.parquet"
    s3.put_object(Bucket="lake", Key=own, Body=b"secret")

    for key in (key_of(other.location()) + "/data/x.parquet", key_of(next(iter(table.scan().plan_files())).file.file_path), key_of(table.metadata_location), "t/x"):
        with rejected("AccessDenied"):
            s3.put_object(Bucket="lake", Key=key, Body=b"")
        with rejected("AccessDenied"):
            s3.delete_object(Bucket="lake", Key=key)
    other_user = lake.token(unique("writer"), role="writer")
    with rejected("NoSuchKey"):
        s3_of(lake, load(lake, name, other_user)).get_object(Bucket="lake", Key=own)
    with rejected("needs the role writer"):
        s3_of(lake, load(lake, name, lake.reader)).put_object(Bucket="lake", Key=own, Body=b"")
    with rejected("read-only"):
        load(lake, name, url=lake.start_gateway().url).append(ids(2))


def test_restricted_user_can_only_append(lake: Lake) -> None:
    name, user = new_table(lake, "id BIGINT", "(1), (2), (100)"), unique("ana")
    for statement in (f"CREATE USER {user}", f"GRANT SELECT, INSERT, UPDATE, DELETE ON {name} TO {user}",
                      f"CREATE POLICY small ON {name} TO {user} USING (id < 10) WITH CHECK (id < 10)"):
        lake.query(statement)
    table = load(lake, name, lake.token(user, role=user))

    table.append(ids(3))
    with rejected("policy"):
        table.append(ids(50))
    for change in (lambda: table.delete("id = 1"), lambda: table.overwrite(ids(4))):
        with rejected("policy or mask"):
            change()
    checkpoint = {"flink.job-id": "job", "flink.operator-id": "sink", "flink.max-committed-checkpoint-id": "5"}
    load(lake, name).append(ids(), checkpoint | {"note": "secret"})
    assert "secret" not in table.refresh().metadata.model_dump_json()
    with rejected("another user"):
        table.append(ids(4), checkpoint | {"flink.max-committed-checkpoint-id": "99"})
    with rejected("owner"):
        table.refresh().manage_snapshots().rollback_to_snapshot(table.history()[-2].snapshot_id).commit()
    with rejected("owner"):
        table.catalog.drop_table(table.name())
    assert stored(lake, name) == [1, 2, 3, 100]


def test_columns_properties_and_rollback(lake: Lake) -> None:
    name = new_table(lake, "id INT, old TEXT, s STRUCT(a SMALLINT)")
    lake.load(name, pa.Table.from_pylist([{"id": 1, "old": "x", "s": {"a": 2}}], lake.schema(name)))
    table = load(lake, name)
    with table.transaction() as transaction:
        with transaction.update_schema() as update:
            update.update_column("id", LongType(), doc="the key").rename_column("old", "new name").add_column(("s", "b"), StringType())
            update.add_column("deep", StructType(NestedField(1, "in", StructType(NestedField(2, "x", LongType()))), NestedField(3, "y", LongType())))
        transaction.set_properties({"owner": "ana", "comment": "hello"})
        row = {"id": 2**40, "new name": "y", "s": {"a": 3, "b": "z"}, "deep": {"in": {"x": 4}, "y": 5}}
        transaction.append(pa.Table.from_pylist([row], transaction.table_metadata.schema().as_arrow()))

    want = [{"id": 1, "new name": "x", "s": {"a": 2, "b": None}, "deep": None}, row]
    assert lake.query(f"SELECT * FROM {name} ORDER BY id").to_pylist() == want == table.scan().to_arrow().sort_by("id").to_pylist()
    assert lake.schema(name).field("s").type.field("a").type == pa.int16()
    assert {"owner": "ana", "comment": "hello"}.items() <= load(lake, name).properties.items()

    before = table.current_snapshot().snapshot_id
    table.delete("id = 1")
    table.manage_snapshots().rollback_to_snapshot(before).commit()
    assert stored(lake, name) == [1, 2**40]


@pytest.mark.parametrize("key", ["", "PRIMARY KEY"])
@pytest.mark.parametrize("then, rows", [
    (lambda t: t.set_properties(reason="mistake"), [1, 2]), (lambda t: t.update_schema().add_column("n", LongType()).commit(), [1, 2]),
    (lambda t: t.append(pa.Table.from_pylist([{"id": 3}], t.table_metadata.schema().as_arrow())), [1, 2, 3]), (lambda t: t.delete("id = 2"), [1]),
], ids=["properties", "schema", "append", "delete"])
def test_rollback_with_other_changes(lake: Lake, key: str, then: Callable, rows: list[int]) -> None:
    name = new_table(lake, f"id BIGINT {key}", "(1), (2)")
    load(lake, name).delete("id = 2")
    lake.query(f"INSERT INTO {name} VALUES (3)")
    with load(lake, name).transaction() as transaction:
        ManageSnapshots(transaction).rollback_to_snapshot(2).commit()
        then(transaction)
    assert stored(lake, name) == rows == sorted(load(lake, name).scan().to_arrow()["id"].to_pylist())


def test_rollbacks_of_several_tables_are_atomic(lake: Lake) -> None:
    names = [new_table(lake, "id BIGINT CHECK (id > 0)", "(1)", "(2)") for _ in range(3)]
    token = lake.writer
    tables = [load(lake, name, token) for name in names]
    rollbacks = [request_of(table, lambda t: ManageSnapshots(t).rollback_to_snapshot(2).commit()) for table in tables[:2]]

    assert send(tables[0], request_of(tables[2], lambda t: t.append(ids(-1))), *rollbacks).status_code == 400
    assert [stored(lake, name) for name in names] == [[1, 2]] * 3
    assert send(tables[0], request_of(tables[2], lambda t: t.append(ids(3))), *rollbacks).ok
    assert [stored(lake, name) for name in names] == [[1], [1], [1, 2, 3]]
    assert send(tables[0], *rollbacks).status_code == 409


def remove_delete_files(transaction: Transaction) -> None:
    with transaction.update_snapshot().overwrite() as overwrite:
        manifests = transaction.table_metadata.current_snapshot().manifests(overwrite._io)
        overwrite._existing_manifests = lambda: [m for m in manifests if m.content == ManifestContent.DATA]


@pytest.mark.parametrize("other, status, rows", [
    ("INSERT INTO {} VALUES (5)", 204, [1, 2, 3, 4, 5]), ("INSERT INTO {} VALUES (2)", 400, [1, 2, 4]), ("DELETE FROM {} WHERE id = 4", 409, [1]),
])
def test_removed_delete_file_restores_its_rows(lake: Lake, other: str, status: int, rows: list[int]) -> None:
    name = new_table(lake, "id BIGINT PRIMARY KEY", "(1), (2), (3), (4)")
    lake.query(f"DELETE FROM {name} WHERE id IN (2, 3)")
    table = load(lake, name)
    request = request_of(table, remove_delete_files)
    lake.query(other.format(name))
    answer = send(table, request)
    assert (answer.status_code, stored(lake, name)) == (status, rows), answer.text


def test_restored_rows_span_blocks(lake: Lake) -> None:
    name = new_table(lake)
    lake.load(name, ids(*range(200_000)))
    lake.query(f"DELETE FROM {name} WHERE id % 70000 = 7")
    with load(lake, name).transaction() as transaction:
        remove_delete_files(transaction)
    assert stored(lake, name) == list(range(200_000))


def test_tarn_derives_the_field_ids_of_the_engine(lake: Lake) -> None:
    """Spark writes with its own field ids, and ignores the field ids in the response."""
    table = load(lake, new_table(lake, "a BIGINT, b TEXT, s STRUCT(x INT)"))
    place = StructType(NestedField(1, "home", StructType(NestedField(2, "lat", LongType()), NestedField(3, "lon", LongType()))), NestedField(4, "lon", LongType()))
    with table.transaction() as transaction:
        with transaction.update_schema() as update:
            update.add_column(("s", "first"), place).add_column("top", place).add_column(("s", "second"), LongType()).rename_column("b", "c")
        with transaction.update_schema() as update:
            update.rename_column("a", "b")
        assigned = transaction.table_metadata.schema()
    assert table.schema().as_struct() == assigned.as_struct()


def test_field_ids_in_any_order(lake: Lake) -> None:
    name = new_table(lake, "id BIGINT", "(1)")
    table = load(lake, name)
    with table.transaction() as transaction:
        with transaction.update_schema() as update:
            update.add_column("gone", LongType()).add_column("s", StructType(*(NestedField(i + 1, name, LongType()) for i, name in enumerate("abc")))).add_column("n", LongType())
        with transaction.update_schema() as update:
            update.delete_column("gone").delete_column("s.b").add_column(("s", "d"), LongType()).move_first("n").move_first("s.c")
        assigned = transaction.table_metadata.schema()
        row = {"n": 2, "id": 3, "s": {"c": 4, "a": 5, "d": 6}}
        transaction.append(pa.Table.from_pylist([row], assigned.as_arrow()))
    assert table.schema().as_struct() == assigned.as_struct() and "tarn.field-ids" not in table.properties

    lake.query(f"ALTER TABLE {name} ADD COLUMN later INT")
    assert table.refresh().schema().find_field("later").field_id == assigned.highest_field_id + 1
    want = [{"n": None, "id": 1, "s": None, "later": None}, row | {"later": None}]
    assert lake.query(f"SELECT * FROM {name} ORDER BY id").to_pylist() == want == table.scan().to_arrow().sort_by("id").to_pylist()


def test_dropped_column_is_not_restored(lake: Lake) -> None:
    name = new_table(lake, "id BIGINT, n INT", "(1, 2)")
    lake.query(f"ALTER TABLE {name} DROP COLUMN n")
    change = {"identifier": {"namespace": ["public"], "name": name}, "updates": [{"action": "set-current-schema", "schema-id": 0}]}
    assert "Tarn does not support restoring a dropped field" in send(load(lake, name), change).text


def test_columns_move_and_become_required(lake: Lake) -> None:
    name = new_table(lake, "a INT, b INT, c INT, d INT", "(1, 2, 3, 4), (NULL, 0, 0, 0)")
    table = load(lake, name)
    with rejected("contains nulls"), table.update_schema(allow_incompatible_changes=True) as update:
        update.update_column("a", required=True)

    lake.query(f"DELETE FROM {name} WHERE a IS NULL")
    with table.refresh().update_schema(allow_incompatible_changes=True) as update:
        update.update_column("a", required=True).add_column("e", LongType()).set_identifier_fields("a")
        update.move_after("a", "c").move_first("d").move_before("e", "c")
    assert table.schema().identifier_field_names() == {"a"}
    for rows in (lake.query(f"SELECT * FROM {name}"), table.scan().to_arrow()):
        assert [list(row.items()) for row in rows.to_pylist()] == [[("d", 4), ("b", 2), ("e", None), ("c", 3), ("a", 1)]]


def test_nested_fields_are_renamed_and_dropped(lake: Lake) -> None:
    name = new_table(lake, "s STRUCT(a INT, b INT, c INT), l STRUCT(x INT)[]")
    table = load(lake, name)
    table.append(pa.Table.from_pylist([{"s": {"a": 1, "b": 2, "c": 3}, "l": [{"x": 4}]}], table.schema().as_arrow()))
    with table.transaction() as transaction:
        with transaction.update_schema() as update:
            update.rename_column("s.a", "former").delete_column("s.c").delete_column("l.element.x").add_column(("l", "element", "y"), LongType())
        with transaction.update_schema() as update:
            update.rename_column("s.b", "a").add_column(("s", "c"), IntegerType())
        with transaction.update_schema() as update:
            update.rename_column("s.former", "b")
        assigned = transaction.table_metadata.schema()

    assert table.schema().as_struct() == assigned.as_struct()
    assert lake.query(f"SELECT * FROM {name}").to_pylist() == [{"s": {"b": 1, "a": 2, "c": None}, "l": [{"y": None}]}] == table.scan().to_arrow().to_pylist()


def test_older_file_has_dropped_nested_fields(lake: Lake) -> None:
    name = new_table(lake, "s STRUCT(a BIGINT, b MAP(VARCHAR, BIGINT[]), c BIGINT)")
    table = load(lake, name)
    rows = pa.Table.from_pylist([{"s": {"a": 1, "b": [("k", [2])], "c": 3}}], table.schema().as_arrow())
    table.append(rows)
    pending = request_of(table, lambda t: t.append(rows))
    table.update_schema().delete_column("s.b").delete_column("s.c").commit()
    table.update_schema().add_column(("s", "c"), LongType()).commit()

    assert send(table, pending).ok
    assert lake.query(f"SELECT * FROM {name}").to_pylist() == [{"s": {"a": 1, "c": None}}] * 2
    credential = f"token={table.catalog.properties['token']}"
    lake.tarn("ingest", f"{name}_copy", f"public.{name}", "--create", "--iceberg-catalog", lake.gateway.url, "--iceberg-property", credential)
    assert lake.query(f"SELECT * FROM {name}_copy") == lake.query(f"SELECT * FROM {name}")


def create(lake: Lake, fields: list[dict], **definition: object) -> requests.Response:
    request = {"name": unique("created"), "schema": {"type": "struct", "fields": fields}, **definition}
    headers = {"Authorization": f"Bearer {lake.writer}"}
    return requests.post(f"{lake.gateway.url}/v1/namespaces/public/tables", json=request, headers=headers)


def field(number: int, name: str, kind: object = "long") -> dict:
    return {"id": number, "name": name, "type": {"type": "struct", "fields": kind} if isinstance(kind, list) else kind, "required": False}


@pytest.mark.parametrize("upgrade", ["DELETE FROM {} WHERE id = 3", None])
def test_format_version_1_lasts_until_a_delete_file(lake: Lake, upgrade: str | None) -> None:
    name = unique("first")
    create(lake, [field(1, "id")], name=name, properties={"format-version": "1"}).raise_for_status()
    table = load(lake, name)
    table.append(ids(1, 2, 3))
    table.delete("id = 1")
    assert (table.format_version, table.properties, table.scan().to_arrow()) == (1, {}, ids(2, 3))

    pending = request_of(table, lambda t: t.append(ids(4)))
    if upgrade:
        lake.query(upgrade.format(name))
    else:
        table.transaction().upgrade_table_version(2).commit_transaction()
    assert send(table, pending).ok
    assert table.refresh().format_version == 2
    assert "cannot be downgraded" in send(table, request_of(table, lambda t: t.set_properties({"format-version": "1"}))).text
    assert sorted(table.scan().to_arrow()["id"].to_pylist()) == stored(lake, name) == ([2, 4] if upgrade else [2, 3, 4])


@pytest.mark.only("duckdb", "clickhouse", "polars", "trino")
def test_other_engines_read_format_version_1(engine: Engine, lake: Lake) -> None:
    name = unique("first")
    spec = {"fields": [{"source-id": 1, "transform": "bucket[2]"}]}
    create(lake, [field(1, "id")], name=name, properties={"format-version": "1"}, **{"partition-spec": spec}).raise_for_status()
    for statement in ("INSERT INTO {} VALUES (1), (2), (3), (4), (5)", "DELETE FROM {} WHERE id = 2"):
        lake.query(statement.format(name))
        assert sorted(row["id"] for row in engine.rows(f"public.{name}")) == stored(lake, name)


def test_metadata_log_lists_readable_files(lake: Lake) -> None:
    table = load(lake, new_table(lake, "id BIGINT", "(1)", "(2)"))

    def logged() -> list[int]:
        return [json.load(table.io.new_input(entry.metadata_file).open())["current-snapshot-id"] for entry in table.metadata.metadata_log]

    assert logged() == [1, 2]
    table.transaction().set_properties({"write.metadata.previous-versions-max": "2", "write.metadata.delete-after-commit.enabled": "true"}).commit_transaction()
    assert logged() == [2, 3]
    assert "use an integer" in send(table, request_of(table, lambda t: t.set_properties({"write.metadata.previous-versions-max": "many"}))).text


def test_nested_sort_order_and_void_partitions(lake: Lake) -> None:
    name = unique("ordered")
    order = [{"source-id": source, "transform": "identity", "direction": "desc", "null-order": "nulls-last"} for source in (9, 6)]
    spec = [{"source-id": 6, "name": "none", "transform": "void"}, {"source-id": 9, "name": "id_bucket", "transform": "bucket[2]"}]
    definition = {"write-order": {"order-id": 1, "fields": order}, "partition-spec": {"fields": spec}}
    create(lake, [field(8, "s", [field(7, "a"), field(6, "b")]), field(9, "id")], name=name, **definition).raise_for_status()

    def sorted_by() -> list[str]:
        table = load(lake, name)
        return [table.schema().find_column_name(f.source_id) for f in table.sort_order().fields]

    assert [str(f.transform) for f in load(lake, name).spec().fields] == ["bucket[2]"]
    assert sorted_by() == ["id", "s.b"]
    lake.query(f"ALTER TABLE {name} RENAME COLUMN s.b TO c")
    assert sorted_by() == ["id", "s.c"]
    lake.query(f"ALTER TABLE {name} DROP COLUMN s.c")
    assert sorted_by() == ["id"]


def test_struct_field_as_partition_source(lake: Lake) -> None:
    name = unique("parted")
    spec = {"fields": [{"source-id": 5, "transform": "truncate[10]"}]}
    create(lake, [field(1, "id"), field(2, "s", [field(3, "other"), field(4, "a.b", [field(5, "n", "int")])])], name=name, **{"partition-spec": spec}).raise_for_status()
    table = load(lake, name)
    lake.load(name, pa.Table.from_pylist([{"id": 1, "s": {"a.b": {"n": 12}}}, {"id": 2, "s": {"a.b": {"n": 34}}}, {"id": 3}], lake.schema(name)))
    lake.query(f'ALTER TABLE {name} ALTER COLUMN s TYPE STRUCT(first INT, other BIGINT, "a.b" STRUCT(n BIGINT))')
    lake.query(f"ALTER TABLE {name} DROP COLUMN s.other")
    assert {task.file.partition[0] for task in table.refresh().scan().plan_files()} == {10, 30, None}

    for change in ('RENAME COLUMN s."a.b" TO c', 'DROP COLUMN s."a.b"', 'ALTER COLUMN s TYPE STRUCT(first INT, "a.b" STRUCT(n TEXT))'):
        with rejected("partitioned by"):
            lake.query(f"ALTER TABLE {name} {change}")
    definition = lake.query(f"SHOW CREATE TABLE {name}").columns[-1][0].as_py()
    assert 'PARTITION BY (truncate(10, s."a.b".n))' in definition
    lake.query(definition.replace(name, f"{name}_copy"))


def test_sort_order_omits_a_column_of_another_type(lake: Lake) -> None:
    """Java cannot load a table that is sorted by the day of a string."""
    name = unique("ordered")
    order = [{"source-id": 1, "transform": "day", "direction": "asc", "null-order": "nulls-first"}]
    create(lake, [field(1, "at", "timestamp")], name=name, **{"write-order": {"order-id": 1, "fields": order}}).raise_for_status()
    assert len(load(lake, name).sort_order().fields) == 1
    lake.tarn("table", "alter", name, "widen", "at", "string")
    assert load(lake, name).sort_order().fields == []


def test_namespace_with_levels(lake: Lake) -> None:
    catalog = RestCatalog("lake", uri=lake.gateway.url, token=lake.writer)
    top = unique("sales")
    catalog.create_namespace((top, "eu"))
    catalog.update_namespace_properties(top, updates={"team": "a"})
    assert (catalog.list_namespaces(top), catalog.load_namespace_properties(top)["team"]) == ([(top, "eu")], "a")

    catalog.create_table((top, "first"), ids().schema).append(ids(1))
    catalog.rename_table((top, "first"), (top, "eu", "t")).append(ids(2))
    assert stored(lake, f'"{top}~eu".t') == [1, 2]
    assert f'"{top}~eu".t' in lake.query(f'SHOW CREATE TABLE "{top}~eu".t').columns[-1][0].as_py()

    catalog.drop_table((top, "eu", "t"))
    catalog.drop_namespace((top, "eu"))
    catalog.drop_namespace(top)
    assert (top,) not in catalog.list_namespaces()


@pytest.mark.parametrize("nested, definition, reason", [
    ({}, {"partition-spec": {"fields": [{"source-id": 3, "transform": "truncate[500]"}]}}, "the partition transform truncate[500]"),
    ({}, {"properties": {"write.format.default": "orc"}}, "write.format.default = orc"),
    ({"write-default": 1}, {"properties": {"format-version": "3"}}, 'a default value for the nested field "a"'),
])
def test_definition_is_refused_by_name(lake: Lake, nested: dict, definition: dict, reason: str) -> None:
    assert f"Tarn does not support {reason}" in create(lake, [field(1, "s", [field(2, "a") | nested]), field(3, "d", "decimal(3,2)")], **definition).json()["error"]["message"]


DEFAULTS = [
    ("long", 2**62 + 1), ("double", -1.5), ("boolean", True), ("string", "it's"), ("decimal(9, 2)", "14.20"), ("date", "2017-11-16"), ("time", "22:31:08.123456"),
    ("timestamp", "2017-11-16T22:31:08.123456"), ("timestamptz", "2017-11-16T22:31:08.123456+00:00"), ("uuid", "f79c3e09-677c-4bbd-a479-3f349cb785e7"),
    ("binary", "0027FF"), ("fixed[2]", "5C01"),
]


def test_default_values(lake: Lake) -> None:
    name = new_table(lake, "id BIGINT", "(1)")
    table = load(lake, name)
    fields = [{"id": 1, "name": "id", "type": "long", "required": False}, {"id": 2, "name": "n", "type": "int", "required": True, "initial-default": 5, "write-default": 6}]
    fields += [{"id": 3 + i, "name": f"c{i}", "type": kind, "required": False, "initial-default": value, "write-default": value} for i, (kind, value) in enumerate(DEFAULTS)]
    updates = [{"action": "add-schema", "schema": {"type": "struct", "fields": fields}}, {"action": "set-current-schema", "schema-id": -1}]
    change = {"identifier": {"namespace": ["public"], "name": name}, "updates": updates}
    assert "format version 3" in send(table, change).text

    updates.append({"action": "upgrade-format-version", "format-version": 3})
    answer = send(table, change)
    assert answer.ok, answer.text
    lake.query(f"INSERT INTO {name} (id) VALUES (2)")
    old, new = lake.query(f"SELECT * FROM {name} ORDER BY id").to_pylist()
    assert old | {"id": 2, "n": 6} == new and old["n"] == 5 and None not in old.values()
    answer = requests.get(f"{table.catalog.uri}/v1/namespaces/public/tables/{name}", headers={"Authorization": f"Bearer {lake.reader}"})
    assert answer.json()["metadata"]["schemas"][-1]["fields"] == fields


def test_ingest_reads_another_catalog(lake: Lake) -> None:
    for columns in ("", ", t TIMESTAMP_NS"):  # position deletes, and deletion vectors
        source, copy = new_table(lake, "id BIGINT, a TEXT, b TEXT" + columns), unique("copy")
        for statement in ("INSERT INTO {} (id, a, b) VALUES (1, 'a', 'b'), (2, 'c', 'd'), (3, 'e', 'f')", "DELETE FROM {} WHERE id = 2", "ALTER TABLE {} DROP COLUMN a",
                          "ALTER TABLE {} RENAME COLUMN b TO a", "ALTER TABLE {} ADD COLUMN b INT", "INSERT INTO {} (id, a, b) VALUES (4, 'g', 5)"):
            lake.query(statement.format(source))

        lake.tarn("ingest", copy, f"public.{source}", "--create", "--iceberg-catalog", lake.gateway.url, "--iceberg-property", f"credential=x:{lake.reader}")
        assert lake.query(f"SELECT * FROM {copy} ORDER BY id").to_pylist() == lake.query(f"SELECT * FROM {source} ORDER BY id").to_pylist()
