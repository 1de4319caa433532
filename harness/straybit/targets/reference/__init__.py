"""Run and observe the reference cluster, a small model of Amazon S3 in 2008."""

from straybit_nodes.topology import Topology

__all__ = ["Topology"]
