"""Column types: their names in Tarn, and lossless conversions between them."""

from __future__ import annotations

import pyarrow as pa
import pyarrow.compute as pc

from .error import error

_names = {
    "bool": "BOOLEAN", "int8": "TINYINT", "int16": "SMALLINT", "int32": "INTEGER", "int64": "BIGINT",
    "uint8": "UTINYINT", "uint16": "USMALLINT", "uint32": "UINTEGER", "uint64": "UBIGINT", "halffloat": "FLOAT16", "float": "FLOAT", "double": "DOUBLE",
    "string": "VARCHAR", "large_string": "VARCHAR", "string_view": "VARCHAR", "null": "VARCHAR", "binary": "BLOB", "large_binary": "BLOB", "binary_view": "BLOB",
    "date32[day]": "DATE", "date64[ms]": "DATE", "month_day_nano_interval": "INTERVAL",
}  # fmt: skip
_MAX_DIMENSIONS = 4096
_extensions = {"arrow.uuid": "UUID", "arrow.json": "JSON"}
_units = {"s": "_S", "ms": "_MS", "us": "", "ns": "_NS"}


def type_text(kind: pa.DataType) -> str:
    """Returns the SQL name of the type in which Tarn stores values of an Arrow type."""
    t = pa.types
    if isinstance(kind, pa.BaseExtensionType):
        return _extensions.get(kind.extension_name) or type_text(kind.storage_type)
    if t.is_dictionary(kind) or t.is_run_end_encoded(kind):
        return type_text(kind.value_type)
    if t.is_fixed_size_binary(kind):
        return f"BINARY({kind.byte_width})"
    if t.is_decimal256(kind):
        return "VARCHAR"
    if t.is_decimal(kind):
        return f"DECIMAL({kind.precision},{kind.scale})"
    if t.is_timestamp(kind) and kind.tz:
        return "TIMESTAMPTZ" + _units[kind.unit] + ("" if kind.tz == "UTC" else f"('{kind.tz}')")
    if t.is_timestamp(kind):
        return "TIMESTAMP" + _units[kind.unit]
    if t.is_time(kind):
        return "TIME" + _units[kind.unit]
    if t.is_duration(kind):
        return "DURATION" + _units[kind.unit]
    if t.is_map(kind):
        return f"MAP({type_text(kind.key_type)}, {type_text(kind.item_type)})"
    if t.is_struct(kind):
        return "STRUCT(" + ", ".join(f"{_quoted(f.name)} {type_text(f.type)}" for f in kind.fields) + ")"
    if t.is_nested(kind) and hasattr(kind, "value_type"):
        return type_text(kind.value_type) + "[]"
    return _names.get(str(kind), str(kind))


def column_type_text(kind: pa.DataType) -> str:
    """Is like type_text for a whole column, which can be a vector."""
    return f"FLOAT[{size}]" if (size := dimensions(kind)) else type_text(kind)


def dimensions(kind: pa.DataType) -> int:
    """Returns the length of a vector type, which is a fixed-size list of float32 or a list from a query result, or else 0."""
    if isinstance(kind, pa.FixedShapeTensorType) and len(kind.shape) == 1:
        kind = kind.storage_type
    if pa.types.is_fixed_size_list(kind) and kind.value_type == pa.float32() and kind.list_size <= _MAX_DIMENSIONS:
        return int(kind.list_size)
    return int((kind.value_field.metadata or {}).get(b"tarn.dimensions", 0)) if pa.types.is_list(kind) else 0


