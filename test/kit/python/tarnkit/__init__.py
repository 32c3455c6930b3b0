"""The test kit for Python: real processes of the program at TARN_BIN. See docs/internals/testing.md.

    with Node(tmp_path / "lake") as node:      # one node without credentials
        tarn.connect(node.address)

    with Lake(tmp_path, nodes=3) as lake:      # a cluster with tokens and a gateway
        lake.query("SELECT 1")
"""

from tarnkit.lake import Gateway, Lake
from tarnkit.node import Node, run
from tarnkit.process import PATIENCE_SECONDS, Process, unique, until

__all__ = ["PATIENCE_SECONDS", "Gateway", "Lake", "Node", "Process", "run", "unique", "until"]
