"""A parameter takes its type from its column; see docs/internals/protocol.md#parameters."""

from __future__ import annotations

import base64
import datetime as dt
import math
import re
from collections.abc import Mapping, Sequence
from decimal import ROUND_HALF_UP, Context, Decimal
from itertools import accumulate, chain, repeat
from typing import Any, NamedTuple
from uuid import UUID

import pyarrow as pa

from .connection import Connection
from .error import error
from .parameters import typed
from .types import fold, type_text
from .values import ConversionFailure, array_of, document, plain

# Matches the text of a time with an offset from UTC.
_offset = re.compile(r":\d\d(\.\d*)?\s*[+-][0:]*[1-9]")

# Matches a numeral with a fraction or an exponent, which a cast on the node would round.
_fraction = re.compile(r"\s*[+-]?(?=.*[.eE])(\d[\d_]*(\.[\d_]*)?|\.\d[\d_]*)([eE][+-]?\d+)?\s*", re.ASCII | re.DOTALL)

# Matches the start of a date whose first number is too short for a year, as in 01-02-03.
_short_year = re.compile(r"\s*\d{1,3}[-/\\ ]")


class _Bound(tuple[Any, ...]):
    """Parameter values that have been adapted to their columns."""


class _Column(NamedTuple):
    """The column of a parameter. use is a wire.ParameterUse."""

    kind: pa.DataType
    use: str


def bind(connection: Connection, text: str, rows: Sequence[Sequence[Any]], is_query: bool) -> Sequence[Sequence[Any]]:
    """Adapts the parameter values of each execution to their columns.

    That costs a call, unless rows is a result of bind, or the statement is a query and its values are unambiguous.
    """
    for row in rows:
        if isinstance(row, (str, bytes, Mapping, set, frozenset)):
            raise error("INVALID_ARGUMENT", f"the parameters cannot be a {type(row).__name__}", "pass a list of values")
    values = (value for row in rows if not isinstance(row, _Bound) for value in row if not _is_final(value))
    if all(is_query and (_is_vector(value) or _is_unambiguous(plain(value))) for value in values):
        return rows

    found = connection.act("tarn.query.parameters", {"sql": text, "time_zone": connection.session.time_zone})
    schema = pa.ipc.read_schema(pa.py_buffer(base64.b64decode(found["schema"])))
    columns = list(map(_Column, schema.types, found["uses"] or []))
    surplus = repeat(_Column(pa.null(), ""))  # the execution reports a wrong number of values
    return [_Bound(map(_bind, range(1, len(row) + 1), row, chain(columns, surplus), repeat(is_query))) for row in rows]


def _is_final(value: Any) -> bool:
    """Reports whether a value is null, or has a type that the caller has chosen."""
    return value is None or isinstance(value, pa.Scalar)


def _is_vector(value: Any) -> bool:
    """Reports whether a value is an array of float32, whose elements need no rounding."""
    return getattr(value, "ndim", 0) == 1 and str(getattr(value, "dtype", "")).endswith("float32")


def _is_unambiguous(value: Any) -> bool:
    """Reports whether a value means the same beside each column."""
    if isinstance(value, list):  # only a whole parameter is read like a literal
        return all(not isinstance(item, str) and _is_unambiguous(item) for item in value)
    return not isinstance(value, float) and not _depends_on_column(value)


def _depends_on_column(value: Any) -> bool:
    """Reports whether a cast on the node could give a value another meaning than _adapt does."""
    if isinstance(value, list):
        return any(map(_depends_on_column, value))
    return isinstance(value, (dt.datetime, bytes, dict)) or _is_fraction(value)


def _is_fraction(value: Any) -> bool:
    return isinstance(value, str) and _fraction.fullmatch(value) is not None


def _with_decimals(value: Any, kind: pa.DataType) -> Any:
    """Replaces the numerals that an integer or decimal type would round by their exact values."""
    if isinstance(value, list) and _is_list(kind):
        return [_with_decimals(item, kind.value_type) for item in value]
    if not isinstance(value, str) or not (pa.types.is_integer(kind) or pa.types.is_decimal(kind)):
        return value
    is_numeral = _is_fraction(value) or value.strip().lstrip("+-").isdecimal()  # a list needs one type
    return Decimal(value) if is_numeral else value


def _needs_check(value: Any) -> bool:
    """Reports whether an assignment on the node could round a value, or make a number of it."""
    return any(map(_needs_check, value)) if isinstance(value, list) else isinstance(value, (float, Decimal, bool))


