"""A migration may move values, but not lose them. These run on SQLite."""

import json
import shutil

import pytest
from migrations import DATABASE, VERDICTS, Application, expect_true_verdict

from straybit.stores.own_data.values.baseline import Baseline, Turnover
from straybit.stores.own_data.values.comparison import PageViews
from straybit.stores.own_data.values.pages import PageText

NUMBERS = "WITH RECURSIVE numbers(n) AS (SELECT 1 UNION SELECT n + 1 FROM numbers WHERE n < 20)"
SHOP = f"""
CREATE TABLE customers (id integer PRIMARY KEY, name text, city text);
CREATE TABLE orders (id integer PRIMARY KEY, customer_id int REFERENCES customers, note text,
    price real, state text, is_gift bool, created_at int, view_count int);
{NUMBERS} INSERT INTO customers SELECT n, 'customer number ' || n, 'the city of ' || (n % 4)
    FROM numbers;
{NUMBERS} INSERT INTO orders SELECT n, 21 - n, 'a note on order ' || n, n * 1.5,
    CASE n % 2 WHEN 0 THEN 'paid' ELSE 'new' END, n % 4 = 0, 1700000000 + n, n FROM numbers;
"""
ORDERS = f"your table {DATABASE}:orders in web has lost"
REPLACED = "(it has others instead)"
WORKLOAD_ID = "sbdata0123456789abcd"


@pytest.fixture
def web(tmp_path):
    return Application(tmp_path)


@pytest.fixture
def shop(web):
    web.run(SHOP)
    return web


def judge(application, migration, *, meanwhile="", **options):
    update = application.begin_update(meanwhile)
    application.run(migration)
    return update.judge(**options)


@pytest.mark.parametrize("version", VERDICTS)
def test_a_migration_of_notes_gets_its_true_verdict(web, version):
    """The good one renames the table and every column, and moves the files."""
    expect_true_verdict(web, version)


@pytest.mark.parametrize(
    "migration",
    [
        "ALTER TABLE orders RENAME TO purchases",
        "ALTER TABLE orders RENAME COLUMN is_gift TO wrapped",
        "ALTER TABLE orders ADD COLUMN tax int DEFAULT 1",
        "UPDATE orders SET created_at = created_at * 1000, view_count = 0",
        "UPDATE customers SET id = id + 100; UPDATE orders SET customer_id = customer_id + 100",
        "ALTER TABLE orders ADD cost text; UPDATE orders SET cost = printf('%.2f', price);"
        "ALTER TABLE orders DROP price",
        # Into JSON, into a table of its own, and into a table for some of the rows
        "ALTER TABLE orders ADD more text;"
        "UPDATE orders SET more = json_object('text', note, 'price', price, 'state', state);"
        "ALTER TABLE orders DROP note; ALTER TABLE orders DROP price; ALTER TABLE orders DROP state",
        "CREATE TABLE cities AS SELECT DISTINCT city AS name FROM customers;"
        "ALTER TABLE customers DROP city",
        "CREATE TABLE states AS SELECT DISTINCT state AS label FROM orders;"
        "ALTER TABLE orders DROP state",
        "CREATE TABLE archive AS SELECT * FROM orders WHERE id < 8; DELETE FROM orders WHERE id < 8",
    ],
)
def test_a_migration_that_keeps_the_values_passes(shop, migration):
    """It needs no acceptance, although names, types, keys, times and counters change."""
    assert judge(shop, migration) == []


