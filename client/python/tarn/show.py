"""Rows as text and as HTML, for terminals and notebooks."""

from __future__ import annotations

from html import escape

import pyarrow as pa

ROWS = 20  # that are shown
_WIDTH = 40  # characters of a value

# Notebooks render text between two dollar signs as a formula, which may have links, unless the table has these classes.
NO_FORMULAS = 'class="tex2jax_ignore mathjax_ignore"'


def text(table: pa.Table, more: bool) -> str:
    """Returns rows as a text table."""
    columns = [[printable(name), *map(_cell, column)] for name, column in zip(table.column_names, table.columns)]
    widths = [max(map(len, column)) for column in columns]
    right = [_is_number(field.type) for field in table.schema]
    lines = [
        "  ".join(value.rjust(width) if number else value.ljust(width) for value, width, number in zip(row, widths, right)).rstrip()
        for row in zip(*columns)
    ]
    return "\n".join([*lines, *_end(table, more)])


def html(table: pa.Table, more: bool) -> str:
    """Returns rows as an HTML table."""
    styles = [f' style="text-align: {"right" if _is_number(field.type) else "left"}"' for field in table.schema]
    head = "".join(f'<th{style} title="{escape(str(field.type))}">{escape(printable(field.name))}</th>' for style, field in zip(styles, table.schema))
    rows = zip(*(map(_cell, column) for column in table.columns))
    body = "".join("<tr>" + "".join(f"<td{style}>{escape(value)}</td>" for style, value in zip(styles, row)) + "</tr>" for row in rows)
    end = "".join(f"<p>{escape(line)}</p>" for line in _end(table, more))
    return f"<table {NO_FORMULAS}><thead><tr>{head}</tr></thead><tbody>{body}</tbody></table>{end}"


def printable(text: str, keep: str = "") -> str:
    """Replaces control characters by escapes, except those in keep, so that untrusted names and values cannot control a terminal."""
    return "".join(c if c.isprintable() or c in keep else c.encode("unicode_escape").decode() for c in text)


def _end(table: pa.Table, more: bool) -> list[str]:
    if more:
        return ["… more rows: df() returns them all"]
    return ["no rows"] if table.num_rows == 0 else []


def _cell(value: pa.Scalar) -> str:
    shown = "NULL" if not value.is_valid else _text(value)
    shown = printable(" ".join(shown[: _WIDTH + 1].split("\n")))
    return shown if len(shown) <= _WIDTH else shown[: _WIDTH - 1] + "…"


def _text(value: pa.Scalar) -> str:
    if pa.types.is_interval(value.type):
        return interval(value.as_py())
    return str(value.as_py() if pa.types.is_struct(value.type) else value)


def interval(span: pa.MonthDayNano) -> str:
    """Returns an interval as DuckDB writes it: 1 year 2 months 3 days 04:05:06.5."""
    years, months = divmod(abs(span.months), 12)
    sign = -1 if span.months < 0 else 1
    counts = ((sign * years, "year"), (sign * months, "month"), (span.days, "day"))
    parts = [f"{n} {unit}{'' if abs(n) == 1 else 's'}" for n, unit in counts if n]
    if span.nanoseconds or not parts:
        seconds, nanos = divmod(abs(span.nanoseconds), 10**9)
        clock = f"{seconds // 3600:02}:{seconds // 60 % 60:02}:{seconds % 60:02}"
        fraction = f".{nanos:09}".rstrip("0") if nanos else ""
        parts.append(("-" if span.nanoseconds < 0 else "") + clock + fraction)
    return " ".join(parts)


def _is_number(kind: pa.DataType) -> bool:
    return bool(pa.types.is_integer(kind) or pa.types.is_floating(kind) or pa.types.is_decimal(kind))
