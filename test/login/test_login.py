"""Logins at a real Keycloak; see make integration SUITE=login."""

import os
from pathlib import Path

from tarnkit import Lake
from tarnkit.script import run_script

HOST = "127.0.44.1"  # realm.json has the console's address
PORTS = {"listen": 17460, "gossip": 17462, "http": 17461, "postgres": 17432, "s3": 17463}


def test_login(tmp_path: Path) -> None:
    flags = [f"--{name}={HOST}:{port}" for name, port in PORTS.items()]
    with Lake(tmp_path, merge=True, sqld=os.environ["TARN_SQLD_BIN"], node_flags=lambda name: flags) as lake:
        run_script(lake, "node", Path(__file__).with_name("login.js"))
