"""`close_idle`: closes the open connections that have no bytes in transit."""

from __future__ import annotations

from straybit_faults.toxics.sweep import Sweep


class CloseIdle(Sweep, kw_only=True):
    """Has no attributes. As for a load balancer, a connection that waits for a reply is idle."""
