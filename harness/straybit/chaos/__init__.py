"""The chaos harness: what a test can do to any running system, and how that is judged.

Data flows one way, and nothing to the right of the history touches the system:

    faults/, workload/ --> trial/ --> history/ --> checkers/

`cluster.Cluster` has the methods that tests call. Each kind of target supplies three parts:

- a `System`, which reports health, state and detections;
- a `network.ClusterNetwork`, which cuts links and adds toxics;
- `hosts.Machines`, which stop, start and pause services.
"""