def _bind(number: int, value: Any, column: _Column, is_query: bool) -> Any:
    if _is_final(value):
        return value
    value = plain(value)
    if column.use == "conflicting" and (_depends_on_column(value) or not is_query and _needs_check(value)):
        raise error("INVALID_ARGUMENT", f"parameter ${number} is used with columns of different types", "pass the value once for each column")
    if column.use == "compared" and not _is_unambiguous(value):
        try:
            value = _with_decimals(value, column.kind)
            return _comparable(_adapt(value, column.kind, is_compared=True), column.kind)
        except ConversionFailure:
            return value  # it keeps its own type, so that n > 1.5 is right for integers
    if column.use != "assigned":
        keeps_scale = isinstance(value, Decimal) and not is_query  # an array has one scale for all executions
        return typed(value) if keeps_scale else value
    try:
        return _storable(_adapt(value, column.kind, is_compared=False), column.kind)
    except ConversionFailure as cause:
        message = f"parameter ${number}: {value!r:.80} cannot be stored as {type_text(column.kind)}: {cause}"
        raise error("SCHEMA_MISMATCH", message, "convert the value, or cast the parameter") from None


def _comparable(value: Any, kind: pa.DataType) -> Any:
    """Gives floats the width of a FLOAT column, because 0.1 differs from the FLOAT that it is stored as."""
    element = kind.value_type if _is_list(kind) else kind
    if element not in (pa.float16(), pa.float32()):
        return _storable(value, kind)
    numbers = value if _is_list(kind) else [value]
    narrow = pa.array(numbers, pa.float32())
    for given, stored in zip(numbers, narrow.to_pylist()):
        if given and math.isfinite(given) and not 0 < abs(stored) < math.inf:
            raise ValueError("it is out of range")
    return pa.ListArray.from_arrays([0, len(narrow)], narrow)[0] if _is_list(kind) else narrow[0]


def _storable(value: Any, kind: pa.DataType) -> Any:
    """Returns the dicts for MAP types as maps, because they would otherwise be structs."""
    if not isinstance(value, (list, dict)) or not _has_map(kind):
        return value
    return _array_with_maps([value], kind)[0]


def _has_map(kind: pa.DataType) -> bool:
    return pa.types.is_map(kind) or any(_has_map(kind.field(i).type) for i in range(kind.num_fields))


def _array_with_maps(values: list[Any], kind: pa.DataType) -> pa.Array:
    """Like array_of, for results of _adapt. Only the shape comes from the type: the node casts the elements."""
    if all(value is None for value in values):
        return pa.nulls(len(values), kind)
    if not _has_map(kind):
        return array_of(values)
    if not all(value is None or isinstance(value, (list, dict)) for value in values):
        raise TypeError(f"a {type_text(kind)} needs a list or a dict")

    if pa.types.is_struct(kind):
        fields = [_array_with_maps([value and value[field.name] for value in values], field.type) for field in kind]
        is_null = pa.array([value is None for value in values])
        return pa.StructArray.from_arrays(fields, [field.name for field in kind], mask=is_null)

    starts = list(accumulate((len(value or ()) for value in values), initial=0))
    offsets = [None if value is None else start for value, start in zip(values, starts)] + starts[-1:]
    elements = [element for value in values for element in value or ()]  # of a dict, its keys
    if _is_list(kind):
        return pa.ListArray.from_arrays(offsets, _array_with_maps(elements, kind.value_type))
    keys = _array_with_maps(elements, kind.key_type)
    items = _array_with_maps([item for value in values if value for item in value.values()], kind.item_type)
    return pa.MapArray.from_arrays(offsets, keys, items)


def _is_list(kind: pa.DataType) -> bool:
    return bool(pa.types.is_list(kind) or pa.types.is_large_list(kind) or pa.types.is_fixed_size_list(kind))


def _adapt(value: Any, kind: pa.DataType, is_compared: bool) -> Any:
    """Returns a value that keeps its meaning when the node casts it to a type, or raises a ConversionFailure."""
    if value is None:
        return None
    if getattr(kind, "extension_name", "") == "arrow.json":
        return document(value)
    if isinstance(value, str):
        value = _with_decimals(value, kind)
    if isinstance(value, (list, dict)):
        return _from_nested(value, kind, is_compared)
    if isinstance(value, dt.datetime):
        return _from_datetime(value, kind)
    if isinstance(value, (int, float, Decimal)):
        return _from_number(value, kind, is_compared)
    if isinstance(value, str):
        return _from_text(value, kind, is_compared)
    if isinstance(value, bytes) and type_text(kind) == "VARCHAR":
        return value.decode()
    if isinstance(value, bytes) and type_text(kind) == "UUID":
        return UUID(bytes=value)
    return value


