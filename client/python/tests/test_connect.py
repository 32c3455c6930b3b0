"""Addresses, certificates, tokens, and the tarn program."""

import signal
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest
import tarn
from tarn.credentials import Credentials
from tarnkit import Node, run

DEAD = "127.0.0.1:1"


def test_second_address(node: Node) -> None:
    with tarn.connect(f"{DEAD}, {node.address}") as lake:
        assert isinstance(lake.tables(), list)


def test_failover(node: Node, tmp_path: Path) -> None:
    """The first node stops; the next call gets its answer from the second one."""
    first = Node(tmp_path / "first")
    with tarn.connect(f"{first.address},{node.address}") as lake:
        lake.append("only_there", {"n": [1]}, create=True)
        first.close()
        assert "only_there" not in [table.name for table in lake.tables()]


def test_write_fails_over(node: Node, tmp_path: Path) -> None:
    """A write first asks for the table's schema, and pyarrow reports that call's failure with another exception."""
    first = Node(tmp_path / "first")
    with tarn.connect(node.address) as second, tarn.connect(f"{first.address},{node.address}") as lake:
        second.sql("CREATE TABLE failed_over (n BIGINT)")
        first.close()
        lake.write([tarn.TableWrite("failed_over", {"n": [1]})])
        assert second.sql("SELECT n FROM failed_over").fetchall() == [(1,)]


def test_transaction_stays_on_the_current_node(node: Node, tmp_path: Path) -> None:
    """After a failover, the first address answers again."""
    with Node(tmp_path / "other") as other, tarn.connect(f"{other.address},{node.address}") as lake:
        lake._connection.leave(lake._connection.client(), skip=True)
        with lake.transaction() as tx:
            assert tx.sql("SELECT 1").fetchall() == [(1,)]


