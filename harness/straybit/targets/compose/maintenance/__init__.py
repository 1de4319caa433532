"""Upgrades, and nodes that join or leave.

Theory of operation.
The cluster first moves to private disks, so the user's volumes never change.
A node gets another image through a *substitute*: a new container with the same settings, names
and volumes. The user's own container is only stopped.
All new containers belong to the run of the private disks. So whoever removes that run,
be it the test, the guardian or `straybit sweep`, removes them, and starts the old ones again.
"""
