"""What the backends of written targets and of compose files have in common."""

from __future__ import annotations

from straybit.chaos.workload.endpoints import S3Endpoints
from straybit.environment import OwnBackend
from straybit.journal.unsaved import UnsavedData


class TargetHost(OwnBackend):
    """The base of the backends that run a user's services.

    The attributes have no defaults, which would hide a rename in a subclass.
    """

    name: str
    """The name of the backend in reports."""
    s3_endpoints: S3Endpoints
    untested: dict[str, str]
    """The services that no fault may hit, each with the blank in its description."""

    @property
    def application_name(self) -> str:
        """The name by which the user knows the system; empty if it has none."""
        return ""

    def describe_gaps(self) -> list[str]:
        """Return a line for each other service whose recovery some trials have not checked."""
        return []

    def find_unsaved(self, *, has_failed: bool) -> UnsavedData | None:
        """Return what a change of the user's services would lose, if a test calls for one."""
        return None
