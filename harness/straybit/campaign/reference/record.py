"""Record the message of a campaign:
play the stepped script up to the flip, once, in the simulator.
"""

from __future__ import annotations

import google_crc32c

from straybit.campaign.space import Recorded, describe_message
from straybit.campaign.spec import MessageSelector, NeverCameError, Setup
from straybit.targets.reference.stepped.on_cores import CoreMembers
from straybit.targets.reference.stepped.system import SteppedSystem
from straybit.trial.flips import check_link
from straybit_faults.flip import Flip, Link, OffsetAim
from straybit_faults.wire import Message
from straybit_faults.wires import find_wire
from straybit_nodes.topology import Topology


def record_message(aimed: MessageSelector, setup: Setup) -> Recorded:
    """Return the message that a flip of `aimed` would hit.

    Raises NeverCameError, FlipIdError for an unknown link.
    """
    flip = Flip(Link.parse(aimed.link), aimed.direction, OffsetAim(0, 0, 0))
    check_link(flip.link, Topology.gossip_only(setup.nodes))
    members = CoreMembers(setup.nodes, defences=setup.defences, seed=setup.seed)
    system = SteppedSystem(members)
    system.prepare([flip])
    system.drive(aimed.link)
    frames = [members.cores.encode(*sent) for sent in members.cores.sent]
    frames = [frame for frame in frames if _read(frame).kind == aimed.kind]
    if aimed.ordinal < len(frames):
        frame = frames[aimed.ordinal]
        return describe_message(aimed, _read(frame), frame, f"{google_crc32c.value(frame):08x}")
    there = (
        ", ".join(f"{kind}/{n}" for kind, count in members.came().items() for n in range(count))
        or "nothing"
    )
    raise NeverCameError(
        f"message {aimed} never came; what came on that link, in that direction: {there}"
    )


def _read(frame: bytes) -> Message:
    message = find_wire("gossip").open().up.read(frame)
    if not isinstance(message, Message):
        raise NeverCameError("the wire cannot read the message that was recorded")
    return message
