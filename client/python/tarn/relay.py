"""Reading in a forked process, such as a DataLoader worker. gRPC hangs after a fork, so a new interpreter reads the batches."""

from __future__ import annotations

import os
import pickle
import signal
import subprocess
import sys
from collections.abc import Iterator
from typing import TYPE_CHECKING

import pyarrow as pa

from .error import Error, error

if TYPE_CHECKING:
    from .reader import Reader


def relay(reader: Reader, epoch: int, steps: range) -> Iterator[pa.RecordBatch]:
    """Yields the batches of some steps."""
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    with subprocess.Popen([sys.executable, "-c", f"from {__name__} import serve; serve()"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment, pipesize=1 << 20) as child:
        assert child.stdin and child.stdout
        try:
            pickle.dump((reader, epoch, steps), child.stdin)
            child.stdin.close()
            for _ in steps:
                message = pickle.load(child.stdout)
                if isinstance(message, Error):
                    raise message
                yield pa.ipc.read_record_batch(message, reader.schema)
        except (EOFError, pickle.UnpicklingError, BrokenPipeError):
            raise error("INTERNAL", f"the reading process ended with exit status {child.wait()}") from None
        finally:
            child.kill()


def serve() -> None:
    """Reads the arguments of relay from standard input, and writes the batches or an Error to standard output."""
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # ends silently with the parent
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    with open(sys.stdout.fileno(), "wb", closefd=False) as output:
        try:
            reader, epoch, steps = pickle.load(sys.stdin.buffer)
            for batch in reader._batches(epoch, steps):
                pickle.dump(pickle.PickleBuffer(batch.serialize()), output, protocol=5)
                output.flush()
        except Error as failure:
            pickle.dump(failure, output)
