"""The fixture `cluster`: what a chaos test can do to any running system.

`cluster.Cluster` has the methods that tests call. Each kind of target supplies three parts:

- a `System`, which reports health, state and detections;
- a `network.ClusterNetwork`, which cuts links and adds toxics;
- `hosts.Machines`, which stop, start and pause services.
"""
