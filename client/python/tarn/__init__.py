"""Query and load the tables of a Tarn lakehouse.

    import tarn

    lake = tarn.connect("127.0.0.1:7460")
    lake.sql("SELECT country, sum(total) AS total FROM orders GROUP BY country").df()
    lake.append("orders", frame)
"""

from .append import Receipt
from .changes import Changes
from .error import (
    DatabaseError,
    DataError,
    Error,
    IntegrityError,
    InterfaceError,
    InternalError,
    NotSupportedError,
    OperationalError,
    ProgrammingError,
)
from .lake import Lake, connect
from .result import Result
from .split import Part, Split
from .table import Commit, NamedVersion, Table
from .transaction import Transaction
from .write_tables import MovePosition, Position, TableWrite

__version__ = "1.0.0rc2"

__all__ = [
    "Changes",
    "Commit",
    "DataError",
    "DatabaseError",
    "Error",
    "IntegrityError",
    "InterfaceError",
    "InternalError",
    "Lake",
    "MovePosition",
    "NamedVersion",
    "NotSupportedError",
    "OperationalError",
    "Part",
    "Position",
    "ProgrammingError",
    "Receipt",
    "Result",
    "Split",
    "Table",
    "TableWrite",
    "Transaction",
    "connect",
]
