"""The drivers, by the `kind` of a store."""

from __future__ import annotations

import tomllib
from importlib import import_module
from importlib.resources import files
from typing import Any

from straybit.targets.stores.driver import Driver

_MODULES = {
    "consul": "consul",
    "etcd": "etcd",
    "kafka": "kafka",
    "mariadb": "mysql",
    "mongodb": "mongodb",
    "mysql": "mysql",
    "nats": "nats",
    "postgres": "postgres",
    "postgresql": "postgres",
    "rabbitmq": "rabbitmq",
    "redis": "redis",
    "valkey": "redis",
}
KINDS = tuple(_MODULES)


def driver_for(kind: str) -> type[Driver[Any, Any]]:
    """Return the driver for one of `KINDS`."""
    driver: type[Driver[Any, Any]] = import_module(f"{__package__}.{_MODULES[kind]}").DRIVER
    return driver


def replicates_one_log(kind: str) -> bool:
    """Return what the file of facts says about one of `KINDS`."""
    facts = tomllib.loads(files(__package__).joinpath(f"{_MODULES[kind]}.toml").read_text())
    return bool(facts.get("replicates_one_log"))
