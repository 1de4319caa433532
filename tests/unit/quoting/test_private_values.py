"""Values from files such as `.env` are masked whatever their names are, unless they are plain."""

import html
import json
from urllib.parse import quote, quote_plus

import pytest

from straybit.quoting import gate
from straybit.quoting.private_values import ReadableNames

NAMES = ReadableNames(
    services={"api", "db", "kafka-1", "message-broker"},
    others={"registry.test/shop:2.14.0-rc1", "/home/ada/shop/Kundendaten_2024", "shop_live"},
)


def learn(*values, declared=()):
    gate.learn_private_values(values, declared, NAMES)


@pytest.mark.parametrize(
    "value",
    [
        "plum-7Hq",
        "PlumTree",
        "plumtreeinbloom",
        "old plum tree",
        "ada@plum.test",
        "4111 1111 1111 1111",
        "/k3Jq8+Zr/Plum0w==",
        "/admin-9f8e7d6c",
        "https://plum.test/aB3",
        "Pflaume-süß",
    ],
)
def test_a_value_is_masked_in_text_and_in_bytes(value):
    """It needs eight characters, or twelve if it is a word or a number."""
    learn(value)
    assert gate.mask(f"got [{value}]") == "got [***]"
    assert set(gate.mask_bytes(value.encode())) == set(b"*")


@pytest.mark.parametrize(
    "value",
    [
        *("plum-7H", "production", "development", "localhost", "postgres", "Frankfurt"),
        *("1073741824", "2027-01-08", "192.168.100.200", "0.0.0.0:8000", "172.28.0.0/16"),
        *("unless-stopped", "acknowledged", "appendfsync always", "serializable"),
        *("message-broker", "kafka-1:9092,db:5432", "http://api:8000/v1/orders"),
        *("2.14.0-rc1", "./Kundendaten_2024", "shop_live", "postgres://db:5432/shop_live"),
        *("/app/user_uploads", "sqlite:////data/shop.sqlite3"),
    ],
)
def test_a_plain_value_stays_readable(value):
    """These are words, numbers, addresses, straybit's own words, names and folders."""
    learn(value)
    assert gate.mask(f"got {value}") == f"got {value}"


@pytest.mark.parametrize(
    ("url", "logged", "shown"),
    [
        ("https://hooks.test/T01/B02/abc", "POST /T01/B02/abc 500", "POST *** 500"),
        ("https://hooks.test/old-plum-tree/send", "no topic old-plum-tree", "no topic ***"),
        ("https://hooks.test/?a=1&code=old-plum", "GET /?a=1&code=old-plum", "GET /?***"),
        ("https://hooks.test/?a=1&code=old-plum", "bad code old-plum", "bad code ***"),
        ("https://old-plum@hooks.test/4", "old-plum at hooks.test", "*** at hooks.test"),
        ("http://api:8000/in/Plum-Tree", "http://api:8000/in/Plum-Tree", "http://api:8000***"),
        ("http://api/a,https://hooks.test/old-plum", "GET /old-plum", "GET ***"),
    ],
)
def test_the_parts_of_a_url_are_masked_alone(url, logged, shown):
    """A server logs only the path, and a client may log only the key."""
    learn(url)
    assert gate.mask(logged) == shown


@pytest.mark.parametrize(
    "value",
    [
        "first line\r\nold plum tree\r\nlast line",
        "young-pear,old plum tree",
        '{"type": "account", "seed": "old plum tree"}',
        '{\n  "seed": "old plum tree"\n}',
        "[default]\nseed = old plum tree",
    ],
)
def test_each_line_and_item_is_masked_alone(value):
    """Logs are read line by line, and a program parses a file before it uses a value."""
    learn(value)
    assert gate.mask("got old plum tree.") == "got ***."


@pytest.mark.parametrize(
    "spell",
    [
        quote,
        quote_plus,
        html.escape,
        repr,
        json.dumps,
        lambda text: repr(text.encode()),
        lambda text: json.dumps(text, ensure_ascii=False),
        lambda text: json.dumps(text).replace("/", r"\/"),
        lambda text: json.dumps(text).replace("&", r"\u0026"),
        lambda text: text.replace("$", "$$"),
        lambda text: " ".join(text.split()),
    ],
)
def test_an_escaped_value_is_masked(spell):
    """Each language and format has its own way."""
    value = 'plum  "it\'s"/$ü&\\plum'
    learn(value)
    assert "plum" not in gate.mask(spell(value))


def test_a_declared_secret_may_be_a_short_word():
    """Its author has said what it is."""
    learn(declared=["quince"])
    assert gate.mask("got quince") == "got ***"


def test_a_user_from_a_private_file_is_masked():
    """Elsewhere, the name of a user stays readable."""
    gate.learn("SMTP_USER", "ada@plum.test")
    learn("ada@plum.test")
    assert gate.mask("got ada@plum.test") == "got ***"


def test_a_name_stays_readable_beside_a_secret_that_has_it():
    """A generated word is also recognised by its fragments."""
    gate.learn_private_values(["shop2027eu-owner"], (), ReadableNames(others={"shop2027eu"}))
    assert gate.mask("shop2027eu-owner of shop2027eu") == "*** of shop2027eu"


def test_what_pytest_leaves_of_a_long_value_is_masked():
    """It keeps both ends. Source code and other shortened values stay as they are."""
    learn("old-plum-tree-in-the-garden")
    text = "log_in(password=word); assert 'old-plum-t...the-garden' == 'young-pe...r-tree'"
    shown = "log_in(password=word); assert '***...***' == 'young-pe...r-tree'"
    assert gate.mask_known(text) == shown
    assert gate.mask("got old-plum-t...") == "got ***..."
