"""Iceberg's own tests of a catalog. catalog_kit_misses.txt lists each test that fails, with its reason."""

from __future__ import annotations

import subprocess
from pathlib import Path
from xml.etree import ElementTree

import pytest

import jvm
from tarnkit import Lake

LEAST_PASSED = 45


def listed_misses() -> set[str]:
    lines = (jvm.HERE / "catalog_kit_misses.txt").read_text().splitlines()
    return {line.strip() for line in lines if line.startswith("  ")}


def test_catalog_kit(tmp_path: Path) -> None:
    if missing := jvm.missing("iceberg") or jvm.missing("iceberg-kit"):
        pytest.skip(f"CatalogTests need {missing}")
    path = f"{tmp_path}/classes:{jvm.JARS}/iceberg/*:{jvm.JARS}/iceberg-kit/*"
    subprocess.run(["javac", "-proc:none", "-cp", path, "-d", tmp_path / "classes", jvm.HERE / "CatalogKit.java"], check=True)

    with Lake(tmp_path) as lake:
        catalog = [f"-Duri={lake.gateway.url}", f"-Dtoken={lake.token('kit', role='writer')}", f"-Djava.io.tmpdir={tmp_path}"]
        launcher = ["org.junit.platform.console.ConsoleLauncher", "execute", "-c", "CatalogKit", "--reports-dir", tmp_path]
        subprocess.run(["java", *jvm.QUICK, *catalog, "-cp", path, *launcher], capture_output=True)

    passed = 0
    failed = {}
    for case in ElementTree.parse(tmp_path / "TEST-junit-jupiter.xml").iter("testcase"):
        failure = case.find("failure") if case.find("error") is None else case.find("error")
        if failure is not None:
            failed[case.get("name").partition("(")[0]] = " ".join(failure.get("message", "").split())
        elif case.find("skipped") is None:
            passed += 1

    print(f"{passed} passed", *(f"{name}: {message[:300]}" for name, message in sorted(failed.items())), sep="\n")
    assert set(failed) == listed_misses()
    assert passed >= LEAST_PASSED
