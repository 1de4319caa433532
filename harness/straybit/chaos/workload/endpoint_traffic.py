"""The uploads of one trial on a user's system."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from straybit.chaos.workload.balancer_uploads import BalancerUploads
from straybit.chaos.workload.endpoints import S3Endpoints
from straybit.chaos.workload.upload_traffic import UploadTraffic
from straybit.chaos.workload.uploads import UploadKind
from straybit.target import Answer, Backend
from straybit_faults.flip import FieldAim, Flip

QUICK_STEPS = 16
STEP_INTERVAL_S = 0.5
"""The time between steps after the quick ones, while a trial waits for some other message."""


class EndpointTraffic(UploadTraffic):
    """Uploads with `checksum` through the endpoints of `services`, in the way that `flips` need."""

    def __init__(
        self,
        endpoints: S3Endpoints,
        services: Iterable[str],
        *,
        backend: Backend,
        checksum: str,
        flips: Sequence[Flip] = (),
    ) -> None:
        super().__init__()
        self._endpoints = endpoints
        self._checksum = checksum
        self._clock = backend.clock
        seed = getattr(backend, "seed", 0)
        for service in services:
            prefix = f"t{next(backend.serials):05}"
            uploads = endpoints.uploads(service, checksum, prefix=prefix, seed=seed)
            self._clients[service] = [uploads]
            balancer = BalancerUploads(uploads, flips, min_servers=endpoints.server_count - 1)
            if balancer.has_faulty_balancer:
                self._faulty[service] = balancer
        # With a read after each upload, half of the servers that take turns would get no upload.
        # But the order must stay as it is for any flip whose ordinal also counts reads.
        may_reorder = bool(flips) and all(map(_counts_only_uploads, flips))
        self._batch = endpoints.server_count if may_reorder else 1
        self._next_step_at = 0.0

    def rehearse(self) -> tuple[str, ...]:
        """See UploadTraffic. Without a faulty balancer, there are only small uploads."""
        if self._faulty:
            return super().rehearse()
        return tuple(filter(None, map(self._rehearse_small, self._clients)))

    def _rehearse_small(self, service: str) -> str:
        rehearsal = self._endpoints.rehearsal(service, self._checksum)
        failure = rehearsal.rehearse(rehearsal.new_key(), UploadKind.SMALL)
        self._clients[service][0].left_out.update(rehearsal.left_out)
        return failure

    def step(self) -> Iterator[Answer]:
        """See UploadTraffic."""
        now = self._clock.now()
        if self._step_count < QUICK_STEPS or now >= self._next_step_at:
            self._next_step_at = now + STEP_INTERVAL_S
            yield from super().step()

    def _step_through(self, endpoint: str, number: int) -> Iterator[Answer]:
        (uploads,) = self._clients[endpoint]
        if endpoint in self._faulty:
            yield from self._faulty[endpoint].step()
        elif UploadKind.SMALL not in uploads.left_out:
            yield from uploads.step(min(number + 1, self._batch))


def _counts_only_uploads(flip: Flip) -> bool:
    return isinstance(flip.aim, FieldAim) and (flip.aim.identity or "").startswith("PUT ")