def _quoted(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'


def fold(name: str) -> str:
    """Returns a name as Tarn compares it: with only its ASCII letters in lower case."""
    return name.encode().lower().decode()


def conform(rows: pa.Table, schema: pa.Schema) -> pa.Table:
    """Casts rows to the types of a table where that is lossless. The node rejects other types."""
    wanted = {fold(field.name): field.type for field in schema}
    for i, field in enumerate(rows.schema):
        to = wanted.get(fold(field.name), field.type)
        column = rows.column(i)
        if field.type == to:
            continue
        if column.null_count == len(column):  # pandas cannot infer the type of an all-null column
            rows = rows.set_column(i, field.name, pa.nulls(len(column), to))
        elif _family(field.type) == _family(to) != "":
            rows = rows.set_column(i, field.name, _exact(field.name, column, to))
        elif pa.types.is_nested(to) and _in_utc(field.type) == _in_utc(to):
            rows = rows.set_column(i, field.name, column.cast(to))
        elif {_family(field.type), _family(to)} == {"moment", "local time"}:
            raise error(
                "SCHEMA_MISMATCH",
                f'column "{field.name}" is {type_text(to)} in the table, and {type_text(field.type)} in the rows',
                f'add a time zone: frame["{field.name}"].dt.tz_localize("UTC")'
                if _family(to) == "moment"
                else f'remove the time zone: frame["{field.name}"].dt.tz_convert("UTC").dt.tz_localize(None)',
            )
        elif type_text(field.type) == "VARCHAR" and (pa.types.is_date(to) or pa.types.is_timestamp(to)):
            raise error(
                "SCHEMA_MISMATCH",
                f'column "{field.name}" is {type_text(to)} in the table, and text in the rows',
                f'frame["{field.name}"] = pandas.to_datetime(frame["{field.name}"]), or use load, which reads files with the types of the table',
            )
    return rows


def _in_utc(kind: pa.DataType) -> pa.DataType:
    """Returns a type with UTC in place of each time zone. A cast to it changes no instant."""
    if pa.types.is_list(kind):
        return pa.list_(_in_utc(kind.value_type))
    if pa.types.is_struct(kind):
        return pa.struct([(field.name, _in_utc(field.type)) for field in kind.fields])
    return pa.timestamp(kind.unit, "UTC") if pa.types.is_timestamp(kind) and kind.tz else kind


def _family(kind: pa.DataType) -> str:
    """Returns the name of a family of types that can be cast to each other, or ""."""
    if pa.types.is_dictionary(kind):
        kind = kind.value_type
    if pa.types.is_integer(kind) or pa.types.is_floating(kind) or pa.types.is_decimal(kind):
        return "number"
    if pa.types.is_date(kind):
        return "local time"
    if pa.types.is_timestamp(kind):
        return "moment" if kind.tz else "local time"
    if pa.types.is_time(kind):
        return "time of day"
    return "duration" if pa.types.is_duration(kind) else ""


def cast(column: pa.ChunkedArray, to: pa.DataType) -> pa.ChunkedArray:
    """Casts a column. A decimal becomes the nearest float; Arrow's own cast turns 19.99 into 19.990000000000002."""
    if pa.types.is_decimal(column.type) and pa.types.is_floating(to):
        column = column.cast(pa.string())
    elif pa.types.is_integer(column.type) and pa.types.is_decimal(to):
        column = column.cast(pa.decimal128(20, 0))  # a direct cast needs room for every integer, not only for these
    return column.cast(to)


def _exact(name: str, column: pa.ChunkedArray, to: pa.DataType) -> pa.ChunkedArray:
    if pa.types.is_dictionary(column.type):
        column = column.cast(column.type.value_type)
    try:
        converted = cast(column, to)
        same = pc.equal(cast(converted, column.type), column)
    except pa.ArrowInvalid as cause:
        raise error("SCHEMA_MISMATCH", f'column "{name}" is {type_text(to)} in the table: {cause}', "round or convert the values first") from cause
    if pa.types.is_floating(column.type):
        same = pc.or_(same, pc.is_nan(column))
    first = pc.index(same, False).as_py()
    if first >= 0:
        raise error("SCHEMA_MISMATCH", f'column "{name}" is {type_text(to)} in the table, which cannot hold {column[first]} in row {first + 1}', "round or convert the values first")
    return converted
