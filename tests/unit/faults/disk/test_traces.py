"""Pid files, and the addresses in configuration files."""

import pytest

from straybit_faults.disk import traces

SUBNETS = {"172.18.0.0/16": "192.168.16.0/20"}


@pytest.mark.parametrize(
    ("path", "content", "expected"),
    [
        ("/app/tmp/pids/server.pid", b"1", True),
        ("/tmp/.X99-lock", b"        12\n", True),
        ("data/postmaster.pid", b"1\n/data\n", True),
        ("data/PG_VERSION", b"15\n", False),
        ("yarn.lock", b"# yarn lockfile\n", False),
        ("mongod.lock", b"", False),
    ],
)
def test_a_pid_file_has_the_name_and_a_number(path, content, expected):
    """Either alone is common in data."""
    assert traces.is_pid_file(path, content) == expected


@pytest.mark.parametrize(
    ("text", "moved"),
    [
        ("sentinel monitor shop 172.18.0.2 6379 2", "sentinel monitor shop 192.168.16.2 6379 2"),
        ("172.18.1.7:7000@17000,172.18.0.20.", "192.168.17.7:7000@17000,192.168.16.20."),
        ("172.19.0.2 1172.18.0.2 172.18.0.2.5 172.18.0.999", None),
        ("172.18.200.1", None),
    ],
)
def test_an_address_keeps_its_place_in_the_range(text, moved):
    """Others stay, and so does one for which the new range has no room."""
    assert traces.move_addresses(text, SUBNETS) == (moved or text)


def test_only_configuration_is_rewritten():
    """A log of commands has lengths, which another address would break."""
    assert traces.is_address_file("data/nodes.conf", b"\xff 172.18.0.2", SUBNETS)
    assert not traces.is_address_file("data/nodes.conf", b"10.0.0.2", SUBNETS)
    assert not traces.is_address_file("data/appendonly.aof", b"172.18.0.2", SUBNETS)
