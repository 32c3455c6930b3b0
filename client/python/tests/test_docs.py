"""The examples of the documentation that are marked "python run" work when they are copied."""

import os
import re
import subprocess
from pathlib import Path

import matplotlib
import pytest
from conftest import Node

ROOT = Path(__file__).parents[3]


@pytest.mark.parametrize("name", ["README.md", *(f"docs/guides/{name}.md" for name in ("python", "training", "features", "places"))])
def test_examples(name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    subprocess.run([os.environ["TARN_BIN"], "generate", "./shop", "--rows", "10000"], check=True, capture_output=True)
    node = Node(tmp_path / "lake")
    monkeypatch.setenv("TARN_ADDR", node.address)
    matplotlib.use("agg")
    examples = re.findall(r"^```python run\n(.*?)^```$", (ROOT / name).read_text(), re.M | re.S)
    try:
        exec("\n".join(examples).replace("127.0.0.1:7460", node.address), {})
    finally:
        node.stop()
    assert examples
