"""Times queries of DuckDB and Spark on two S3 servers in turn. The plan is the argument."""

import json
import os
import sys
import tempfile
import time

plan = json.loads(sys.argv[1])


def measure(engine, ask_sides):
    """Runs each query on each side, after two runs that warm them up, and compares the answers."""
    for name, text in plan["queries"]:
        seconds = [[] for _ in ask_sides]
        answers = set()
        for _ in range(2 + plan["runs"]):
            for side, ask in enumerate(ask_sides):
                start = time.perf_counter()
                rows = ask(text)
                seconds[side].append(time.perf_counter() - start)
                answers.add(frozenset(map(tuple, rows)))
        assert len(answers) == 1, f"{engine}, {name}: the answers differ"
        for tarn, plain in list(zip(*seconds))[2:]:
            print(f"Benchmark{engine}/{name.replace(' ', '_')} 1 {1000 * tarn} ms {1000 * plain} versitygw:ms")


def on(text, pattern):
    return text.replace("LINES", pattern.format("lines")).replace("PARTS", pattern.format("parts"))


def duckdb_on(side):
    import duckdb
    from duckdb_extensions import import_extension

    database = duckdb.connect(config={"extension_directory": f"{sys.prefix}/duckdb"})
    import_extension("httpfs", con=database)
    database.execute(f"""LOAD httpfs; SET enable_external_file_cache = false;
        CREATE SECRET (TYPE s3, KEY_ID 'anyone', SECRET 'anyone', REGION 'tarn', URL_STYLE 'path', USE_SSL false,
            ENDPOINT '{side["s3"].removeprefix("http://")}')""")
    return lambda text: database.sql(on(text, "read_parquet('s3://lake/{}/**/*.parquet')")).fetchall()


def spark_on(session, name, side):
    key = f"spark.sql.catalog.{name}"
    settings = {
        key: "org.apache.iceberg.spark.SparkCatalog",
        f"{key}.type": "rest",
        f"{key}.uri": side["catalog"],
        f"{key}.token": "anyone",
    }
    for setting, value in settings.items():
        session.conf.set(setting, value)
    return lambda text: session.sql(on(text, name + ".public.{}")).collect()


def measure_spark(directory):
    from pyspark.sql import SparkSession

    os.environ.update(SPARK_LOCAL_IP="127.0.0.1", PYSPARK_PYTHON=sys.executable)
    settings = {
        "spark.driver.host": "127.0.0.1",
        "spark.driver.memory": "4g",
        "spark.driver.extraClassPath": plan["jars"] + "/*",
        "spark.local.dir": directory,
        "spark.log.level": "ERROR",
        "spark.sql.shuffle.partitions": str(os.cpu_count()),
        "spark.sql.warehouse.dir": directory,
        "spark.ui.enabled": "false",
        "spark.ui.showConsoleProgress": "false",
    }
    with SparkSession.builder.master("local[*]").config(map=settings).getOrCreate() as session:
        measure("Spark", [spark_on(session, f"side{i}", side) for i, side in enumerate(plan["sides"])])


measure("DuckDB", [duckdb_on(side) for side in plan["sides"]])
with tempfile.TemporaryDirectory() as temporary:
    measure_spark(temporary)
