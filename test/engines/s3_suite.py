"""The conformance suite of versitygw, for "make integration SUITE=s3-conformance"."""

from __future__ import annotations

import os
import re
import subprocess
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path

from tarnkit import Lake
from jvm import BIN

LEAST_SHARE = 0.9  # of the cases that are not about refused features


@dataclass
class Miss:
    pattern: str
    is_refused: bool  # the case needs a feature that Tarn refuses


def listed_misses() -> list[Miss]:
    misses = []
    for line in Path(__file__).with_name("s3_suite_misses.txt").read_text().splitlines():
        if line.startswith(("refused: ", "differs: ")):
            is_refused = line.startswith("refused: ")
        elif line.startswith(" "):
            misses += [Miss(pattern, is_refused) for pattern in line.split()]
    return misses


def run_suite(lake: Lake, directory: Path) -> str:
    """The cases run one by one, because those of object lock must finish within a retention of ten seconds."""
    lake.token("suite", role="writer")
    key_id, secret = lake.key("suite")
    command = [BIN / "versitygw", "--region", "tarn", "test", "--endpoint", lake.gateway.url, "full-flow", "--versioning-enabled"]
    env = os.environ | {"AWS_ACCESS_KEY_ID": key_id, "AWS_SECRET_ACCESS_KEY": secret}
    output = subprocess.run(command, env=env, cwd=directory, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace", timeout=3600).stdout
    (directory / "suite.log").write_text(output)
    assert "RAN:" in output, f"the suite has not finished:\n{output[-3000:]}"
    return re.sub(r"\x1b\[\d+m", "", output)


def test_suite(tmp_path: Path) -> None:
    with Lake(tmp_path, merge=True) as lake:
        output = run_suite(lake, tmp_path)
    cases = set(re.findall(r"RUN  (\w+)", output))
    failed = cases - set(re.findall(r"PASS (\w+)", output))
    misses = listed_misses()

    unlisted = [case for case in failed if not any(fnmatchcase(case, miss.pattern) for miss in misses)]
    assert not unlisted, "\n".join(line for line in output.splitlines() if any(f"{case}:" in line for case in unlisted))
    stale = [miss.pattern for miss in misses if not any(fnmatchcase(case, miss.pattern) for case in failed)]
    assert not stale, "these are listed as misses, but pass"

    relevant = {case for case in cases if not any(miss.is_refused and fnmatchcase(case, miss.pattern) for miss in misses)}
    print(f"{len(relevant - failed)} of {len(relevant)} cases pass; {len(cases - relevant)} more are about refused features")
    assert len(relevant - failed) >= LEAST_SHARE * len(relevant)
