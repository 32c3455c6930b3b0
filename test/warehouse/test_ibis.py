"""Ibis's backend postgres."""

from datetime import date, datetime
from decimal import Decimal

import ibis
import pandas as pd
import pytest
from ibis import _


@pytest.fixture(scope="module")
def backend(url, db):
    db.execute("CREATE TABLE sales (id int PRIMARY KEY, qty int, price numeric(10,2), name text, sold timestamp)")
    db.execute("""INSERT INTO sales VALUES (1, 25, 1.00, 'red 12', '2024-01-31 10:07'),
        (2, 28, 1.01, 'blue 7', '2024-02-29 23:59'), (3, NULL, NULL, NULL, NULL)""")
    return ibis.connect(url)


# Each expression has its values for the first two rows.
EXPRESSIONS = {
    "division": (_.qty / 10, [2.5, 2.8]),
    "floor division": (_.qty // 10, [2, 2]),
    "rounded mean": (_.price.mean().round(2), [Decimal("1.01")] * 2),
    "running sum": (_.qty.cumsum(order_by="id"), [25, 53]),
    "nulls first": (ibis.row_number().over(order_by=ibis.desc("price", nulls_first=True)), [2, 1]),
    "nulls last": (ibis.row_number().over(order_by=ibis.desc("price")), [1, 0]),
    "bucket": (_.sold.bucket(minutes=5), [datetime(2024, 1, 31, 10, 5), datetime(2024, 2, 29, 23, 55)]),
    "interval": (_.sold + _.id.as_interval("D"), [datetime(2024, 2, 1, 10, 7), datetime(2024, 3, 2, 23, 59)]),
    "month": (_.sold.truncate("M").date(), [date(2024, 1, 1), date(2024, 2, 1)]),
    "strftime": (_.sold.strftime("%Y-%m-%d"), ["2024-01-31", "2024-02-29"]),
    "weekday": (_.sold.day_of_week.index(), [2, 3]),
    "weekday name": (_.sold.day_of_week.full_name(), ["Wednesday", "Thursday"]),
    "extract": (_.name.re_extract(r"(\d+)", 1), ["12", "7"]),
    "capitalize": (_.name.capitalize(), ["Red 12", "Blue 7"]),
    "split": (_.name.split(" ")[0], ["red", "blue"]),
}


@pytest.mark.parametrize("name", EXPRESSIONS)
def test_expression(backend, name):
    expression, want = EXPRESSIONS[name]
    rows = backend.table("sales").select("id", value=expression).order_by("id").to_pyarrow()
    assert rows["value"].to_pylist()[:2] == want


def test_aggregates(backend):
    totals = backend.table("sales").aggregate(a=_.qty.median(), b=_.name.nunique(), c=_.qty.var(), d=_.id.argmax(_.qty))
    assert totals.execute().values.tolist() == [[26.5, 2, 4.5, 2]]


def test_catalog(backend):
    assert "sales" in backend.list_tables()
    assert "public" in backend.list_databases()
    types = [str(t) for t in backend.table("sales").schema().types]
    assert types == ["!int32", "int32", "decimal(10, 2)", "string", "timestamp(6)"]


def test_sql(backend):
    assert backend.sql("SELECT qty / 10 AS tens FROM sales").tens.sum().execute() == 4


def test_tables_and_views(backend):
    labels = ibis.memtable(pd.DataFrame({"id": [1, 2], "label": ["a", "b"]}))
    joined = backend.table("sales").join(labels, "id").select("label", "qty")
    backend.create_table("labeled", joined)
    table = backend.create_table("labeled", joined, overwrite=True)
    backend.insert("labeled", pd.DataFrame({"label": ["a"], "qty": [1]}))
    view = backend.create_view("label_totals", table.group_by("label").aggregate(total=_.qty.sum()))
    assert view.cache().order_by("label").execute().values.tolist() == [["a", 26], ["b", 28]]

    backend.drop_view("label_totals")
    backend.drop_table("labeled")
    assert backend.list_tables(like="label") == []
