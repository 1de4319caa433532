"""What to do with a row: a test to paste, and a campaign for a closer look; pure."""

from __future__ import annotations

import json
import re

import msgspec

from straybit.chaos.faults.bit_rot import BitRot
from straybit.quoting import gate
from straybit.search.checksum_map.model import Attempt
from straybit.search.checksum_map.notebook import PlaceNotes
from straybit.search.checksum_map.places import MessagePlace, name_of
from straybit.search.checksum_map.roles import Roles
from straybit.targets.compose.network.seen_flips import as_source
from straybit.targets.compose.network.traffic import link_nodes
from straybit_faults.flip import FieldAim, Flip, Link
from straybit_faults.identity import encode_identity

WATCH_S = 3


def pytest_source(finding: Attempt, roles: Roles) -> str:
    """Return a module with a test that repeats a finding. Harm fails it without any assertion."""
    place = finding.shot.place
    faults = [shot.fault for shot in (finding.shot, *finding.accomplices)]
    if len(faults) == 1:
        faults = [_for_first_message(faults[0])]
    calls = [
        as_source(fault) if isinstance(fault, Flip) else _rot_as_source(fault) for fault in faults
    ]
    if finding.event is not None:
        calls.append(repr(finding.event))
    names = sorted({call.partition("(")[0] for call in calls})
    test_name = "_".join(re.findall(r"[a-z\d]+", name_of(place).lower()))
    trace = ", trace=True" if isinstance(place, MessagePlace) else ""

    lines = [f"from straybit import {', '.join(names)}", "", "", f"def test_{test_name}(cluster):"]
    for role in place.roles:
        if trace and role in roles.implied:
            members = ", ".join(roles.implied[role])
            lines.append(f"    # Add this to `groups` in x-straybit: {role}: [{members}]")
    lines += ["    faults = [", *(f"        {call}," for call in calls), "    ]"]
    lines.append(f"    with cluster.trial(*faults{trace}) as trial:")
    lines.append(f"        trial.watch({WATCH_S})")
    return "\n".join(lines)


def _rot_as_source(rot: BitRot) -> str:
    options = {"path": rot.path, "value": rot.value, "bit": rot.bit}
    given = [f"{name}={json.dumps(value)}" for name, value in options.items() if value is not None]
    return f'BitRot("{rot.host}", {", ".join(given)})'


def _for_first_message(fault: Flip | BitRot) -> Flip | BitRot:
    if isinstance(fault, Flip) and isinstance(fault.aim, FieldAim):
        return msgspec.structs.replace(fault, aim=msgspec.structs.replace(fault.aim, ordinal=0))
    return fault


def close_up_command(notes: PlaceNotes, roles: Roles, file: str) -> str:
    """Return the campaign that tries many more bits of a place, or "" for a file."""
    place = notes.place
    if not isinstance(place, MessagePlace) or not notes.judged:
        return ""
    link = place.link
    if roles.implied.keys() & place.roles:  # a campaign knows only the groups of x-straybit
        caller, callee = link_nodes(notes.samples[-1].link)
        link = Link(caller, callee + link.callee.removeprefix(place.callee))
    kind = place.kind
    if place.identity is not None:
        kind += f"={encode_identity(place.identity)}"
    words = ["straybit", "campaign", file, "--census", f"{link}/{place.direction}/{kind}"]
    if event := notes.judged[-1].event:
        words += ["--provoke", ":".join(filter(None, (event.event, event.node)))]
    return gate.quote_command([*words, "--time", "5m"])
