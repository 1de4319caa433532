"""The drivers, by the `kind` of a store."""

from __future__ import annotations

import re
import tomllib
from importlib import import_module
from importlib.metadata import version
from importlib.resources import files
from typing import Any

from straybit.chaos.errors import TargetError
from straybit.targets.stores.driver import Driver

_MODULES = {
    "consul": "consul",
    "elasticsearch": "elasticsearch",
    "etcd": "etcd",
    "kafka": "kafka",
    "mariadb": "mysql",
    "mongodb": "mongodb",
    "mysql": "mysql",
    "nats": "nats",
    "opensearch": "elasticsearch",
    "postgres": "postgres",
    "postgresql": "postgres",
    "rabbitmq": "rabbitmq",
    "redis": "redis",
    "valkey": "redis",
}
KINDS = tuple(_MODULES)
_NEWER_LIBRARIES = {"kafka": ("kafka-python", "3.0.13")}
"""What a driver needs beyond the versions that straybit can be installed with."""


def driver_for(kind: str) -> type[Driver[Any, Any]]:
    """Return the driver for one of `KINDS`. Raises TargetError if its library is too old."""
    if kind in _NEWER_LIBRARIES:
        _require_library(*_NEWER_LIBRARIES[kind])
    driver: type[Driver[Any, Any]] = import_module(f"{__package__}.{_MODULES[kind]}").DRIVER
    return driver


def _require_library(name: str, minimum: str) -> None:
    installed = version(name)
    if _numbers_in(installed) < _numbers_in(minimum):
        raise TargetError(
            f"straybit's driver needs {name} {minimum}, and this environment has {installed}. "
            "Upgrade it, or install straybit in an environment of its own."
        )


def _numbers_in(text: str) -> list[int]:
    return list(map(int, re.findall(r"\d+", text)))


def usual_kind(kind: str) -> str:
    """Return the name that the file of facts has for one of `KINDS`."""
    return _MODULES[kind]


def replicates_one_log(kind: str) -> bool:
    """Return what the file of facts says about one of `KINDS`."""
    facts = tomllib.loads(files(__package__).joinpath(f"{_MODULES[kind]}.toml").read_text())
    return bool(facts.get("replicates_one_log"))
