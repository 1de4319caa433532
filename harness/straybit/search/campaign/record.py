"""Record the message of a campaign on a target.

A client sends the same message in every trial, so one recording of it is enough.
Between nodes, a flip hits whichever message comes first, so several are recorded; see `typical`.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence

import google_crc32c

from straybit.chaos.errors import InvalidTrial, TargetError
from straybit.chaos.faults.flips import check_link
from straybit.chaos.trial.target_view import TargetView
from straybit.engine.capture.listener import listen
from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.capture.spots import identity_pattern
from straybit.search.campaign.space import RecordedMessage, describe_message
from straybit.search.campaign.spec import MessageSelector, NeverCameError, describe_unseen
from straybit.search.campaign.typical import describe_typical, describe_uncertainty
from straybit.target import System
from straybit.targets.announce import announce
from straybit.targets.command_trials import open_trial
from straybit.targets.compose.network.node_names import ALL_LINKS
from straybit.targets.compose.network.traffic import TEST, link_nodes
from straybit.targets.compose.system.system import ComposeSystem
from straybit_faults.attach.link_set import LinkSet
from straybit_faults.flip import Link
from straybit_faults.identity import encode_identity, matches
from straybit_faults.toxics.transports import reads_datagrams
from straybit_faults.wire import Message
from straybit_faults.wires import find_wire

LISTEN_S = 3.0
"""How long nodes are recorded at least. Most send a heartbeat every second."""
STEP_S = 0.3


def record_message(system: System, selector: MessageSelector, provoke: str = "") -> RecordedMessage:
    """Return the message that `selector` names. This forces its link to reconnect.

    Raises NeverCameError, TargetError, and FlipIdError for an unknown link.
    """
    wire = check_link(Link.parse(selector.link), system.backend.links)
    links = [selector.link]
    if isinstance(system, ComposeSystem):
        if _needs_tracer(system, selector, provoke):
            messages = _record_nodes(system, selector, provoke)
            typical = describe_typical(selector, messages)
            announce(describe_uncertainty(typical, messages))
            return typical
        links = system.backend.links.survey().real_links(selector.link)

    view = TargetView(system)
    seen: list[CapturedMessage] = []
    with listen(system.backend.proxy, dict.fromkeys(links, wire)) as listener:

        def drive() -> list[CapturedMessage]:
            view.drive(selector.link)
            for message in listener.take():
                if message.direction is selector.direction:
                    seen.append(message)
            return seen

        captured = _await_messages(system, selector, drive)[0]
    parsed = Message(captured.kind, len(captured.data), captured.fields, captured.identity)
    crc = f"{google_crc32c.value(captured.data):08x}"
    return describe_message(selector, parsed, captured.data, crc)


def _needs_tracer(system: ComposeSystem, selector: MessageSelector, provoke: str) -> bool:
    """Return whether the message travels between nodes, and not just on one link's connections."""
    host = system.backend
    if TEST in link_nodes(selector.link):
        return False
    wire = find_wire(host.links.wire_for(selector.link, selector.kind))
    is_attached = host.links.link_set(ALL_LINKS) is not None
    is_set = host.node_names.link_set(selector.link) is not None
    is_in_cluster = is_set and host.services.description.describes_cluster
    return bool(provoke) or (is_attached and (is_in_cluster or reads_datagrams(wire)))


def _record_nodes(
    system: ComposeSystem, selector: MessageSelector, provoke: str
) -> list[CapturedMessage]:
    """Return the selected messages, under the conditions of the campaign's trials."""
    host = system.backend
    if not provoke:
        host.tracer.start()
        view = TargetView(system)
        return _trace(system, selector, lambda: view.drive(selector.link))

    with open_trial(system, provoke=provoke) as trial, trial.phases():
        try:
            trial.begin(require_steady=True)
        except InvalidTrial as error:
            raise TargetError(error.explanation) from None
        messages = _trace(system, selector, lambda: trial.watch(STEP_S))
        trial.revert()
        trial.recover()
    return messages


def _trace(
    system: ComposeSystem, selector: MessageSelector, advance: Callable[[], object]
) -> list[CapturedMessage]:
    host = system.backend
    began = host.clock.now()

    def drive() -> list[CapturedMessage]:
        advance()
        if host.clock.now() < began + LISTEN_S:
            return []
        messages = host.tracer.messages(since=began)
        links = host.node_names.link_set(selector.link)
        ports = host.links.survey().ports
        return [message for message in messages if is_on_link(message, selector, links, ports)]

    return _await_messages(system, selector, drive)


def is_on_link(
    message: CapturedMessage,
    selector: MessageSelector,
    links: LinkSet | None,
    tcp_ports: Mapping[str, int],
) -> bool:
    """Return whether a message has the selector's direction and link, which may be a set."""
    if links is None:
        return (message.link, message.direction) == (selector.link, selector.direction)
    if links.udp_port not in (None, message.udp_port):
        return False
    port = tcp_ports[message.link] if message.udp_port is None else 0
    return message.direction in links.directions(message.link, port, selector.direction)


def _await_messages(
    system: System, selector: MessageSelector, drive: Callable[[], Sequence[CapturedMessage]]
) -> list[CapturedMessage]:
    """Return the selected message and later ones. `drive` returns all that the link has carried."""
    seen: Sequence[CapturedMessage] = ()

    def has_come() -> bool:
        nonlocal seen
        seen = drive()
        return bool(_select(seen, selector))

    if not system.backend.clock.wait_until(has_come, 2 * system.sent_within_s):
        counts = Counter(_name_of(message, selector) for message in seen)
        names = [f"{name} ({count})" for name, count in counts.items()]
        raise NeverCameError(describe_unseen(selector, names))
    return _select(seen, selector)


def _select(
    messages: Iterable[CapturedMessage], selector: MessageSelector
) -> list[CapturedMessage]:
    matching = [
        message
        for message in messages
        if message.kind == selector.kind and matches(selector.identity or "*", message.identity)
    ]
    return matching[selector.ordinal :]


def _name_of(message: CapturedMessage, selector: MessageSelector) -> str:
    if selector.identity is not None and (pattern := identity_pattern(message)):
        return f"{message.kind}={encode_identity(pattern)}"
    return message.kind
