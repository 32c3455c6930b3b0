"""Alembic generates migrations from models, applies them and reverts them."""

import sqlalchemy as sa
from alembic import command
from alembic.config import Config
from sqlalchemy.dialects import postgresql


def models(version):
    metadata = sa.MetaData()
    author = sa.Table(
        "author",
        metadata,
        sa.Column("id", sa.Integer, primary_key=True),
        sa.Column("name", sa.String(50 if version == 1 else 80), nullable=False, index=True, comment="in full"),
        sa.Column("email", sa.String, unique=True),
        sa.Column("country", sa.CHAR(2)),
        sa.Column("active", sa.Boolean, server_default=sa.true(), index=version == 1),
        sa.Column("joined", sa.DateTime(timezone=True), server_default=sa.func.now()),
        sa.Column("profile", postgresql.JSONB),
        sa.Column("tags", sa.ARRAY(sa.String(10))),
        comment="people",
    )
    book = sa.Table(
        "book",
        metadata,
        sa.Column("id", sa.BigInteger, sa.Identity(), primary_key=True),
        sa.Column("author_id", sa.ForeignKey("author.id", ondelete="CASCADE"), nullable=False),
        sa.Column("title", sa.Text, nullable=version == 1),
        sa.Column("isbn", sa.Uuid, unique=True, index=True),
        sa.Column("price", sa.Numeric(10, 2)),
        sa.Column("weight", sa.Numeric),
        sa.Column("rating", sa.Float),
        sa.UniqueConstraint("author_id", "title", name="one_title"),
        sa.CheckConstraint("price >= 0", name="not_negative"),
    )
    sa.Index("by_price", book.c.price.desc(), book.c.id)
    if version == 2:
        editor = sa.ForeignKey("author.id", name="edited_by", deferrable=True, initially="DEFERRED")
        book.append_column(sa.Column("editor_id", editor, index=True))
        author.append_constraint(sa.UniqueConstraint("name", "country", name="one_name"))
    return metadata


def new_project(directory, url):
    """Runs alembic init, and sets the two values that every project must set."""
    command.init(Config(directory / "alembic.ini"), str(directory / "migrations"))
    env = directory / "migrations" / "env.py"
    env.write_text(env.read_text().replace("target_metadata = None", "target_metadata = config.attributes['models']"))
    config = Config(directory / "alembic.ini")
    config.set_main_option("sqlalchemy.url", url)
    return config


def migrate(config, version):
    config.attributes["models"] = models(version)
    command.revision(config, autogenerate=True)
    command.upgrade(config, "head")
    command.check(config)  # fails unless a second autogenerate is empty


def test_up_and_down(url, db, tmp_path, monkeypatch):
    # Autogenerate would drop the tables of the other tests.
    db.execute("CREATE SCHEMA migrated")
    monkeypatch.setenv("PGOPTIONS", "-c search_path=migrated")
    # Alembic's env.py would disable all loggers of this process, and dbt's tests read theirs.
    monkeypatch.setattr("logging.config.fileConfig", lambda _: None)

    engine = sa.create_engine(url, poolclass=sa.NullPool)
    config = new_project(tmp_path, url)
    migrate(config, 1)
    with engine.begin() as connection:
        connection.execute(sa.text("INSERT INTO author (name) VALUES ('Ada')"))
        connection.execute(sa.text("INSERT INTO book (author_id, title) SELECT id, 'Notes' FROM author"))
    migrate(config, 2)

    command.downgrade(config, "-1")
    with engine.connect() as connection:
        rows = connection.execute(sa.text("SELECT name, title FROM author JOIN book ON author.id = author_id")).all()
    assert rows == [("Ada", "Notes")], rows
    assert sa.inspect(engine).get_columns("author")[1]["type"].length == 50

    command.downgrade(config, "base")
    assert sa.inspect(engine).get_table_names() == ["alembic_version"]
