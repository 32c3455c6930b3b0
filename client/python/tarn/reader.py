"""Shuffled, sharded and resumable reading, for training."""

from __future__ import annotations

import zlib
from collections import deque
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from itertools import islice
from typing import Any, TypeVar

import numpy as np
import pyarrow as pa
from numpy.typing import ArrayLike

from .error import error
from .relay import relay
from .rows import Rows
from .shuffle import Layout, Order, Window

T = TypeVar("T")

_SAMPLE_ROWS = 32
_PREFETCH = 2  # windows


class Reader:
    """The batches of a table version for a rank; see Table.reader. Each iteration is an epoch. It is not safe for concurrent use.

    version is the table version, and rows the number of matching rows. len(reader) is the number of batches in an epoch.
    epoch is the current epoch, and step the number of batches that were returned in it.
    """

    def __init__(self, rows: Rows, seed: int | None, batch_size: int, rank: int, world_size: int, last: str) -> None:
        self.version = rows.version
        self.rows = len(rows)
        self.epoch = 0
        self.step = 0
        self._rows = rows
        self._seed = seed
        self._batch_size = batch_size
        self._rank = rank
        self._world_size = world_size
        self._last = last
        self._start = 0  # first step of the next iteration
        if last == "keep" and 0 < self.rows % batch_size < world_size:
            raise error("INVALID_ARGUMENT", f"the last batch has {self.rows % batch_size} rows, too few for {world_size} ranks", 'last="pad" or last="drop"')

        count = min(self.rows, _SAMPLE_ROWS)
        sample = rows.take(np.arange(count) * self.rows // max(count, 1))
        self.schema: pa.Schema = sample.schema
        self._layout = Layout.of(sample, self.rows)

    def __len__(self) -> int:
        full, remainder = divmod(self.rows, self._batch_size)
        return full + (remainder > 0 and self._last != "drop")

    def __iter__(self) -> Iterator[pa.RecordBatch]:
        """Yields this rank's part of each global batch. A complete iteration advances epoch."""
        return self._track(self._batches(self.epoch, range(self._start, len(self))))

    def take(self, rows: ArrayLike) -> pa.Table:
        """Returns the matching rows with these numbers, in the given order. The rows are numbered from 0 in table order."""
        return self._rows.take(rows)

    def set_epoch(self, epoch: int, step: int = 0) -> None:
        """Sets the position at which the next iteration begins."""
        if not 0 <= epoch < 2**32 or not 0 <= step <= len(self):
            raise error("INVALID_ARGUMENT", f"epoch {epoch}, step {step} is out of range: an epoch has {len(self)} steps")
        self.epoch = epoch
        self.step = self._start = step

    def state_dict(self) -> dict[str, Any]:
        """Returns the position, for a checkpoint. It is the same on all ranks, and can be stored as JSON."""
        return {"epoch": self.epoch, "step": self.step, "layout": list(self._layout), **self._settings()}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        """Resumes at a position from state_dict. The number of ranks may differ; the version, filter, seed and batch size must not."""
        for name, value in self._settings().items():
            if state.get(name) != value:
                message = f"the checkpoint has {name}={state.get(name)!r}, but the reader has {name}={value!r}"
                raise error("INVALID_ARGUMENT", message, "create the reader with the same table, at, where, seed and batch_size")
        self.set_epoch(state["epoch"], state["step"])
        self._layout = Layout(*state["layout"])

    def __repr__(self) -> str:
        return f"<reader: {self.rows:,} rows of version {self.version}, epoch {self.epoch}, step {self.step} of {len(self)}>"

    def _settings(self) -> dict[str, Any]:
        checksum = zlib.crc32(self._rows.bounds.astype("<i8").tobytes())
        return {"version": self.version, "seed": self._seed, "batch_size": self._batch_size, "rows": self.rows, "filter_checksum": checksum}

    def _track(self, batches: Iterable[T]) -> Iterator[T]:
        """Advances the position with the remaining batches of the epoch."""
        self.step = self._start
        self._start = 0
        for batch in batches:
            self.step += 1
            yield batch
        self.set_epoch(self.epoch + 1)

    def _batches(self, epoch: int, steps: range) -> Iterator[pa.RecordBatch]:
        """Yields the batches of some steps. Threads read the next windows in advance."""
        if self._rows.connection.is_inherited:
            yield from relay(self, epoch, steps)
            return

        pool = ThreadPoolExecutor(_PREFETCH, "tarn-reader")
        try:
            reads = (pool.submit(self._read, window) for window in self._windows(epoch, steps))
            pending = deque(islice(reads, _PREFETCH))
            while pending:
                batches = pending.popleft().result()
                pending.extend(islice(reads, 1))
                yield from batches
        finally:
            pool.shutdown(wait=False, cancel_futures=True)

    def _windows(self, epoch: int, steps: range) -> Iterator[Window]:
        """Yields this rank's row numbers for some steps."""
        order = Order(self.rows, self._layout, self._batch_size, self._seed, epoch)
        full = range(steps.start, order.full_steps, steps.step)
        while full:
            window, first = divmod(full.start, order.window_steps)
            numbers, positions = order.window(window, self._share(self._batch_size))
            positions = positions[first :: full.step]
            yield Window(numbers, positions)
            full = full[len(positions) :]
        if order.full_steps in steps:
            last = order.remainder(pad=self._last == "pad")
            numbers, positions = np.unique(last[self._share(len(last))], return_inverse=True)
            yield Window(numbers, positions[np.newaxis])

    def _share(self, rows: int) -> range:
        """Returns this rank's columns of a global batch."""
        return range(rows * self._rank // self._world_size, rows * (self._rank + 1) // self._world_size)

    def _read(self, window: Window) -> Iterator[pa.RecordBatch]:
        [rows] = self._rows.gather(window.numbers, window.positions.ravel()).to_batches()
        size = window.positions.shape[1]
        return (rows.slice(start, size) for start in range(0, len(rows), size))


def check_arguments(seed: int | None, batch_size: int, rank: int, world_size: int, last: str) -> None:
    """Rejects invalid arguments of Table.reader."""
    for name, value, least in [("seed", seed or 0, 0), ("batch_size", batch_size, 1), ("world_size", world_size, 1), ("rank", rank, 0)]:
        if not isinstance(value, int) or not least <= value < 2**64:
            raise error("INVALID_ARGUMENT", f"{name} must be an int of at least {least}; got {value!r}")
    if rank >= world_size:
        raise error("INVALID_ARGUMENT", f"rank {rank} is out of range for world_size {world_size}", "number the ranks from 0")
    if batch_size % world_size:
        raise error("INVALID_ARGUMENT", f"batch_size {batch_size} is not a multiple of world_size {world_size}", "batch_size counts the rows of all ranks in a step")
    if last not in ("keep", "drop", "pad"):
        raise error("INVALID_ARGUMENT", f'last must be "keep", "drop" or "pad"; got {last!r}')
