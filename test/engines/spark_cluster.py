"""A standalone Spark cluster on loopback, optionally with a gateway on each of its machines."""

from __future__ import annotations

import os
import socket
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import engine_spark
import jvm
from tarnkit import Gateway, Lake, Process, until


def environment() -> dict[str, str]:
    import pyspark

    spark = {"SPARK_HOME": pyspark.__path__[0], "SPARK_DAEMON_JAVA_OPTS": " ".join(jvm.QUICK)}
    return os.environ | engine_spark.ENVIRONMENT | spark


def settings(master: str, workers: int, directory: Path, url: str, token: str) -> dict[str, str]:
    """Returns the settings of a job that waits for all workers, with the catalog tarn."""
    return engine_spark.settings(directory) | engine_spark.catalog_settings("tarn", url, token) | {
        "spark.master": master,
        "spark.cores.max": str(workers),
        "spark.sql.shuffle.partitions": str(4 * workers),
        "spark.scheduler.minRegisteredResourcesRatio": "1",
        "spark.scheduler.maxRegisteredResourcesWaitingTime": "10min",
    }


@contextmanager
def start(directory: Path, workers: list[dict[str, str]]) -> Iterator[str]:
    """Starts a master, and a worker in each environment. Returns the master's address."""
    properties = directory / "spark.properties"
    properties.write_text("spark.master.rest.enabled false\n")

    with ExitStack() as stack:
        def spawn(name: str, variables: dict[str, str], main: str, *args: object) -> Process:
            flags = ["--host", "127.0.0.1", "--port", "0", "--webui-port", "0", "--properties-file", properties]
            command = [f"{variables['SPARK_HOME']}/bin/spark-class", f"org.apache.spark.deploy.{main}", *flags, *args]
            process = Process(command, directory / f"{name}.log", variables)
            stack.callback(process.stop)  # a worker ends its executors
            return process

        address = spawn("master", environment(), "master.Master").expect(r"Starting Spark master at (\S+)\n")[1]
        flags = ["--cores", "1", "--memory", "1g", "--work-dir"]
        started = [
            spawn(f"worker{i}", variables, "worker.Worker", *flags, directory / f"worker{i}", address)
            for i, variables in enumerate(workers)
        ]
        for worker in started:
            worker.expect("Successfully registered")
        yield address

    until(lambda: not has_java_in(directory), "the end of the driver and the executors")


def has_java_in(directory: Path) -> bool:
    """Reports whether the command line of any JVM names the directory."""
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        with suppress(OSError):  # the process has ended
            command = path.read_bytes()
            if b"java\0" in command and bytes(directory) in command:
                return True
    return False


@dataclass
class Machine:
    """A gateway, and the environment in which a JVM finds it."""

    gateway: Gateway
    environment: dict[str, str]


def start_machines(lake: Lake, token: str, workers: int) -> tuple[str, list[Machine]]:
    """Starts a gateway for the driver and for each worker, and returns the one URL that they all have.

    Each JVM resolves its host to another address, as if it had a loopback interface of its own.
    """
    machines = []
    port = "0"
    for i in range(1 + workers):
        address = f"127.0.0.{1 + i}"
        gateway = lake.start_gateway("--listen", f"{address}:{port}", token=token)
        port = gateway.url.rpartition(":")[2]
        hosts = lake.directory / f"hosts{i}"
        hosts.write_text(f"127.0.0.1 localhost {socket.gethostname()}\n{address} own-gateway\n")
        machines.append(Machine(gateway, environment() | {"JAVA_TOOL_OPTIONS": f"-Djdk.net.hosts.file={hosts}"}))
    return f"http://own-gateway:{port}", machines
