"""Durations, percentages, JSON files and addresses, as users write them."""

import json

import pytest

from straybit.engine.capture.addresses import addresses_of
from straybit.inputs.commands import split_command
from straybit.inputs.files import read_json_bytes
from straybit.inputs.units import parse_duration, parse_share
from straybit.quoting.gate import quote_command


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        ("90", 90),
        ("0.5", 0.5),
        (".5", 0.5),
        ("1e2", 100),
        ("500ms", 0.5),
        ("30s", 30),
        (" 30 s ", 30),
        ("5m", 300),
        ("1.5h", 5400),
    ],
)
def test_a_duration_is_read_in_seconds(text, seconds):
    """A duration may have a unit; without one it is in seconds."""
    assert parse_duration(text) == seconds


@pytest.mark.parametrize("text", ["", "soon", "-1", "0", "0s", "5 days", "nan", "1e999", "5m30"])
def test_a_wrong_duration_is_rejected(text):
    """Anything else raises an error that quotes the text."""
    with pytest.raises(ValueError, match=repr(text)):
        parse_duration(text)


@pytest.mark.parametrize("bare_fraction", ["share", "percent"])
@pytest.mark.parametrize(
    ("text", "share"), [("60%", 0.6), ("60", 0.6), ("0.5 %", 0.005), ("0", 0), ("100", 1)]
)
def test_a_clear_percentage_means_the_same_everywhere(text, share, bare_fraction):
    """A percent sign, or a number above 1, leaves no doubt and gives no warning."""
    assert parse_share(text, bare_fraction=bare_fraction) == (share, "")


@pytest.mark.parametrize(
    ("text", "bare_fraction", "share", "reading"),
    [
        ("0.9", "share", 0.9, "90%"),
        ("0.9", "percent", 0.009, "0.9%"),
        ("1.0", "share", 1, "100%"),
        ("1", "share", 0.01, "1%"),
        ("1", "percent", 0.01, "1%"),
    ],
)
def test_an_ambiguous_percentage_warns(text, bare_fraction, share, reading):
    """A bare number up to 1 keeps its released meaning, and the warning says which that is."""
    value, warning = parse_share(text, bare_fraction=bare_fraction)
    assert value == pytest.approx(share)
    assert f"was read as {reading}." in warning


@pytest.mark.parametrize("text", ["", "most", "-1", "101", "101%", "nan", "6%%"])
def test_a_wrong_percentage_is_rejected(text):
    """Only numbers from 0 to 100 are percentages."""
    with pytest.raises(ValueError, match="not a percentage from 0 to 100"):
        parse_share(text, bare_fraction="share")


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be"])
def test_json_is_read_in_any_unicode_encoding(tmp_path, encoding):
    """A byte-order mark and UTF-16, as PowerShell writes them, are converted to plain UTF-8."""
    path = tmp_path / "saved.json"
    path.write_bytes('{"name": "Zoë"}\r\n'.encode(encoding))
    assert json.loads(read_json_bytes(path).decode()) == {"name": "Zoë"}


def test_json_in_another_encoding_is_named(tmp_path):
    """The error names the file and the encoding that it needs."""
    path = tmp_path / "saved.json"
    path.write_bytes('{"name": "Zoë"}'.encode("latin-1"))
    with pytest.raises(ValueError, match=r"saved\.json.*save it as UTF-8"):
        read_json_bytes(path)


@pytest.mark.parametrize(
    ("db_host", "db_port", "cache_host", "cache_port"),
    [
        ("DB_HOST", "DB_PORT", "CACHE_HOST", "CACHE_PORT"),
        ("PGHOSTADDR", "PGPORT", "REDIS_SERVER", "REDIS_PORT"),
        ("REPORT_HOST_1", "REPORT_PORT_1", "REPORT_HOST_2", "REPORT_PORT_2"),
        ("db.hostname", "db.port", "HOST", "PORT"),
        ("DB_HOST", "DB_PORT", "CACHE", "LISTENS_ON"),
    ],
)
def test_hosts_and_ports_are_paired_by_name(db_host, db_port, cache_host, cache_port):
    """The order of the variables does not matter."""
    environment = {db_host: "db", cache_port: "6379", cache_host: "cache", db_port: "5432"}
    assert addresses_of(environment, environment) == {
        db_host: ("db", 5432),
        db_port: ("db", 5432),
        cache_host: ("cache", 6379),
        cache_port: ("cache", 6379),
    }


def test_the_host_without_a_port_is_named():
    """The error names the variable that is really left over, not the last one."""
    environment = {"DB_HOST": "db", "CACHE_HOST": "cache", "CACHE_PORT": "6379"}
    with pytest.raises(ValueError, match="DB_HOST has no port"):
        addresses_of(environment, environment)


@pytest.mark.parametrize(
    "word",
    ["plain", "two words", "it's $'not' quoted", "print('a\\n')\nprint('ë€')", "\x1b[0m", ""],
)
def test_a_printed_command_is_read_back(word):
    """A script of several lines, which is printed as $'...', is the same word again."""
    words = ["python", "-c", word, "$HOME"]
    assert split_command(quote_command(words)) == words
