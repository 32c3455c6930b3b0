"""Runs the tarn program to load files, so that types are inferred by the same code as on the command line."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import warnings
from collections.abc import Mapping, Sequence

from .error import Error, error

# The exit status of the program for each code.
_codes = {
    2: "INVALID_ARGUMENT", 3: "UNSUPPORTED", 4: "TABLE_NOT_FOUND", 5: "TABLE_EXISTS", 6: "SCHEMA_MISMATCH", 7: "BAD_INPUT", 8: "CONFLICT",
    9: "LIMIT_EXCEEDED", 10: "DISK_FULL", 11: "CORRUPT", 12: "UNAVAILABLE", 13: "UNAUTHENTICATED", 14: "DEADLINE_EXCEEDED", 15: "PERMISSION_DENIED",
    16: "HELD", 17: "ARCHIVED", 18: "OUTCOME_UNKNOWN", 19: "READ_ONLY", 20: "QUOTA_EXCEEDED",
}  # fmt: skip


def find_program(given: str) -> str | None:
    """Returns the path of the program: as given, in TARN_BIN, or in PATH. Only the last may be missing."""
    wanted = given or os.environ.get("TARN_BIN", "")
    found = shutil.which(wanted or "tarn")
    if found is None and wanted:
        raise error("INVALID_ARGUMENT", f'cannot find the program "{wanted}"', 'correct program= or TARN_BIN: "make build" builds bin/tarn')
    return found


def with_arguments(failure: Error) -> Error:
    """Returns the error of a load, with a hint that fits Python."""
    if "--" not in failure.hint:
        return failure
    return error(failure.code, failure.message, failure.hint + '\n  in Python, the flag --sort-by id is the argument sort_by="id"')


def run_program(program: str, arguments: Sequence[str], environment: Mapping[str, str], stdin: bytes = b"") -> str:
    """Runs the program and returns its output. Its warnings become Python warnings."""
    done = subprocess.run([program, *arguments], env={**os.environ, **environment, "NO_COLOR": "1"}, input=stdin, capture_output=True)
    messages = done.stderr.decode(errors="replace").strip()
    if done.returncode != 0:
        message, _, hint = messages.removeprefix("tarn: ").partition("\n  try: ")
        raise error(_codes.get(done.returncode, "INTERNAL"), message or f"{program} exited with status {done.returncode}", hint)
    if messages:
        warnings.warn(messages, stacklevel=4)
    return done.stdout.decode()


def notices(output: str) -> list[str]:
    """Returns the warnings and schema changes in the output of "tarn ingest", such as "visits: new column country VARCHAR"."""
    found = re.findall(r"^warning: (.+)$|^(.+?: (?:new column .+|column .+ now)), for .+$", output, re.MULTILINE)
    return [warning or change for warning, change in found]


def _quoted(item: object) -> str:
    """Returns a name or a value as an item of a flag's list."""
    return '"' + str(item).replace('"', '""') + '"'


def flags(texts: Mapping[str, str]) -> list[str]:
    """Returns the result of option_texts as flags."""
    return [f"--{name.replace('_', '-')}={value}" for name, text in texts.items() for value in (text.split("\n") if name == "null" else [text])]


def option_texts(options: Mapping[str, object]) -> dict[str, str]:
    """Returns options as the values of flags: sort_by=["at", "id"] is "at,id", and types={"zip": "VARCHAR"} is "zip=VARCHAR"."""
    found = {}
    for name, value in options.items():
        if value is None:
            continue
        if name == "null" and isinstance(value, (list, tuple)):
            if value:
                found[name] = "\n".join(map(str, value))
            continue
        if name in ("rename", "constant") and isinstance(value, Mapping):
            if None in value.values():
                raise error("INVALID_ARGUMENT", f"a value of {name} is None", "for nulls, use allow_missing_columns=True")
            value = ",".join(f"{_quoted(k)}={_quoted(v)}" for k, v in value.items())
        elif name in ("columns", "exclude_columns") and isinstance(value, (list, tuple)):
            value = ",".join(map(_quoted, value))
        elif isinstance(value, Mapping):
            value = ",".join(f"{k}={v}" for k, v in value.items())
        elif isinstance(value, (list, tuple)):
            value = ",".join(map(str, value))
        elif isinstance(value, bool):
            value = str(value).lower()
        found[name] = str(value)
    return found
