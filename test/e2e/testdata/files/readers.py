"""Reads tables with the reader that the argument names. The jobs come as JSON on standard input: see readJob in files_readers_test.go."""

import functools
import json
import os
import pathlib
import sys

import pyarrow as pa
import pyarrow.dataset
import pyarrow.parquet


def read_pyarrow(job):
    return pa.parquet.read_table(job["dir"])


def read_pyarrow_ipc(job):
    return pa.dataset.dataset(job["dir"], format="ipc").to_table()


def read_pandas(job):
    import pandas

    # The types of NumPy have no nulls among integers.
    frame = pandas.read_parquet(job["dir"], dtype_backend="pyarrow")
    return pa.Table.from_pandas(frame, preserve_index=False)


def read_pandas_numpy(job):
    """Returns the exact rows, if pandas without any option has what NumPy's types keep of them."""
    import pandas

    exact = pa.parquet.read_table(job["dir"], partitioning=None)
    pandas.testing.assert_frame_equal(pandas.read_parquet(job["dir"])[exact.column_names], exact.to_pandas(), check_exact=True)
    return exact


def read_polars(job):
    import polars

    return polars.read_parquet(job["dir"]).to_arrow()


def read_polars_ipc(job):
    import polars

    return polars.read_ipc(job["dir"] + "/**/*.arrow").to_arrow()


def read_clickhouse(job, extension="parquet", name="Parquet"):
    import chdb

    query = f"SELECT * FROM file('{job['dir']}/**/*.{extension}', {name}) SETTINGS output_format_arrow_string_as_string = 0"
    return pa.ipc.open_file(chdb.query(query, "Arrow").bytes()).read_all()


def read_clickhouse_ipc(job):
    return read_clickhouse(job, "arrow", "Arrow")


@functools.cache
def spark():
    from pyspark.sql import SparkSession

    os.environ["SPARK_LOCAL_IP"] = "127.0.0.1"
    settings = {"spark.ui.enabled": "false", "spark.local.dir": os.environ["TMPDIR"], "spark.sql.session.timeZone": "UTC"}
    return SparkSession.builder.master("local[1]").config(map=settings).getOrCreate()


def read_spark(job):
    return spark().read.parquet(job["dir"]).toArrow()


def write_control(job):
    """Writes the rows of an Arrow file again. Like the mount, it stores no Arrow schema in Parquet."""
    table = pa.ipc.open_file(job["files"][0]).read_all()
    out = pathlib.Path(job["out"])
    out.parent.mkdir(parents=True, exist_ok=True)
    if out.suffix == ".parquet":
        pa.parquet.write_table(table, out, compression="none", store_schema=False, store_decimal_as_integer=True)
        return
    with pa.ipc.new_file(out, table.schema) as writer:
        writer.write_table(table)


def run(read, job):
    try:
        table = read(job)
        table.validate(full=True)
    except BaseException as error:  # a panic of Polars is no Exception
        pathlib.Path(job["out"] + ".error").write_text(f"{type(error).__name__}: {error}")
        return
    with pa.ipc.new_stream(job["out"] + ".0.arrows", table.schema) as writer:
        writer.write_table(table)


def main(reader):
    for job in json.load(sys.stdin) or []:
        if reader == "control":
            write_control(job)
        else:
            run(globals()["read_" + reader.replace("-", "_")], job)
    if reader == "spark":
        spark().stop()


main(sys.argv[1])
