"""Check whether bit rot on a disk reaches clients."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial

from straybit.chaos.faults.host_faults import BitRot, HostReceipt
from straybit.target import Answer
from straybit.targets.reference.cluster import ReferenceCluster
from straybit_faults.flip import Link
from straybit_nodes.topology import CLIENT


def read_rotten_objects(cluster: ReferenceCluster, *, since: int) -> Iterator[Answer]:
    """Read each object that was hit by bit rot, through every balancer.

    Host faults before index `since` are ignored.
    An answer is wrong if it contains the corrupted byte.
    """
    for rot, corrupted_byte in _find_rot(cluster.struck, since):
        assert rot.bucket is not None
        assert rot.key is not None
        for balancer in cluster.endpoints():
            client = cluster.keep(f"rot:{balancer}", partial(cluster.harness_client, balancer))
            reply = client.get(rot.bucket, rot.key)
            is_rotten = reply.ok and reply.body.startswith(bytes([corrupted_byte]), rot.offset)
            yield Answer(
                request=f"GET /{rot.bucket}/{rot.key}",
                wrong="returned a byte that was corrupted on disk" if is_rotten else "",
                noticed_by=reply.noticed_by,
                link=str(Link(CLIENT, balancer)),
            )


def _find_rot(receipts: Sequence[HostReceipt], since: int) -> Iterator[tuple[BitRot, int]]:
    """Yield each `BitRot` in `receipts[since:]`, with the byte that it wrote.

    Skip a fault that restored the original byte by flipping the same bit again.
    """
    # (position, current value) -> the value that the byte had before any rot
    originals: dict[tuple[object, int], int] = {}
    for number, receipt in enumerate(receipts):
        rot = receipt.fault
        if not isinstance(rot, BitRot):
            continue
        position = (rot.host, rot.bucket, rot.key, rot.offset)
        original = originals.pop((position, receipt.before), receipt.before)
        originals[position, receipt.after] = original
        if number >= since and receipt.after != original:
            yield rot, receipt.after
