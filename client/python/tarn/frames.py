"""Conversions between Arrow tables and the DataFrames of other libraries."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence, Set
from typing import TYPE_CHECKING, Any

import pyarrow as pa
import pyarrow.compute as pc

from .error import error
from .types import cast, fold, type_text
from .values import ConversionFailure, LossyValue, array_for, imported

if TYPE_CHECKING:
    import pandas
    import polars


def to_arrow(rows: Any, index: bool | None, schema: pa.Schema | None) -> pa.Table:
    """Returns rows as a table: a DataFrame of pandas or polars, Arrow data, a list of dicts, or a dict of columns.

    index says what happens to the index of a pandas.DataFrame: True sends it as columns, False omits it. None
    omits a default row-number index, and is an error for any other index. schema is the target table's, if it exists.
    """
    types = {fold(field.name): field.type for field in schema or ()}
    pandas = imported("pandas")
    polars = imported("polars")
    try:
        if pandas is not None and isinstance(rows, pandas.DataFrame):
            table = _from_columns(_columns_of(rows, index), types)
        elif polars is not None and isinstance(rows, polars.DataFrame) and polars.Object in rows.dtypes:
            table = _from_columns(rows.to_dict(), types)
        elif isinstance(rows, pa.RecordBatch):
            table = pa.Table.from_batches([rows])
        elif isinstance(rows, pa.Table) or hasattr(rows, "__arrow_c_stream__"):
            table = pa.table(rows)
        elif isinstance(rows, Mapping):
            table = _from_columns(rows, types)
        elif isinstance(rows, Sequence) and all(isinstance(row, Mapping) for row in rows):
            names = dict.fromkeys(name for row in rows for name in row)  # Arrow would take only those of the first row
            table = _from_columns({name: [row.get(name) for row in rows] for name in names}, types)
        else:
            raise error("INVALID_ARGUMENT", f"rows cannot be a {type(rows).__name__}", "pass a DataFrame, a pyarrow.Table, or a list of dicts")
    except ConversionFailure as cause:
        raise error("BAD_INPUT", f"the rows cannot be sent: {_message(cause)}", _hint(cause)) from cause

    for field in table.schema:
        if isinstance(field.type, pa.BaseExtensionType) and str(field.type.extension_name).startswith("pandas."):
            raise error("BAD_INPUT", f'column "{field.name}" has the type {field.type.extension_name}, which only pandas knows', "convert it first, such as with astype(str)")
    return table.replace_schema_metadata(None)


def _hint(cause: BaseException) -> str:
    lossy = cause.__cause__
    return lossy.hint if isinstance(lossy, LossyValue) else "each column needs a unique name and values of a single type; try astype(str)"


def sparse_keys(rows: Any) -> set[str]:
    """Returns the keys, in lower case, that only some dicts of a list have."""
    if not isinstance(rows, Sequence):
        return set()
    counts = Counter(name for row in rows for name in row)
    return {fold(name) for name, count in counts.items() if count < len(rows)}


def _columns_of(frame: pandas.DataFrame, index: bool | None) -> dict[str, Any]:
    names = [name for name in frame.index.names if name is not None]
    plain = not names and frame.index.nlevels == 1 and frame.index.dtype.kind in "iuO" and frame.index.inferred_type in ("integer", "empty")
    if index is None and not plain:
        what = f"the index {', '.join(map(str, names))}" if names else f"an index of {frame.index.inferred_type} values"
        raise error("INVALID_ARGUMENT", f"the DataFrame has {what}, which is not a column", "index=True sends it, index=False omits it")
    if index:
        frame = frame.reset_index()
    if not frame.columns.is_unique:
        raise ValueError(f"duplicate column names: {list(frame.columns[frame.columns.duplicated()])}")
    return {str(name): values for name, values in frame.items()}


def _from_columns(columns: Mapping[str, Any], types: Mapping[str, pa.DataType]) -> pa.Table:
    pandas = imported("pandas")
    indexes = [values.index for values in columns.values() if pandas is not None and isinstance(values, pandas.Series)]
    if not all(index.equals(indexes[0]) for index in indexes):
        raise error("INVALID_ARGUMENT", "the Series have different indexes, so their rows do not correspond", "pass pandas.DataFrame(columns)")

    arrays = {}
    for name, values in columns.items():
        if isinstance(values, (str, bytes, bytearray, Mapping, Set)) or not hasattr(values, "__iter__"):
            hint = 'pass the DataFrame itself, or to_dict("list"); write a single row as [{…}]'
            raise error("INVALID_ARGUMENT", f'column "{name}" is a {type(values).__name__}, not a list of values', hint)
        try:
            arrays[name] = _column(values, types.get(fold(str(name)), pa.null()))
        except ConversionFailure as cause:
            raise ValueError(f'column "{name}": {_message(cause)}') from cause
    return pa.table(arrays)


def _column(values: Any, target: pa.DataType) -> pa.Array | pa.ChunkedArray:
    """Returns a list, or an array or Series of any library, as an Arrow column."""
    if isinstance(values, (pa.Array, pa.ChunkedArray)):
        return values
    if (vectors := _vectors(values)) is not None:
        return vectors
    library = type(values).__module__.partition(".")[0]
    has_objects = str(getattr(values, "dtype", "object")).lower() == "object"
    if library == "pandas" and has_objects:  # NaN is a missing value there
        return array_for(target, [None if missing else value for value, missing in zip(values.tolist(), values.isna().tolist())])
    if has_objects:
        return array_for(target, list(values))
    return pa.chunked_array(values) if library == "polars" else pa.array(values)


def _vectors(values: Any) -> pa.Array | None:
    """Returns a matrix, or a sequence of NumPy arrays of float32 with the same length, as a fixed-size list. Otherwise it returns None."""
    numpy = imported("numpy")
    if numpy is None or not hasattr(values, "__len__") or len(values) == 0:
        return None
    if getattr(values, "ndim", 1) == 1:
        first = next(iter(values))
        if not all(type(v) is numpy.ndarray and v.ndim == 1 and v.dtype == numpy.float32 and len(v) == len(first) for v in values):
            return None
        values = list(values)
    matrix = numpy.asarray(values)
    is_matrix = matrix.ndim == 2 and matrix.size > 0 and not numpy.ma.is_masked(values)
    return pa.FixedSizeListArray.from_arrays(matrix.ravel(), matrix.shape[1]) if is_matrix else None


def _message(cause: BaseException) -> str:
    """Returns the text of an error of pyarrow, which may have several parts."""
    return ": ".join(str(part) for part in reversed(cause.args)) or type(cause).__name__


def to_pandas(table: pa.Table, exact: bool) -> pandas.DataFrame:
    """Returns a table as a DataFrame. Unless exact, it converts decimals to floats or integers, dates to timestamps and intervals to durations."""
    table = with_durations(table, exact)
    if not exact:
        for i, field in enumerate(table.schema):
            if pa.types.is_decimal(field.type) and _fit_floats(table.column(i)):
                table = table.set_column(i, field.name, cast(table.column(i), pa.float64() if field.type.scale else pa.int64()))

    unchanged = {i: values for i, column in enumerate(table.columns) if (values := _unchanged(column)) is not None}
    for i in unchanged:  # pyarrow cannot convert some of these at all
        table = table.set_column(i, table.field(i).name, pa.nulls(table.num_rows))
    frame: pandas.DataFrame = table.to_pandas(date_as_object=exact)
    for i, values in unchanged.items():
        frame.isetitem(i, values)
    return frame


def with_durations(table: pa.Table, exact: bool = False) -> pa.Table:
    """Returns a table with durations in place of intervals. As in DuckDB's DataFrames, a month has 30 days; if exact, columns with months stay."""
    for i, field in enumerate(table.schema):
        if pa.types.is_interval(field.type):
            spans = table.column(i).to_pylist()
            if exact and any(v is not None and v.months for v in spans):
                continue
            unit, size = ("ns", 1) if any(v is not None and v.nanoseconds % 1000 for v in spans) else ("us", 1000)
            counts = [None if v is None else ((v.months * 30 + v.days) * 86_400 * 10**9 + v.nanoseconds) // size for v in spans]
            table = table.set_column(i, field.name, pa.array(counts, pa.duration(unit)))
    return table


def _fit_floats(column: pa.ChunkedArray) -> bool:
    """Reports whether all decimals have at most 15 digits, which a float64 keeps."""
    largest = pc.max(pc.abs(column)).as_py()
    return largest is None or largest.scaleb(column.type.scale) < 10**15


def _unchanged(column: pa.ChunkedArray) -> Any:
    """Returns the values of a column that pyarrow would change, or None.

    pyarrow converts integers with nulls to floats, also inside lists and structs.
    """
    import pandas

    kind = column.type
    if pa.types.is_nested(kind):
        return pandas.Series(column.to_pylist(), dtype=object)
    if column.null_count and pa.types.is_boolean(kind):
        return pandas.BooleanDtype().__from_arrow__(column)
    if column.null_count and pa.types.is_integer(kind):
        name = str(kind).replace("int", "Int").replace("uI", "UI")
        return pandas.api.types.pandas_dtype(name).__from_arrow__(column)
    return None


def to_polars(table: pa.Table) -> polars.DataFrame:
    """Returns a result as a polars.DataFrame; see Result.pl."""
    import polars

    rows = with_durations(table)
    plain = pa.schema(f.with_type(pa.string()) if type_text(f.type) == "JSON" else f for f in rows.schema)
    frame = polars.from_arrow(rows.cast(plain), rechunk=False)
    assert isinstance(frame, polars.DataFrame)
    return frame
