"""What the engines on Java share. test/install.sh installs them."""

from pathlib import Path

HERE = Path(__file__).parent
BIN = HERE.parents[1] / "bin"
JARS = BIN / "jars"

# The tests are short, so a quick start counts more than fast code.
QUICK = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData"]


def missing(module: str) -> str | None:
    """Returns what to do if the jars of a module of jars/pom.xml are not installed."""
    return None if (JARS / f"{module}.installed").exists() else "its jars: test/install.sh spark iceberg trino"
