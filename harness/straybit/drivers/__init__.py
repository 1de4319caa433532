"""What another package needs to add a store of keys. docs/extending/stores.md is the guide.

These names are stable, with the members that the guide lists. Those that begin with an underscore
are meant for subclasses. `straybit.drivers.contract` tests a driver against a real server.
"""

from straybit.chaos.workload.connections.connection import RefusedError, UnmetError
from straybit.stores.driver import FollowerError, LoginError, before_sending
from straybit.stores.keys import KeyDriver
from straybit.stores.settings import StoreSettings
from straybit.stores.surveyor import ReplicaSurveyor

__all__ = [
    "FollowerError",
    "KeyDriver",
    "LoginError",
    "RefusedError",
    "ReplicaSurveyor",
    "StoreSettings",
    "UnmetError",
    "before_sending",
]
