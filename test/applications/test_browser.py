"""A page of another origin uploads from Chromium."""

import json
import subprocess
import threading
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import boto3
import pytest
from botocore.config import Config

from tarnkit import PATIENCE_SECONDS


@pytest.fixture
def origin(tmp_path):
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(SimpleHTTPRequestHandler, directory=tmp_path)) as server:
        threading.Thread(target=server.serve_forever).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def fetch(origin: str, *requests: dict) -> list[dict | None]:
    """Returns None for each request that the browser has blocked."""
    command = ["node", Path(__file__).with_name("fetch.js"), origin, json.dumps(requests)]
    return json.loads(subprocess.check_output(command, timeout=PATIENCE_SECONDS))


@pytest.mark.parametrize("style", [None, "virtual"])
@pytest.mark.parametrize("version", [None, "s3v4"])
def test_upload(version, style, origin, lake, s3, bucket):
    config = Config(signature_version=version, s3=style and {"addressing_style": style})
    signer = boto3.client("s3", endpoint_url=lake.gateway.url.replace("127.0.0.1", "localhost"), config=config)
    url = signer.generate_presigned_url("put_object", {"Bucket": bucket, "Key": "v1/a", "ContentType": "image/png"})
    assert (f"//{bucket}.localhost" in url) == (style == "virtual")
    put = {"url": url, "method": "PUT", "headers": {"Content-Type": "image/png"}, "body": "meow"}
    form = signer.generate_presigned_post(bucket, "inbox/${filename}", Conditions=[["content-length-range", 1, 4]])
    post = form | {"method": "POST", "body": "purr"}
    get = {"url": signer.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "inbox/cat.txt"})}

    assert fetch(origin, put) == [None]
    s3.put_bucket_cors(Bucket=bucket, CORSConfiguration={"CORSRules": [{
        "AllowedOrigins": [origin], "AllowedMethods": ["GET", "PUT", "POST"], "AllowedHeaders": ["*"],
        "ExposeHeaders": ["ETag"]}]})
    assert fetch(origin.replace("127.0.0.1", "localhost"), put) == [None]
    assert s3.list_objects_v2(Bucket=bucket)["KeyCount"] == 0

    uploaded, posted, too_large, read = fetch(origin, put, post, post | {"body": "purrr"}, get)
    stored = s3.get_object(Bucket=bucket, Key="v1/a")
    assert (uploaded["status"], uploaded["etag"], stored["Body"].read()) == (200, stored["ETag"], b"meow")
    assert posted["status"] == 204
    assert "EntityTooLarge" in too_large["text"]
    assert read["text"] == "purr"
