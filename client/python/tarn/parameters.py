"""Parameters of SQL statements: values are written into the text, in the same way as by the Go client."""

from __future__ import annotations

import datetime as dt
import math
import re
from collections.abc import Mapping, Sequence
from decimal import Decimal
from typing import Any
from uuid import UUID

from .error import error

# Parameters (? and $1), and the tokens that can contain such characters: strings, quoted names, comments and words.
_parts = re.compile(
    r"""[eE]'(?:[^'\\]|''|\\.)*'|'(?:[^']|'')*'|"(?:[^"]|"")*"|--[^\n]*|/\*.*?\*/|\$\$.*?\$\$|[^\W\d][\w$]*|\?|\$[0-9]+""",
    re.S,
)


def bind(statement: str, values: Sequence[Any]) -> str:
    """Returns a statement with values in the place of ?, or of $1, $2 and so on. Each value must be used."""
    if isinstance(values, (str, bytes, Mapping)):
        raise error("INVALID_ARGUMENT", f"the parameters cannot be a {type(values).__name__}", "pass a list of values")
    literals = [literal(value) for value in values]
    used: set[int] = set()
    following = 0

    def replace(match: re.Match[str]) -> str:
        nonlocal following
        part = match.group()
        if part == "?":
            n = following
            following += 1
        elif re.fullmatch(r"\$[0-9]+", part):
            n = int(part[1:]) - 1
        else:
            return part
        if not 0 <= n < len(literals):
            raise error("INVALID_ARGUMENT", f"parameter {part} has no value: {len(literals)} given")
        used.add(n)
        return literals[n]

    bound = _parts.sub(replace, statement)
    for n in range(len(literals)):
        if n not in used:
            raise error("INVALID_ARGUMENT", f"the statement has no parameter for value {n + 1}", f"write ? or ${n + 1} in its place")
    return bound


def literal(value: Any) -> str:
    """Returns a value as SQL that means the same to Tarn's engine and to DuckDB.

    Negative numbers are in brackets, because a second minus before them would begin a comment.
    """
    if hasattr(value, "dtype") and hasattr(value, "item"):  # a number of NumPy
        value = value.item()
    if value is None or type(value).__name__ in ("NaTType", "NAType"):
        return "NULL"
    if isinstance(value, bool):
        return str(value).upper()
    if isinstance(value, float):
        return _bracketed(f"{value!r}" if "e" in repr(value) else f"{value!r}e+00") if math.isfinite(value) else f"CAST('{value}' AS DOUBLE)"
    if isinstance(value, int):
        return _bracketed(str(value))
    if isinstance(value, Decimal) and value.is_finite():
        return _bracketed(f"{value:f}")
    if isinstance(value, (str, UUID)):
        return "'" + str(value).replace("'", "''") + "'"
    if isinstance(value, (bytes, bytearray)):
        return f"from_hex('{value.hex()}')"
    if isinstance(value, dt.datetime):
        return f"TIMESTAMP '{_utc(value)}'"
    if isinstance(value, dt.date):
        return f"DATE '{value.isoformat()}'"
    if isinstance(value, dt.time) and value.tzinfo is None:
        return f"'{value.isoformat()}'"
    if isinstance(value, dt.timedelta):
        return f"INTERVAL '{value.days} days {value.seconds} seconds {value.microseconds} microseconds'"
    if isinstance(value, (tuple, list)) and value:
        return "(" + ", ".join(literal(v) for v in value) + ")"
    raise error("INVALID_ARGUMENT", f"a parameter cannot be {value!r}", "pass a number, text, bytes, a date or time, or a list of them for IN ?")


def _bracketed(number: str) -> str:
    return f"({number})" if number.startswith("-") else number


def _utc(moment: dt.datetime) -> str:
    """Returns a time in UTC, with the nanoseconds that a pandas.Timestamp has."""
    if moment.tzinfo is not None:
        moment = moment.astimezone(dt.timezone.utc).replace(tzinfo=None)
    return moment.isoformat(sep=" ")


def quote(name: str) -> str:
    """Returns the name of a table or column as SQL."""
    return '"' + name.replace('"', '""') + '"'
