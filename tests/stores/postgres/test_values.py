"""The values of a real PostgreSQL across a migration."""

import pytest
import servers
from migrations import VERDICTS, Application, expect_true_verdict

pytestmark = pytest.mark.fetched


@pytest.fixture(scope="module")
def address():
    with servers.postgres() as address:
        yield address


@pytest.fixture
def web(driven, address, tmp_path):
    application = Application(tmp_path, driven(address, kind="postgres", user="tester"))
    application.run("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
    return application


@pytest.mark.parametrize("version", VERDICTS)
def test_a_migration_of_notes_gets_its_true_verdict(web, version):
    """The good one renames the table and every column, and moves the files."""
    expect_true_verdict(web, version)


def test_another_type_changes_no_value(web):
    """Each of those columns is compared, and names stay text."""
    table = '"a ""b"" %s {c}"'
    changes = {
        "token": ("text", "upper(md5(n::text))", "uuid USING token::uuid"),
        "amount": ("int", "n", "numeric(10, 2)"),
        "doc": ("text", """'{"b": 1.50, "a": "text ' || n || '"}'""", "jsonb USING doc::jsonb"),
        "tags": ("text[]", "ARRAY['a tag', 'tag ' || n]", "jsonb USING to_jsonb(tags)"),
        "flag": ("int", "1", "bool USING flag::bool"),
        "raw": ("text", "'é' || n", "bytea USING convert_to(raw, 'UTF8')"),
        "padded": ("char(10)", "'x' || n", "varchar"),
    }
    cells = ", ".join(f"({value})::{kind} AS {name}" for name, (kind, value, _) in changes.items())
    web.run(f"CREATE TABLE {table} AS SELECT {cells}, now() AS at FROM generate_series(1, 30) n")
    web.run(f"ALTER TABLE {table} ADD number serial; CREATE TABLE nothing ()")
    update = web.begin_update()
    for name, (_, _, new) in changes.items():
        web.run(f"ALTER TABLE {table} ALTER {name} TYPE {new}")
    web.run(f"ALTER TABLE {table} DROP number, DROP at")

    assert update.judge() == []
    assert update.check()[0].compared_values == 30 * 9


@pytest.mark.parametrize("repeats", [1, 400], ids=["in its pages", "outside its pages"])
def test_all_rows_are_read(web, repeats):
    """The first case has many ranges of pages, and one without any row. Times are counted."""
    rows = 1_000 if repeats > 1 else 60_000
    web.run(f"""
        CREATE TABLE notes (n int, due date, body text);
        ALTER TABLE notes ALTER body SET STORAGE EXTERNAL;
        INSERT INTO notes SELECT n, now(), repeat(md5(n::text), {repeats})
            FROM generate_series(1, {rows}) n;
        DELETE FROM notes WHERE n BETWEEN 10001 AND 40000
    """)
    update = web.begin_update()
    web.run(f"UPDATE notes SET body = NULL, due = NULL WHERE n IN (1, {rows})")
    (line,) = update.judge()
    share = f"2 of the {min(rows, 30_000):,} values in its column"
    assert line.endswith(f"has lost {share} body, and {share} due")


def test_a_table_that_may_not_be_read_is_not_called_lost(web, driven, address):
    """The next table is read on a new connection."""
    web.run("""
        CREATE TABLE a AS SELECT 'a secret' AS text; CREATE TABLE b AS SELECT 'public' AS text;
        CREATE USER guest; GRANT USAGE ON SCHEMA public TO guest; GRANT SELECT ON a, b TO guest
    """)
    admin, web.store = web.store, driven(address, kind="postgres", user="guest")
    update = web.begin_update()
    admin.probe.ask("REVOKE SELECT ON a FROM guest")

    check, _ = update.check()
    assert [change.dataset.name for change in check.changes] == ["postgres.public.a"]
    assert (check.compared_values, check.update.databases[0].lost) == (1, 0)


def test_only_a_table_that_was_written_is_read_again(web):
    """That second reading shows what changes without an update."""
    web.run("CREATE TABLE a AS SELECT 'at rest' AS text; CREATE TABLE b AS SELECT 'busy' AS text")
    first = web.read_values()
    web.run("UPDATE b SET text = 'still busy'")
    second = web.read_values(first)
    reused = {at.table.name: one is first.values[at] for at, one in second.values.items()}
    assert reused == {"public.a": True, "public.b": False}
