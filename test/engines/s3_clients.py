"""Programs that copy files from S3."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest

from tarnkit import PATIENCE_SECONDS


class Failed(Exception):
    """A program has failed. The text is its output."""


@dataclass
class Login:
    url: str
    key_id: str
    secret: str
    session_token: str | None = None
    ca: Path | None = None

    def boto3(self):
        import boto3
        from botocore.config import Config

        return boto3.client(
            "s3", endpoint_url=self.url, region_name="tarn", aws_access_key_id=self.key_id, aws_secret_access_key=self.secret,
            aws_session_token=self.session_token, verify=str(self.ca) if self.ca else None, config=Config(retries={"total_max_attempts": 1}))

    def run(self, program: str, *args: object) -> None:
        path = shutil.which(program, path=os.path.dirname(sys.executable) + os.pathsep + os.environ["PATH"])
        if path is None:
            pytest.skip(f"{program} is not installed")

        env = os.environ | {"AWS_ACCESS_KEY_ID": self.key_id, "AWS_SECRET_ACCESS_KEY": self.secret, "AWS_DEFAULT_REGION": "tarn", "LC_ALL": "C.UTF-8"}
        done = subprocess.run([path, *map(str, args)], env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=PATIENCE_SECONDS)
        if done.returncode != 0:
            raise Failed(done.stdout)


class Boto3(Login):
    def download(self, prefix: str, target: Path) -> None:
        client = self.boto3()
        for page in client.get_paginator("list_objects_v2").paginate(Bucket="lake", Prefix=prefix):
            for entry in page.get("Contents", []):
                path = target / entry["Key"].removeprefix(prefix)
                path.parent.mkdir(parents=True, exist_ok=True)
                client.download_file("lake", entry["Key"], str(path))

    def upload(self, source: Path, key: str) -> None:
        self.boto3().upload_file(str(source), "lake", key)


class AWS(Login):
    def copy(self, *args: object) -> None:
        self.run("aws", "--endpoint-url", self.url, *(["--ca-bundle", self.ca] if self.ca else []), "s3", *args)

    def download(self, prefix: str, target: Path) -> None:
        self.copy("sync", f"s3://lake/{prefix}", target)

    def upload(self, source: Path, key: str) -> None:
        self.copy("cp", source, f"s3://lake/{key}")


class Rclone(Login):
    def copy(self, *args: object) -> None:
        remote = ["--config", os.devnull, "--s3-provider", "Other", "--s3-env-auth", "--s3-endpoint", self.url, "--s3-region", "tarn"]
        self.run("rclone", *remote, *(["--ca-cert", self.ca] if self.ca else []), "--retries", "1", "--low-level-retries", "1", *args)

    def download(self, prefix: str, target: Path) -> None:
        self.copy("copy", f":s3:lake/{prefix}", target)

    def upload(self, source: Path, key: str) -> None:
        self.copy("copyto", source, f":s3:lake/{key}")


class S3cmd(Login):
    def copy(self, *args: object) -> None:
        host = self.url.partition("://")[2]
        tls = ["--ssl", "--ca-certs", self.ca] if self.ca else ["--no-ssl"]
        self.run("s3cmd", "--config", os.devnull, "--host", host, "--host-bucket", host, "--region", "tarn", "--max-retries", "0", *tls, *args)

    def download(self, prefix: str, target: Path) -> None:
        self.copy("get", "--recursive", f"s3://lake/{prefix}", f"{target}/")

    def upload(self, source: Path, key: str) -> None:
        self.copy("put", source, f"s3://lake/{key}")
