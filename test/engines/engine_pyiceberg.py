"""PyIceberg, and the data frames that use its catalog: Polars, with its own reader of files, and pandas."""

from __future__ import annotations

import datetime
import importlib.util
import operator

import pyarrow as pa

import cells
from adapter import Engine, Limit

COMPARISONS = {"=": operator.eq, "<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}


def row_filter(where: cells.Where):
    from pyiceberg import expressions as e

    kinds = {"=": e.EqualTo, "<": e.LessThan, "<=": e.LessThanOrEqual, ">": e.GreaterThan, ">=": e.GreaterThanOrEqual}
    found = e.AlwaysTrue()
    for column, comparison, value in where:
        if value is None:
            found &= e.IsNull(column) if comparison == "IS NULL" else e.NotNull(column)
        else:
            found &= kinds[comparison](column, value.isoformat() if isinstance(value, datetime.date) else value)
    return found


def cell_of(value: object) -> object:
    """Converts a value of a data frame of pandas."""
    import numpy as np
    import pandas as pd

    if isinstance(value, dict):
        return {name: cell_of(field) for name, field in value.items()}
    if isinstance(value, np.ndarray | tuple):
        return [cell_of(element) for element in value]
    if isinstance(value, list):  # a map
        return sorted(map(cell_of, value), key=lambda pair: pair[0])
    if pd.isna(value):
        return None
    if isinstance(value, pd.Timestamp):
        value = value.to_datetime64()
    return cells.cells_of(pa.array([value]))[0]


class PyIceberg(Engine):
    name = "pyiceberg"
    limits = [Limit("a list of structs is empty instead of null", columns="lists.ls structs.deep more_fields.ls reshaped.ls reshaped.m")]

    @classmethod
    def missing(cls):
        return None if importlib.util.find_spec(cls.name) else f"the package {cls.name}"

    def connect(self, url, token):
        from pyiceberg.catalog.rest import RestCatalog

        self.catalog = RestCatalog("lake", uri=url, token=token)

    def connect_with_oauth(self, url, client_id, secret):
        from pyiceberg.catalog.rest import RestCatalog

        self.catalog = RestCatalog("lake", uri=url, credential=f"{client_id}:{secret}", **{"oauth2-server-uri": f"{url}/v1/oauth/tokens"})

    def scan(self, table, snapshot, where, columns):
        return self.catalog.load_table(table).scan(row_filter(where), tuple(columns or "*"), snapshot_id=snapshot)

    def rows(self, table, snapshot=None, where=(), columns=None):
        return cells.rows_of(self.scan(table, snapshot, where, columns).to_arrow())

    def insert(self, table):
        self.catalog.load_table(table).append(pa.table({"id": [1]}))


class Pandas(PyIceberg):
    name = "pandas"
    limits = [*PyIceberg.limits, Limit("pyarrow does not convert a list of UUIDs for pandas", columns="uuids.l")]

    def connect(self, url, token):
        self.catalog = {"catalog_name": "lake", "catalog_properties": {"uri": url, "token": token}}

    def rows(self, table, snapshot=None, where=(), columns=None):
        import pandas as pd

        frame = pd.read_iceberg(table, **self.catalog, columns=columns, row_filter=row_filter(where), snapshot_id=snapshot)
        return [{name: cell_of(value) for name, value in row.items()} for row in frame.to_dict("records")]

    def reduce(self, cell):
        """In pandas a null is NaN, so that integers beside a null are floats."""
        if isinstance(cell, list):
            return [self.reduce(element) for element in cell]
        if isinstance(cell, dict):
            return {name: self.reduce(value) for name, value in cell.items()}
        if isinstance(cell, int):
            return float(cell)
        return None if cell == "NaN" else cell

    def insert(self, table):
        import pandas as pd

        pd.DataFrame({"id": [1]}).to_iceberg(table, **self.catalog, append=True)


class Polars(PyIceberg):
    name = "polars"
    limits = []

    def frame(self, table, snapshot=None):
        import polars as pl

        return pl.scan_iceberg(self.catalog.load_table(table), snapshot_id=snapshot)

    def rows(self, table, snapshot=None, where=(), columns=None):
        import polars as pl

        frame = self.frame(table, snapshot)
        for column, comparison, value in where:
            if value is None:
                frame = frame.filter(pl.col(column).is_null() if comparison == "IS NULL" else pl.col(column).is_not_null())
            else:
                frame = frame.filter(COMPARISONS[comparison](pl.col(column), value))
        return cells.rows_of(frame.select(columns or pl.all()).collect().to_arrow())

    def totals(self, table, column):
        import polars as pl

        return self.frame(table).select(pl.len(), pl.col(column).sum()).collect().row(0)

    def insert(self, table):
        import polars as pl

        pl.DataFrame({"id": [1]}).write_iceberg(self.catalog.load_table(table), mode="append")
