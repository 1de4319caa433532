"""Standing clusters, which outlive the command that started them.

A background process, the *keeper*, runs each cluster. A cluster is identified by its folder.
"""

from straybit.targets.reference.standing.cluster_file import (
    ClusterFile,
    NoClusterError,
    read_cluster_file,
)
from straybit.targets.reference.standing.remote import attach, end, start

__all__ = ["ClusterFile", "NoClusterError", "attach", "end", "read_cluster_file", "start"]
