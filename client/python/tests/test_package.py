"""The package as other programs and processes use it."""

import pickle
from pathlib import Path

import tarn


def test_version_is_that_of_the_release() -> None:
    assert tarn.__version__ == (Path(__file__).parents[3] / "VERSION").read_text().strip().replace("-rc.", "rc")


def test_tables_and_parts_are_pickled(lake: tarn.Lake) -> None:
    lake.append("pickled", {"id": [1, 2, 3], "name": ["a", "b", "c"]}, create=True)
    table = pickle.loads(pickle.dumps(lake.table("pickled")))
    for columns in (None, ["id", "name"]):
        with table.split(1, columns) as split:
            [part] = pickle.loads(pickle.dumps(split.parts))
            assert (part.rows, part.bytes) == (table.rows, table.bytes) != (0, 0)
            assert lake.read_part(part, ["name"]).fetchall() == [("a",), ("b",), ("c",)]
    table._lake.close()
