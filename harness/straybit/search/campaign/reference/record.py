"""Record the message of a campaign, by running the stepped script once in the simulator."""

from __future__ import annotations

import google_crc32c

from straybit.chaos.faults.flips import check_link
from straybit.search.campaign.space import RecordedMessage, describe_message
from straybit.search.campaign.spec import MessageSelector, NeverCameError, Setup, describe_unseen
from straybit.targets.reference.stepped.on_cores import CoreMembers
from straybit.targets.reference.stepped.system import SteppedSystem
from straybit_faults.flip import Flip, Link, OffsetAim
from straybit_faults.wire import Message
from straybit_faults.wires import find_wire
from straybit_nodes.topology import Topology


def record_message(selector: MessageSelector, setup: Setup) -> RecordedMessage:
    """Return the message that a flip of `selector` would hit.

    Raises NeverCameError if the message is not sent, and FlipIdError for an unknown link.
    """
    if selector.identity is not None:
        raise NeverCameError("on the reference cluster, select a message by its kind and ordinal")
    flip = Flip(Link.parse(selector.link), selector.direction, OffsetAim(0, 0, 0))
    check_link(flip.link, Topology.gossip_only(setup.nodes))
    members = CoreMembers(setup.nodes, defences=setup.defences, seed=setup.seed)
    system = SteppedSystem(members)
    system.prepare([flip])
    system.drive(selector.link)
    frames = [members.cores.encode(*sent) for sent in members.cores.sent]
    frames = [frame for frame in frames if _parse_frame(frame).kind == selector.kind]
    if selector.ordinal < len(frames):
        frame = frames[selector.ordinal]
        crc = f"{google_crc32c.value(frame):08x}"
        return describe_message(selector, _parse_frame(frame), frame, crc)

    seen = []
    for kind, count in members.came().items():
        seen += [f"{kind}/{ordinal}" for ordinal in range(count)]
    raise NeverCameError(describe_unseen(selector, seen))


def _parse_frame(frame: bytes) -> Message:
    message = find_wire("gossip").open().up.read(frame)
    if not isinstance(message, Message):
        raise NeverCameError("the wire cannot read the message that was recorded")
    return message
