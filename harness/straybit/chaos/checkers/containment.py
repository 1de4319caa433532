"""Whether damage stayed with the services that a fault hit."""

from __future__ import annotations

from collections.abc import Iterator

from straybit.chaos.checkers.damage import damage_handed_on
from straybit.chaos.checkers.findings import TrialFindings
from straybit.journal import records


def describe_escapes(record: records.Trial, findings: TrialFindings) -> Iterator[str]:
    """Yield a failure message for each sign that damage spread beyond the service a fault hit."""
    if record.reached:
        yield f"the damage spread to {', '.join(record.reached)}: {record.why}"
    for damage in damage_handed_on(findings.history, findings.spread):
        yield f"the damage did not stay with its receiver: {damage}"
    for sent in findings.history.sent_on:
        yield f"the damage did not stay with its receiver: {sent}"
    for harm in findings.rot_harm:
        yield f"the damage reached a client: {harm}"
    for data in findings.data:
        yield from data.describe_escapes()


def can_see_spread(findings: TrialFindings) -> bool:
    """Return whether a trial has the evidence to tell if damage spread between nodes.

    For that, it must have compared the nodes' state, the workload's data, or their disks.
    """
    has_read_nodes = any(data.count_copies() > 1 for data in findings.data)
    has_only_rot = 0 < len(findings.rots) == len(findings.history.faults)
    return bool(findings.history.compared) or has_read_nodes or has_only_rot


def describe_unchecked(record: records.Trial, findings: TrialFindings) -> Iterator[str]:
    """Describe each service to which damage may have spread unseen, since it is down or hangs."""
    receiver_was_harmed = record.local not in {records.Local.REFUSED, records.Local.IGNORED}
    if receiver_was_harmed:
        yield from findings.history.away
    for service in findings.hung:
        if not findings.spread.is_receiver(service):
            yield findings.final_state.why_unknown(service)
