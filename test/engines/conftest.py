"""Fixtures, and the expansion of each test with the fixture "engine" to all engines."""

from __future__ import annotations

import importlib
from collections.abc import Iterator
from pathlib import Path

import pytest

from adapter import Engine
from tarnkit import Lake


def all_engines() -> list[type[Engine]]:
    modules = [importlib.import_module(path.stem) for path in sorted(Path(__file__).parent.glob("engine_*.py"))]
    classes = [value for module in modules for value in vars(module).values() if isinstance(value, type) and value.__module__ == module.__name__]
    return [value for value in classes if issubclass(value, Engine) and "name" in vars(value)]


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--engines", default="", help="names of the engines to test, with commas (default: all)")


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    if "started_engine" not in metafunc.fixturenames:
        return

    engines = {engine.name: engine for engine in all_engines()}
    chosen = metafunc.config.getoption("engines")
    names = chosen.split(",") if chosen else list(engines)
    metafunc.parametrize("started_engine", [engines[name] for name in names], ids=names, indirect=True, scope="session")


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Applies the mark "only" and the limits, and sorts the tests so that one engine runs at a time."""
    items[:] = [item for item in items if concerns_its_engine(item)]
    items.sort(key=lambda item: engine_of(item).name if engine_of(item) else "")

    for item in filter(engine_of, items):
        test = item.originalname + ":" + "-".join(str(value) for name, value in item.callspec.params.items() if name != "started_engine")
        for limit in engine_of(item).limits:
            if limit.covers(test) or limit.covers(item.originalname):
                item.add_marker(pytest.mark.xfail(reason=limit.reason, strict=True))


def engine_of(item: pytest.Item) -> type[Engine] | None:
    return item.callspec.params.get("started_engine") if hasattr(item, "callspec") else None


def concerns_its_engine(item: pytest.Item) -> bool:
    only = item.get_closest_marker("only")
    return only is None or engine_of(item).name in only.args


@pytest.fixture(scope="session")
def lake(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lake]:
    """One node without merges, so that the files of a table are those of its loads."""
    with Lake(tmp_path_factory.mktemp("lake")) as found:
        yield found


@pytest.fixture(scope="session")
def started_engine(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Engine]:
    if missing := request.param.missing():
        pytest.skip(f"{request.param.name} needs {missing}")
    found = request.param(tmp_path_factory.mktemp(request.param.name))
    yield found
    found.close()


@pytest.fixture
def engine(started_engine: Engine, lake: Lake) -> Engine:
    """Each engine in turn, connected to the lake as a reader."""
    started_engine.connect(lake.gateway.url, lake.reader)
    return started_engine
