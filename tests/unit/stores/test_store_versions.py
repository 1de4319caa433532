"""The versions of stores, in the output of their programs and in tags."""

import pytest

from straybit.stores.versions import find_version, is_pinned, major_of, version_in_tag


@pytest.mark.parametrize(
    ("output", "version", "major"),
    [
        ("postgres (PostgreSQL) 15.18 (Debian 15.18-0+deb12u1)", "15.18", "15"),
        ("Redis server v=8.8.0 sha=46690297:0 malloc=jemalloc-5.3.0", "8.8.0", "8.8"),
        ("/usr/sbin/mysqld  Ver 8.4.2 for Linux on x86_64", "8.4.2", "8.4"),
        ("db version v8.3.1", "8.3.1", "8.3"),
    ],
)
def test_a_program_names_its_version(output, version, major):
    """The first number with a dot is the program's own."""
    assert find_version(output) == version
    assert major_of(version) == major


@pytest.mark.parametrize(
    ("image", "version"),
    [
        ("postgres:16-alpine3.20", "16"),
        ("registry.test:5000/etcd:v3.5.2", "3.5.2"),
        ("timescale/timescaledb:latest-pg16", "16"),
        ("postgres", ""),
        ("postgres:alpine3.20", ""),
        ("registry.test:5000/postgres", ""),
        ("mariadb:lts", ""),
    ],
)
def test_a_tag_may_have_a_version(image, version):
    """Neither a port nor the version of the distribution counts."""
    assert version_in_tag(image) == version
    assert is_pinned(image) == bool(version)


def test_a_digest_pins_an_image():
    """No pull moves that."""
    assert is_pinned("postgres:latest@sha256:" + "a" * 64)