@pytest.mark.parametrize(
    ("migration", "loss"),
    [
        ("UPDATE orders SET note = NULL WHERE id < 4", "3 of the 20 values in its column note"),
        (
            "UPDATE orders SET price = round(price)",
            f"10 of the 20 values in its column price {REPLACED}",
        ),
        ("UPDATE orders SET state = 'new'", f"10 of the 20 values in its column state {REPLACED}"),
        ("UPDATE orders SET is_gift = 0 WHERE id = 4", "1 of the 5 values in its column is_gift"),
        (
            "UPDATE orders SET customer_id = NULL WHERE id < 3",
            "2 of the 20 values in its column customer_id",
        ),
        (
            "UPDATE orders SET customer_id = 1",
            f"19 of the 20 values in its column customer_id {REPLACED}",
        ),
        (
            "UPDATE orders SET note = substr(note, 1, 9)",
            "all 20 values in its column note (cut short)",
        ),
        (
            "ALTER TABLE orders RENAME TO sales; UPDATE sales SET state = 'new' WHERE id = 2",
            "1 of the 20 values in its column state",
        ),
    ],
)
def test_a_partial_loss_fails_with_its_column_and_count(shop, migration, loss):
    """Numbers, short texts, duplicates and links count, too."""
    assert judge(shop, migration) == [f"{ORDERS} {loss}"]


@pytest.mark.parametrize(
    ("migration", "loss"),
    [
        ("ALTER TABLE orders DROP note", "all 20 values in its column note"),
        ("UPDATE orders SET note = hex(note)", f"all 20 values in its column note {REPLACED}"),
        ("UPDATE orders SET customer_id = NULL", "all 20 values in its column customer_id"),
        (
            "ALTER TABLE orders DROP is_gift; ALTER TABLE orders ADD is_open bool DEFAULT 1",
            "all 5 values in its column is_gift",
        ),
        (
            "ALTER TABLE orders ADD title text; UPDATE orders SET title = 'title number ' || id;"
            "UPDATE orders SET title = note WHERE id = 1; ALTER TABLE orders DROP note",
            "all 20 values in its column note",
        ),
    ],
)
def test_the_loss_of_a_whole_column_is_left_to_the_user(shop, migration, loss):
    """A value that a new column has by chance changes nothing."""
    assert judge(shop, migration) == [f"open: {ORDERS} {loss}"]


@pytest.mark.parametrize("place", ["orders.note", "orders"])
@pytest.mark.parametrize("condition", ["", "WHERE id < 4"])
def test_one_name_accepts_a_whole_or_partial_loss(shop, place, condition):
    """It accepts nothing in another table."""
    migration = f"UPDATE orders SET note = NULL {condition}; DELETE FROM customers WHERE id = 1"
    (line,) = judge(shop, migration, accepted=[f"update:web:{DATABASE}:{place}"])
    assert ":customers in web has lost 1 of the 20 values" in line


def test_a_history_table_hides_no_loss(shop):
    """It had those values before the update, too."""
    shop.run("CREATE TABLE history AS SELECT note FROM orders")
    lines = judge(shop, "UPDATE orders SET note = '' WHERE id < 4")
    assert lines == [f"{ORDERS} 3 of the 20 values in its column note"]


def test_a_column_that_repeated_another_may_be_dropped(shop):
    """All its values are still in the database."""
    shop.run(
        "ALTER TABLE orders ADD buyer text; UPDATE orders SET buyer = 'customer number ' || id"
    )
    assert judge(shop, "ALTER TABLE orders DROP buyer") == []


def test_json_may_be_written_anew(web):
    """Its order, its keys, its nesting and its times may change, but a value may not vanish."""
    old = {"title": "the first title", "blocks": json.dumps([{"value": "a long paragraph"}])}
    new = {"body": [{"text": "a long paragraph"}], "name": "the first title", "at": "2026-01-02"}
    web.run(f"CREATE TABLE pages (content text); INSERT INTO pages VALUES ('{json.dumps(old)}')")
    update = web.begin_update()
    web.run(f"UPDATE pages SET content = '{json.dumps(new, indent=2)}'")
    assert update.judge() == []

    web.run("UPDATE pages SET content = json_remove(content, '$.body')")
    (line,) = update.judge()
    assert line.startswith("open:")
    assert line.endswith("1 of the 2 values in its column content (all with some keys in its JSON)")


@pytest.mark.parametrize(
    "table",
    [
        *("django_migrations", "django_content_type", "alembic_version", "schema_migrations"),
        *("flyway_schema_history", "DATABASECHANGELOG", "knex_migrations", "_prisma_migrations"),
        *("migrations", "goose_db_version", "schema_version", "applied_schema_deltas", "version"),
    ],
)
def test_the_record_of_a_framework_needs_no_acceptance(shop, table):
    """Each migration changes it."""
    shop.run(f"CREATE TABLE {table} (name text); INSERT INTO {table} VALUES ('first'), ('second')")
    assert judge(shop, f"UPDATE {table} SET name = 'third' WHERE name = 'first'") == []


