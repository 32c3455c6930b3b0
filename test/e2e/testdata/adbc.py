"""Queries and loads tables with ADBC, as notebooks do: adbc.py grpc://HOST:PORT"""

import sys

import adbc_driver_flightsql.dbapi as flight
import pandas as pd
import pyarrow as pa

with flight.connect(sys.argv[1], autocommit=True) as connection, connection.cursor() as cursor:
    orders = pa.table({"id": [1, 2, 3], "country": ["IT", "FR", None], "total": [1.5, 2.25, 10.0]})
    assert cursor.adbc_ingest("orders", orders, mode="create") == 3
    assert cursor.adbc_ingest("orders", orders, mode="append") == 3

    cursor.execute("SELECT country, sum(total) AS total FROM orders GROUP BY country ORDER BY country")
    got = cursor.fetch_arrow_table().to_pydict()
    assert got == {"country": ["FR", "IT", None], "total": [4.5, 3.0, 20.0]}, got

    cursor.execute("SELECT count(*) FROM orders a JOIN orders b USING (id) WHERE id > ? AND a.country = ?", (1, "FR"))
    assert cursor.fetchone() == (4,)
    for country, want in (("IT", 2), ("FR", 2), ("DE", 0)):  # the cursor keeps the statement
        cursor.execute("SELECT count(*) FROM orders WHERE country = ?", (country,))
        assert cursor.fetchone() == (want,), country
    cursor.execute("INSERT INTO orders VALUES (?, ?, ?)", (4, None, 1.0))
    cursor.execute("SELECT count(*) FROM orders WHERE country IS NULL")
    assert cursor.fetchone() == (3,)

    cursor.execute("INSERT INTO orders VALUES (?, ?, ?) RETURNING id, total * 2 AS double", (5, "IT", 1.0))
    assert cursor.fetchall() == [(5, 2.0)]
    cursor.execute("DELETE FROM orders WHERE id = 5 RETURNING country")
    assert cursor.fetchall() == [("IT",)]

    cursor.execute("SELECT * FROM orders WHERE id = 3")
    assert len(cursor.fetch_df()) == 2

    # The driver sends nothing for an empty DataFrame, but an empty batch has its columns.
    nobody = pd.DataFrame({"id": pd.Series([], dtype="int64"), "name": pd.Series([], dtype="str")})
    try:
        cursor.adbc_ingest("customers", nobody, mode="create")
    except flight.Error as error:
        assert "RecordBatch.from_pandas" in str(error), error
    else:
        raise AssertionError("the driver can send an empty DataFrame now: change docs/guides/sql-clients.md")
    assert cursor.adbc_ingest("customers", pa.RecordBatch.from_pandas(nobody), mode="create") == 0
    cursor.execute("SELECT * FROM customers")
    assert cursor.fetch_arrow_table().schema.names == ["id", "name"]
    cursor.execute("DROP TABLE customers")

    catalogs = connection.adbc_get_objects(depth="tables").read_all().to_pylist()
    tables = [t["table_name"] for c in catalogs for s in c["catalog_db_schemas"] for t in s["db_schema_tables"]]
    assert tables == ["orders"], tables

    try:
        cursor.execute("SELECT nosuch FROM orders")
        cursor.fetchall()
    except flight.Error as error:
        assert "nosuch" in str(error) and "tarn-error" not in str(error), error
    else:
        raise AssertionError("a missing column is no error")

# Without autocommit, an ingest belongs to the transaction.
with flight.connect(sys.argv[1]) as connection, connection.cursor() as cursor:
    for end in (connection.rollback, connection.commit):
        cursor.adbc_ingest("pending", orders, mode="create")
        cursor.adbc_ingest("pending", orders, mode="append")
        cursor.execute("SELECT count(*) FROM pending")
        assert cursor.fetchone() == (6,)
        end()
    cursor.execute("DROP TABLE pending")
    connection.commit()
