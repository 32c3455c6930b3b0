"""What the tests need of an engine. Each file engine_NAME.py has subclasses of Engine."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path

import cells


@dataclass(frozen=True)
class Limit:
    """Something that the engine cannot do with any Iceberg table. Never a fault of Tarn."""

    reason: str
    tests: str = ""  # patterns such as "test_rows:nanos test_write": these tests must fail
    columns: str = ""  # such as "numbers.u64": these columns are not selected, and a test shows that they are wrong

    def covers(self, test: str) -> bool:
        return any(fnmatchcase(test, pattern) for pattern in self.tests.split())


class Engine:
    """A client of the Iceberg catalog. It has only the address and a token, and reads files with vended keys."""

    name: str
    limits: Sequence[Limit] = ()

    @classmethod
    def missing(cls) -> str | None:
        """Returns what has to be installed first. Then the tests of the engine are skipped."""
        return None

    def __init__(self, directory: Path) -> None:
        """Starts the engine, once for all its tests."""
        self.directory = directory

    def close(self) -> None:
        """Ends all processes of the engine."""

    def connect(self, url: str, token: str) -> None:
        """Uses this catalog from now on, and forgets all that is cached of the last one. It is called before each test."""
        raise NotImplementedError

    def rows(self, table: str, snapshot: int | None = None, where: cells.Where = (), columns: Sequence[str] | None = None) -> list[cells.Row]:
        """Returns rows of "NAMESPACE.TABLE" in any order. Without a snapshot, it loads the table again. Errors have the engine's text."""
        raise NotImplementedError

    def totals(self, table: str, column: str) -> tuple[int, int]:
        """Returns count(*) and sum(column) of one snapshot. Engines with SQL compute them."""
        values = [row[column] for row in self.rows(table, columns=[column])]
        return len(values), sum(value for value in values if value is not None)

    def insert(self, table: str) -> None:
        """Tries to append a row to a table whose only column is "id int64"."""
        raise NotImplementedError

    def execute(self, statement: str) -> None:
        """Runs SQL, if the engine has it."""
        raise NotImplementedError

    def name_of(self, name: str) -> str:
        """Returns the name of a namespace, or of NAMESPACE.TABLE, in the engine's SQL."""
        return f"lake.{name}"

    def reduce(self, cell: object) -> object:
        """Removes from a cell what the engine cannot represent in any column."""
        return cell

    @classmethod
    def left_out(cls, table: str) -> list[str]:
        """Returns the columns of a sample table that the engine gets wrong."""
        names = [name for limit in cls.limits for name in limit.columns.split()]
        return [name.removeprefix(table + ".") for name in names if name.startswith(table + ".")]


def qualified(table: str) -> str:
    """Returns Iceberg's name for a table of Tarn."""
    return table if "." in table else f"public.{table}"


def select(source: str, columns: Sequence[str] | None) -> str:
    """Returns a SELECT in standard SQL."""
    names = ", ".join(f'"{column}"' for column in columns) if columns else "*"
    return f"SELECT {names} FROM {source}"
