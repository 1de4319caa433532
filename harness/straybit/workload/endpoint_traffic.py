"""The uploads of one trial on a user's system."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from straybit.target import Answer, Backend
from straybit.workload.balancer_uploads import BalancerUploads
from straybit.workload.endpoints import S3Endpoints
from straybit.workload.uploads import UploadKind, Uploads
from straybit_faults.flip import FieldAim, Flip

QUICK_STEPS = 16
STEP_INTERVAL_S = 0.5
"""The time between steps after the quick ones, while a trial waits for some other message."""


class EndpointTraffic:
    """Uploads with `checksum` through the endpoint of `service`, in the way that `flips` need."""

    def __init__(
        self,
        endpoints: S3Endpoints,
        service: str,
        *,
        backend: Backend,
        checksum: str,
        flips: Sequence[Flip] = (),
    ) -> None:
        self._endpoints = endpoints
        self._service = service
        self._checksum = checksum
        self._clock = backend.clock
        self.uploads: Uploads = endpoints.uploads(
            service,
            checksum,
            prefix=f"t{next(backend.serials):05}",
            seed=getattr(backend, "seed", 0),
        )
        balancer = BalancerUploads(self.uploads, flips, min_servers=endpoints.server_count - 1)
        self._balancer = balancer if balancer.has_faulty_balancer else None
        # With a read after each upload, half of the servers that take turns would get no upload.
        # But the order must stay as it is for any flip whose ordinal also counts reads.
        may_reorder = bool(flips) and all(map(_counts_only_uploads, flips))
        self._batch = endpoints.server_count if may_reorder else 1
        self._step_count = 0
        self._next_step_at = 0.0

    @property
    def has_unsent_kinds(self) -> bool:
        """Whether a faulty balancer has yet to get each kind of upload."""
        return self._balancer is not None and not self._step_count

    def rehearse(self) -> str:
        """Send each kind of upload unchanged. Return what went wrong, or an empty string."""
        if self._balancer is not None:
            return self._balancer.rehearse()
        rehearsal = self._endpoints.rehearsal(self._service, self._checksum)
        failure = rehearsal.rehearse(rehearsal.new_key(), UploadKind.SMALL)
        self.uploads.left_out.update(rehearsal.left_out)
        return failure

    def step(self) -> Iterator[Answer]:
        """See Traffic."""
        now = self._clock.now()
        if self._step_count >= QUICK_STEPS and now < self._next_step_at:
            return
        self._step_count += 1
        self._next_step_at = now + STEP_INTERVAL_S
        if self._balancer is not None:
            yield from self._balancer.step()
        elif UploadKind.SMALL not in self.uploads.left_out:
            yield from self.uploads.step(min(self._step_count, self._batch))


def _counts_only_uploads(flip: Flip) -> bool:
    return isinstance(flip.aim, FieldAim) and (flip.aim.identity or "").startswith("PUT ")
