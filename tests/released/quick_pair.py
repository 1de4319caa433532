"""The system of `examples/valkey_pair.py`, with a shorter budget."""

from valkey_pair import ValkeyPair


class QuickPair(ValkeyPair):
    recovery_s = 2.0  # a trial that stores a wrong value waits for all of it
