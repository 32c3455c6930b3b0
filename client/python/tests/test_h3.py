"""The H3 functions equal the h3 library, in the node's engine and in DuckDB."""

import random
import re

import pyarrow as pa
import pytest
import tarn
from h3.api import basic_int as h3

draw = random.Random(1)
CELLS = [h3.latlng_to_cell(draw.uniform(-90, 90), draw.uniform(-180, 180), i % 16) for i in range(2000)] + h3.get_pentagons(7)
NOT_CELLS = [0, 1, 2**63 - 1, None]


def parent(cell: int | None, resolution: int) -> int | None:
    return h3.cell_to_parent(cell, resolution) if cell not in NOT_CELLS and h3.get_resolution(cell) >= resolution else None


@pytest.mark.parametrize("kind", [pa.int64(), pa.uint64()], ids=str)
@pytest.mark.parametrize("order", ["id", "row_number() OVER (ORDER BY id)"], ids=["engine", "duckdb"])
def test_functions(lake: tarn.Lake, joins: None, kind: pa.DataType, order: str) -> None:
    cells = CELLS + NOT_CELLS
    lake.append(f"cells_{kind}", {"id": range(len(cells)), "cell": pa.array(cells, kind)}, create=True, key="once")
    parents = ", ".join(f"h3_cell_to_parent(cell, {r})" for r in range(16))
    found = lake.sql(f"SELECT h3_get_resolution(cell), h3_h3_to_string(cell), h3_string_to_h3(upper(h3_h3_to_string(cell))), {parents} FROM cells_{kind} ORDER BY {order}")
    wanted = [(h3.get_resolution(c), h3.int_to_str(c), c, *(parent(c, r) for r in range(16))) for c in CELLS]
    assert found.fetchall() == wanted + [(None,) * 19] * len(NOT_CELLS)

    for text in ("", "862a100d7fffff", "0862a100d7ffffff", "862a100d7fffffg", "162a100d7ffffff"):
        assert lake.sql(f"SELECT h3_string_to_h3(?) FROM cells_{kind} ORDER BY {order} LIMIT 1", [text]).fetchall() == [(None,)]
    with pytest.raises(tarn.Error, match="resolution 16 is not between"):
        lake.sql(f"SELECT h3_cell_to_parent(cell, 16) FROM cells_{kind}").fetchall()


@pytest.mark.parametrize("kind", ["BIGINT", "UBIGINT"])
def test_parents_prune(lake: tarn.Lake, kind: str) -> None:
    distinct = CELLS + NOT_CELLS
    lake.sql(f"CREATE TABLE places_{kind} (cell {kind}) SORTED BY (cell)")
    lake.append(f"places_{kind}", {"cell": pa.array(distinct * 400, pa.int64())})
    for resolution in (0, 3, 9, 15):
        one, other = (parent(cell, resolution) for cell in (CELLS[15], CELLS[31]))
        for test, holds in [(f"= {one}", {one}.__contains__), (f"IN ({one}, {other}, {one - 1})", {one, other}.__contains__)]:
            for negation in ("", "NOT"):
                count = sum(p is not None and holds(p) != bool(negation) for p in (parent(cell, resolution) for cell in distinct))
                query = f"SELECT count(*) FROM places_{kind} WHERE {negation} (h3_cell_to_parent(cell, {resolution}) {test})"
                assert lake.sql(query).fetchall() == [(400 * count,)], query

    lake.sql(f"CREATE TABLE fine_{kind} (id BIGINT, cell {kind}) SORTED BY (cell)")
    lake.append(f"fine_{kind}", {"id": range(1_000_000), "cell": CELLS[15:2000:16] * 8000})
    for test in (f"= {parent(CELLS[15], 4)}", f"IN ({parent(CELLS[15], 4)}, 1)"):
        plan = str(lake.sql(f"EXPLAIN ANALYZE SELECT sum(id) FROM fine_{kind} WHERE h3_cell_to_parent(cell, 4) {test}").fetchall())
        assert re.search(r"blocks +read [12] of 16", plan), plan
