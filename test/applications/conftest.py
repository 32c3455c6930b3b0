"""One cluster for all applications. They get its address and a key, and otherwise keep their defaults."""

import os

import boto3
import pytest

from tarnkit import Lake, unique


@pytest.fixture(scope="session")
def lake(tmp_path_factory):
    with Lake(tmp_path_factory.mktemp("lake")) as found, pytest.MonkeyPatch.context() as patch:
        found.token("application", role="writer")
        key_id, secret = found.key("application")
        for name in [name for name in os.environ if name.startswith("AWS_")]:
            patch.delenv(name)
        patch.setenv("AWS_CONFIG_FILE", os.devnull)
        patch.setenv("AWS_ACCESS_KEY_ID", key_id)
        patch.setenv("AWS_SECRET_ACCESS_KEY", secret)
        yield found


@pytest.fixture(scope="session")
def s3(lake):
    return boto3.client("s3", endpoint_url=lake.gateway.url)


@pytest.fixture
def bucket(s3) -> str:
    name = unique("bucket").replace("_", "")
    s3.create_bucket(Bucket=name)
    return name
