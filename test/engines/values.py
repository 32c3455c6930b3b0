"""Rows for sample tables. The first word of a column's name selects its values:

    id       the number of the row
    few      five distinct values
    none     only nulls
    small    numbers up to 100, which every wider type holds
    low      2^20 consecutive values at the low end of the range, which Parquet has as deltas
    high     the same at the high end
    far      times of the years 1 to 9999, instead of 1900 to 2261
    long     text of up to 200 KiB
    country  three names for partitions

All other columns have the extremes of their type, random values and nulls.
"""

from __future__ import annotations

import math
import random
import struct
from decimal import Decimal

import pyarrow as pa

from cells import NANOS

DAY_SECONDS = 86_400

# Bounds of text are cut. The long texts have characters of each length at the cut, and the highest one.
TEXTS = ["", " ", "a'b\"c\\", "line\nbreak\ttab", "nul\0", "größe", "日本語" * 30, "a" + "😀" * 40, "\U0010ffff" * 40, "z" * 300, "null"]

# For each width in bits: the format of struct, the smallest number and the largest.
FLOATS = {16: ("e", 2.0**-24, 65504.0), 32: ("f", 2.0**-149, 3.4028234663852886e38), 64: ("d", 5e-324, 1.7976931348623157e308)}


def sample_rows(schema: pa.Schema, first: int, count: int) -> pa.Table:
    """Returns the rows with the ids from first on."""
    arrays = []
    for field in schema:
        sampler = Sampler(field.name, first)
        values = [sampler.cell(field, row) for row in range(first, first + count)]
        arrays.append(array_of(values, field.type))
    return pa.table(arrays, schema=schema)


def array_of(values: list, kind: pa.DataType) -> pa.Array:
    return pa.array(values, buildable(kind)).cast(kind)


def buildable(kind: pa.DataType) -> pa.DataType:
    """Returns the type without extension types, which pyarrow does not build inside lists."""
    if isinstance(kind, pa.BaseExtensionType):
        return kind.storage_type
    return pa.list_(buildable(kind.value_type)) if pa.types.is_list(kind) else kind


class Sampler:
    """Makes the values of one column. The first ones of each type are its extremes."""

    def __init__(self, column: str, seed: int) -> None:
        self.style = column.split("_")[0]
        self.random = random.Random(f"{column} {seed}")
        self.counts: dict[pa.DataType, int] = {}

    def cell(self, field: pa.Field, row: int) -> object:
        if self.style == "id":
            return row
        if self.style == "country":
            return ["IT", "SE", "NZ"][row % 3]
        if self.style == "none" or field.nullable and self.random.randrange(7) == 0:
            return None
        return self.value(buildable(field.type))

    def value_or_null(self, kind: pa.DataType) -> object:
        return None if self.random.randrange(5) == 0 else self.value(kind)

    def value(self, kind: pa.DataType) -> object:
        length = self.random.randrange(4)
        if pa.types.is_map(kind):
            key = str if pa.types.is_string(kind.key_type) else int
            return [(key(10 * i + self.random.randrange(10)), self.value_or_null(kind.item_type)) for i in range(length)]
        if pa.types.is_list(kind):
            return [self.value_or_null(kind.value_type) for _ in range(length)]
        if pa.types.is_struct(kind):
            return {field.name: self.value_or_null(field.type) for field in kind}

        if self.style == "few":
            return self.scalars(kind, random.Random(self.random.randrange(5)))[0]
        usual, extremes = self.scalars(kind, self.random)
        count = self.counts.get(kind, 0)
        self.counts[kind] = count + 1
        return extremes[count] if count < len(extremes) else usual

    def scalars(self, kind: pa.DataType, source: random.Random) -> tuple[object, list]:
        """Returns a random value of the type, and its extremes."""
        if pa.types.is_boolean(kind):
            return source.random() < 0.5, []
        if pa.types.is_string(kind):
            extremes = ["ä" * 100_000, "x" * 70_000] if self.style == "long" else TEXTS
            return "".join(source.choices("abcxyz äß語😀", k=source.randrange(20))), extremes
        if pa.types.is_binary(kind):
            return source.randbytes(source.randrange(20)), [b"", b"\0", b"\xff\xfe\0", b"\xff" * 100]
        if pa.types.is_fixed_size_binary(kind):
            return source.randbytes(kind.byte_width), [bytes(kind.byte_width), b"\xff" * kind.byte_width]
        if pa.types.is_floating(kind):
            code, smallest, largest = FLOATS[kind.bit_width]
            usual = struct.unpack(code, struct.pack(code, source.uniform(-1000, 1000)))[0]
            return usual, [0.0, -0.0, smallest, largest, -largest, math.inf, -math.inf, math.nan]

        low, high = self.range_of(kind)
        low, high = {"low": (low, low + 2**20), "high": (high - 2**20, high)}.get(self.style, (low, high))
        numbers = [source.randint(low, high), low, high, *(min(high, max(low, number)) for number in (0, -1))]
        if pa.types.is_decimal(kind):
            numbers = [Decimal(f"{number}E{-kind.scale}") for number in numbers]
        return numbers[0], numbers[1:]

    def range_of(self, kind: pa.DataType) -> tuple[int, int]:
        """Returns the lowest and the highest count of a type that is stored as an integer."""
        first_day, last_day = (-719_162, 2_932_896) if self.style == "far" else (-25_567, 106_650)
        if self.style == "small":
            return 0, 100
        if pa.types.is_decimal(kind):
            return 1 - 10**kind.precision, 10**kind.precision - 1
        if pa.types.is_date(kind):
            return first_day, last_day
        if pa.types.is_timestamp(kind) or pa.types.is_time(kind):
            day = DAY_SECONDS * 10**9 // NANOS[kind.unit]
            return (0, day - 1) if pa.types.is_time(kind) else (first_day * day, (last_day + 1) * day - 1)
        if pa.types.is_duration(kind):
            return -(10**15), 10**15
        if pa.types.is_unsigned_integer(kind):
            return 0, 2**kind.bit_width - 1
        return -(2 ** (kind.bit_width - 1)), 2 ** (kind.bit_width - 1) - 1
