"""The type hints are complete."""

from pathlib import Path

import pytest


@pytest.mark.long
def test_mypy(monkeypatch) -> None:  # type: ignore[no-untyped-def]
    from mypy import api

    monkeypatch.chdir(Path(__file__).parents[1])
    report, errors, status = api.run(["--strict"])
    assert status == 0, report + errors
