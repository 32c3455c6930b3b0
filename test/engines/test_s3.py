"""Clients of S3 get the files of a mount, byte for byte."""

from __future__ import annotations

import os
import shutil
import subprocess
import urllib.error
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import pyarrow as pa
import pytest

import cells
import samples
from engine_duckdb import new_database
from tarnkit import Lake, unique, until
from s3_clients import AWS, Boto3, Login, Rclone, S3cmd
from test_refusals import rejected

ODD_VALUES = ["plain", "a b", "a+b", "a/b", "a=b", "100%", "%41", "x?y#z&", "<'\">", "..", "~*(!)", "größe", "日本語😀", "tab\t", "", None]

CLIENT_NAMES = ["boto3", "aws", "rclone", "s3cmd"]
each_client = pytest.mark.parametrize("kind", [pytest.param(Boto3, marks=pytest.mark.short), AWS, Rclone, S3cmd], ids=CLIENT_NAMES)
each_client_long = pytest.mark.parametrize("kind", [Boto3, AWS, Rclone, S3cmd], ids=CLIENT_NAMES)  # not in the short form


@pytest.fixture(scope="session")
def odd(lake: Lake) -> str:
    """A table with partition values that need escapes. Version 2 has one file for each; version 4 has more, and deleted rows."""
    table = "shop.odd"
    lake.create(table, "id int64, part string", "--partition-by", "part")
    lake.load(table, pa.table({"id": range(2 * len(ODD_VALUES)), "part": ODD_VALUES * 2}))
    lake.load(table, pa.table({"id": [100, 101], "part": ["plain", "a b"]}))
    lake.query(f"DELETE FROM {table} WHERE id < 3")
    return table


@pytest.fixture(scope="session")
def mount(lake: Lake, odd: str) -> Iterator[Path]:
    root = lake.directory / "mnt"
    process = lake.mount(root, odd, lake.admin())
    yield root
    process.stop()


@pytest.fixture
def s3(lake: Lake):
    return Login(lake.gateway.url, *lake.key("reader")).boto3()


@pytest.fixture
def file(s3, odd: str) -> tuple[dict, bytes]:
    """The arguments that name one file with escapes in its key, and its bytes."""
    key = next(key for key in keys_of(s3.list_objects_v2(Bucket="lake", Prefix=f"{odd}/")) if "%" in key)
    return {"Bucket": "lake", "Key": key}, s3.get_object(Bucket="lake", Key=key)["Body"].read()


def keys_of(page: dict) -> list[str]:
    return sorted([entry["Key"] for entry in page.get("Contents", [])] + [entry["Prefix"] for entry in page.get("CommonPrefixes", [])])


def assert_copies(client: Login, prefix: str, original: Path, target: Path) -> None:
    target.mkdir()
    client.download(prefix, target)

    want = files_in(original)
    got = files_in(target)
    assert want and sorted(got) == sorted(want)
    assert [name for name in want if got[name] != want[name]] == []


def files_in(root: Path) -> dict[str, bytes]:
    return {str(path.relative_to(root)): path.read_bytes() for path in root.rglob("*") if path.is_file()}


@each_client
@pytest.mark.parametrize("prefix, folder", [
    ("{}/", "{}"), (".csv/{}/", ".csv/{}"), (".ndjson/{}/", ".ndjson/{}"), (".arrow/{}/", ".arrow/{}"), ("{}@2/", ".at/2/{}"), (".csv/{}@2/", ".at/2/.csv/{}"),
], ids=["parquet", "csv", "ndjson", "arrow", "version", "csv_version"])
def test_copy(kind: type[Login], prefix: str, folder: str, lake: Lake, odd: str, mount: Path, tmp_path: Path) -> None:
    assert_copies(kind(lake.gateway.url, *lake.key("reader")), prefix.format(odd), mount / folder.format(odd), tmp_path / "copy")


@each_client_long
def test_copy_large_file(kind: type[Login], lake: Lake, mount: Path, tmp_path: Path) -> None:
    """boto3 and the AWS command read a file of more than 8 MiB in ranges, at the same time."""
    if "large" not in lake.samples:
        lake.samples.add("large")
        lake.create("large", "b binary")
        lake.load("large", pa.table({"b": [os.urandom(10_000) for _ in range(2000)]}))
        until(lambda: list((mount / "large").glob("part-0*.parquet")), "the table in the mount")
    assert_copies(kind(lake.gateway.url, *lake.key("reader")), "large/", mount / "large", tmp_path / "copy")


