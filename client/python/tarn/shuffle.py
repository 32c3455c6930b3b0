"""The row order of an epoch: a pure function, which does not depend on the number of ranks.

See docs/internals/protocol.md#training-readers.

The rows are cut into slices, and the slices are shuffled into a sequence. Each lane owns a part of that sequence, and fills a fixed range
of columns in every global batch. The steps are grouped into windows, and a lane shuffles its rows within each window. So a window reads
few contiguous ranges of the table, and a rank reads only the lanes of its columns.
"""

from __future__ import annotations

from itertools import pairwise
from typing import NamedTuple

import numpy as np
import pyarrow as pa

from .rows import Numbers

_LANES = 16  # changing it invalidates checkpoints
_WINDOW_BYTES = 64 << 20
_MIN_SLICES = 64
_MIN_SLICE_BYTES = 64 << 10
_MAX_SLICE_BYTES = 2 << 20
_PAGED_SLICE_ROWS = 32768  # half a block, because a node reads whole pages
_FRAMED_BYTES = 512  # a node reads larger binary values and vectors individually


class Layout(NamedTuple):
    """The sizes of slices and windows, in rows."""

    slice_rows: int
    window_rows: int

    @classmethod
    def of(cls, sample: pa.Table, rows: int) -> Layout:
        """Returns the layout for a table with this sample and row count. Slices are as small as efficient reading allows."""
        sizes = [(column.type, column.nbytes // max(len(sample), 1)) for column in sample.columns]
        row_bytes = 16 + sum(size for _, size in sizes)  # with the row numbers
        framed = sum(size for t, size in sizes if pa.types.is_fixed_size_list(t) or pa.types.is_binary(t) and size >= _FRAMED_BYTES)
        slice_bytes = min(max(_PAGED_SLICE_ROWS * (row_bytes - 16 - framed), _MIN_SLICE_BYTES), _MAX_SLICE_BYTES)
        return cls(max(1, min(slice_bytes // row_bytes, rows // _MIN_SLICES)), _WINDOW_BYTES // row_bytes)


class Window(NamedTuple):
    """Batches of row numbers: numbers[positions]."""

    numbers: Numbers  # distinct and ascending
    positions: Numbers  # with the shape (steps, columns)


class Order:
    """The row numbers of each global batch in an epoch. Without a seed, the rows are in table order."""

    def __init__(self, rows: int, layout: Layout, batch_size: int, seed: int | None, epoch: int) -> None:
        self.full_steps = rows // batch_size
        self.window_steps = max(1, layout.window_rows // batch_size)
        self._rows = rows
        self._batch_size = batch_size
        self._seed = None if seed is None else [*divmod(seed, 2**32), epoch]
        lanes = min(_LANES, batch_size)
        self._lanes = list(pairwise(batch_size * lane // lanes for lane in range(lanes + 1)))
        self._permutations: dict[int, Numbers] = {}  # by length

        self._slice_rows = layout.slice_rows
        random = self._random()
        self._rotation = int(random.randint(max(rows, 1), dtype=np.int64))  # moves the incomplete last slice to a random position
        whole = rows // self._slice_rows
        self._slices = np.append(random.permutation(whole), whole)

    def window(self, window: int, columns: range) -> Window:
        """Returns some columns of the full global batches in a window."""
        first = window * self.window_steps
        steps = min(self.window_steps, self.full_steps - first)
        if self._seed is None:
            positions = np.arange(steps * self._batch_size)
            return Window(positions + first * self._batch_size, positions.reshape(steps, -1)[:, columns.start : columns.stop])

        lanes = [(left, right) for left, right in self._lanes if left < columns.stop and columns.start < right]
        pieces = [self._pieces(self._lane_start(left) + first * (right - left), steps * (right - left)) for left, right in lanes]
        starts, lengths = np.hstack(pieces)
        ascending = np.argsort(starts)
        offsets = np.empty_like(starts)  # of the pieces in Window.numbers
        offsets[ascending] = np.cumsum(lengths[ascending]) - lengths[ascending]

        parts = []
        for (left, _), piece in zip(lanes, pieces):
            own, offsets = np.split(offsets, [piece.shape[1]])
            parts.append(self._shuffled(_expand(own, piece[1]), window, left).reshape(steps, -1))
        skipped = lanes[0][0]
        return Window(_expand(starts[ascending], lengths[ascending]), np.hstack(parts)[:, columns.start - skipped : columns.stop - skipped])

    def remainder(self, pad: bool) -> Numbers:
        """Returns the row numbers of the incomplete last batch. Padding repeats rows from earlier batches."""
        if self._seed is None:
            first = self.full_steps * self._batch_size
            return np.arange(first, first + self._batch_size if pad else self._rows) % self._rows

        positions: list[int] = []
        for left, right in self._lanes:
            end = self._lane_start(right)
            positions += range(end - (right - left) if pad else self._lane_start(left) + self.full_steps * (right - left), end)
        return self._numbers_at(np.array(positions, np.int64))

    def _lane_start(self, column: int) -> int:
        return self._rows * column // self._batch_size

    def _numbers_at(self, positions: Numbers) -> Numbers:
        """Returns the row numbers at positions of the cyclic sequence."""
        slices, offsets = np.divmod((positions + self._rotation) % self._rows, self._slice_rows)
        numbers: Numbers = self._slices[slices] * self._slice_rows + offsets
        return numbers

    def _pieces(self, start: int, length: int) -> Numbers:
        """Returns a range of the sequence as parts of slices, with the shape (2, parts): their first row numbers and their lengths."""
        cuts = [np.array([0, length])]
        for origin in (0, self._rows):  # the sequence may wrap around
            first = origin - start - self._rotation
            cuts.append(np.arange(max(first, first % self._slice_rows), min(first + self._rows, length), self._slice_rows))
        bounds = np.unique(np.concatenate(cuts))
        return np.stack([self._numbers_at(bounds[:-1] + start), np.diff(bounds)])

    def _shuffled(self, values: Numbers, *stream: int) -> Numbers:
        """Shuffles by a random rotation and a shared permutation, which costs a fraction of a new permutation."""
        count = len(values)
        if count not in self._permutations:
            self._permutations[count] = self._random(count).permutation(count)
        shuffled: Numbers = np.roll(values, self._random(*stream).randint(count, dtype=np.int64)).take(self._permutations[count])
        return shuffled

    def _random(self, *stream: int) -> np.random.RandomState:
        return np.random.RandomState([*(self._seed or [0]), *stream])  # unlike Generator, it is stable across NumPy versions


def _expand(starts: Numbers, lengths: Numbers) -> Numbers:
    """Concatenates ranges of integers."""
    numbers = np.repeat(starts - np.cumsum(lengths) + lengths, lengths)
    numbers += np.arange(len(numbers))
    return numbers
