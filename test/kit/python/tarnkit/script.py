"""Test scripts in other languages, on a cluster of the kit."""

from __future__ import annotations

import os
import signal
import subprocess

from tarnkit.lake import Lake


def run_script(lake: Lake, *command: object) -> None:
    """Runs a program, which must succeed. It is the admin by TARN_ADDR and TARN_CERT, and may write to TARN_TEST_DIR.

    To control a node, it prints a line such as "@kill n2", "@freeze n2" or "@restart n2". It then receives a line on
    its standard input when that is done.
    """
    actions = {
        "@kill": lambda node: lake.nodes[node].kill(),
        "@freeze": lambda node: lake.nodes[node].process.send_signal(signal.SIGSTOP),
        "@restart": lake.restart,
    }
    env = os.environ | {"TARN_ADDR": lake.addresses[0], "TARN_CERT": lake.cert, "TARN_TEST_DIR": lake.directory}
    with subprocess.Popen(command, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as script:
        try:
            for line in script.stdout:
                print(line, end="", flush=True)
                action, _, name = line.partition(" ")
                if action in actions:
                    actions[action](int(name.removeprefix("n")))
                    print("done", file=script.stdin, flush=True)
        except BaseException:
            script.send_signal(signal.SIGINT)
            raise
    assert script.returncode == 0, f"{command} has failed"
