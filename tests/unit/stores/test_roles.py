"""A store is recognised by its processes, also on another kind of processor."""

import pytest

from straybit.stores.roles import match_roles, store_in, without_emulator


@pytest.mark.parametrize(
    ("line", "kind"),
    [
        ("/run/rosetta/rosetta /usr/lib/postgresql/17/bin/postgres postgres", "postgres"),
        ("[rosetta] /usr/sbin/mysqld mysqld --port=3307", "mysql"),
        ("/usr/bin/qemu-x86_64 /usr/bin/mongod mongod --bind_ip_all", "mongodb"),
        ("/usr/bin/qemu-aarch64-static /usr/local/bin/etcd --name a", "etcd"),
        ("/usr/libexec/qemu-binfmt/x86_64-binfmt-P /bin/redis-server redis-server", "redis"),
    ],
)
def test_an_emulated_store_is_recognised(line, kind):
    """Under emulation, Redis may be unable to put its port into its title."""
    assert store_in([line]).kind == kind


def test_an_emulated_store_has_the_same_variables():
    """The commands of a role need its port and its program."""
    native = "/usr/bin/redis-server /etc/redis.conf --port 7000"
    emulated = "/run/rosetta/rosetta /usr/bin/redis-server redis-server /etc/redis.conf --port 7000"
    assert list(match_roles([emulated])) == list(match_roles([native])) != []


@pytest.mark.parametrize(
    "line", ["tail -f postgres", "qemu-system-x86_64 -name postgres", "rosetta", "qemu-ga"]
)
def test_any_other_command_line_stays_as_it_is(line):
    """A program whose argument names a store is no store."""
    assert (without_emulator(line), store_in([line])) == (line, None)
