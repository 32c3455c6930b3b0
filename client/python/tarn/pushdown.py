"""Translates filters of Polars to SQL.

A condition may pass more rows than its filter, which Polars applies again, but never fewer. So whatever is not
recognized is left out. That includes every cast of a column, and the forms of other versions of Polars.
"""

from __future__ import annotations

import json
import re
from typing import Any, NamedTuple

import polars as pl
import pyarrow as pa

from .parameters import quote

_COMPARISONS = {"Eq": "=", "NotEq": "<>", "Lt": "<", "LtEq": "<=", "Gt": ">", "GtEq": ">="}
_BOUNDS = {"Both": (">=", "<="), "Left": (">=", "<"), "Right": (">", "<="), "None": (">", "<")}
_TESTS = {"IsNull": "{} IS NULL", "IsNotNull": "{} IS NOT NULL", "Not": "NOT {}"}
_TEXT_FUNCTIONS = {"StartsWith": "starts_with", "EndsWith": "ends_with", "Contains": "contains"}
_PATTERN_SYNTAX = re.compile(r"[\\.+*?()|\[\]{}^$]")

# Polars and Tarn order these types alike. In both, NaN equals itself and is the greatest float.
_COMPARABLE = [
    pa.types.is_boolean, pa.types.is_integer, pa.types.is_float32, pa.types.is_float64, pa.types.is_decimal,
    pa.types.is_string, pa.types.is_date32, pa.types.is_timestamp,
]

_MAX_PARAMETERS = 1000
_MAX_DEPTH = 50


class Condition(NamedTuple):
    """An SQL condition, with a parameter for each ?. Without text, it passes all rows."""

    text: str = ""
    parameters: tuple[pa.Scalar, ...] = ()


def condition_for(predicate: pl.Expr, columns: pa.Schema, depth: int = 0) -> Condition:
    """Returns a condition that passes at least the rows for which the predicate is true."""
    operator, options = _operator(predicate)
    operands = predicate.meta.pop()[::-1]
    if operator in ("And", "Or") and depth < _MAX_DEPTH:
        sides = [condition_for(operand, columns, depth + 1) for operand in operands]
        return _combine(operator.upper(), sides)
    if operator == "Column":
        return Condition(quote(options)) if columns.field(options).type == pa.bool_() else Condition()

    if not operands or not operands[0].meta.is_column():
        return Condition()
    column = columns.field(operands[0].meta.output_name())
    if not any(is_kind(column.type) for is_kind in _COMPARABLE):
        return Condition()
    constants = [_constants(operand, column.type) for operand in operands[1:]]
    if not all(constants):
        return Condition()
    return _test(quote(column.name), operator, options, constants)


def in_zones_of(predicate: pl.Expr, columns: pa.Schema, depth: int = 0) -> pl.Expr:
    """Returns a predicate whose instants have the time zones of the columns that they are compared with.

    DuckDB gives them its own time zone, which Polars refuses to compare with another.
    """
    operator, _ = _operator(predicate)
    operands = predicate.meta.pop()[::-1]
    if operator in ("And", "Or") and depth < _MAX_DEPTH:
        left, right = (in_zones_of(operand, columns, depth + 1) for operand in operands)
        return left & right if operator == "And" else left | right
    if operator not in _COMPARISONS or not operands[0].meta.is_column() or not operands[1].meta.is_literal():
        return predicate

    column, constant = operands
    zone = getattr(columns.field(column.meta.output_name()).type, "tz", None)
    if not zone or not getattr(pl.select(constant).dtypes[0], "time_zone", None):
        return predicate
    compare = {"Eq": column.eq, "NotEq": column.ne, "Lt": column.lt, "LtEq": column.le, "Gt": column.gt, "GtEq": column.ge}
    return compare[operator](constant.dt.convert_time_zone(zone))


def _operator(expression: pl.Expr) -> tuple[str, Any]:
    """Returns the name and the options of the outermost operation."""
    try:
        node = json.loads(expression.meta.serialize(format="json"))
        if "BinaryExpr" in node:
            return node["BinaryExpr"]["op"], None
        if "Column" in node:
            return "Column", node["Column"]
        [(family, function)] = node["Function"]["function"].items()
        if family in ("Boolean", "StringExpr"):
            return (function, {}) if isinstance(function, str) else next(iter(function.items()))
    except (pl.exceptions.PolarsError, LookupError, TypeError, AttributeError, ValueError, RecursionError):
        pass
    return "", None


def _combine(operator: str, sides: list[Condition]) -> Condition:
    known = [side for side in sides if side.text]
    parameters = tuple(value for side in known for value in side.parameters)
    if len(parameters) > _MAX_PARAMETERS or (operator == "OR" and len(known) < len(sides)):
        return Condition()
    return Condition(f" {operator} ".join(f"({side.text})" for side in known), parameters)


def _constants(operand: pl.Expr, column: pa.DataType) -> list[pa.Scalar]:
    """Returns a literal, or the elements of a literal list, in the type of a column; none if one would change."""
    if not operand.meta.is_literal():
        return []
    values = pl.select(operand).to_series()
    if len(values) != 1:
        return []
    given = (values.explode() if values.dtype == pl.List else values).to_arrow()
    if given.null_count or len(given) > _MAX_PARAMETERS or not _is_compared_exactly(given.type, column):
        return []
    try:
        return list(given.cast(column))
    except pa.ArrowException:  # such as 1.005 for a DECIMAL(10,2)
        return []


def _is_compared_exactly(literal: pa.DataType, column: pa.DataType) -> bool:
    if pa.types.is_timestamp(literal) and pa.types.is_timestamp(column):
        return bool(literal.unit == column.unit and (literal.tz is None) == (column.tz is None))
    if pa.types.is_large_string(literal):
        return bool(column == pa.string())
    kinds = [pa.types.is_integer, pa.types.is_decimal]
    return bool(literal == column or any(is_kind(literal) and is_kind(column) for is_kind in kinds))


def _test(column: str, operator: str, options: Any, constants: list[list[pa.Scalar]]) -> Condition:
    """Returns the condition for an operation on a column and constants."""
    values = tuple(value for operand in constants for value in operand)
    if operator == "IsIn":
        return Condition(f"{column} IN ({', '.join('?' * len(values))})", values)
    if len(values) != len(constants):
        return Condition()
    if operator in _COMPARISONS:
        return Condition(f"{column} {_COMPARISONS[operator]} ?", values)
    if operator == "IsBetween" and options.get("closed") in _BOUNDS:
        low, high = _BOUNDS[options["closed"]]
        return Condition(f"{column} {low} ? AND {column} {high} ?", values)
    if operator in _TESTS:
        return Condition(_TESTS[operator].format(column))

    is_pattern = operator == "Contains" and not options.get("literal") and _PATTERN_SYNTAX.search(values[0].as_py())
    if operator in _TEXT_FUNCTIONS and not is_pattern:
        return Condition(f"{_TEXT_FUNCTIONS[operator]}({column}, ?)", values)
    return Condition()
