"""A PyTorch dataset for a Reader. No other module imports PyTorch."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import Any, TypeVar

import pyarrow as pa
import torch

from .error import error
from .reader import Reader

T = TypeVar("T")


class Dataset(torch.utils.data.IterableDataset):  # type: ignore[misc]
    """The batches of a Reader, in the same order for any number of workers.

        dataset = tarn.torch.Dataset(reader)
        loader = torch.utils.data.DataLoader(dataset, batch_size=None, num_workers=4)
        for epoch in range(reader.epoch, 10):
            for batch in dataset.epoch(loader):
                train(batch["features"], batch["label"])

    transform converts each pyarrow.RecordBatch, in the worker. The default is tensors.
    """

    def __init__(self, reader: Reader, transform: Callable[[pa.RecordBatch], Any] | None = None) -> None:
        self._reader = reader
        self._transform = transform or tensors
        self._position = torch.zeros(2, dtype=torch.int64).share_memory_()  # epoch and first step; persistent workers see changes
        self.set_epoch(reader.epoch, reader._start)

    def epoch(self, loader: Iterable[T]) -> Iterator[T]:
        """Iterates over a DataLoader of this dataset from the reader's position, and advances the position for Reader.state_dict."""
        self.set_epoch(self._reader.epoch, self._reader._start)
        return self._reader._track(loader)

    def set_epoch(self, epoch: int, step: int = 0) -> None:
        """Sets the position for a framework that iterates over the DataLoader directly, as with DistributedSampler.set_epoch."""
        self._reader.set_epoch(epoch, step)
        self._position.copy_(torch.tensor([epoch, step]))

    def __len__(self) -> int:
        return len(self._reader)

    def __iter__(self) -> Iterator[Any]:
        epoch, start = self._position.tolist()
        steps = range(start, len(self))
        if worker := torch.utils.data.get_worker_info():
            steps = steps[worker.id :: worker.num_workers]  # DataLoader asks its workers in turn
        return map(self._transform, self._reader._batches(epoch, steps))


def tensors(batch: pa.RecordBatch) -> dict[str, Any]:
    """Returns numbers and booleans as tensors, vectors as tensors of the shape (rows, dimensions), and other columns as lists.

    Decimals become float64. A null in a tensor is an error.
    """
    return {name: _tensor(name, column) for name, column in zip(batch.schema.names, batch.columns)}


def _tensor(name: str, column: pa.Array) -> Any:
    is_vector = pa.types.is_fixed_size_list(column.type)
    if not is_vector and not any(test(column.type) for test in (pa.types.is_integer, pa.types.is_floating, pa.types.is_boolean, pa.types.is_decimal)):
        return column.to_pylist()
    if column.null_count:
        raise error("BAD_INPUT", f'column "{name}" has nulls, which a tensor cannot hold', f'where="{name} IS NOT NULL", or a transform that replaces them')
    if is_vector:
        return _tensor(name, column.flatten()).reshape(len(column), column.type.list_size)
    if pa.types.is_decimal(column.type):
        column = column.cast(pa.float64())
    return torch.from_numpy(column.to_numpy(zero_copy_only=False, writable=True))
