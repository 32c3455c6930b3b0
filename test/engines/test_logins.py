"""The ways to log in besides a static token, and what a vended key may read."""

from __future__ import annotations

from pathlib import Path

import pytest

import samples
from tarnkit import Lake, unique, until
from s3_clients import Login
from test_refusals import NOT_AUTHORIZED, rejected
from test_s3 import new_certificate
from test_tables import compare


def oauth_client(lake: Lake, kind: str) -> tuple[str, str]:
    return ("anybody", lake.reader) if kind == "token" else lake.key("reader")


@pytest.mark.only("duckdb", "clickhouse", "pyiceberg")
@pytest.mark.parametrize("kind", ["token", "key"])
def test_oauth(engine, lake: Lake, kind: str) -> None:
    client_id, secret = oauth_client(lake, kind)
    engine.connect_with_oauth(lake.gateway.url, client_id, secret)
    compare(engine, lake, samples.table(lake, "shop.items"))

    with rejected(NOT_AUTHORIZED + "|invalid_client"):
        engine.connect_with_oauth(lake.gateway.url, client_id, secret[:-8] + "a" * 8)
        engine.rows("shop.items")


@pytest.mark.only("pyiceberg")
def test_sigv4(engine, lake: Lake) -> None:
    from pyiceberg.catalog.rest import RestCatalog

    key_id, secret = lake.key("reader")
    engine.catalog = RestCatalog("lake", uri=lake.gateway.url, **{
        "rest.sigv4-enabled": "true", "rest.signing-region": "tarn", "client.access-key-id": key_id, "client.secret-access-key": secret})
    compare(engine, lake, samples.table(lake, "shop.items"))


@pytest.mark.only("pyiceberg")
def test_vended_key(engine, lake: Lake) -> None:
    """It reads the Iceberg files of one table and nothing else, and ends with its token."""
    name = unique("parent")
    token = lake.token(name)
    engine.connect(lake.gateway.url, token)
    own, other = (engine.catalog.load_table("public." + samples.table(lake, table)) for table in ("numbers", "texts"))
    vended = own.io.properties
    s3 = Login(lake.gateway.url, vended["s3.access-key-id"], vended["s3.secret-access-key"], vended["s3.session-token"]).boto3()

    def read_metadata(table) -> None:
        s3.get_object(Bucket="lake", Key=table.metadata_location.removeprefix("s3://lake/"))["Body"].read()

    read_metadata(own)
    with rejected("AccessDenied"):
        read_metadata(other)
    with rejected("AccessDenied"):
        s3.list_objects_v2(Bucket="lake", Prefix="texts/")

    lake.revoke(name, token)
    with rejected("InvalidAccessKeyId"):
        until(lambda: read_metadata(own), "the revocation")


@pytest.mark.only("duckdb")
def test_catalog_with_tls(engine, lake: Lake, tmp_path: Path) -> None:
    certificate = new_certificate(tmp_path)
    gateway = lake.start_gateway("--tls-cert", tmp_path / "cert.pem", "--tls-key", tmp_path / "key.pem")
    engine.attach(gateway.url, f"TOKEN '{lake.reader}'", f"SET ca_cert_file = '{certificate}';")
    compare(engine, lake, samples.table(lake, "deleted"))
    gateway.process.stop()
