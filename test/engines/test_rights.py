"""A restricted user's engine gets only visible rows, granted columns and masked values."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor

import pyarrow as pa
import pytest

import cells
import samples
from adapter import Engine, qualified
from tarnkit import Lake, unique, until
from s3_clients import Login
from test_refusals import rejected


def run(lake: Lake, *statements: str) -> None:
    for statement in statements:
        lake.query(statement)


def new_user(lake: Lake, attributes: str = "") -> tuple[str, str]:
    """Returns the name and the token of a new user. The token has the same name."""
    name = unique("user")
    run(lake, f"CREATE USER {name} {attributes}")
    return name, lake.token(name, role=name)


@pytest.mark.short
def test_two_users(engine: Engine, lake: Lake) -> None:
    """The engine reads as each user in turn, while the other user downloads its files from the same gateway."""
    table = unique("shared")
    users = {country: new_user(lake, f"ATTRIBUTES (country = '{country}')") for country in ("DE", "FR")}
    names = ", ".join(name for name, _ in users.values())
    run(lake,
        f"CREATE TABLE {table} (id BIGINT, country VARCHAR, note VARCHAR, email VARCHAR NOT NULL, salary VARCHAR) PARTITION BY (truncate(6, email))",
        f"""INSERT INTO {table} VALUES (1, 'DE', 'only-DE', 'secret1', 'secret'), (2, 'FR', 'only-FR', 'secret2', 'secret'),
            (3, 'DE', 'secret', 'secret3', 'secret'), (4, 'SE', 'secret', 'secret4', 'secret')""",
        f"DELETE FROM {table} WHERE id = 3",
        f"GRANT SELECT (id, country, note, email) ON {table} TO {names}",
        f"CREATE POLICY own ON {table} USING (country = user_attribute('country'))",
        f"ALTER TABLE {table} ALTER email SET TAG {table}",
        f"CREATE MASK {table} ON TAG {table} USING '***'")

    def download(user: str, paths: set[str] = frozenset()) -> bytes:
        s3 = Login(lake.gateway.url, *lake.key(user)).boto3()
        keys = [path.removeprefix("/lake/") for path in paths] or [o["Key"] for o in s3.list_objects_v2(Bucket="lake", Prefix=f"{table}/")["Contents"]]
        return b"".join(key.encode() + s3.get_object(Bucket="lake", Key=key)["Body"].read() for key in keys)

    for number, country, other in [(1, "DE", "FR"), (2, "FR", "DE")]:
        name, token = users[country]
        with ThreadPoolExecutor() as pool:
            others = pool.submit(download, users[other][0])
            engine.connect(lake.gateway.url, token)
            want = pa.table({"id": [number], "country": [country], "note": [f"only-{country}"], "email": ["***"]})
            cells.assert_same(engine.rows(qualified(table)), cells.rows_of(want), engine.reduce)
            assert tuple(engine.totals(qualified(table), "id")) == (1, number)

        until(lambda: lake.gateway.data_files(name), "the access log")
        read = {r["path"] for r in lake.gateway.requests() if r["user"] == name and r["status"] < 300 and "/.iceberg/" in r["path"]}
        for received, own, foreign in [(download(name, read), country, other), (others.result(), other, country)]:
            assert f"only-{own}".encode() in received
            assert not [marker for marker in (f"only-{foreign}", "secret", "salary") if marker.encode() in received]

    run(lake, f"REVOKE SELECT (id, country, note, email) ON {table} FROM {name}")
    with rejected(r"does not exist|no ?such ?table|not.found|unknown.table|cannot be found"):
        engine.rows(qualified(table))


@pytest.mark.only("duckdb")
@pytest.mark.parametrize("masked", [False, True])
@pytest.mark.parametrize("sample", [name for name in samples.ALL if name not in ("nanos", "shop.items")])
def test_filtered_rows(engine: Engine, lake: Lake, sample: str, masked: bool) -> None:
    """All types, changes and partition transforms, under a row policy, and with all columns but id masked by NULL."""
    table = unique("filtered")
    name, token = new_user(lake)
    run(lake, f"CREATE TABLE {table} CLONE {samples.table(lake, sample)}", f"GRANT SELECT ON {table} TO {name}", f"CREATE POLICY some_rows ON {table} USING (id > 20)")
    want = lake.select(table, where="id > 20")
    if masked:
        columns = [column for column in want.column_names if column != "id"]
        quoted = ['"' + column.replace('"', '""') + '"' for column in columns]
        run(lake, "CREATE OR REPLACE MASK nothing ON TAG nothing USING NULL", *(f"ALTER TABLE {table} ALTER {column} SET TAG nothing" for column in quoted))
        nulls = pa.nulls(want.num_rows, pa.int64())
        want = pa.table(dict.fromkeys(want.column_names, nulls) | {"id": want["id"]})

    engine.connect(lake.gateway.url, token)
    cells.assert_same(engine.rows(qualified(table)), cells.rows_of(want), engine.reduce)