def _from_nested(value: list[Any] | dict[Any, Any], kind: pa.DataType, is_compared: bool) -> Any:
    if pa.types.is_map(kind):
        return _from_pairs(value, kind, is_compared)
    if isinstance(value, list) and _is_list(kind):
        return [_adapt(item, kind.value_type, is_compared) for item in value]
    if not isinstance(value, dict) or not pa.types.is_struct(kind):
        raise TypeError(f"it is a {type(value).__name__}")

    items = {fold(str(key)): item for key, item in value.items()}
    if len(items) < len(value) or not items.keys() <= {fold(field.name) for field in kind}:
        raise ValueError("each key must be another field")
    return {field.name: _adapt(items.get(fold(field.name)), field.type, is_compared) for field in kind}


def _from_pairs(value: list[Any] | dict[Any, Any], kind: pa.DataType, is_compared: bool) -> dict[Any, Any]:
    """Accepts a list of pairs too, because a query returns a MAP as one."""
    if isinstance(value, list) and not all(isinstance(pair, list) and len(pair) == 2 for pair in value):
        raise TypeError("it is neither a dict nor a list of pairs")
    entries = {}
    for key, item in dict(value).items():
        entries[_adapt(key, kind.key_type, is_compared)] = _adapt(item, kind.item_type, is_compared)
    if len(entries) < len(value):
        raise ValueError("it has a key twice")
    return entries


def _from_datetime(value: dt.datetime, kind: pa.DataType) -> Any:
    """A type without a time zone gets the value's own date and clock. Nanoseconds are dropped unless the type has them."""
    if pa.types.is_date(kind):
        return value.date()
    nanoseconds = getattr(value, "nanosecond", 0) if getattr(kind, "unit", "") == "ns" else 0
    if pa.types.is_time(kind):
        return f"{value:%H:%M:%S.%f}{nanoseconds:03}" if nanoseconds else value.time()
    if not pa.types.is_timestamp(kind):
        return value
    if not nanoseconds:
        value = dt.datetime.combine(value.date(), value.timetz())
    return value if kind.tz else value.replace(tzinfo=None)


def _from_number(value: int | float | Decimal, kind: pa.DataType, is_compared: bool) -> Any:
    """Rounds only to floats and decimals, as PostgreSQL does."""
    if pa.types.is_boolean(kind):
        if value not in (0, 1):
            raise ValueError("it is neither 0 nor 1")
        return bool(value)
    if isinstance(value, (float, bool)) and type_text(kind) == "VARCHAR":  # pandas has NaN for a missing text
        raise TypeError(f"it is a {type(value).__name__}")
    is_integer = pa.types.is_integer(kind)
    is_decimal = pa.types.is_decimal(kind)
    if isinstance(value, bool) and (is_integer or is_decimal or pa.types.is_floating(kind)):
        raise TypeError("it is not a number")
    if is_integer:
        if not -(2**63) <= value < 2**64 or value != int(value):
            raise ValueError("it is not an integer in the type's range")
        return int(value)
    if not is_decimal:
        return value

    digits = Decimal(str(value))  # 19.99 means these digits, and not the nearest binary fraction
    rounded = digits.quantize(Decimal(f"1e{-kind.scale}"), context=Context(kind.precision, ROUND_HALF_UP, traps=[]))
    if rounded.is_nan() or is_compared and rounded != digits:
        raise ValueError("it is out of range")
    return rounded


def _from_text(value: str, kind: pa.DataType, is_compared: bool) -> Any:
    """The node casts an assigned text like a literal. A compared text is part of a list or dict, which it does not cast."""
    if pa.types.is_string(kind):
        return value
    if pa.types.is_binary(kind) or pa.types.is_fixed_size_binary(kind):
        if "\\" in value:
            raise ValueError("a backslash may start an escape; pass bytes")
        return value.encode()
    if pa.types.is_timestamp(kind) and not kind.tz and _offset.search(value):
        raise ValueError("it has an offset, and the type has no time zone")
    if (pa.types.is_date(kind) or pa.types.is_timestamp(kind)) and _short_year.match(value):
        raise ValueError("it must begin with a year of four digits, as in 2026-03-01")
    if not is_compared:
        return value
    return UUID(value) if type_text(kind) == "UUID" else pa.scalar(value).cast(kind).as_py()