def test_frozen_node_is_not_awaited_again(node: Node, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The unanswered ping has taken 18 seconds already. A transaction has noticed it, and its lake learns of it."""
    with Node(tmp_path / "frozen") as frozen, tarn.connect(f"{frozen.address},{node.address}") as lake:
        connection = lake._connection
        frozen.process.send_signal(signal.SIGSTOP)
        connection.within("lost").leave(connection.client(), skip=False)
        call_options = Mock(wraps=connection.call_options)
        monkeypatch.setattr(connection, "call_options", call_options)
        connection.client()
        frozen.process.send_signal(signal.SIGCONT)
        assert [call.kwargs["timeout"] for call in call_options.mock_calls] == [0.5, 5.0]
        assert connection.addresses_near("")[0] == node.address


def test_unreachable() -> None:
    with pytest.raises(tarn.OperationalError, match=f"no Tarn node answers at {DEAD}.*refused") as failure:
        tarn.connect(DEAD)
    assert failure.value.code == "UNAVAILABLE" and "tarn server" in failure.value.hint
    with pytest.raises(tarn.Error, match="none of 2 nodes answers"):
        tarn.connect(f"{DEAD},127.0.0.1:2")
    with pytest.raises(tarn.Error, match="without TLS only loopback addresses"):
        tarn.connect("192.0.2.1:7460")
    with pytest.raises(tarn.Error, match="HOST:PORT"):
        tarn.connect("localhost")


@pytest.fixture(scope="module")
def secure(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    directory = tmp_path_factory.mktemp("secure")
    run("cluster", "init", "--dir", directory)
    with Node(directory) as node:
        yield node


def test_certificate_and_token(secure: Node, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    admin = str(secure.directory / "admin.pem")
    with tarn.connect(secure.address, cert=admin) as lake:
        lake.append("secret", {"n": [1]}, create=True)
        assert lake.table("secret").history()[-1].by

    ca = tmp_path / "ca.pem"
    ca.write_bytes(run("cluster", "ca", "--addr", secure.address, "--cert", admin))
    token = tmp_path / "ana.token"
    token.write_bytes(run("token", "create", "ana", "--role", "reader", "--addr", secure.address, "--cert", admin))
    monkeypatch.setenv("TARN_ADDR", secure.address)
    monkeypatch.setenv("TARN_TOKEN", f"@{token}")
    monkeypatch.setenv("TARN_CA", str(ca))
    with tarn.connect() as lake:
        assert lake.sql("SELECT * FROM secret").fetchall() == [(1,)]
        with pytest.raises(tarn.Error) as failure:
            lake.append("secret", {"n": [2]})
        assert failure.value.code == "PERMISSION_DENIED"


def test_token_is_not_shown() -> None:
    assert "secret" not in repr(Credentials(token="secret", ca="ca.pem"))


def test_wrong_credentials(secure: Node, node: Node, tmp_path: Path) -> None:
    with pytest.raises(tarn.Error):
        tarn.connect(secure.address)
    other = tmp_path / "other"
    run("cluster", "init", "--dir", other)
    with pytest.raises(tarn.Error):  # the server is not of that cluster
        tarn.connect(secure.address, cert=str(other / "admin.pem"))
    with pytest.raises(tarn.Error, match="a token needs ca"):
        tarn.connect(secure.address, token="abc")
    with pytest.raises(tarn.Error, match="only one"):
        tarn.connect(secure.address, token="abc", cert="x")


def test_rows_evolve_a_table(lake: tarn.Lake) -> None:
    lake.append("growing", [{"id": 1, "user": {"a": 1}}], create=True)
    rows = [{"id": 2.5, "user": {"a": 2, "b": "x"}, "new": True}]
    with pytest.raises(tarn.Error):
        lake.load("growing", rows)
    with pytest.warns(UserWarning) as reports:
        for _ in range(2):
            lake.load("growing", rows, evolve=True, key="once")
    assert [str(report.message) for report in reports] == [
        "growing: column id is DOUBLE now",
        "growing: new column user.b VARCHAR",
        "growing: new column new BOOLEAN",
    ]
    lake.append("growing", [{"id": 3.5}])
    assert lake.sql("FROM growing ORDER BY id").arrow().to_pylist() == [
        {"id": 1, "user": {"a": 1, "b": None}, "new": None},
        *rows,
        {"id": 3.5, "user": None, "new": None},
    ]


@pytest.mark.parametrize("reader", ["program", "node"])
def test_load(lake: tarn.Lake, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, reader: str) -> None:
    lake.sql("DROP TABLE IF EXISTS loaded")
    lake.sql("DROP TABLE IF EXISTS evolved")
    if reader == "node":
        monkeypatch.setattr(tarn.lake, "find_program", lambda _: None)
    for day in (1, 2):
        (tmp_path / f"{day}.csv").write_text(f"id;price;day\n{day};1,50;2024-05-0{day}\n")
    with pytest.raises(tarn.ProgrammingError, match="create=True"):
        lake.load("loaded", tmp_path / "*.csv")
    table = lake.load("loaded", tmp_path / "*.csv", create=True, key="first", sort_by=["day", "id"], types={"id": "int16"})
    assert table.rows == 2 and str(table.schema.field("id").type) == "int16" and str(table.schema.field("day").type) == "date32[day]"
    assert lake.load("loaded", tmp_path / "*.csv", key="first").rows == 2

    (tmp_path / "bad.csv").write_text("id;price;day\n3;1,50;soon\n")
    with pytest.raises(tarn.Error, match="bad.csv") as failure:
        lake.load("loaded", tmp_path / "bad.csv")
    assert failure.value.code in ("BAD_INPUT", "SCHEMA_MISMATCH") and "is the argument" in failure.value.hint
    lake.load("evolved", tmp_path / "1.csv", create=True)
    with pytest.warns(UserWarning, match="column day is VARCHAR now"):
        assert str(lake.load("evolved", tmp_path / "bad.csv", evolve=True).schema.field("day").type) == "string"
    with pytest.raises(tarn.Error, match="not a dict"):
        lake.load("loaded", tmp_path / "1.csv", {"id": [1]})
    with pytest.raises(tarn.Error, match="nosuch"):
        lake.load("loaded", tmp_path / "nosuch.csv")
    monkeypatch.undo()
    monkeypatch.setenv("TARN_BIN", str(tmp_path / "missing"))
    with pytest.raises(tarn.Error, match="cannot find the program .*missing.*\n.*make build"):
        lake.load("loaded", "x.csv")


@pytest.mark.parametrize("reader", ["program", "node"])
def test_readers_agree(lake: tarn.Lake, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, reader: str) -> None:
    def load(files: dict[str, str], **options: Any) -> list[Any]:
        for name, text in files.items():
            (tmp_path / name).write_text(text)
        lake.load("agreed", *(tmp_path / name for name in files), **options)
        return [row[0] for row in lake.sql("FROM agreed ORDER BY 1").fetchall()]

    lake.sql("DROP TABLE IF EXISTS agreed")
    if reader == "node":
        monkeypatch.setattr(tarn.lake, "find_program", lambda _: None)
    assert load({"a.csv": "id\n1\n"}, create=True, key="k") == [1]
    assert load({"equal.csv": "id\n1\n"}, key="k", moved=True) == [1, 1]  # a.csv is still in its place
    assert load({"a.csv": ""}, key="k", on_change="replace") == [1]
    assert load({"equal.csv": "id\n2\n", "rotated.csv": "id\n1\n"}, key="k", moved=True) == [1, 2]
    with pytest.raises(tarn.Error, match="as after a rotation"):
        load({"equal.csv": "id\n", "rotated.csv": "id\n2\n"}, key="k", on_change="load")
    assert lake.sql("FROM agreed ORDER BY 1").fetchall() == [(1,), (2,)]
    monkeypatch.chdir(tmp_path)  # for the reject file
    for options, want in (({"create": True, "sort_by": "id"}, "new table"), ({"reload": True}, "key"), ({"max_rejects": 1}, "line 3|rejected")):
        with pytest.raises(tarn.Error, match=want):
            load({"b.csv": "id\n3\nx\n", "c.csv": "id\n4\nx\n"}, atomic=True, **options)

    # The types fit all files, although a batch of COPY ends after 16 MiB of small ones.
    lake.sql("DROP TABLE agreed")
    numbers = {f"{i}.csv": "id,pad\n" + f"1,{'x' * 1000}\n" * 1000 for i in range(18)}
    assert load({**numbers, "text.csv": "id,pad\nC1,x\n"}, create=True, header=True)[-2:] == ["1", "C1"]


def test_load_in_transaction(lake: tarn.Lake, tmp_path: Path) -> None:
    def rows() -> list[tuple[int, str]]:
        return [(row["id"], row["country"]) for row in lake.sql("FROM audited ORDER BY id").arrow().to_pylist()]

    for name, text in {"country=IT/a.csv": "id\n1\n", "country=SE/a.csv": "id\n2\n", "_SUCCESS": "x"}.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    with pytest.raises(KeyError), lake.transaction() as tx:
        assert tx.load("audited", tmp_path, create=True, key="k").rows == 2
        raise KeyError
    with lake.transaction() as tx:
        tx.load("audited", tmp_path, create=True, key="k", partition_by="country")
    assert rows() == [(1, "IT"), (2, "SE")]
    assert lake.load("audited", tmp_path, key="k").rows == 2  # the program shares the history
    lake.load("rows_once", [{"id": 1}], create=True, key="k")
    with lake.transaction() as tx:
        assert tx.load("rows_once", [{"id": 1}], key="k").rows == 1

    (tmp_path / "country=IT/a.csv").write_text("id\n3\n")
    (tmp_path / "country=SE/a.csv").rename(tmp_path / "country=SE/b.csv")
    with lake.transaction() as tx:
        with pytest.raises(tarn.Error, match="(?s)same content.*--moved"):
            tx.load("audited", tmp_path, key="k")
        with pytest.raises(tarn.Error, match="(?s)has changed since.*--on-change replace"):
            tx.load("audited", tmp_path, key="k", moved=True)
        tx.load("audited", tmp_path, key="k", on_change="replace")
    assert rows() == [(2, "SE"), (3, "IT")]

    (tmp_path / "_delta_log").mkdir()
    (tmp_path / "_delta_log/00000000000000000000.json").write_text("{}")
    for options, want in (({}, "Delta"), ({"mode": "replace"}, "tarn ingest")):
        with pytest.raises(tarn.Error, match=want), lake.transaction() as tx:
            tx.load("audited", tmp_path / "country=IT", **options)
