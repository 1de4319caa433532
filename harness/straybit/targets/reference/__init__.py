"""The reference cluster: the storage and gossip nodes of 2008,
and the code that runs and observes them.
"""

from straybit_nodes.topology import Topology

__all__ = ["Topology"]
