"""The saved login of "tarn login". The tarn program renews it, so that all processes of a user share one refresh token."""

from __future__ import annotations

import json
import os
import threading
import time
import weakref
from collections.abc import Mapping
from pathlib import Path
from typing import Any
from urllib.parse import quote_plus

from .error import Error, error
from .program import find_program, run_program

# Seconds between two checks of the file.
_POLL_SECONDS = 1.0


class Login:
    """A saved login, which a thread renews until close. It is safe for concurrent use."""

    def __init__(self, file: Path, addresses: str, ca: str, program: str) -> None:
        self._file = file
        self._environment = {"TARN_ADDR": addresses, "TARN_CA": ca}
        self._program = program
        self._saved = self._read()
        self._closed = threading.Event()
        threading.Thread(target=_keep, args=(weakref.ref(self), self._closed), name="tarn-login", daemon=True).start()

    def __reduce__(self) -> tuple[Any, ...]:
        return Login, (self._file, self._environment["TARN_ADDR"], self._environment["TARN_CA"], self._program)

    @classmethod
    def find(cls, addresses: str, ca: str, program: str, env: Mapping[str, str] = os.environ) -> Login | None:
        """Returns the login of the first address that has one."""
        home = env.get("HOME") and Path(env["HOME"], ".local", "state")
        state = env.get("XDG_STATE_HOME") or env.get("LOCALAPPDATA") or home
        if not state:
            return None
        for address in addresses.split(","):
            file = Path(state, "tarn", "logins", quote_plus(address.strip()) + ".json")
            if os.path.lexists(file):
                return cls(file, addresses, ca, program)
        return None

    @property
    def ca(self) -> bytes:
        """The cluster's CA certificates, in PEM."""
        return str(self._saved["ca"]).encode()

    def token(self) -> str:
        """Returns the token. It waits for a renewal only if the token has expired."""
        if time.time() >= self._saved["expires"]:
            self._renew()
        return str(self._saved["token"])

    def close(self) -> None:
        """Ends the renewal."""
        self._closed.set()

    def _read(self) -> dict[str, Any]:
        try:
            with self._file.open("rb") as file:
                if os.name == "posix" and os.fstat(file.fileno()).st_uid != os.geteuid():
                    raise PermissionError(f"{self._file} belongs to another user")
                saved = json.load(file)
            return {key: saved[key] for key in ("user", "token", "ca", "expires", "renew_at")}
        except (OSError, ValueError, KeyError) as cause:
            raise error("UNAUTHENTICATED", f"reading the saved login: {cause}", "tarn login") from None

    def _reload(self) -> None:
        saved = self._read()
        if saved["user"] != self._saved["user"]:
            raise error("UNAUTHENTICATED", f"the saved login is now that of {saved['user']}", "connect again")
        self._saved = saved

    def _renew(self) -> None:
        program = find_program(self._program)
        if program is None:
            raise error("INVALID_ARGUMENT", 'cannot find the program "tarn", which renews a login', 'tarn.connect(…, program="/path/to/tarn")')
        run_program(program, ["login", "token"], self._environment)
        self._reload()

    def _poll(self) -> None:
        """Renews the login if that is due."""
        try:
            self._reload()
            if time.time() >= self._saved["renew_at"]:
                self._renew()
        except Error:
            pass  # token raises the error after the expiry


def _keep(reference: weakref.ref[Login], closed: threading.Event) -> None:
    while not closed.wait(_POLL_SECONDS) and (login := reference()):
        login._poll()
        del login  # so that it can be collected
