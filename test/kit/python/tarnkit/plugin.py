"""The pytest plugin: the option and fixture short, the mark long, and an environment without credentials."""

from __future__ import annotations

import os

import pytest


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--short", action="store_true", help="skip the tests with the mark long, as make test does")


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "long: skipped with --short")
    for name in list(os.environ):
        if name.startswith("AWS_") or name in ("TARN_ADDR", "TARN_CERT", "TARN_TOKEN", "TARN_CA"):
            del os.environ[name]
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
    os.environ.update(AWS_CONFIG_FILE=os.devnull, AWS_SHARED_CREDENTIALS_FILE=os.devnull)


@pytest.fixture(scope="session")
def short(pytestconfig: pytest.Config) -> bool:
    """Whether a test should use fewer rows or rounds."""
    return pytestconfig.getoption("short")


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    for item in items:
        if config.getoption("short") and item.get_closest_marker("long"):
            item.add_marker(pytest.mark.skip(reason="runs in make long"))
