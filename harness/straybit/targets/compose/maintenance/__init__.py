"""Upgrades, `down` and `up`, and nodes that join or leave.

Theory of operation.
The cluster first moves to private disks, so the user's volumes never change.
Where compose would replace a node's container, the node gets a *substitute*: the new container
that compose would make. The user's own container is only stopped.
All new containers belong to the run of the private disks. So whoever removes that run,
be it the test, the guardian or `straybit sweep`, removes them, and starts the old ones again.
A cluster without any volume needs no private disks, so its substitutes are a run of their own.
"""
