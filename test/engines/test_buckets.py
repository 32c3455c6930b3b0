"""Unmodified S3 clients write to buckets."""

from __future__ import annotations

import base64
import datetime
import filecmp
import io
import random
import urllib.request
import zlib
from pathlib import Path

import pytest

from tarnkit import Lake, unique
from s3_clients import AWS, Login, Rclone, S3cmd
from test_refusals import rejected
from test_s3 import new_certificate

MIB = 1 << 20


@pytest.fixture(scope="module")
def key(lake: Lake) -> tuple[str, str]:
    name = unique("uploader")
    lake.token(name, role="writer")
    return lake.key(name)


@pytest.fixture(scope="module")
def s3(lake: Lake, key: tuple[str, str]):
    return Login(lake.gateway.url, *key).boto3()


@pytest.fixture
def bucket(s3) -> str:
    name = unique("bucket").replace("_", "")
    s3.create_bucket(Bucket=name)
    return name


@pytest.fixture
def tree(tmp_path: Path) -> Path:
    """Files with awkward names, and one that needs a multipart upload."""
    root = tmp_path / "tree"
    for name, size in {"empty": 0, "a b+c%20&.txt": 10, "dir/å=1/<x>?.bin": 200_000, "dir/large": 17 * MIB + 1}.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_bytes(random.Random(size).randbytes(size))
    return root


def assert_same_files(want: Path, got: Path) -> None:
    def files(root: Path) -> list[Path]:
        return sorted(path.relative_to(root) for path in root.rglob("*") if path.is_file())

    assert files(got) == files(want)
    assert all(filecmp.cmp(want / name, got / name, shallow=False) for name in files(want))


@pytest.mark.short
def test_boto3(s3, bucket: str, lake: Lake) -> None:
    large = random.Random(1).randbytes(9 * MIB)
    s3.upload_fileobj(io.BytesIO(large), bucket, "large")
    s3.copy({"Bucket": bucket, "Key": "large"}, bucket, "copy of+large")
    assert s3.get_object(Bucket=bucket, Key="copy of+large")["Body"].read() == large

    name = {"Bucket": bucket, "Key": "cats/1.txt"}
    s3.put_object(**name, Body=b"meow", Metadata={"camera": "x"}, Tagging="kind=cat", IfNoneMatch="*")
    with rejected("PreconditionFailed"):
        s3.put_object(**name, Body=b"woof", IfNoneMatch="*")
    got = s3.get_object(**name)
    assert (got["Body"].read(), got["Metadata"]) == (b"meow", {"camera": "x"})

    url = s3.generate_presigned_url("put_object", {"Bucket": bucket, "Key": "presigned"})
    urllib.request.urlopen(urllib.request.Request(url, b"123", method="PUT")).close()
    s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": "large"}, {"Key": "missing"}]})

    listed = [{"key": entry["Key"], "size": entry["Size"]} for entry in s3.list_objects_v2(Bucket=bucket)["Contents"]]
    assert listed == [{"key": "cats/1.txt", "size": 4}, {"key": "copy of+large", "size": len(large)}, {"key": "presigned", "size": 3}]
    assert lake.query(f"SELECT key, size FROM {bucket}.objects ORDER BY key").to_pylist() == listed


def test_trailers_through_a_separate_gateway(lake: Lake, key: tuple[str, str], bucket: str, tmp_path: Path) -> None:
    """Over HTTPS, boto3 sends aws-chunked with a checksum in the trailer."""
    ca = new_certificate(tmp_path)
    gateway = lake.start_gateway("--tls-cert", tmp_path / "cert.pem", "--tls-key", tmp_path / "key.pem", role="write-gateway")
    s3 = Login(gateway.url, *key, ca=ca).boto3()
    content = random.Random(2).randbytes(9 * MIB)
    s3.put_object(Bucket=bucket, Key="whole", Body=content, ContentEncoding="gzip")
    s3.upload_fileobj(io.BytesIO(content), bucket, "parts", ExtraArgs={"ChecksumAlgorithm": "CRC32", "ChecksumType": "FULL_OBJECT"})

    for name in ("whole", "parts"):
        got = s3.get_object(Bucket=bucket, Key=name)
        assert got["Body"].read() == content
        assert base64.b64decode(got["ChecksumCRC32"]) == zlib.crc32(content).to_bytes(4, "big")
    assert s3.head_object(Bucket=bucket, Key="whole")["ContentEncoding"] == "gzip"
    attributes = s3.get_object_attributes(Bucket=bucket, Key="parts", ObjectAttributes=["ObjectParts"], PartNumberMarker=1)["ObjectParts"]
    assert (attributes["TotalPartsCount"], [part["Size"] for part in attributes["Parts"]]) == (2, [MIB])
    gateway.process.stop()


