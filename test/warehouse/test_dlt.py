"""dlt's destination postgres."""

from datetime import date, datetime, timezone
from decimal import Decimal

import dlt
import pytest

PLACED = datetime(2024, 5, 6, 7, 8, 9, tzinfo=timezone.utc)
NOTE = "it's \\ é\n" + "x" * 500  # 3,000 rows are one statement of more than 1 MiB


def orders(ids: range, **more: object) -> list[dict]:
    values = {"note": NOTE, "total": Decimal("1.25"), "placed": PLACED, "day": date(2024, 5, 6), "hash": b"\0\xff"}
    return [{"id": i, "paid": True, "weight": 0.5, "lines": [{"qty": i}], **values, **more} for i in ids]


@pytest.mark.parametrize("disposition, kept", [("append", 3000), ("replace", 0), ("merge", 2990)])
def test_load_twice(url, db, tmp_path, disposition, kept):
    dataset = f"dlt_{disposition}"

    def load(rows: list[dict], directory: str) -> dlt.Pipeline:
        destination = dlt.destinations.postgres(url.replace("@", ":unused@"))
        pipeline = dlt.pipeline("shop", str(tmp_path / directory), destination=destination, dataset_name=dataset)
        pipeline.run(rows, table_name="orders", write_disposition=disposition, primary_key="id")
        return pipeline

    load(orders(range(3000)), "first")
    # In a new directory, dlt restores its state from the database. It also adds a column.
    pipeline = load(orders(range(2990, 3010), status="new"), "second")

    want = [(i, None, i) for i in range(kept)] + [(i, "new", i) for i in range(2990, 3010)]
    got = db.execute(f"""SELECT id, status, qty FROM {dataset}.orders o
        FULL JOIN {dataset}.orders__lines l ON l._dlt_parent_id = o._dlt_id ORDER BY status DESC, id""")
    assert got.fetchall() == want
    values = pipeline.dataset().orders.select("note", "total", "placed").fetchall()
    assert set(values) == {(NOTE, Decimal("1.25"), PLACED)}
    assert db.execute(f"SELECT DISTINCT hash FROM {dataset}.orders").fetchall() == [(b"\0\xff",)]
