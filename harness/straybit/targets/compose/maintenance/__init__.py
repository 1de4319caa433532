"""Upgrades, `down` and `up`, and nodes that join or leave.

Theory of operation.
All of these need a copy of the application, and the next test gets another one.
Where compose would replace a node's container, the node gets a *substitute*: the new container
that compose would make. The old container is only stopped, so its files can explain a loss.
All new containers belong to the run of the private disks, since those cannot be removed before
them. In a copy without private disks, they are a run of their own.
"""