def test_lifecycle(s3, bucket: str) -> None:
    rules = [
        {"ID": "logs", "Status": "Enabled", "Filter": {"And": {"Prefix": "logs/", "Tags": [{"Key": "k", "Value": "v"}]}}, "Expiration": {"Days": 30}},
        {"ID": "end", "Status": "Disabled", "Filter": {"Prefix": "a"}, "Expiration": {"Date": datetime.datetime(2100, 1, 1, tzinfo=datetime.UTC)}},
        {"ID": "tiers", "Status": "Enabled", "Filter": {}, "Transitions": [{"Days": 30, "StorageClass": "STANDARD_IA"}]},
    ]
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": rules})
    assert s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"] == rules
    with rejected("InvalidArgument.*whole buckets"):
        s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rules[2] | {"Filter": {"Prefix": "a"}}]})

    s3.delete_bucket_lifecycle(Bucket=bucket)
    with rejected("NoSuchLifecycleConfiguration"):
        s3.get_bucket_lifecycle_configuration(Bucket=bucket)
    s3.put_object(Bucket=bucket, Key="hot")
    with rejected("InvalidObjectState"):
        s3.restore_object(Bucket=bucket, Key="hot", RestoreRequest={"Days": 1, "GlacierJobParameters": {"Tier": "Bulk"}})


def test_aws(lake: Lake, key: tuple[str, str], tree: Path, tmp_path: Path) -> None:
    aws = AWS(lake.gateway.url, *key)
    aws.copy("mb", "s3://of-aws")
    aws.copy("sync", tree, "s3://of-aws/first")
    aws.copy("mv", "--recursive", "s3://of-aws/first", "s3://of-aws/second")
    aws.copy("sync", "s3://of-aws/second", tmp_path / "back")
    assert_same_files(tree, tmp_path / "back")
    aws.copy("rb", "--force", "s3://of-aws")


def test_rclone(lake: Lake, key: tuple[str, str], tree: Path) -> None:
    rclone = Rclone(lake.gateway.url, *key)
    sync = ["sync", "--s3-upload-cutoff", "10M", tree, ":s3:of-rclone/tree"]
    rclone.copy(*sync)

    (tree / "empty").unlink()
    (tree / "a b+c%20&.txt").write_text("changed")
    (tree / "dir/large").touch()  # rclone copies the object to itself
    with rejected("differences found"):
        rclone.copy("check", tree, ":s3:of-rclone/tree")
    rclone.copy(*sync)
    rclone.copy("check", tree, ":s3:of-rclone/tree")
    rclone.copy("check", "--download", tree, ":s3:of-rclone/tree")
    rclone.copy("purge", ":s3:of-rclone")


def test_s3cmd(lake: Lake, key: tuple[str, str], bucket: str, tree: Path, tmp_path: Path) -> None:
    s3cmd = S3cmd(lake.gateway.url, *key)
    s3cmd.copy("sync", f"{tree}/", f"s3://{bucket}/")
    s3cmd.copy("sync", f"s3://{bucket}/", f"{tmp_path}/back/")
    assert_same_files(tree, tmp_path / "back")


def test_restic(lake: Lake, key: tuple[str, str], tree: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Over HTTP, restic signs each chunk."""
    monkeypatch.setenv("RESTIC_PASSWORD", "secret")
    for command in (["init"], ["backup", tree], ["check", "--read-data"], ["restore", "latest", "--target", tmp_path / "back"]):
        Login(lake.gateway.url, *key).run("restic", "--no-cache", "--repo", f"s3:{lake.gateway.url}/of-restic", *command)
    assert_same_files(tree, tmp_path / "back" / tree.relative_to("/"))


@pytest.mark.only("spark")
def test_s3a(started_engine, lake: Lake, key: tuple[str, str], s3, bucket: str) -> None:
    spark = started_engine.session
    settings = {"endpoint": lake.gateway.url, "endpoint.region": "tarn", "path.style.access": "true", "access.key": key[0], "secret.key": key[1]}
    for name, value in (settings | {"multipart.size": "5M"}).items():
        spark.sparkContext._jsc.hadoopConfiguration().set(f"fs.s3a.{name}", value)

    path = f"s3a://{bucket}/numbers"
    spark.range(10).write.parquet(path)
    rows = spark.range(200_000, numPartitions=1).selectExpr("id", "unhex(sha2(string(id), 512)) AS noise", "id % 2 AS odd")
    rows.write.mode("overwrite").partitionBy("odd").parquet(path)
    assert tuple(spark.read.parquet(path).selectExpr("count(*)", "sum(id)", "sum(length(noise))").first()) == (200_000, sum(range(200_000)), 64 * 200_000)

    files = [entry for entry in s3.list_objects_v2(Bucket=bucket)["Contents"] if entry["Key"].endswith(".parquet")]
    assert len(files) == 2 and all(entry["Size"] > 5 * MIB for entry in files)
