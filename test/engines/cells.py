"""Cells in a form that is the same for all engines, and filters that all engines know.

    integer, decimal, bool   int, Decimal, bool     string               str
    float                    float, or "NaN"        binary, fixed, uuid  bytes
    date                     days since 1970        timestamp            nanoseconds since 1970
    time                     nanoseconds            duration             a count of the column's unit
    list                     list                   struct               dict
    map                      a sorted list of [key, value]
"""

from __future__ import annotations

import datetime
import math
from collections.abc import Sequence

import pyarrow as pa

Row = dict[str, object]

# A filter is a list of conditions that must all hold, such as [("country", "=", "IT"), ("note", "IS NULL", None)].
# Values are int, float, Decimal, str, date, or datetime (with a zone only for a column with one).
Where = Sequence[tuple[str, str, object]]

NANOS = {"s": 10**9, "ms": 10**6, "us": 10**3, "ns": 1}


def literal(value: object) -> str:
    """Returns a value in standard SQL."""
    if isinstance(value, datetime.datetime):
        return f"TIMESTAMP '{value.isoformat(' ')}'"
    if isinstance(value, datetime.date):
        return f"DATE '{value}'"
    if isinstance(value, str):
        return "'" + value.replace("'", "''") + "'"
    return str(value)


def condition(where: Where, literal=literal) -> str:
    """Returns the conjunction of the conditions in SQL, or nothing for no conditions."""
    return " AND ".join(
        f"{column} {operator}" if value is None else f"{column} {operator} {literal(value)}"
        for column, operator, value in where)


def where_clause(where: Where, literal=literal) -> str:
    """Returns " WHERE …", or nothing for no conditions."""
    return " WHERE " + condition(where, literal) if where else ""


def rows_of(table: pa.Table) -> list[Row]:
    columns = [[cell for chunk in column.chunks for cell in cells_of(chunk)] for column in table.columns]
    return [dict(zip(table.column_names, row)) for row in zip(*columns)]


def cells_of(array: pa.Array) -> list:
    kind = array.type
    if isinstance(kind, pa.BaseExtensionType):
        return cells_of(array.storage)
    if pa.types.is_dictionary(kind):
        return cells_of(array.dictionary_decode())
    if pa.types.is_nested(kind):
        return [cell if valid else None for cell, valid in zip(nested_cells(array), array.is_valid().to_pylist())]

    if pa.types.is_temporal(kind):
        counts = array.view(pa.int32() if kind.bit_width == 32 else pa.int64()).to_pylist()
        factor = NANOS[kind.unit] if pa.types.is_timestamp(kind) or pa.types.is_time(kind) else 1
        return [None if count is None else count * factor for count in counts]
    if pa.types.is_floating(kind):
        return ["NaN" if value is not None and math.isnan(value) else value for value in array.cast(pa.float64()).to_pylist()]
    return array.to_pylist()


def nested_cells(array: pa.Array) -> list:
    if pa.types.is_struct(array.type):
        names = [field.name for field in array.type]
        return [dict(zip(names, values)) for values in zip(*map(cells_of, array.flatten()))]

    offsets = array.offsets.to_pylist()
    values = cells_of(array.values)
    lists = [values[start:end] for start, end in zip(offsets, offsets[1:])]
    if pa.types.is_map(array.type):
        return [sorted((list(entry.values()) for entry in entries), key=lambda pair: pair[0]) for entries in lists]
    return lists


def uuid_bytes(cell: object) -> object:
    """Converts a UUID that is text, or a list of them."""
    if isinstance(cell, list):
        return [uuid_bytes(element) for element in cell]
    return bytes.fromhex(cell.replace("-", "")) if isinstance(cell, str) else cell


def assert_same(got: list[Row], want: list[Row], reduce=lambda cell: cell) -> None:
    """Compares rows by their column id, after reduce. The message has the first difference of each column."""
    got = sorted(got, key=lambda row: row["id"])
    want = sorted(want, key=lambda row: row["id"])
    got_ids = [row["id"] for row in got]
    want_ids = [row["id"] for row in want]
    if got_ids != want_ids:
        missing = sorted(set(want_ids) - set(got_ids))[:10]
        extra = sorted(set(got_ids) - set(want_ids))[:10]
        raise AssertionError(f"{len(got)} rows, want {len(want)}; missing ids {missing}, extra ids {extra}")
    if not want:
        return
    if list(got[0]) != list(want[0]):
        raise AssertionError(f"columns {list(got[0])}, want {list(want[0])}")

    differences = []
    for column in want[0]:
        wrong = [(w["id"], g[column], w[column]) for g, w in zip(got, want) if g[column] != w[column] and reduce(g[column]) != reduce(w[column])]
        if wrong:
            differences.append("column {}: {} cells differ; id {} has {!r:.200}, want {!r:.200}".format(column, len(wrong), *wrong[0]))
    if differences:
        raise AssertionError("\n".join(differences))
