"""The attempts of a write, whose outcome a node can decide by its id."""

from __future__ import annotations

import os
import time
import uuid
from typing import Any

from .error import Error


def new_id() -> str:
    """Returns a version 7 UUID, which sorts by time."""
    raw = bytearray(int(time.time() * 1000).to_bytes(6, "big") + os.urandom(10))
    raw[6] = raw[6] & 0x0F | 0x70
    raw[8] = raw[8] & 0x3F | 0x80
    return str(uuid.UUID(bytes=bytes(raw)))


class Write:
    """If one attempt of a write is in doubt, no later error shows that the write has failed."""

    def __init__(self, producer: str = "", number: int = 1) -> None:
        self.id = producer or new_id()
        self.number = number
        self.began = time.monotonic()
        self.in_doubt = False

    def note(self, failure: Error) -> Error:
        """Records and returns the failure of an attempt."""
        self.in_doubt = self.in_doubt or not failure.is_rejection
        return failure

    def sent(self, again: bool = True) -> dict[str, Any]:
        """Returns the identity of the write for a node."""
        waited = int(1e9 * (time.monotonic() - self.began)) if again else 0
        return {"producer": self.id, "seq": self.number, "waited_ns": waited}
