"""What Tarn rejects, each engine reports with the reason."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

import samples
from adapter import Engine, qualified
from tarnkit import Lake, unique, until

NOT_AUTHORIZED = r"unauthorized|not ?authorized|\b401\b"


@contextmanager
def rejected(pattern: str) -> Iterator[None]:
    with pytest.raises(Exception) as caught:
        yield
    message = f"{caught.typename}: {caught.value}"
    print(message)
    assert re.search(pattern, message, re.IGNORECASE), message


def read_with(engine: Engine, lake: Lake, token: str) -> None:
    engine.connect(lake.gateway.url, token)
    engine.rows("public.numbers", columns=["id"])


@pytest.mark.short
def test_wrong_token(engine: Engine, lake: Lake) -> None:
    samples.table(lake, "numbers")
    with rejected(NOT_AUTHORIZED):
        read_with(engine, lake, lake.reader[:-8] + "a" * 8)


def test_expired_token(engine: Engine, lake: Lake) -> None:
    samples.table(lake, "numbers")
    token = lake.token(unique("brief"), "--for", "1s")
    until(lambda: not lake.gateway.accepts(token), "the end of the token")
    with rejected(NOT_AUTHORIZED):
        read_with(engine, lake, token)


def test_revoked_token(engine: Engine, lake: Lake) -> None:
    """An engine that is connected loses its access, too."""
    samples.table(lake, "numbers")
    name = unique("revoked")
    token = lake.token(name)
    read_with(engine, lake, token)

    lake.revoke(name, token)
    with rejected(NOT_AUTHORIZED):
        engine.rows("public.numbers", columns=["id"])


def test_dropped_table(engine: Engine, lake: Lake) -> None:
    table = unique("dropped")
    samples.create(lake, table, samples.Sample("i int32"))
    engine.rows(qualified(table))

    lake.tarn("table", "drop", table, "--yes")
    with rejected(r"does not exist|no ?such ?table|not.found|unknown.table|cannot be found"):
        engine.rows(qualified(table))


def test_write(engine: Engine, lake: Lake) -> None:
    table = unique("unwritten")
    lake.create(table, "id int64")
    lake.query(f"INSERT INTO {table} VALUES (7)")
    version = lake.version(table)

    with rejected(r"needs the role writer|access.?denied|forbidden|\b403\b|not ?implemented|not support"):
        engine.insert(qualified(table))
    assert lake.version(table) == version
