"""A real DataLoader, with workers and with several ranks."""

from __future__ import annotations

import copy
import itertools
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import pyarrow as pa
import pytest
import tarn
import tarn.torch
import torch
from torch.utils.data import DataLoader

from tarnkit import Lake

GUIDE = Path(__file__).parents[2] / "docs/guides/training.md"
ROWS = 100_000


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lake]:
    with Lake(tmp_path_factory.mktemp("lake")) as lake:
        yield lake


@pytest.fixture(scope="module")
def samples(cluster: Lake) -> tarn.Table:
    """A table that is sorted by its label."""
    features = np.random.default_rng(1).normal(size=(ROWS, 8)).astype(np.float32)
    features = features[np.argsort(features[:, 0])]
    lake = tarn.connect(cluster.addresses[0], cert=str(cluster.directory / "n0/admin.pem"))
    lake.append("samples", {"id": range(ROWS), "features": pa.FixedSizeListArray.from_arrays(features.ravel(), 8), "label": (features[:, 0] > 0).astype(int)}, create=True)
    return lake.table("samples")


@pytest.mark.parametrize("workers, context, persistent", [(0, None, False), (3, None, False), (2, "fork", True), (2, "spawn", True), (2, "forkserver", False)])
def test_workers_keep_the_order(samples: tarn.Table, workers: int, context: str | None, persistent: bool) -> None:
    plain = samples.reader(batch_size=768)
    loader = tarn.torch.DataLoader(samples.reader(batch_size=768), num_workers=workers, multiprocessing_context=context, persistent_workers=persistent, timeout=60 if workers else 0)
    for _ in range(2):
        batches = list(loader)
        assert [batch["id"].tolist() for batch in batches] == [batch["id"].to_pylist() for batch in plain]
        assert len(batches) == len(loader)
        assert (batches[0]["features"].shape, batches[0]["features"].dtype) == ((768, 8), torch.float32)


def test_resume_on_other_workers(samples: tarn.Table) -> None:
    loader = tarn.torch.DataLoader(samples.reader(batch_size=512), num_workers=2)
    first = list(itertools.islice(loader, 51))

    resumed = tarn.torch.DataLoader(samples.reader(batch_size=512), num_workers=3, persistent_workers=True)
    resumed.load_state_dict(loader.state_dict())
    plain = samples.reader(batch_size=512)
    assert [batch["id"].tolist() for batch in [*first, *resumed, *resumed]] == [batch["id"].to_pylist() for batch in [*plain, *plain]]
    assert resumed.state_dict() == plain.state_dict()


def test_a_dataset_in_a_plain_loader(samples: tarn.Table) -> None:
    plain = samples.reader(batch_size=4096)
    dataset = copy.deepcopy(tarn.torch.Dataset(plain))
    loader = DataLoader(dataset, batch_size=None, num_workers=2, persistent_workers=True)
    for epoch in range(2):
        dataset.set_epoch(epoch)
        assert [batch["id"].tolist() for batch in loader] == [batch["id"].to_pylist() for batch in plain]

    dataset = tarn.torch.Dataset(plain)
    plain.set_epoch(5, step=7)
    dataset.set_epoch(5)
    with pytest.raises(tarn.Error, match="cannot resume at step 7"):
        list(DataLoader(dataset, batch_size=None))


def test_nulls_are_refused() -> None:
    with pytest.raises(tarn.DataError, match='column "a" has nulls'):
        tarn.torch.tensors(pa.record_batch({"a": [1, None]}))


def test_the_guide_trains_on_two_ranks_and_resumes_on_four(samples: tarn.Table, cluster: Lake, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    [script] = re.findall(r"^```python\n(# train.py.*?)^```$", GUIDE.read_text(), re.DOTALL | re.MULTILINE)
    monkeypatch.setenv("TARN_ADDR", cluster.addresses[0])
    monkeypatch.setenv("TARN_CERT", str(cluster.directory / "n0/admin.pem"))
    monkeypatch.setenv("GLOO_SOCKET_IFNAME", "lo")

    def train(directory: Path, ranks: int, epochs: int) -> dict:
        directory.mkdir(exist_ok=True)
        store = f'init_process_group("gloo", f"file://{directory}/store{ranks}", rank=int(__import__("sys").argv[1]), world_size={ranks})'  # torchrun would listen on all interfaces
        (directory / "train.py").write_text(script.replace('init_process_group("gloo")', store).replace("EPOCHS = 3", f"EPOCHS = {epochs}"))
        processes = [subprocess.Popen([sys.executable, "train.py", str(rank)], cwd=directory) for rank in range(ranks)]
        assert [process.wait() for process in processes] == [0] * ranks
        return torch.load(directory / "checkpoint.pt")

    train(tmp_path / "resumed", 2, 1)
    resumed = train(tmp_path / "resumed", 4, 2)
    alone = train(tmp_path / "alone", 1, 2)
    assert resumed["reader"] == alone["reader"]
    torch.testing.assert_close(resumed["model"], alone["model"], atol=1e-3, rtol=1e-3)
    weights = resumed["model"]["module.weight"][0]
    assert weights[0] > 10 * weights[1:].abs().max()
