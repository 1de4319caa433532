"""The places of a password, as people write them."""

import pytest

from straybit.stores.logins import find_logins
from straybit.stores.references import LoginSource, UnresolvedError, find_setting, resolve
from straybit.stores.roles import store_in

FILES = {"/run/secret": "a#b\n", "/redis.conf": "requirepass a#b\n"}


def source(*command, **environment):
    return LoginSource(environment, command, lambda path: FILES.get(path, ""))


@pytest.mark.parametrize(
    "container",
    [
        source("redis-server", "--requirepass", "a#b"),
        source("redis-server", "--requirepass=a#b"),
        source("sh", "-c", "echo it's up\nredis-server --requirepass \\\n 'a#b'; wait"),
        source("sh", "-c", 'redis-server --requirepass "$KEY"&', KEY="a#b"),
        source("sh", "-c", 'redis-server --requirepass "${KEY:?is not set}"', KEY="a#b"),
        source("sh", "-c", "redis-server --requirepass ${KEY:-a#b}"),
        source("sh", "-c", "redis-server --requirepass $(cat /run/secret)"),
        source("sh", "-c", 'redis-server --requirepass "$(cat "$AT")"', AT="/run/secret"),
        source(REDIS_ARGS="--save 1 1 --requirepass a#b"),
    ],
)
def test_an_argument_is_found_without_running_a_shell(container):
    """It may be a word of the command, of a script, or of a variable."""
    assert resolve("${argument:--requirepass}", [container]) == "a#b"


@pytest.mark.parametrize(
    ("content", "setting"),
    [
        ("# requirepass example\r\nrequirepass old\r\nrequirepass a#b\r\n", "requirepass"),
        ('\ufeffrequirepass\t"a\\#b"', "requirepass"),
        (
            "other:\n  password: x\nroot:\n  password: a#b # ours\nnext:\n  password: y",
            "root.password",
        ),
        ('{"root": [{"name": "x", "password": "a#b"}]}', "root.password"),
        ("[root]\npassword = 'a#b'", "root.password"),
    ],
)
def test_a_setting_is_found_in_the_usual_formats(content, setting):
    """Comments and other sections do not count."""
    assert find_setting(content, setting) == "a#b"


def test_a_variable_may_be_in_a_file_or_in_another_node():
    """The error names the place that nobody has."""
    assert resolve("$KEY", [source(), source(KEY_FILE="/run/secret")]) == "a#b"
    with pytest.raises(UnresolvedError, match="file:/missing"):
        resolve("${file:/missing}", [source()])


def test_init_tries_each_place_that_has_a_password():
    """A variable may be left over, while the server uses its file."""
    redis = store_in(["redis-server *:6379"])
    logins = find_logins(redis, [source(REDIS_PASSWORD="old")], ["/other.conf", "/redis.conf"])
    places = [login.get("password") for login in logins]
    assert places == [None, "$REDIS_PASSWORD", "${file:/redis.conf:requirepass}"]


@pytest.mark.parametrize(
    ("text", "named"), [("$SECRET", "SECRET"), ("root:ab$CD", "***"), ("$ecret", "***")]
)
def test_a_missing_variable_is_not_named_if_it_may_be_a_password(text, named):
    """A dollar sign in a literal password looks like a reference."""
    with pytest.raises(UnresolvedError) as caught:
        resolve(text, [source()])
    assert (caught.value.reference, caught.value.is_variable) == (named, True)
