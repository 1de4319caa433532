"""The names of roles and files are the same in every run."""

import pytest

from straybit.search.checksum_map.places import file_pattern
from straybit.search.checksum_map.roles import find_roles


@pytest.mark.parametrize(
    ("path", "pattern"),
    [
        ("/data/ab/0f/ab0f77c1.zst", "/data/*/*/*.zst"),
        ("/data/meta/db.lmdb/data.mdb", "/data/meta/db.lmdb/data.mdb"),
        ("/data/sbkey0a1b/5e1f0c2a-abcd-4e5f-beef-0123456789ab/part.1", "/data/*/*/part.*"),
        ("/data/appendonly.aof.2.incr.aof", "/data/appendonly.aof.*.incr.aof"),
    ],
)
def test_a_kind_of_file_has_no_ids(path, pattern):
    """An id may happen to have no digit."""
    assert file_pattern(path) == pattern


def test_only_nodes_that_are_alike_share_a_role():
    """A region with several images is no role, and neither are two programs in one image."""
    services = {name: {"image": "db"} for name in ("db-1", "db-2", "db-3")}
    services |= {name: {"image": "app", "command": name} for name in ("web", "worker")}
    roles = find_roles({"services": services}, {"eu": ("db-1", "web")})
    assert roles.nodes_by_role([*services, "web#2"]) == {
        "db": ["db-1", "db-2", "db-3"],
        "web": ["web", "web#2"],
        "worker": ["worker"],
    }
