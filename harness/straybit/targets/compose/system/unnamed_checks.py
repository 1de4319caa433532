"""Find the log lines of a trial that could be a check, and that `checks` does not name."""

from __future__ import annotations

import itertools
import re
from collections.abc import Iterator, Mapping
from pathlib import PurePosixPath

from straybit.chaos.checkers.attribution import receiver_of
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.history.rot import RotReceipt
from straybit.chaos.workload.endpoints import S3_CHECKS
from straybit.quoting.complaints import SERVICE_LOGS
from straybit.targets.compose.evidence.check_advice import (
    DISK_CHECK,
    MESSAGE_CHECK,
    reports_damage,
    suggest_pattern,
)
from straybit.targets.compose.network.traffic import without_port
from straybit.targets.compose.system.host import ComposeHost

REACTION_S = 2.0
"""How long after a changed message any new log line may be its rejection."""
_PLACEHOLDER = "PATTERN"


def suggest_checks(host: ComposeHost, history: TrialHistory) -> Iterator[str]:
    """Yield suggested log patterns by which straybit could tell that a node detected corruption.

    They are for the key `checks` of the description, and come from lines that were logged after a
    trial's faults. At most one node that got a flipped message is covered, and one with bit rot.
    Raises BackendError.
    """
    findings = TrialFindings(history)
    description = host.services.description
    named = {*description.checks, *description.notices, *S3_CHECKS}

    arrivals: dict[str, list[float]] = {}
    for receipt in history.receipts:
        is_named = any(notice.by in named for notice in findings.detection.by_receipt[receipt.seq])
        is_changed = receipt.is_about_content and not receipt.control
        if is_changed and not is_named and receipt.sent is not None:
            arrivals.setdefault(without_port(receiver_of(receipt)), []).append(receipt.sent)
    is_calm = not any(period.is_disruptive for period in history.periods) and not history.rot
    for node, times in arrivals.items():
        if advice := _for_messages(host, node, times, is_calm=is_calm):
            yield from advice
            break

    for rot in findings.rots:
        is_unnamed = not (rot.rot.is_control or rot.has_named_damage)
        if is_unnamed and (advice := _for_file(host, rot.rot.receipt)):
            yield from advice
            break


def _for_messages(host: ComposeHost, node: str, times: list[float], *, is_calm: bool) -> list[str]:
    """Suggest a log pattern by which a node reports a corrupted message, for the description.

    It is taken from the lines that the node logged after a flip. Other faults cause new lines, too.
    So a line that does not mention corruption only counts if the trial had no other fault
    (`is_calm`).
    """
    before, after = host.logs.split(node, since=min(times))
    lines = []
    for at, line in after:
        is_prompt = is_calm and at <= max(times) + REACTION_S
        if reports_damage(line) or is_prompt:
            lines.append(line)
    return _suggest(host, MESSAGE_CHECK, f"{node} got the message", before, lines)


def _for_file(host: ComposeHost, receipt: RotReceipt) -> list[str]:
    """Suggest a log pattern by which a node reports a corrupt file, for the description.

    It is taken from the lines that the node logged after bit rot. A restarting node logs many
    unrelated errors, so a line must mention corruption or the file's name.
    """
    before, after = host.logs.split(receipt.node, since=receipt.at)
    file_name = re.compile(rf"\b{re.escape(PurePosixPath(receipt.path).name)}\b")
    lines = []
    for _, line in after:
        if reports_damage(line) or (file_name.search(line) and SERVICE_LOGS.detect(line)):
            lines.append(line)
    return _suggest(host, DISK_CHECK, f"{receipt.node} got the damaged file", before, lines)


def _suggest(
    host: ComposeHost, name: str, event: str, before: list[str], lines: list[str]
) -> list[str]:
    checks = host.services.description.checks
    for pattern in checks.values():
        lines = [line for line in lines if not re.search(pattern, line)]
    return suggest_pattern(_free_name(name, checks), event, before, lines)


def _free_name(name: str, checks: Mapping[str, str]) -> str:
    """Return an unused name for a log pattern that straybit suggests adding to the description."""
    names = itertools.chain([name], (f"{name}-{number}" for number in itertools.count(2)))
    return next(free for free in names if checks.get(free, _PLACEHOLDER) == _PLACEHOLDER)
