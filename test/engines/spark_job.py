"""The driver of test_spark_cluster.py: spark_job.py SETTINGS_AS_JSON SQL prints the rows of the statement."""

import json
import sys

from pyspark.sql import SparkSession

with SparkSession.builder.config(map=json.loads(sys.argv[1])).getOrCreate() as session:
    print("rows:", json.dumps(session.sql(sys.argv[2]).collect()), flush=True)
