"""Tables with every type, change and partition transform. values.py says what the names of their columns mean.

A name that ends in _v3 is a table of Iceberg's format version 3. Its column of nanoseconds was dropped, so that all types are old ones.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

import pyarrow as pa

from tarnkit import Lake
from values import sample_rows

ROWS = 60  # of each load


@dataclass(frozen=True)
class Sample:
    columns: str  # besides id
    steps: Sequence[str] = ("load",)  # "load", "load ROWS", "rollback VERSIONS", SQL with {} for the table, or the arguments of tarn table alter
    partition_by: str = ""


def widened(*sequences: str) -> Sample:
    """Returns a table with a column for each sequence of types, such as "small int32>int64", and rows from before and after."""
    columns = []
    steps = []
    for i, sequence in enumerate(sequences):
        column = f"small_{i}" if sequence.startswith("small ") else f"c_{i}"
        first, *wider = sequence.removeprefix("small ").split(">")
        columns.append(f"{column} {first}")
        steps += [f"widen|{column}|{kind}" for kind in wider]
    return Sample(", ".join(columns), ["load", *steps, "load"])


# Types that some engine rejects have a table of their own, because it rejects the whole table.
TYPES = {
    "numbers": Sample("""b bool, i8 tinyint, i16 int16, i32 int32, i64 int64, u8 uint8, u16 uint16, u32 uint32, u64 uint64, f16 float16, f32 float32,
        f64 float64, full_b bool not null, full_f64 float64 not null, none_i64 int64, few_i64 int64, few_u32 uint32, few_u64 uint64""", ["load", "load"]),
    "decimals": Sample("""d1 decimal(1,0), d9 decimal(9,2), d10 decimal(10,10), d18 decimal(18,3), d19 decimal(19,0), d28 decimal(28,9),
        d38 decimal(38,0), d38_38 decimal(38,38), few_d decimal(30,4), none_d decimal(12,2), hundreds decimal(5,-2), many decimal(17,-2)"""),
    "texts": Sample("s string, full_s string not null, few_s string, none_s string, long_s string, b binary, few_b binary"),
    "fixed": Sample("f1 fixed[1], f5 fixed[5], f16 fixed[16]"),
    "uuids": Sample("u uuid, few_u uuid not null, l list<uuid>"),
    "instants": Sample("""d date, s timestamp[s], ms timestamp[ms], us timestamp[us], utc_s timestamp[s, UTC], rome_ms timestamp[ms, Europe/Rome],
        utc_us timestamp[us, UTC], india timestamp[us, +05:30]"""),
    "far_instants": Sample("far_d date, far_s timestamp[s], far_ms timestamp[ms, UTC], far_us timestamp[us]"),
    "nanos": Sample("ns timestamp[ns], utc_ns timestamp[ns, UTC]"),
    "times": Sample("s time[s], ms time[ms], us time[us]"),
    "durations": Sample("s duration[s], ms duration[ms], us duration[us], ns duration[ns], time_ns time[ns]"),
    "lists": Sample("""i list<int32>, s list<string>, b list<bool>, full_f list<float64> not null, none_l list<string>, ll list<list<int64>>,
        d list<decimal(20,2)>, t list<timestamp[s]>, ls list<struct<a: int16, s: string>>, u list<uint64>, h list<float16>"""),
    "structs": Sample("""s struct<a: int64, s: string, b: bool>, full_s struct<a: uint32> not null, none_s struct<a: tinyint, s: string>,
        deep struct<l: list<struct<x: binary, l: list<date>>>, s: struct<d: decimal(5,1), f: float32>>"""),
    "maps": Sample("s map<string, int64>, i map<int32, string>, l map<string, list<string>>, m map<string, map<int64, struct<a: float64>>>"),
    "deltas": Sample("""low_i32 int32, high_i32 int32, low_i64 int64, high_i64 int64 not null, high_u32 uint32, low_d9 decimal(9,2),
        high_d18 decimal(18,3), low_s timestamp[s], high_us timestamp[us, UTC], small_i64 int64, d date""", ["load 5000", "DELETE FROM {} WHERE id = 7"]),
    "empty": Sample("s string", []),
    "blocks": Sample("few_s string", ["load 66000"]),
    "shop.items": Sample("s string"),
}

DELETES = ["load", "load", "load", "DELETE FROM {} WHERE id % 3 = 0 AND id < 120", "DELETE FROM {} WHERE id >= 60 AND id < 120",
           "DELETE FROM {} WHERE i IS NULL"]
UPDATES = ["load", "UPDATE {} SET few_s = 'new', i = NULL WHERE id % 4 = 1", "UPDATE {} SET country = 'FR' WHERE id < 10", "widen|i|int64", "load"]
BLOCK_DELETES = ["load 66000", "DELETE FROM {} WHERE id % 5 = 0 OR id > 1000 AND id < 65600"]
ROLLBACKS = ["load", "load", "DELETE FROM {} WHERE id % 7 = 0", "DELETE FROM {} WHERE id % 2 = 0", "DELETE FROM {} WHERE id >= 60", "load",
             "rollback 3", "load"]

CHANGES = {
    "added": Sample("s string", ["load", "add|i int32", "load", "add|l list<string>", "add|st struct<a: int64, s: string>", "add|d decimal(20,2)",
                                 "load", "add|last string"]),
    "dropped": Sample("a string, l list<int32>, b int64, c string", ["load", "drop|a", "load", "drop|l"]),
    "added_again": Sample("a string, b int64, c int32", ["load", "drop|b", "add|b string", "drop|c", "add|c int32", "load"]),
    "renamed": Sample("a string, b int32, l list<string>", ["load", "rename|a|x", "rename|b|a", "load", "rename|x|b", "rename|l|größe m"]),
    "renamed_partition": Sample("country string, i int32", ["load", "rename|country|country_code", "load"], "country"),
    # Iceberg allows these changes of type.
    "promoted": widened("tinyint>int16", "tinyint>int64", "int32>int64", "uint8>int16", "uint16>uint32", "uint32>int64", "float16>float32", "float32>float64",
                        "decimal(5,2)>decimal(9,2)", "decimal(9,2)>decimal(18,2)", "decimal(18,2)>decimal(38,2)", "uint64>decimal(22,0)",
                        "timestamp[s]>timestamp[ms]", "timestamp[ms, UTC]>timestamp[us, UTC]"),
    # It does not allow these.
    "converted": widened("int32>string", "date>timestamp[us]", "uint32>uint64", "int16>float32", "int32>float64", "int32>decimal(12,2)",
                         "decimal(9,2)>decimal(20,6)", "small int64>decimal(9,2)", "duration[s]>duration[ms]", "bool>string", "float64>string",
                         "uuid>string", "tinyint>int32>decimal(12,2)>string"),
    "converted_nanos": widened("timestamp[us]>timestamp[ns]"),
    "converted_deleted": Sample("i int32", ["load", "DELETE FROM {} WHERE id % 3 = 0", "widen|i|string", "load", "DELETE FROM {} WHERE id % 4 = 0"]),
    "more_fields": Sample("s struct<a: int32, s: string>, ls list<struct<a: date>>", [
        "load", "widen|s|struct<n: list<string>, s: string, a: int64>", "load", "widen|ls|list<struct<z: string, a: date>>", "load"]),
    "reshaped": Sample("i int32, s struct<a: int32, b: int32, c: string>, ls list<struct<a: date, b: string>>, m map<int32, struct<a: string, b: int64>>", [
        "load", "ALTER TABLE {} DROP COLUMN s.a, RENAME COLUMN s.b TO a, RENAME COLUMN ls.element.a TO z, DROP COLUMN m.value.b, ALTER COLUMN m FIRST", "load",
        "widen|s|struct<a: int32, b: int32, c: string>", "ALTER TABLE {} ALTER COLUMN id AFTER s", "load"]),
    "required": Sample("i int32, s string", [
        "load", "DELETE FROM {} WHERE i IS NULL OR s IS NULL", "ALTER TABLE {} ALTER COLUMN i SET NOT NULL, ALTER COLUMN s SET NOT NULL"]),
    "defaults_v3": Sample("i int32", [
        "load", "ALTER TABLE {} ADD COLUMN n BIGINT NOT NULL DEFAULT 7, ADD COLUMN d DECIMAL(9,2) DEFAULT 1.5, ADD COLUMN at TIMESTAMPTZ DEFAULT '2024-05-01 12:00:00.5+02'",
        "ALTER TABLE {} ADD COLUMN day DATE DEFAULT '2024-05-01', ADD COLUMN s TEXT DEFAULT 'new', ADD COLUMN b BOOLEAN DEFAULT true, ALTER COLUMN i SET DEFAULT -1"]),
    "wider_nested": Sample("l list<int16>, t list<int32>, s struct<a: int32, s: string>, m map<int32, float32>", [
        "load", "widen|l|list<int64>", "widen|t|list<string>", "widen|s|struct<a: decimal(12,2), s: string>", "load", "widen|m|map<string, float64>", "load"]),
    "deleted": Sample("i int32, s string", DELETES),
    "deleted_v3": Sample("i int32, s string", DELETES),
    "deleted_nanos": Sample("i int32, ns timestamp[ns]", DELETES),
    "deleted_blocks": Sample("few_s string", BLOCK_DELETES),
    "deleted_blocks_v3": Sample("few_s string", BLOCK_DELETES),
    "deleted_all": Sample("i int32", ["load", "DELETE FROM {} WHERE id >= 0"]),
    "updated": Sample("country string, i int32, few_s string", UPDATES, "country"),
    "updated_v3": Sample("country string, i int32, few_s string", UPDATES, "country"),
    "rolled_back": Sample("i int32", ROLLBACKS),
    "rolled_back_v3": Sample("i int32", ROLLBACKS),
}

# The tests read each version of these.
HISTORIES = {
    "changing_rows": Sample("i int32", ["load", "load", "DELETE FROM {} WHERE id % 2 = 0", "UPDATE {} SET i = 7 WHERE id < 20", "rollback 2"]),
    "changing_columns": Sample("a int32, b string, c int32", ["load", "add|d date", "load", "rename|b|e", "drop|c", "widen|a|int64", "widen|a|string", "load"]),
}


def partitioned(partition_by: str, columns: str) -> Sample:
    """Returns a table with few rows, because nearly each one is a partition."""
    return Sample(columns, ["load 16"], partition_by)


PARTITIONS = {
    "by_text": partitioned("s", "s string"),
    "by_numbers": partitioned("b, i8, i64, u32", "b bool, i8 tinyint, i64 int64, u32 uint32"),
    "by_decimals": partitioned("d, u64", "d decimal(9,2), u64 uint64"),
    "by_bytes": partitioned("b, truncate(2, few_b)", "b binary, few_b binary"),
    "by_uuid": partitioned("u", "u uuid"),
    "by_time": partitioned("t", "t time[us]"),
    "by_date": partitioned("d", "d date"),
    "by_timestamp": partitioned("t, utc", "t timestamp[ms], utc timestamp[us, UTC]"),
    "by_year": partitioned("year(d), year(t)", "d date, t timestamp[s]"),
    "by_month": partitioned("month(d), month(t)", "d date, t timestamp[us, UTC]"),
    "by_day": partitioned("day(d), day(t)", "d date, t timestamp[ms, Europe/Rome]"),
    "by_hour": partitioned("hour(t)", "t timestamp[us]"),
    "by_truncate": partitioned("truncate(10, small_i), truncate(2, s), truncate(5, d)", "small_i int32, s string, d decimal(9,2)"),
    "by_struct": partitioned("st.s, month(st.at.d)", "st struct<s: string, at: struct<d: date>>"),
    "by_many_buckets": partitioned("bucket(2147483647, id)", "s string"),
    "by_bucket": Sample("s string", ["load"], "bucket(4, id)"),
    "by_bucket_and_text": Sample("country string", ["load", "DELETE FROM {} WHERE id % 5 = 0"], "bucket(2, id), country"),
}

ALL = TYPES | CHANGES | HISTORIES | PARTITIONS


def table(lake: Lake, name: str) -> str:
    """Creates a sample table unless the lake has it, and returns its name. Tests must not change it."""
    if name not in lake.samples:
        lake.samples.add(name)
        create(lake, name, ALL[name])
    return name


def create(lake: Lake, name: str, sample: Sample) -> None:
    flags = ["--partition-by", sample.partition_by] if sample.partition_by else []
    lake.create(name, "id int64 not null, " + sample.columns, *flags)
    if name.endswith("_v3"):
        lake.tarn("table", "alter", name, "add", "ns timestamp[ns]")
        lake.tarn("table", "alter", name, "drop", "ns")

    next_id = 0
    for step in sample.steps:
        verb, _, number = step.partition(" ")
        if verb == "load":
            count = int(number or ROWS)
            lake.load(name, sample_rows(schema_of(lake, name), next_id, count))
            next_id += count
        elif verb == "rollback":
            lake.tarn("table", "rollback", name, "--to", lake.version(name) - int(number))
        elif "{}" in step:
            lake.query(step.format(name))
        else:
            lake.tarn("table", "alter", name, *step.split("|"))


def schema_of(lake: Lake, name: str) -> pa.Schema:
    return lake.schema(name)
