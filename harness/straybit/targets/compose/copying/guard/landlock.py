"""Start programs that cannot connect to some TCP ports.

Landlock needs no privileges, and holds for a thread and all that it starts, whatever the language.
It cannot be lifted, so the programs are started by a thread that does nothing else.
Its rules only know ports, and list those that are allowed. Linux has them since version 6.7.
Source: https://docs.kernel.org/userspace-api/landlock.html
"""

from __future__ import annotations

import ctypes
import errno
import os
import sys
from collections.abc import Callable, Collection
from concurrent.futures import ThreadPoolExecutor
from typing import TypeVar

from straybit.backends import clean_up_on_error

T = TypeVar("T")

_CREATE_RULESET, _ADD_RULE, _RESTRICT_SELF = 444, 445, 446
_RULE_NET_PORT = 2
_ACCESS_NET_CONNECT_TCP = 2
_PR_SET_NO_NEW_PRIVS = 38
_PORTS = range(2**16)
_Pair = ctypes.c_uint64 * 2


class ConfinedThread:
    """A thread that the kernel keeps from connecting to the given TCP `ports`, with Landlock.

    Raises OSError if the system does not support that.
    """

    def __init__(self, ports: Collection[int]) -> None:
        self._thread = ThreadPoolExecutor(1, "straybit-confined")
        self._pid = os.getpid()
        with clean_up_on_error(self.close):
            self.call(lambda: _confine(ports))

    def call(self, function: Callable[[], T]) -> T:
        """Call a function in a thread that cannot reach some TCP ports; return its result."""
        if os.getpid() != self._pid:  # a fork has no other thread
            return function()
        return self._thread.submit(function).result()

    def close(self) -> None:
        """End the thread that starts child processes with some TCP ports blocked."""
        self._thread.shutdown()


def _confine(ports: Collection[int]) -> None:
    if sys.platform != "linux":
        raise OSError(errno.ENOSYS, "only Linux has Landlock")
    libc = ctypes.PyDLL(None, use_errno=True)  # it keeps the lock, which makes the loop quick
    handled = _Pair(0, _ACCESS_NET_CONNECT_TCP)
    ruleset = _checked(libc.syscall(_CREATE_RULESET, handled, ctypes.sizeof(handled), 0))
    try:
        for port in set(_PORTS).difference(ports):
            rule = _Pair(_ACCESS_NET_CONNECT_TCP, port)
            _checked(libc.syscall(_ADD_RULE, ruleset, _RULE_NET_PORT, rule, 0))
        _checked(libc.prctl(_PR_SET_NO_NEW_PRIVS, *map(ctypes.c_ulong, (1, 0, 0, 0))))
        _checked(libc.syscall(_RESTRICT_SELF, ruleset, 0))
    finally:
        os.close(ruleset)


def _checked(result: int) -> int:
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result
