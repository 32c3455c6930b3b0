"""Shuffled, sharded and resumable reading, for training."""

from __future__ import annotations

import operator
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
    """Iterates over a rank's batches; see Table.reader. Each iteration is an epoch. It is not safe for concurrent use.

    version is the table version, and rows the number of matching rows. len(reader) is the number of batches in an epoch.
    epoch is the current epoch, and step the number of batches that were returned in it.
    """

    def __init__(self, rows: Rows, seed: int | None, batch_size: int, rank: int, world_size: int, last: str) -> None:
        self._seed = None if seed is None else _integer("seed", seed, 0, 2**64 - 1)
        self._batch_size = _integer("batch_size", batch_size, 1, 2**31 - 1)
        self._world_size = _integer("world_size", world_size, 1, 2**31 - 1)
        self._rank = _integer("rank", rank, 0, self._world_size - 1)
        if batch_size % world_size:
            raise error("INVALID_ARGUMENT", f"the global batch size {batch_size} is not a multiple of world_size {world_size}", f"batch_size={batch_size * world_size} gives each rank {batch_size} rows")
        if last not in ("keep", "drop", "pad"):
            raise error("INVALID_ARGUMENT", f'last must be "keep", "drop" or "pad"; got {last!r}')
        if rows.is_volatile:
            raise error("INVALID_ARGUMENT", "the filter depends on the current time, so ranks and restarts would read different rows", "pass the time as a parameter")

        self.version = rows.version
        self.rows = len(rows)
        self.epoch = 0
        self.step = 0
        self._rows = rows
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
        epoch, step = self._begin()
        return self._track(self._batches(epoch, range(step, len(self))))

    def take(self, rows: ArrayLike) -> pa.Table:
        """Returns the matching rows with these numbers, in the given order. The rows are numbered from 0 in table order."""
        return self._rows.take(rows)

    def set_epoch(self, epoch: int, step: int = 0) -> None:
        """Sets the position at which the next iteration begins."""
        epoch = _integer("epoch", epoch, 0, 2**32 - 1)
        self.step = self._start = _integer("step", step, 0, len(self))
        self.epoch = epoch

    def state_dict(self) -> dict[str, Any]:
        """Returns the position, for a checkpoint. It is the same on all ranks, and can be stored as JSON."""
        return {"epoch": self.epoch, "step": self.step, "layout": list(self._layout), **self._settings()}

    def load_state_dict(self, state: dict[str, Any]) -> None:
        """Resumes at a position from state_dict. The number of ranks may differ; the table, version, filter, seed and batch size must not."""
        for name, value in self._settings().items():
            if name not in state:
                raise error("INVALID_ARGUMENT", f'not a reader state: "{name}" is missing', "pass the result of state_dict")
            if state[name] != value:
                message = f"the checkpoint has {name}={state[name]!r}, but the reader has {name}={value!r}"
                raise error("INVALID_ARGUMENT", message, "create the reader with the same table, at, where, seed and batch_size")
        self.set_epoch(state["epoch"], state["step"])
        self._layout = Layout(*state["layout"])

    def __repr__(self) -> str:
        return f"<reader: {self.rows:,} rows of version {self.version}, epoch {self.epoch}, step {self.step} of {len(self)}>"

    def _settings(self) -> dict[str, Any]:
        rows = self._rows
        return {"table": rows.table, "version": self.version, "seed": self._seed, "batch_size": self._batch_size, "filter": rows.filter_checksum, "rows": self.rows}

    def _begin(self) -> tuple[int, int]:
        """Begins an iteration, and returns its epoch and first step."""
        if self._start < self.step == len(self):  # the last iteration was closed after its last batch
            self.epoch += 1
        self.step = self._start
        self._start = 0
        return self.epoch, self.step

    def _track(self, batches: Iterable[T]) -> Iterator[T]:
        """Advances the position with the remaining batches of the epoch."""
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


def _integer(name: str, value: Any, least: int, most: int) -> int:
    """Returns an argument, which may be an integer of NumPy or PyTorch, as an int."""
    if not hasattr(value, "__index__") or not least <= operator.index(value) <= most:
        raise error("INVALID_ARGUMENT", f"{name} must be an integer from {least} to {most}; got {value!r}")
    return operator.index(value)
