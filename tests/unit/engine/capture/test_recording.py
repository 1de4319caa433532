"""Which messages of unharmed runs can be flipped, and what they are called."""

from check_samples import exchange, reply, sent

from straybit.engine.capture.recording import generalise, merge, record


def kinds(*runs):
    """Kinds and ordinals that all of these runs sent, each run a list of identities."""
    found = record("test", [(exchange(*map(sent, run)), 0.1) for run in runs])
    return [(target.kind, target.ordinal) for target in found.targets], found.not_reached


def test_numbers_and_ids_are_written_as_a_star():
    """Numbers and ids become a star, so that messages are grouped as a person would group them."""
    assert generalise("GET order:7") == "GET order:*"
    assert (
        generalise("PUT /v1/bucket/3f0e9a52-1b7c-4c1e-9d62-0a1b2c3d4e5f.json?part=2")
        == "PUT /v1/bucket/*.json?part=*"
    )
    assert generalise("SELECT ... FROM account") == "SELECT ... FROM account"
    assert merge("SET session:abc", "SET session:xyz") == "SET session:*"
    assert merge("SET session:abc", "GET session:abc") is None


def test_a_uuid_is_one_star_even_if_a_group_has_no_digit():
    """One UUID in 25 has a group of letters, and must not make a kind of its own."""
    assert generalise("GET /notes/3f0e9a52-abcd-4c1e-beef-0a1b2c3d4e5f") == "GET /notes/*"
    assert generalise("GET note-deadbeef-1b7c-4c1e-9d62-abcdefabcdef:a") == "GET note-*:a"


def test_only_what_the_second_and_third_run_send_is_reached():
    """A message is not a target if only the first run sends it, like a cached read,
    or if it is intermittent.
    """
    found, missed = kinds(["GET config", "GET order:1"], ["GET order:2", "PING"], ["GET order:3"])
    assert found == [("GET order:*", 0)]
    assert missed == ("GET config (127.0.0.1:6379)", "PING (127.0.0.1:6379)")


def test_parts_that_differ_between_runs_become_a_star():
    """Parts of a name that differ between runs become a star, even if they have no digits."""
    found, _ = kinds([], ["SET session:abc", "SET name"], ["SET session:xyz", "SET name"])
    assert found == [("SET name", 0), ("SET session:*", 0)]


def test_ordinals_count_among_equals_as_the_proxy_counts():
    """`SET a:*` matches `SET a:*:b` as well, so the proxy counts both."""
    found, _ = kinds([], *[["SET a:1", "SET a:1:b", "GET c", "SET a:2"]] * 2)
    assert found == [("GET c", 0), ("SET a:*", 0), ("SET a:*", 2), ("SET a:*:b", 0)]


def test_connection_setup_is_never_flipped():
    """Setup commands and their replies are not flipped,
    since one bit of `SELECT 1` selects another database.
    """
    run = exchange(
        sent("SELECT 1"), reply("SELECT 1"), sent("AUTH ann"), sent("GET a"), reply("GET a")
    )
    found = record("test", [(run, 0.1)] * 3)
    assert [target.sent.identity for target in found.targets] == ["GET a", "GET a"]
