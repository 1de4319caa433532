"""A cluster that outlives the command that started it.

A keeper process runs it, and its folder identifies it.
"""

from straybit.targets.reference.standing.cluster_file import Card, NoClusterError, read_card
from straybit.targets.reference.standing.remote import attach, end, start

__all__ = ["Card", "NoClusterError", "attach", "end", "read_card", "start"]
