"""The chaos harness: what a test can do to any running system, and how that is judged.

Data flows one way, and nothing to the right of the history touches the system:

    faults/, workload/ --> trial/ --> history/ --> checkers/

`cluster.Cluster` has the methods that tests call. It is made from a `site.Site`,
which has all that a target supplies: its system, machines, network, disks and stores.
"""
