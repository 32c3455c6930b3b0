"""A Trino server with its Iceberg plugin, and a client of its HTTP protocol."""

from __future__ import annotations

import base64
import decimal
import json
import socket
import urllib.request
import uuid
import zipfile
from pathlib import Path

import numpy as np

import cells
import jvm
from adapter import Engine
from tarnkit import PATIENCE_SECONDS, Process

JAVA = jvm.JARS / "java25"
HEADERS = {"X-Trino-User": "test", "X-Trino-Time-Zone": "UTC", "X-Trino-Client-Capabilities": "PARAMETRIC_DATETIME"}

CONFIG = """
coordinator=true
node.environment=test
node.bind-ip=127.0.0.1
node.internal-address=127.0.0.1
http-server.http.port={port}
http-server.log.enabled=false
discovery.uri=http://127.0.0.1:{port}
web-ui.enabled=false
plugin.dir={directory}/plugins
catalog.management=dynamic
catalog.store=memory
task.concurrency=2
"""


def days(text: str) -> int:
    return int(np.datetime64(text.lstrip("+"), "D").astype("int64"))


def nanos_of_day(text: str) -> int:
    hours, minutes, seconds = text.split(":")
    return (int(hours) * 3600 + int(minutes) * 60) * 10**9 + int(decimal.Decimal(seconds) * 10**9)


def nanos(text: str) -> int:
    day, time, *zone = text.split(" ")
    assert zone in ([], ["UTC"]), text
    return days(day) * 86400 * 10**9 + nanos_of_day(time)


SCALARS = {
    "real": lambda value: value if value == "NaN" else float(np.float32(value)),
    "double": lambda value: value if value == "NaN" else float(value),
    "decimal": decimal.Decimal,
    "varbinary": base64.b64decode,
    "uuid": lambda text: uuid.UUID(text).bytes,
    "date": days,
    "time": nanos_of_day,
    "timestamp": nanos,
    "timestamp with time zone": nanos,
}

# The keys of a map are strings in JSON.
KEYS = {"integer": int, "bigint": int, "boolean": json.loads}


def cell_of(value: object, signature: dict) -> object:
    """Converts a value of Trino's JSON to the form of cells.py."""
    kind = signature["rawType"]
    arguments = [argument["value"] for argument in signature["arguments"]]
    if value is None:
        return None
    if kind == "array":
        return [cell_of(element, arguments[0]) for element in value]
    if kind == "row":
        return {field["fieldName"]["name"]: cell_of(element, field["typeSignature"]) for field, element in zip(arguments, value)}
    if kind == "map":
        parse = KEYS.get(arguments[0]["rawType"], str)
        return sorted(([cell_of(parse(key), arguments[0]), cell_of(element, arguments[1])] for key, element in value.items()), key=lambda pair: pair[0])
    return SCALARS[kind](value) if kind in SCALARS else value


def literal(value: object) -> str:
    return f"DECIMAL '{value}'" if isinstance(value, decimal.Decimal) else cells.literal(value)


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


def install_plugin(directory: Path) -> None:
    directory.mkdir(parents=True)
    for jar in jvm.JARS.glob("trino-iceberg/*.jar"):
        (directory / jar.name).symlink_to(jar)

    # Only Trino's own distribution has the jar that names the class of the plugin.
    with zipfile.ZipFile(directory / "services.jar", "w") as jar:
        jar.writestr("META-INF/services/io.trino.spi.Plugin", "io.trino.plugin.iceberg.IcebergPlugin")


class Trino(Engine):
    name = "trino"

    @classmethod
    def missing(cls):
        if not JAVA.exists():
            return "Java 25: JAVA25=JDK/bin/java test/install.sh trino"
        return jvm.missing("trino") or jvm.missing("trino-iceberg")

    def __init__(self, directory):
        super().__init__(directory)
        port = free_port()
        self.url = f"http://127.0.0.1:{port}"
        (directory / "config").write_text(CONFIG.format(directory=directory, port=port))
        install_plugin(directory / "plugins" / "iceberg")

        version = next(jvm.JARS.glob("trino/io.trino.trino-main-*.jar")).stem.rpartition("-")[2]
        options = ["-Xmx2g", "--add-modules=jdk.incubator.vector", f"-Dconfig={directory}/config", f"-Djava.io.tmpdir={directory}"]
        self.server = Process([JAVA, *jvm.QUICK, *options, "-cp", f"{jvm.JARS}/trino/*", jvm.HERE / "TrinoServer.java", version], directory / "log")
        self.server.expect("SERVER STARTED")

    def close(self):
        self.server.kill()

    def sql(self, statement: str) -> list[cells.Row]:
        rows = []
        request = urllib.request.Request(f"{self.url}/v1/statement", statement.encode(), HEADERS)
        while True:
            with urllib.request.urlopen(request, timeout=PATIENCE_SECONDS) as response:
                page = json.load(response)
            if "error" in page:
                raise RuntimeError(messages(page["error"]["failureInfo"]))

            for values in page.get("data", []):
                rows.append({column["name"]: cell_of(value, column["typeSignature"]) for column, value in zip(page["columns"], values)})
            if "nextUri" not in page:
                return rows
            request = urllib.request.Request(page["nextUri"], headers=HEADERS)

    def create_catalog(self, name: str, properties: dict[str, str]) -> None:
        """Does what a file NAME.properties does at the start of the server."""
        pairs = ", ".join(f'"{key}" = {cells.literal(value)}' for key, value in properties.items() if key != "connector.name")
        self.sql(f"CREATE CATALOG {name} USING {properties['connector.name']} WITH ({pairs})")

    def connect(self, url, token):
        self.sql("DROP CATALOG IF EXISTS lake")
        self.create_catalog("lake", {
            "connector.name": "iceberg",
            "iceberg.catalog.type": "rest",
            "iceberg.rest-catalog.uri": url,
            "iceberg.rest-catalog.security": "OAUTH2",
            "iceberg.rest-catalog.oauth2.token": token,
            "iceberg.rest-catalog.vended-credentials-enabled": "true",
            "fs.s3.enabled": "true",
            "s3.endpoint": url,
            "s3.region": "tarn",
            "s3.path-style-access": "true",
        })

    def rows(self, table, snapshot=None, where=(), columns=None):
        selected = ", ".join(f'"{column}"' for column in columns) if columns else "*"
        version = "" if snapshot is None else f" FOR VERSION AS OF BIGINT '{snapshot}'"
        quoted = [(f'"{column}"', operator, value) for column, operator, value in where]
        return self.sql(f"SELECT {selected} FROM lake.{table}{version}{cells.where_clause(quoted, literal)}")

    def totals(self, table, column):
        return tuple(self.sql(f"SELECT count(*), coalesce(sum({column}), 0) FROM lake.{table}")[0].values())

    def execute(self, statement):
        self.sql(statement)

    def insert(self, table):
        self.sql(f"INSERT INTO lake.{table} VALUES (1)")


def messages(failure: dict) -> str:
    """Returns the text of an error with its causes, as Trino's command line prints them with --debug."""
    text = failure.get("message") or failure["type"]
    return f"{text}\ncaused by: {messages(failure['cause'])}" if failure.get("cause") else text
