"""The console in Chromium; see make integration SUITE=console."""

from pathlib import Path

from tarnkit import Lake
from tarnkit.script import run_script


def test_console(tmp_path: Path) -> None:
    def flags(name: str) -> list:
        disks = [f"--disk={tmp_path}/{name}-disk{i},tier={tier}" for i, tier in enumerate(("hot", "hot", "cold"))]
        zone = name.replace("n", "rack")
        return [*disks, "--zone", zone, "--http", "127.0.0.1:0", "--repair-rate", "256KiB", "--vault-roots", tmp_path]

    # Not tuned, because the screenshots are for the documentation, and the script pages through a whole history.
    with Lake(tmp_path, nodes=3, merge=True, memory="2GiB", tuned=False, node_flags=flags) as lake:
        run_script(lake, "node", Path(__file__).with_name("console.js"))
