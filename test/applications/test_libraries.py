"""boto3, django-storages, s3fs and s3cmd."""

import os
import subprocess
import sys
from pathlib import Path

import boto3
import pytest
import requests
import s3fs
from botocore.exceptions import ClientError
from django.conf import settings
from django.core.files.base import ContentFile
from django.core.files.storage import default_storage

ODD_KEY = "dir/å b+c;=&~(%41).txt"


def test_django_storages(lake, bucket):
    settings.configure(
        STORAGES={"default": {"BACKEND": "storages.backends.s3.S3Storage"}},
        AWS_S3_ENDPOINT_URL=lake.gateway.url, AWS_STORAGE_BUCKET_NAME=bucket)
    name = default_storage.save(ODD_KEY, ContentFile(b"meow"))
    assert default_storage.open(name).read() == b"meow"
    assert default_storage.size(name) == 4
    assert default_storage.listdir("") == (["dir"], [])

    url = default_storage.url(name)
    assert "AWSAccessKeyId" in url
    assert requests.get(url).content == b"meow"
    unsigned = url.partition("?")[0]
    assert requests.get(unsigned).status_code == 403
    lake.tarn("bucket", "publish", f"{bucket}/dir/")
    assert requests.get(unsigned).content == b"meow"

    default_storage.delete(name)
    assert not default_storage.exists(name)


@pytest.mark.parametrize("region", [None, "us-east-1", "eu-west-1", "tarn"])
def test_links_of_boto3(region, lake, bucket):
    client = boto3.client("s3", endpoint_url=lake.gateway.url, region_name=region)

    def link(operation: str, **parameters) -> str:
        return client.generate_presigned_url(operation, {"Bucket": bucket, "Key": ODD_KEY} | parameters)

    upload = link("put_object", ContentType="text/plain", Metadata={"owner": "ana"})
    headers = {"Content-Type": "text/plain", "x-amz-meta-owner": "ana"}
    requests.put(upload, b"meow", headers=headers).raise_for_status()
    assert requests.head(link("head_object")).headers["x-amz-meta-owner"] == "ana"

    disposition = 'attachment; filename="Tom & Jerry.txt"'
    got = requests.get(link("get_object", ResponseContentDisposition=disposition).replace("%3B", ";"))
    assert (got.content, got.headers["Content-Disposition"]) == (b"meow", disposition)
    for operation in ["list_objects", "list_objects_v2", "list_object_versions"]:
        assert "<Size>4<" in requests.get(client.generate_presigned_url(operation, {"Bucket": bucket})).text, operation

    requests.post(link("create_multipart_upload")).raise_for_status()
    upload_id = client.list_multipart_uploads(Bucket=bucket)["Uploads"][0]["UploadId"]
    requests.put(link("upload_part", UploadId=upload_id, PartNumber=1), b"part").raise_for_status()
    assert requests.delete(link("delete_object")).status_code == 204


def test_links_of_s3fs_and_s3cmd(lake, s3, bucket):
    s3.put_object(Bucket=bucket, Key=ODD_KEY, Body=b"meow")
    path = f"s3://{bucket}/{ODD_KEY}"
    assert requests.get(s3fs.S3FileSystem(endpoint_url=lake.gateway.url).url(path)).content == b"meow"

    host = lake.gateway.url.removeprefix("http://")
    s3cmd = [Path(sys.executable).with_name("s3cmd"), "--config", os.devnull, "--host", host, "--host-bucket", host]
    url = subprocess.check_output([*s3cmd, "signurl", path, "+600"], text=True).strip()
    assert requests.get(url).content == b"meow"


def test_lifecycle_rules(s3, bucket):
    def put(**changes) -> None:
        rule = {"Prefix": "tmp/", "Status": "Enabled", "Expiration": {"Days": 1}} | changes
        s3.put_bucket_lifecycle_configuration(Bucket=bucket, LifecycleConfiguration={"Rules": [rule]})

    put()
    for changes in [{"Expiration": {"Date": "20350101"}}, {"ID": 256 * "a"}]:
        with pytest.raises(ClientError, match="InvalidArgument"):
            put(**changes)
    [rule] = s3.get_bucket_lifecycle_configuration(Bucket=bucket)["Rules"]
    assert rule.pop("ID")
    assert rule == {"Prefix": "tmp/", "Status": "Enabled", "Expiration": {"Days": 1}}


def test_settings_can_be_written_back(s3, bucket):
    s3.put_object(Bucket=bucket, Key="a")
    for setting, argument, more in [
        ("bucket_acl", "AccessControlPolicy", {}),
        ("object_acl", "AccessControlPolicy", {"Key": "a"}),
        ("bucket_logging", "BucketLoggingStatus", {}),
        ("bucket_notification_configuration", "NotificationConfiguration", {}),
        ("bucket_request_payment", "RequestPaymentConfiguration", {}),
        ("bucket_ownership_controls", "OwnershipControls", {}),
    ]:
        value = getattr(s3, f"get_{setting}")(Bucket=bucket, **more)
        assert value.pop("ResponseMetadata")["RequestId"]
        getattr(s3, f"put_{setting}")(Bucket=bucket, **more, **{argument: value.get(argument, value)})


def test_no_subresource_is_ignored(lake, s3, bucket):
    """Otherwise the DELETE of a setting would delete its bucket or object."""
    model = s3.meta.service_model
    queries = {model.operation_model(name).http["requestUri"].partition("?")[2] for name in model.operation_names}
    subresources = {query for query in queries if query and not query.startswith("x-id")}
    assert "acl" in subresources

    s3.put_object(Bucket=bucket, Key="a", Body=b"meow")
    lake.tarn("bucket", "publish", bucket)
    url = f"{lake.gateway.url}/{bucket}/a?"
    assert [query for query in ["unknown", *subresources] if requests.get(url + query).ok] == ["unknown"]
