"""DataFrame.to_sql through SQLAlchemy."""

import numpy as np
import pandas as pd
import pytest
import sqlalchemy


def wide_frame(rows: int) -> pd.DataFrame:
    """Returns rows of 20 columns and about 1.3 kB."""
    numbers = np.arange(rows)
    columns = {}
    for i in range(4):
        columns[f"Count {i}"] = numbers - i
        columns[f"ratio_{i}"] = np.where(numbers % 10 == i, np.nan, numbers / 7)
        columns[f"flag_{i}"] = numbers % 4 == i
        columns[f"time_{i}"] = pd.date_range("2024-01-01", periods=rows, freq="s", unit="us")
        columns[f"text_{i}"] = [f"{n}'s 100% é".ljust(280, "x") for n in numbers]
    return pd.DataFrame(columns)


def assert_stored(engine: sqlalchemy.Engine, table: str, frame: pd.DataFrame) -> None:
    stored = pd.read_sql_table(table, engine, index_col="index").sort_index().rename_axis(None)
    pd.testing.assert_frame_equal(stored, frame, check_exact=True)


@pytest.mark.parametrize("driver", ["psycopg2", "psycopg"])
def test_wide_rows(url, short, driver):
    engine = sqlalchemy.create_engine(url.replace("://", f"+{driver}://"))
    frame = wide_frame(2_000 if short else 100_000)
    frame.to_sql(f"wide_{driver}", engine)
    assert_stored(engine, f"wide_{driver}", frame)


def test_replace_and_append(url):
    engine = sqlalchemy.create_engine(url.replace("://", "+psycopg2://"))
    frame = wide_frame(1_100)
    frame[:5].to_sql("order details", engine)
    frame[:10].to_sql("order details", engine, if_exists="replace")
    frame[10:].to_sql("order details", engine, if_exists="append", method="multi")
    assert_stored(engine, "order details", frame)
