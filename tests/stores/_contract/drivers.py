"""All that the tests of drivers take from straybit, so that a move there changes only this file."""

from straybit.chaos.workload.stores.broker import Message
from straybit.chaos.workload.stores.connection import Kind, RefusedError, UnmetError
from straybit.chaos.workload.stores.keys import RelayedValues
from straybit.chaos.workload.values import make_key, message_of, text_of
from straybit.stores.capabilities import LogDriver
from straybit.stores.catalog import driver_for
from straybit.stores.driver import Driver, FollowerError
from straybit.stores.node import StoreNode, StoreRun

__all__ = [
    "Driver",
    "FollowerError",
    "Kind",
    "LogDriver",
    "Message",
    "RefusedError",
    "RelayedValues",
    "StoreNode",
    "StoreRun",
    "UnmetError",
    "driver_for",
    "make_key",
    "message_of",
    "text_of",
]
