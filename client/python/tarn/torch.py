"""PyTorch's DataLoader and IterableDataset for a Reader. No other module imports PyTorch."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

import pyarrow as pa
import torch

from .error import error
from .reader import Reader

Transform = Callable[[pa.RecordBatch], Any]

_UNSET = -1


class DataLoader(torch.utils.data.DataLoader):  # type: ignore[misc]
    """Iterates over a Reader with worker processes, and advances its position. The order is the same for any number of workers.

        loader = tarn.torch.DataLoader(reader, num_workers=4)
        while reader.epoch < 10:
            for batch in loader:
                train(batch["features"], batch["label"])

    transform converts each pyarrow.RecordBatch in the worker, by default to a dict of tensors. options are PyTorch's, except for batching and order.
    """

    def __init__(self, reader: Reader, transform: Transform | None = None, **options: Any) -> None:
        if options.pop("batch_size", None) is not None or not options.get("in_order", True):
            raise error("INVALID_ARGUMENT", "the reader determines the batch size and the order", "omit batch_size and in_order")
        super().__init__(Dataset(reader, transform), batch_size=None, **options)
        self._reader = reader

    def __iter__(self) -> Iterator[Any]:
        epoch, step = self._reader._begin()
        self.dataset._position.copy_(torch.tensor([epoch, step]))
        return self._reader._track(super().__iter__())

    def state_dict(self) -> dict[str, Any]:
        """Returns Reader.state_dict, for frameworks that checkpoint their loaders."""
        return self._reader.state_dict()

    def load_state_dict(self, state: dict[str, Any]) -> None:
        """Calls Reader.load_state_dict."""
        self._reader.load_state_dict(state)


class Dataset(torch.utils.data.IterableDataset):  # type: ignore[misc]
    """The batches of a Reader, for any loader with batch_size=None. It reads whole epochs; tarn.torch.DataLoader also resumes within an epoch."""

    def __init__(self, reader: Reader, transform: Transform | None = None) -> None:
        if not isinstance(reader, Reader):
            raise error("INVALID_ARGUMENT", f"a dataset requires a reader, not a {type(reader).__name__}", "table.reader(…)")
        self._reader = reader
        self._transform = transform or tensors
        self._position = torch.tensor([_UNSET, _UNSET]).share_memory_()  # epoch and first step; persistent workers see changes

    def __setstate__(self, state: dict[str, Any]) -> None:
        self.__dict__.update(state)
        self._position.share_memory_()

    def set_epoch(self, epoch: int) -> None:
        """Sets the epoch of the next iteration, as DistributedSampler.set_epoch does. The default is the reader's epoch."""
        if epoch != self._reader.epoch:
            self._reader.set_epoch(epoch)
        self._position.copy_(torch.tensor([epoch, _UNSET]))

    def __len__(self) -> int:
        return len(self._reader)

    def __iter__(self) -> Iterator[Any]:
        epoch, step = self._position.tolist()
        if epoch == _UNSET:
            epoch = self._reader.epoch
        if step == _UNSET and epoch == self._reader.epoch and self._reader._start:
            raise error("INVALID_ARGUMENT", f"a dataset cannot resume at step {self._reader._start} of an epoch", "tarn.torch.DataLoader(reader)")
        steps = range(max(step, 0), len(self))
        if worker := torch.utils.data.get_worker_info():
            steps = steps[worker.id :: worker.num_workers]  # a loader asks its workers in turn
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