@pytest.mark.short
@pytest.mark.parametrize("operation", ["list_objects", "list_objects_v2"])
@pytest.mark.parametrize("delimiter", ["", "/"], ids=["flat", "folders"])
def test_paging(operation: str, delimiter: str, s3, odd: str) -> None:
    arguments = {"Bucket": "lake", "Prefix": f"{odd}/", "Delimiter": delimiter}
    pages = [keys_of(page) for page in s3.get_paginator(operation).paginate(**arguments, PaginationConfig={"PageSize": 3})]
    whole = keys_of(getattr(s3, operation)(**arguments))

    assert len(whole) == len(ODD_VALUES) + (0 if delimiter else 2)
    assert pages == [whole[i:i + 3] for i in range(0, len(whole), 3)]


def test_bucket(s3, odd: str) -> None:
    assert "lake" in [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]
    s3.head_bucket(Bucket="lake")

    top = keys_of(s3.list_objects_v2(Bucket="lake", Delimiter="/"))
    assert f"{odd}/" in top and not [key for key in top if key.startswith(".") or "@" in key]
    assert keys_of(s3.list_objects_v2(Bucket="lake", Prefix="nothing/")) == []

    with rejected("NoSuchBucket"):
        s3.list_objects_v2(Bucket="other")
    with rejected("NoSuchKey"):
        s3.get_object(Bucket="lake", Key=f"{odd}/nothing.parquet")


@pytest.mark.short
def test_ranges(s3, file: tuple[dict, bytes]) -> None:
    name, whole = file
    assert s3.head_object(**name)["ContentLength"] == len(whole)
    for text, want in {"0-3": whole[:4], "-8": whole[-8:], "10-": whole[10:], "5-5": whole[5:6], "4-99999999": whole[4:], "nonsense": whole}.items():
        assert s3.get_object(**name, Range=f"bytes={text}")["Body"].read() == want, text

    with rejected("InvalidRange"):
        s3.get_object(**name, Range=f"bytes={len(whole)}-")


@pytest.mark.short
def test_conditions(s3, file: tuple[dict, bytes]) -> None:
    name, whole = file
    head = s3.head_object(**name)
    [listed] = s3.list_objects_v2(Bucket="lake", Prefix=name["Key"])["Contents"]
    assert (listed["ETag"], listed["Size"], listed["LastModified"].replace(microsecond=0)) == (head["ETag"], len(whole), head["LastModified"])

    for condition in [{"IfMatch": head["ETag"]}, {"IfNoneMatch": '"other"'}, {"IfUnmodifiedSince": head["LastModified"]}, {"IfModifiedSince": "2001-01-01"}]:
        assert s3.get_object(**name, **condition)["Body"].read() == whole
    for condition in [{"IfMatch": '"other"'}, {"IfUnmodifiedSince": "2001-01-01"}]:
        with rejected("PreconditionFailed"):
            s3.get_object(**name, **condition)
    for condition in [{"IfNoneMatch": head["ETag"]}, {"IfModifiedSince": head["LastModified"]}]:
        with rejected("Not Modified"):
            s3.get_object(**name, **condition)


def fetch(url: str) -> bytes:
    """Returns the body, also that of an error."""
    try:
        return urllib.request.urlopen(url).read()
    except urllib.error.HTTPError as error:
        return error.read()


@pytest.mark.short
def test_presigned_url(s3, file: tuple[dict, bytes]) -> None:
    name, whole = file
    url = s3.generate_presigned_url("get_object", name, ExpiresIn=600)
    assert fetch(url) == whole
    assert b"SignatureDoesNotMatch" in fetch(url.replace("Expires=600", "Expires=601"))
    assert b"AccessDenied" in fetch(url.partition("?")[0])

    brief = s3.generate_presigned_url("get_object", name, ExpiresIn=1)
    until(lambda: b"expired" in fetch(brief), "the end of the URL")


@each_client
def test_rejected_keys(kind: type[Login], lake: Lake, odd: str, tmp_path: Path) -> None:
    def download(key_id: str, secret: str) -> None:
        kind(lake.gateway.url, key_id, secret).download(f"{odd}/", tmp_path)

    name = unique("revoked")
    token = lake.token(name)
    key_id, secret = lake.key(name)
    with rejected("SignatureDoesNotMatch"):
        download(key_id, secret[::-1])
    with rejected("InvalidAccessKeyId"):
        download("UNKNOWN", secret)

    download(key_id, secret)
    lake.revoke(name, token)
    with rejected("InvalidAccessKeyId"):
        download(key_id, secret)


