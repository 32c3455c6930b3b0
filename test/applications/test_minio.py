"""MinIO's clients, and a move between MinIO and Tarn."""

import json
import os
import random
import socket
import subprocess

import boto3
import pytest
from minio import Minio

from tarnkit import PATIENCE_SECONDS, Process

MINIO_KEY = "minioadmin"


@pytest.fixture(scope="module")
def minio(tmp_path_factory, lake):
    directory = tmp_path_factory.mktemp("minio")
    with socket.create_server(("127.0.0.1", 0)) as free:  # MinIO does not take port 0
        address = f"127.0.0.1:{free.getsockname()[1]}"
    command = [os.environ["TARN_MINIO"], "server", "--address", address, directory / "data"]
    env = os.environ | {"HOME": str(directory), "MINIO_BROWSER": "off", "MINIO_UPDATE": "off"}
    with Process(command, directory / "log", env) as server:
        server.expect("API: ")
        yield boto3.client(
            "s3", endpoint_url=f"http://{address}", aws_access_key_id=MINIO_KEY, aws_secret_access_key=MINIO_KEY)


@pytest.fixture
def mc(lake, minio, tmp_path):
    def run(*args) -> list[dict]:
        command = [os.environ["TARN_MC"], "--config-dir", tmp_path / "mc", "--json", *args]
        done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_SECONDS)
        output = done.stdout + done.stderr
        assert done.returncode == 0 and '"error"' not in output, output  # a failed mirror exits with 0
        return [json.loads(line) for line in done.stdout.splitlines()]

    run("alias", "set", "--", "tarn", lake.gateway.url, *lake.key("application"))
    run("alias", "set", "old", minio.meta.endpoint_url, MINIO_KEY, MINIO_KEY)
    return run


def contents(client, bucket: str) -> dict:
    found = {}
    for entry in client.list_objects_v2(Bucket=bucket)["Contents"]:
        got = client.get_object(Bucket=bucket, Key=entry["Key"])
        tags = client.get_object_tagging(Bucket=bucket, Key=entry["Key"])["TagSet"]
        metadata = {name.lower(): value for name, value in got["Metadata"].items()}
        found[entry["Key"]] = (hash(got["Body"].read()), got["ContentType"], got.get("CacheControl"), metadata, tags)
    return found


@pytest.mark.parametrize("source, target", [("old", "tarn"), ("tarn", "old")])
def test_mirror_preserves(source, target, mc, minio, s3, bucket):
    clients = {"old": minio, "tarn": s3}
    minio.create_bucket(Bucket=bucket)
    for key, size in {"empty": 0, "a b+c;&.txt": 10, "dir/å=1/x": 200_000, "large": 20 << 20}.items():
        clients[source].put_object(
            Bucket=bucket, Key=key, Body=random.Random(size).randbytes(size), ContentType="image/png",
            CacheControl="max-age=60", Metadata={"owner": "ana"}, Tagging="kind=cat")

    mirror = ["mirror", "--preserve", f"{source}/{bucket}", f"{target}/{bucket}"]
    mc(*mirror)
    assert contents(clients[target], bucket) == contents(clients[source], bucket)

    clients[source].put_object(Bucket=bucket, Key="later", Body=b"x")
    assert [line["source"] for line in mc(*mirror) if "source" in line] == [f"{source}/{bucket}/later"]


def test_mirror_preserves_files(mc, bucket, tmp_path):
    original = tmp_path / "original" / "a"
    original.parent.mkdir()
    original.touch(mode=0o700)
    os.utime(original, (1e9, 1e9))
    for _ in range(2):
        mc("mirror", "--preserve", original.parent, f"tarn/{bucket}")
        mc("mirror", "--preserve", f"tarn/{bucket}", tmp_path / "copy")
    copy = (tmp_path / "copy" / "a").stat()
    assert (copy.st_mode, copy.st_mtime) == (original.stat().st_mode, 1e9)


def test_lifecycle_rules(mc, s3, bucket):
    mc("ilm", "rule", "add", "--expire-days", "7", "--prefix", "tmp/", f"tarn/{bucket}")
    mc("ilm", "rule", "add", "--noncurrent-expire-days", "30", "--expire-delete-marker", f"tarn/{bucket}")
    first, second = s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"]
    assert (first["Filter"], first["Expiration"]) == ({"Prefix": "tmp/"}, {"Days": 7})
    assert second["NoncurrentVersionExpiration"] == {"NoncurrentDays": 30}

    legacy = {"ID": "legacy", "Prefix": "logs/", "Status": "Enabled", "Expiration": {"Days": 1}}
    s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [legacy]})
    mc("ilm", "rule", "add", "--expire-days", "7", f"tarn/{bucket}")
    assert s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"][0] == legacy


def test_bucket_settings(mc, bucket):
    mc("stat", f"tarn/{bucket}")
    mc("anonymous", "set", "none", f"tarn/{bucket}")
    assert mc("anonymous", "get", f"tarn/{bucket}")[0]["permission"] == "private"


def test_listing_with_metadata(lake, s3, bucket):
    s3.put_object(Bucket=bucket, Key="a", Body=b"x", Metadata={"owner": "ana", "not+xml": "1"})
    client = Minio(lake.gateway.url.removeprefix("http://"), *lake.key("application"), secure=False)
    [entry] = client.list_objects(bucket, include_user_meta=True)
    assert entry.metadata == {"X-Amz-Meta-Owner": "ana"}
