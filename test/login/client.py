"""Runs each input line as a query on one connection, with the saved login; see login.js."""

import sys

import tarn

with tarn.connect() as lake:
    for line in sys.stdin:
        print(lake.sql(line).fetchall()[0][0], flush=True)