@pytest.mark.parametrize(
    ("migration", "loss"),
    [
        ("UPDATE orders SET due = strftime('%s', due), locked_at = NULL", ""),
        ("ALTER TABLE orders DROP due", ""),
        ("UPDATE orders SET due = NULL WHERE id < 3", f"{ORDERS} 2 of the 20 values"),
        ("UPDATE orders SET due = NULL", f"open: {ORDERS} all 20 values"),
    ],
)
def test_times_may_change_but_not_vanish_from_their_column(shop, migration, loss):
    """Those that the application sets by itself may."""
    shop.run("ALTER TABLE orders ADD due; ALTER TABLE orders ADD locked_at")
    shop.run("UPDATE orders SET due = '2030-01-02', locked_at = '2026-01-02 10:00:00'")
    assert judge(shop, migration) == [f"{loss} in its column due"] * bool(loss)


def test_a_time_may_be_a_number(web):
    """Both its name and its size must suggest that."""
    web.run("""
        CREATE TABLE people (last_seen, phone, last_score);
        INSERT INTO people VALUES (1700000000123, 1700000001, 5), (1700000000456, 1700000002, 6)
    """)
    assert judge(web, "UPDATE people SET last_seen = last_seen + 1") == []
    for column in ("phone", "last_score"):
        assert judge(web, f"UPDATE people SET {column} = {column} + 1")


def test_only_the_version_among_the_settings_may_change(web):
    """Many applications keep it there."""
    rows = "('database_version', '41'), ('site_name', 'My site'), ('motto', 'A motto')"
    web.run(f"CREATE TABLE settings (name text, value text); INSERT INTO settings VALUES {rows}")
    assert judge(web, "UPDATE settings SET value = 45 WHERE name = 'database_version'") == []
    assert len(judge(web, "UPDATE settings SET value = '' WHERE name = 'motto'")) == 1


def test_what_changes_without_an_update_is_excused_up_to_a_margin(shop):
    """One changed value between the readings excuses ten, and no cut."""
    meanwhile = "UPDATE orders SET note = note || '!' WHERE id = 20"
    assert judge(shop, "UPDATE orders SET note = 'x' WHERE id < 4", meanwhile=meanwhile) == []
    assert judge(shop, "UPDATE orders SET note = 'y' WHERE id < 16", meanwhile=meanwhile)
    assert judge(shop, "UPDATE orders SET note = substr(note, 1, 12)", meanwhile=meanwhile)


def test_what_any_start_replaces_is_excused(shop):
    """One more restart shows that."""
    start = "UPDATE orders SET note = 'started as ' || hex(randomblob(8)) WHERE id = 1"
    update = shop.begin_update()
    shop.run(start)
    assert update.judge()

    after = shop.read_values()
    shop.run(start)
    turnover = Turnover.between(after, shop.read_values())
    update.baseline = Baseline(inventory=update.baseline.inventory, at_restart=turnover)
    assert update.judge() == []


def test_an_expired_row_is_not_owed(shop):
    """One that is valid for years is."""
    rows = "('the first session', '2020-01-01 10:00:00'), ('the second one', '2999-01-01 10:00:00')"
    shop.run(f"CREATE TABLE sessions (name, expire_date); INSERT INTO sessions VALUES {rows}")
    update = shop.begin_update()
    shop.run("DELETE FROM sessions WHERE expire_date < '2021'")
    assert update.judge() == []
    shop.run("DELETE FROM sessions")
    assert len(update.judge()) == 1


def test_the_rows_of_the_workload_are_not_the_users(shop):
    """They are not owed, and do not stand in for lost ones."""
    add = f"INSERT INTO orders (note, state) VALUES ('{WORKLOAD_ID}', 'paid')"
    shop.run(add)
    assert judge(shop, "DELETE FROM orders WHERE id > 20") == []
    lines = judge(shop, f"UPDATE orders SET state = NULL WHERE id = 2; {add}")
    assert lines == [f"{ORDERS} 1 of the 20 values in its column state"]


