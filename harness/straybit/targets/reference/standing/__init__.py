"""Standing clusters, which outlive the command that started them.

A background process, the *keeper*, runs each one. Its folder identifies it.
"""

from straybit.targets.reference.standing.cluster_file import Card, NoClusterError, read_card
from straybit.targets.reference.standing.remote import attach, end, start

__all__ = ["Card", "NoClusterError", "attach", "end", "read_card", "start"]
