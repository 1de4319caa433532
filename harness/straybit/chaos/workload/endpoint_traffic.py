"""Plan the S3 uploads that one trial sends to a user's system."""

from __future__ import annotations

from collections.abc import Sequence

from straybit.chaos.workload.endpoints import S3Endpoints
from straybit.chaos.workload.generators import (
    BalancerAim,
    Batches,
    Transfer,
    UploadKind,
    small_objects,
    through_balancer,
)
from straybit.chaos.workload.s3_clients import CHECKSUMS
from straybit.chaos.workload.traffic import GeneratedTraffic
from straybit.environment import seed_of
from straybit.target import Backend, Time
from straybit_faults.flip import FieldAim, Flip

QUICK_STEPS = 16
STEP_INTERVAL_S = 0.5
"""The pause between later batches of uploads, while a trial waits for another message."""


def plan_uploads(
    traffic: GeneratedTraffic,
    endpoints: S3Endpoints,
    service: str,
    *,
    backend: Backend,
    checksum: str,
    flips: Sequence[Flip] = (),
) -> str:
    """Plan the S3 uploads that a trial sends to a service, to give its flips messages to hit.

    If there are flips, first try each kind of upload without a fault, and return what went wrong.
    """
    prefix = f"t{next(backend.serials):05}"
    seed = seed_of(backend)
    space = traffic.add(endpoints.key_space(service, checksum, prefix=prefix, seed=seed))
    aim = BalancerAim(flips, min_servers=endpoints.server_count - 1)
    if aim.changed:
        rehearsal, batches = through_balancer(space, aim)
        traffic.has_unsent_kinds = True
    else:
        aside = endpoints.rehearsal(service, checksum)
        aside.left_out = space.left_out
        rehearsal = [Transfer(aside, aside.new_key(), UploadKind.SMALL)] if flips else []
        # With a read after each upload, half of the servers that take turns would get no upload.
        # But the order must stay as it is for any flip whose ordinal also counts reads.
        may_reorder = bool(flips) and all(map(_counts_only_uploads, flips))
        batches = small_objects(space, up_to=endpoints.server_count if may_reorder else 1)
    traffic.generators.append(_slowing_down(batches, backend.clock))
    problem = traffic.rehearse(rehearsal)
    if aim.changed and CHECKSUMS[checksum].algorithm and not problem:
        traffic.leave_out_unverifiable(rehearsal, endpoints.plain_client(service))
    return problem


def _slowing_down(batches: Batches, clock: Time) -> Batches:
    for count, batch in enumerate(batches, 1):
        due = clock.now() + STEP_INTERVAL_S
        yield batch
        while count >= QUICK_STEPS and clock.now() < due:
            yield []


def _counts_only_uploads(flip: Flip) -> bool:
    return isinstance(flip.aim, FieldAim) and (flip.aim.identity or "").startswith("PUT ")
