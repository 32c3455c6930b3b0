"""Commits while processes are killed."""

from __future__ import annotations

import random
import threading
from contextlib import suppress
from pathlib import Path

import requests

from tarnkit import Lake
from test_commits import ids, load, new_table, request_of, send, stored


def test_kills_lose_and_double_nothing(tmp_path: Path) -> None:
    """Each commit is sent until it has an answer, while gateways and nodes are killed at random moments of the request."""
    rng = random.Random(1)
    with Lake(tmp_path, nodes=3, merge=True) as lake:
        name, token = new_table(lake), lake.token("writer", role="writer")
        gateway = lake.start_gateway(role="write-gateway")
        want: list[int] = []
        unanswered = 0

        def plan(step: int):
            table = load(lake, name, token, gateway.url)
            return table, request_of(table, lambda t: (t.delete(f"id = {step - 2}"), t.append(ids(step, 1000 + step))))

        for step in range(40):
            table, request = plan(step)

            node = rng.randrange(3) if step % 8 == 7 else None
            killer = threading.Timer(rng.uniform(0, 0.04), gateway.process.kill if node is None else lake.nodes[node].kill)
            killer.start()
            status = 0
            with suppress(requests.ConnectionError, requests.exceptions.ChunkedEncodingError):
                status = send(table, request).status_code
            killer.join()

            if node is None:
                gateway = lake.start_gateway(role="write-gateway")
            else:
                lake.restart(node)
            unanswered += status != 204
            response = send(table, request, url=gateway.url)
            # Only the merging node knows where a row has moved. A killed node forgets that, and is not asked for a while.
            if response.status_code == 409 and step >= 7:
                assert "cannot be located after" in response.text
                assert stored(lake, name) == want, f"step {step} was refused"
                response = send(*plan(step))
            assert response.status_code == 204, response.text
            want = sorted({*want, step, 1000 + step} - {step - 2})
            assert stored(lake, name) == want, f"step {step}"
        print(f"{unanswered} commits had no answer")
        assert unanswered > 0
