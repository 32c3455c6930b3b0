"""Warehouse tools on the PostgreSQL port, unmodified and with their default settings.

The tests also pass on an empty database of PostgreSQL 15: TARN_POSTGRES=postgresql://postgres@127.0.0.1:5432/scratch
"""

from __future__ import annotations

import os
from collections.abc import Iterator

import psycopg
import pytest

from tarnkit import Node

pytest_plugins = ["dbt.tests.fixtures.project"]

os.environ.update(DO_NOT_TRACK="1", RUNTIME__DLTHUB_TELEMETRY="false")


@pytest.fixture(scope="session")
def url(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The address of the database that all tests share."""
    if "TARN_POSTGRES" in os.environ:
        yield os.environ["TARN_POSTGRES"]
        return
    with Node(tmp_path_factory.mktemp("node") / "lake", "--postgres", "127.0.0.1:0", tuned=False) as node:
        port = node.expect(r"PostgreSQL.* at \S+:(\d+)")[1]
        yield f"postgresql://admin@127.0.0.1:{port}/lake"


@pytest.fixture(scope="session")
def db(url: str) -> Iterator[psycopg.Connection]:
    """A connection that prepares tables and checks results."""
    with psycopg.connect(url, autocommit=True) as connection:
        yield connection
