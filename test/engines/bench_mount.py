"""Measures the mount beside SeaweedFS's mount, which serves the same rows as zstd Parquet.

CPU time is that of the reader, the mount and the server together.
"""

from __future__ import annotations

import os
import random
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import duckdb

import jvm
from tarnkit import Node, Process, run, unique, until
from tarnkit.bench import process_cpu, record, sent_bytes, size
from tarnkit.node import program

WEED = jvm.BIN / "objects" / "bin" / "weed"
WEED_HOST = "127.0.0.47"  # its ports have fixed distances
RUNS = size(1, 3)
OBJECTS = size(50, 5000)
STORES = size(20, 2000)


@dataclass
class Server:
    name: str
    pid: int
    mount_command: Callable[[Path], list]
    objects: str  # their directory in the mount

    @contextmanager
    def mounted(self, home: Path) -> Iterator[tuple[Path, int]]:
        """Returns the directory and the process id of a new mount."""
        point = home / unique("mnt")
        point.mkdir()
        with Process(self.mount_command(point), point.with_suffix(".log")) as mount:
            until(point.is_mount, "the mount")
            yield point, mount.process.pid


def write_files(home: Path, address: str) -> None:
    """Writes the local files, and loads the tables."""
    local = home / "local"
    (local / "objects").mkdir(parents=True)
    sizes = random.Random(1)
    for i in range(OBJECTS):
        (local / "objects" / f"{i}.bin").write_bytes(sizes.randbytes(sizes.randrange(8 << 10, 24 << 10)))

    duckdb.sql(f"""COPY (SELECT i // 1000 AS store, i AS id, (hash(i) % 100000)::BIGINT AS amount,
        TIMESTAMP '2024-01-01' + to_seconds(hash(i, 1) % 31000000) AS sold, 'kind ' || hash(i, 2) % 12 AS kind
        FROM range({STORES * 1000}) AS ids(i)) TO '{home}/stores.parquet'""")
    run("ingest", "stores", home / "stores.parquet", "--create", "--partition-by", "store", "--addr", address)
    run("generate", home / "shop", "--rows", size(100_000, 16_000_000))
    by_month = ["--partition-by", "month(ordered_at)"]
    run("ingest", "lines", home / "shop" / "order_lines", "--create", "--atomic", *by_month, "--addr", address)
    run("bucket", "create", "files", "--addr", address)

    for table, key in [("stores", "store"), ("lines", "strftime(ordered_at, '%Y-%m')")]:
        run("table", "optimize", table, "--addr", address)
        rows = home / "rows.parquet"
        rows.write_bytes(run("query", f"FROM {table}", "--output", "parquet", "--addr", address))
        duckdb.sql(f"""COPY (SELECT *, {key} AS folder FROM '{rows}') TO '{local / table}'
            (FORMAT parquet, COMPRESSION zstd, PARTITION_BY folder)""")


def read_objects(directory: Path) -> None:
    paths = [directory / f"{i}.bin" for i in range(OBJECTS)]
    random.shuffle(paths)
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(Path.read_bytes, paths))


def list_files(directory: Path) -> None:
    for folder, _, names in os.walk(directory):
        for name in names:
            Path(folder, name).stat()


def query(text: str, root: Path) -> list:
    with duckdb.connect(config={"enable_external_file_cache": False}) as database:
        return database.sql(text.format(root)).fetchall()


def compare(home: Path, servers: list[Server], case: str, read: Callable[[Server, Path], object]) -> list[int]:
    """Records the first and the second read on new mounts. Returns the bytes that Tarn has sent for them."""
    answers = []
    sent = {}
    for server in servers * RUNS:
        with server.mounted(home) as (root, mount):
            for which in ["first", "second"]:
                cpu = process_cpu(os.getpid(), mount, server.pid)
                before = sent_bytes(server.pid)
                answers.append(read(server, root))
                used = process_cpu(os.getpid(), mount, server.pid) - cpu
                record(f"{case}, {which}", "cpu-ms", server.name, 1000 * used)
                sent[server.name, which] = sent_bytes(server.pid) - before
    assert all(answer == answers[0] for answer in answers), f"{case}: the answers differ"
    return [sent["tarn", "first"], sent["tarn", "second"]]


def record_bytes(case: str, ours: int, anchor: str, theirs: int) -> None:
    record(case, "MB", "tarn", ours / 1e6)
    record(case, "MB", anchor, theirs / 1e6)


def files_below(directory: Path) -> list[os.stat_result]:
    return [path.stat() for path in directory.rglob("*.parquet")]


def measure(home: Path, servers: list[Server]) -> None:
    first, second = compare(home, servers, "an epoch", lambda server, root: read_objects(root / server.objects))
    record_bytes("the second epoch", second, "first", first)

    lookup = "SELECT sum(amount) FROM '{}/stores/**/*.parquet' WHERE store = 12"
    fetched, _ = compare(home, servers, "a filter on small partitions", lambda _, root: query(lookup, root))
    groups = "SELECT country, sum(quantity * unit_price) FROM '{}/lines/**/*.parquet' GROUP BY ALL ORDER BY ALL"
    compare(home, servers, "a group-by", lambda _, root: query(groups, root))
    compare(home, servers, "a listing of small partitions", lambda _, root: list_files(root / "stores"))

    with servers[0].mounted(home) as (root, _):
        stored = sum(512 * part.st_blocks for part in files_below(root / "stores"))
        subprocess.run(["cp", "-r", root / "lines", home / "copy"], check=True)
    record_bytes("a filter on small partitions", fetched, "stored", stored)
    zstd = sum(file.st_size for file in files_below(home / "local" / "lines"))
    record_bytes("cp, or tar -S", sum(512 * file.st_blocks for file in files_below(home / "copy")), "zstd", zstd)
    record_bytes("tar", sum(file.st_size for file in files_below(home / "copy")), "zstd", zstd)


def main(home: Path) -> None:
    (home / "weed").mkdir()
    weed_server = [WEED, "server", f"-dir={home}/weed", f"-ip={WEED_HOST}", f"-ip.bind={WEED_HOST}", "-filer",
                   "-master.telemetry=false", "-volume.max=100"]
    with (
        Node(home / "lake", "--memory-limit", "4GiB", tuned=False) as node,
        Process(weed_server, home / "weed.log") as weed,
    ):
        def mount_tarn(point: Path) -> list:
            return [program(), "mount", point, "--writable", "--addr", node.address, "--cache-dir", f"{point}.cache"]

        def mount_weed(point: Path) -> list:
            return [WEED, "mount", f"-filer={WEED_HOST}:8888", f"-dir={point}", f"-cacheDir={point}.cache"]

        ours = Server("tarn", node.process.pid, mount_tarn, ".buckets/files/objects")
        theirs = Server("seaweedfs", weed.process.pid, mount_weed, "objects")
        write_files(home, node.address)
        with ours.mounted(home) as (root, _):
            shutil.copytree(home / "local" / "objects", root / ours.objects, copy_function=shutil.copyfile)
        with theirs.mounted(home) as (root, _):
            subprocess.run(["cp", "-r", *(home / "local").iterdir(), root], check=True)
        measure(home, [ours, theirs])


with tempfile.TemporaryDirectory() as temporary:
    main(Path(temporary))
