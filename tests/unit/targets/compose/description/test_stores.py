"""`stores` in x-straybit."""

import subprocess
import sys

import pytest

from straybit.chaos.errors import TargetError
from straybit.quoting import gate
from straybit.stores.references import LoginSource, resolve
from straybit.targets.compose.description.description import Description, description_in


def described(stores, **more):
    model = {"services": {name: {} for name in "abc"}, "x-straybit": {"stores": stores, **more}}
    return description_in(model, Description())


def test_a_store_is_a_group():
    """Other keys can name it."""
    description = described({"db": {"kind": "redis", "nodes": ["a", "b"]}}, healthy={"db": "true"})
    assert description.groups == {"db": ("a", "b")}
    assert description.healthy.keys() == description.driven.keys() == {"a", "b"}
    assert description.has_store


def test_the_name_of_a_service_or_a_group_is_enough():
    """`nodes` may also name a group."""
    stores = {"c": {"kind": "etcd"}, "pair": {"kind": "Valkey"}}
    description = described(stores, groups={"pair": ["a", "b"]})
    assert [store.nodes for store in description.stores.values()] == [("c",), ("a", "b")]
    description = described({"db": {"kind": "etcd", "nodes": "pair"}}, groups={"pair": ["a", "b"]})
    assert description.stores["db"].nodes == ("a", "b")


def test_values_work_as_yaml_and_compose_deliver_them():
    """A password may look like a number, and a number from a variable is a text."""
    settings = {"kind": "mongodb", "password": 1234, "w": "2", "journal": True, "user": None}
    store = described({"a": {**settings, "port": {"a": "27018"}, "rate": "50"}}).stores["a"]
    assert (store.password, store.w, store.journal, store.user) == ("1234", 2, True, "")
    assert (store.port_of("a"), store.rate) == (27018, 50)


def test_variables_come_from_the_container():
    """Compose has doubled each dollar sign."""
    store = described({"a": {"kind": "redis", "password": "$${SECRET}-$$$$"}}).stores["a"]
    assert resolve(store.password, [LoginSource({"SECRET": "x$Y"})]) == "x$Y-$"


def test_a_password_is_never_shown():
    """A server may repeat it in an error."""
    store = described({"a": {"kind": "redis", "password": "tulip-7Hq2"}}).stores["a"]
    assert "tulip" not in repr(store) + gate.mask("no user with tulip-7Hq2")


@pytest.mark.parametrize(
    ("stores", "message"),
    [
        (["a"], "needs the settings of each store"),
        ({"a": {}}, "stores.a needs a `kind`"),
        ({"a": {"kind": "rediss"}}, "unknown kind 'rediss'.* redis"),
        ({"a": {"kind": "redis", "w": 1}}, "stores.a has no key 'w'"),
        ({"a": {"kind": "mongodb", "w": "all"}}, "stores.a.w must be default, majority or a whole"),
        ({"a": {"kind": "redis", "rate": -1}}, r"stores\.a\.rate"),
        ({"a": {"kind": "etcd", "key": "/key.pem"}}, "needs `tls: true`"),
        ({"db": {"kind": "redis"}}, "stores.db needs `nodes`"),
        ({"db": {"kind": "redis", "nodes": ["d"]}}, "no service 'd'"),
        ({"a": {"kind": "redis", "nodes": ["a", "b"]}}, "Rename it"),
        ({"a": {"kind": "redis", "port": {"b": 1}}}, "none of its `nodes`"),
        ({"a": {"kind": "redis"}, "db": {"kind": "etcd", "nodes": ["a"]}}, "stores a and db"),
    ],
)
def test_a_mistake_names_its_place(stores, message):
    """It is found before any container starts."""
    with pytest.raises(TargetError, match=message):
        described(stores)


def test_a_library_is_only_imported_for_its_store():
    """They take half a second together."""
    program = (
        "import sys, straybit.targets.compose.target;"
        "print(*{'redis', 'pg8000', 'pymongo', 'pymysql'}.intersection(sys.modules))"
    )
    assert subprocess.check_output([sys.executable, "-c", program]).strip() == b""