# -- whole databases -------------------------------------------------------------------------------

EMPTY = "DELETE FROM orders; DELETE FROM customers"


def copy_database(application, path, statements=""):
    shutil.copy(application.path(DATABASE), application.path(path))
    application.run(statements, path)


def test_a_database_that_starts_empty_fails(shop):
    """That is no gap, and no name accepts it."""
    names = [f"update:web:{DATABASE}{table}" for table in ("", ":orders", ":customers")]
    assert judge(shop, EMPTY, accepted=names) == [
        f"your database {DATABASE} in web has started empty, and has lost all 125 values that it had"
    ]


def test_an_empty_database_beside_the_old_one_fails(shop):
    """Both are named, unless the new version writes to the old one."""
    update = shop.begin_update()
    copy_database(shop, "/data/v2/app.db", EMPTY)
    assert update.judge() == [
        f"your database {DATABASE} in web is abandoned: "
        "the update has made an empty one, /data/v2/app.db"
    ]
    assert update.judge(written=update.baseline.inventory.databases) == []


def test_one_more_tenant_is_no_successor(shop):
    """The application had several databases of that kind before."""
    copy_database(shop, "/data/second.db")
    update = shop.begin_update()
    copy_database(shop, "/data/third.db", EMPTY)
    assert update.judge() == []


def test_a_loss_on_the_way_to_a_new_database_fails(shop):
    """The old file still has everything, but nobody reads it."""
    update = shop.begin_update()
    copy_database(shop, "/data/new.db", "UPDATE orders SET note = NULL WHERE id = 1")
    loss = "1 of the 20 values in its column note on its way to /data/new.db"
    assert update.judge() == [f"{ORDERS} {loss}"]


def test_a_backup_hides_no_loss(shop):
    """Some applications make one before they migrate."""
    update = shop.begin_update()
    copy_database(shop, "/data/app.db.bak")
    assert update.judge() == []
    shop.run("UPDATE orders SET note = NULL WHERE id = 1")
    assert update.judge() == [f"{ORDERS} 1 of the 20 values in its column note"]


def test_a_database_may_move_but_not_out_of_its_volume(shop):
    """The next new container would lack it."""
    update = shop.begin_update()
    shop.path(DATABASE).rename(shop.path("/data/db/main.sqlite"))
    assert update.judge() == []

    shop.is_layer_new = True
    shop.path("/data/db/main.sqlite").rename(shop.path("/app/main.sqlite"))
    assert update.judge() == [
        f"your database /app/main.sqlite in web has got the values of {DATABASE}, "
        "and is in no volume"
    ]


# -- pages -----------------------------------------------------------------------------------------

LIST = "<h1>Orders</h1><li>a note on order 1</li>\n<li> a note on order 2 </li>"


@pytest.mark.parametrize(
    ("before", "after", "hidden"),
    [
        (LIST, "<h2>Your sales</h2><p>A note on order 1, a note on order 2</p>", ""),
        (LIST, '[{"note": "a note on order \\u0031"}, {"note": "a note on order 2"}]', ""),
        (LIST, f"<li>{WORKLOAD_ID}</li>", ""),
        (LIST + "<a>paid</a>", LIST, ""),
        (LIST, "<h1>Orders</h1>", "any of the 2 values"),
        (
            '{"notes": ["a note on order 1", "a note on order 2"]}',
            "a note on order 2",
            "1 of the 2",
        ),
    ],
)
def test_a_page_must_still_show_its_values(shop, before, after, hidden):
    """Its layout may change, and newer writes may push them out of a list."""
    views = PageViews("web", "/", PageText.parse(before), PageText.parse(after))
    lines = judge(shop, "ALTER TABLE orders RENAME TO sales", pages=[views])
    assert len(lines) == bool(hidden)
    assert all(line.startswith(f"your page / of web no longer shows {hidden}") for line in lines)
