"""Parameters of SQL statements. They travel as typed Arrow values, and never become part of the SQL text."""

from __future__ import annotations

import base64
from collections.abc import Mapping, Sequence
from typing import Any

import pyarrow as pa

from .error import error
from .values import ConversionFailure, array_of, plain, with_interval


def encode(rows: Sequence[Sequence[Any]]) -> str:
    """Returns the parameter values of one or more executions as an Arrow stream in base64. The node reads it row by row."""
    for row in rows:
        if len(row) != len(rows[0]):
            raise error("INVALID_ARGUMENT", f"the parameter lists have different lengths: {len(rows[0])} and {len(row)}")

    columns = list(zip(*rows))
    if not all(map(_is_uniform, columns)):  # each value keeps its own type
        columns = [(value,) for row in rows for value in row]
    batch = pa.record_batch([_parameter(column) for column in columns], names=[""] * len(columns))

    stream = pa.BufferOutputStream()
    with pa.ipc.new_stream(stream, batch.schema) as writer:
        writer.write_batch(batch)
    return base64.b64encode(stream.getvalue()).decode()


def typed(value: Any) -> pa.Scalar:
    """Returns a value with the type that it has as the parameter of a single statement."""
    return _parameter([value])[0]


def _is_uniform(values: Sequence[Any]) -> bool:
    """Reports whether one array holds the values as exactly as separate arrays would."""
    kinds = {(type(value), getattr(value, "tzinfo", None) is None) for value in values if value is not None}
    return len(kinds) <= 1 and not any(issubclass(kind, (Mapping, list, tuple, pa.Scalar)) for kind, _ in kinds)


def _parameter(values: Sequence[Any]) -> pa.Array:
    """Returns values with the SQL type that DuckDB's Python package gives them."""
    if isinstance(values[0], pa.Scalar):
        return pa.repeat(values[0], 1)
    values = [with_interval(plain(value)) for value in values]
    try:
        array = array_of(values)
    except ConversionFailure as cause:
        raise error("INVALID_ARGUMENT", f"a parameter has no SQL type: {cause}", "pass a number, text, bytes, a date or time, a UUID, a list or a dict") from cause

    if pa.types.is_int64(array.type) and all(value is None or -(2**31) <= value < 2**31 for value in values):
        return array.cast(pa.int32())
    if pa.types.is_timestamp(array.type) and array.type.tz:
        return array.cast(pa.timestamp(array.type.unit, "UTC"))
    return array


def quote(name: str) -> str:
    """Returns the name of a table or column as SQL."""
    return '"' + name.replace('"', '""') + '"'
