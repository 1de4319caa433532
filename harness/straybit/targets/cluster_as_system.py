"""The fixture `cluster` of a user's `System`, which also has all attributes of that system."""

from __future__ import annotations

from typing import Any

from straybit.chaos.cluster import Cluster
from straybit.environment import Managed
from straybit.target import System

_get = object.__getattribute__


class ClusterAsSystem(Cluster):
    """A cluster that stands in for its `_target_system`, with all its attributes and its class.

    A system may have its own `restart` or `s3`, and its tests must still get that one.
    """

    def __getattribute__(self, name: str) -> Any:  # noqa: ANN401 - any attribute of the system
        system = _get(self, "__dict__").get("_target_system")
        if system is None:
            return _get(self, name)
        if name in ("__class__", "__dict__"):  # for `isinstance` and `monkeypatch`
            return getattr(system, name)
        is_default_trial = name == "trial" and type(system).trial is Managed.trial
        if not name.startswith("_") and not is_default_trial and name in dir(system):
            if not hasattr(System, name) and callable(getattr(type(system), name, None)):
                self._trials.late_harm.forget()  # a method of the user's may break it on purpose
            return getattr(system, name)
        return _get(self, name)

    def __getattr__(self, name: str) -> Any:  # noqa: ANN401 - as above
        return getattr(_get(self, "_target_system"), name)

    def __setattr__(self, name: str, value: object) -> None:
        own = _get(self, "__dict__")
        if "_target_system" in own:
            setattr(own["_target_system"], name, value)
        else:
            own[name] = value

    def __delattr__(self, name: str) -> None:
        delattr(_get(self, "_target_system"), name)
