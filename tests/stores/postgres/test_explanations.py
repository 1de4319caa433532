"""A real PostgreSQL tells a loss from the work of an application whose requests are unread."""

import pytest
import servers

pytestmark = pytest.mark.fetched

TABLES = """
CREATE TABLE notes (id int PRIMARY KEY, text text);
INSERT INTO notes SELECT n, 'a' FROM generate_series(1, 20000) n;
CREATE TABLE tags (id int PRIMARY KEY, note int REFERENCES notes ON DELETE CASCADE);
INSERT INTO tags VALUES (1, 1), (2, 2);
CREATE TABLE sessions (id int PRIMARY KEY, expires_at timestamptz, expiry bigint);
INSERT INTO sessions VALUES (1, now(), NULL), (2, NULL, extract(epoch FROM now()) * 1000);
CREATE TABLE tokens AS SELECT now() + interval '10 minutes' AS expires_at;
CREATE TABLE visits AS SELECT generate_series(1, 9000) AS page;
CREATE TABLE drafts AS SELECT 1 AS id;
"""
PUBLISH_COUNTS = "SELECT pg_stat_force_next_flush()"


@pytest.fixture
def store(driven):
    store = driven(servers.postgres(), kind="postgres", user="tester")
    store.probe.ask(TABLES)
    return store


def test_what_the_application_deletes_is_explained(store):
    """That includes a cascade, expired rows, and the update of a row without a key."""
    judge = store.begin_trial()
    store.probe.ask(f"""
        DELETE FROM notes WHERE id = 1 OR id > 19000; INSERT INTO notes VALUES (0, 'new');
        DELETE FROM sessions; UPDATE visits SET page = -page WHERE page % 1000 = 0; {PUBLISH_COUNTS}
    """)
    store.probe.ask("VACUUM FULL")
    assert judge() == {}


def test_a_loss_and_a_wipe_are_not(store):
    """The newest rows go uncounted, and as many new ones arrive. One other row is deleted."""
    judge = store.begin_trial()
    store.probe.ask("SET track_counts = off")
    store.probe.ask("DELETE FROM notes WHERE id > 19800")
    store.probe.ask("SET track_counts = on")
    store.probe.ask(f"""
        INSERT INTO notes SELECT n, 'b' FROM generate_series(30001, 30300) n;
        DELETE FROM notes WHERE id = 7; DELETE FROM tokens; DROP TABLE drafts; {PUBLISH_COUNTS}
    """)
    harms = {name.removeprefix("postgres.public."): harm for name, harm in judge().items()}
    assert harms.pop("notes").endswith("of the 20,000 rows compared, which nothing explains")
    assert harms == {
        "tokens": "has lost the 1 row it had after the start of web, which nothing explains",
        "drafts": "is gone, with 1 row after the start of web, which nothing explains",
    }
