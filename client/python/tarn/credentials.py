"""Certificates and tokens, from arguments or from the environment, as for the command line."""

from __future__ import annotations

import os
import re
import socket
from collections.abc import Mapping
from dataclasses import dataclass, field
from ipaddress import ip_address
from pathlib import Path
from typing import Any

from .error import error
from .login import Login

# The name in the certificate of every node, whatever its address. The cluster's CA signs no other names.
NODE_NAME = "node.tarn.internal"

_certificates = re.compile(rb"-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----", re.S)
_key = re.compile(rb"-----BEGIN PRIVATE KEY-----.*?-----END PRIVATE KEY-----", re.S)


@dataclass(frozen=True)
class Credentials:
    """Files and a token with which a client connects. All are "" for a node without TLS."""

    cert: str = ""
    token: str = field(default="", repr=False)  # tracebacks may show the object
    ca: str = ""
    login: Login | None = None  # instead of cert and token

    @classmethod
    def find(cls, cert: str, token: str, ca: str, addresses: str, program: str, env: Mapping[str, str] = os.environ) -> Credentials:
        """Returns credentials from the arguments, or else from TARN_CERT, TARN_TOKEN and TARN_CA, or else the saved login."""
        only_ca = ca and not cert and not token
        if not cert and not token:
            cert = env.get("TARN_CERT", "")
            token = env.get("TARN_TOKEN", "")
        ca = ca or env.get("TARN_CA", "")
        found = cls(cert, token, ca, None if cert or token else Login.find(addresses, ca, program, env))
        if only_ca and not found.login:
            raise error("INVALID_ARGUMENT", "ca identifies the cluster, not the user", "also pass token, or pass cert, or run tarn login")
        if cert and token:
            raise error("INVALID_ARGUMENT", "both a certificate and a token are given; a call uses only one", "pass cert, or token and ca")
        if token and not found.ca:
            raise error(
                "INVALID_ARGUMENT",
                "a token needs ca: without it, the token could be sent to a node of another cluster",
                'ca="FILE", or TARN_CA: the output of "tarn cluster ca"',
            )
        return found

    @property
    def secure(self) -> bool:
        """Whether the connection has TLS."""
        return bool(self.cert or self.token or self.login)

    def environment(self) -> dict[str, str]:
        """Returns the variables with which the tarn program uses the same credentials."""
        return {"TARN_CERT": self.cert, "TARN_TOKEN": self.token, "TARN_CA": self.ca if self.secure else ""}

    def headers(self) -> list[tuple[bytes, bytes]]:
        """Returns the headers that are the same for each call."""
        if not self.token:
            return []
        text = _read("token", self.token[1:]).decode().strip() if self.token.startswith("@") else self.token
        if not re.fullmatch(r"[!-~]{1,4096}", text):
            raise error("INVALID_ARGUMENT", "this is not an access token: it is empty, too long, or more than one word", "tarn token create NAME")
        return [(b"authorization", b"Bearer " + text.encode())]

    def login_headers(self) -> list[tuple[bytes, bytes]]:
        """Returns the headers of the saved login, whose token may change."""
        return [(b"authorization", b"Bearer " + self.login.token().encode())] if self.login else []

    def options(self) -> dict[str, Any]:
        """Returns the options of a FlightClient."""
        if not self.secure:
            return {}
        if not self.cert:
            return {"tls_root_certs": self.login.ca if self.login and not self.ca else _read("ca", self.ca), "override_hostname": NODE_NAME}

        pem = _read("cert", self.cert)
        key = _key.search(pem)
        chain = _certificates.findall(pem)
        if not key or not chain:
            raise error("INVALID_ARGUMENT", f"cert: {self.cert} does not have both a private key and a certificate, in PEM")
        roots = chain[1:] + (_certificates.findall(_read("ca", self.ca)) if self.ca else [])
        if not roots:
            raise error("INVALID_ARGUMENT", f"cert: {self.cert} lacks the cluster's CA certificate", 'append it to the file, or pass ca="FILE"')
        return {
            "tls_root_certs": b"\n".join(roots),
            "cert_chain": b"\n".join(chain),
            "private_key": key.group(),
            "override_hostname": NODE_NAME,
        }


def _read(what: str, path: str) -> bytes:
    try:
        return Path(path).read_bytes()
    except OSError as cause:
        raise error("INVALID_ARGUMENT", f"{what}: {cause}") from cause


def check_loopback(address: str) -> None:
    """Rejects an address on another machine, because connections without TLS must stay on this machine.

    Unknown names are accepted: connecting to them fails with a better error.
    """
    host = address.rpartition(":")[0].strip("[]")
    try:
        found = socket.getaddrinfo(host or None, None)
    except OSError:
        return
    for *_, where in found:
        ip = ip_address(str(where[0]).partition("%")[0])
        if not ip.is_loopback and not ip.is_unspecified:
            raise error("INVALID_ARGUMENT", f"{address} is a remote address, and without TLS only loopback addresses are allowed", "pass cert, or token and ca")