@pytest.fixture(scope="session")
def expired_key(lake: Lake) -> tuple[str, str]:
    token = lake.token("expired", "--for", "3s")
    key = lake.key("expired")
    until(lambda: not lake.gateway.accepts(token), "the end of the token")
    return key


@each_client_long
def test_expired_key(kind: type[Login], expired_key: tuple[str, str], lake: Lake, odd: str, tmp_path: Path) -> None:
    with rejected("ExpiredToken"):
        kind(lake.gateway.url, *expired_key).download(f"{odd}/", tmp_path)


def test_file_of_dropped_table(s3, lake: Lake) -> None:
    table = unique("dropped")
    samples.create(lake, table, samples.Sample("i int32"))
    [key] = keys_of(s3.list_objects_v2(Bucket="lake", Prefix=f"{table}/"))
    s3.get_object(Bucket="lake", Key=key)["Body"].read()

    lake.tarn("table", "drop", table, "--yes")
    assert keys_of(s3.list_objects_v2(Bucket="lake", Prefix=f"{table}/")) == []
    with rejected("NoSuchKey"):
        until(lambda: not s3.get_object(Bucket="lake", Key=key)["Body"].read(), "the end of the file")


@each_client
def test_upload(kind: type[Login], lake: Lake, odd: str) -> None:
    name = unique("writer")
    lake.token(name, role="writer")
    with rejected("NotImplemented.*(PutObject|CreateBucket)"):
        kind(lake.gateway.url, *lake.key(name)).upload(Path(__file__), f"{odd}/new.parquet")


def test_other_writes(s3, file: tuple[dict, bytes]) -> None:
    name, _ = file
    for call, arguments in [(s3.delete_object, name), (s3.create_multipart_upload, name), (s3.delete_bucket, {"Bucket": "lake"}),
                            (s3.copy_object, name | {"CopySource": name})]:
        with pytest.raises(s3.exceptions.ClientError) as caught:
            call(**arguments)
        error = caught.value.response["Error"]
        assert error["Code"] == "NotImplemented" and caught.value.operation_name in error["Message"], error


def new_certificate(directory: Path) -> Path:
    """Replaces cert.pem and key.pem, and returns a copy of the certificate."""
    if not shutil.which("openssl"):
        pytest.skip("openssl is not installed")

    copy = directory / unique("certificate")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "1", "-subj", f"/CN={copy.name}",
                    "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", directory / "key.pem", "-out", copy], check=True, capture_output=True)
    shutil.copy(copy, directory / "cert.pem")
    return copy


@each_client_long
def test_tls(kind: type[Login], lake: Lake, odd: str, mount: Path, tmp_path: Path) -> None:
    """A gateway as a process of its own has the operator's certificate, and takes a new one without a restart."""
    first = new_certificate(tmp_path)
    gateway = lake.start_gateway("--tls-cert", tmp_path / "cert.pem", "--tls-key", tmp_path / "key.pem")
    key = lake.key("reader")
    assert_copies(kind(gateway.url, *key, ca=first), f"{odd}/", mount / odd, tmp_path / "first")

    second = new_certificate(tmp_path)
    assert_copies(kind(gateway.url, *key, ca=second), f"{odd}/", mount / odd, tmp_path / "second")
    with rejected("CERTIFICATE_VERIFY_FAILED"):
        Login(gateway.url, *key, ca=first).boto3().list_buckets()
    gateway.process.stop()


@pytest.mark.only("duckdb")
@pytest.mark.parametrize("table, version", [("deleted", None), ("updated", None), ("updated", 2), ("by_text", None)])
def test_plain_parquet(started_engine, table: str, version: int | None, lake: Lake) -> None:
    """Without the catalog, the files alone have the rows of the table."""
    key_id, secret = lake.key("reader")
    prefix = samples.table(lake, table) + (f"@{version}" if version else "")
    with new_database() as database:
        database.execute(f"""CREATE SECRET (TYPE s3, KEY_ID '{key_id}', SECRET '{secret}', REGION 'tarn', URL_STYLE 'path', USE_SSL false,
            ENDPOINT '{lake.gateway.url.removeprefix("http://")}')""")
        got = database.sql(f"FROM read_parquet('s3://lake/{prefix}/**/*.parquet', hive_partitioning = false)").to_arrow_table()
    cells.assert_same(cells.rows_of(got), cells.rows_of(lake.select(table, version)))
