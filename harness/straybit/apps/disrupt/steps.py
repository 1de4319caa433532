"""Divide what a test has sent into steps.

A step is a request that may write, together with the test's own retries.
A command that talks to a store itself is one step, and so is a test whose requests overlap or
come in no fixed order. Only its final clean-up is a second step.

This module does no I/O.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from itertools import pairwise, takewhile

from straybit.apps.disrupt.history import SUCCESS, RunRecord
from straybit.apps.disrupt.holds import HoldAim
from straybit.apps.disrupt.model import Observation
from straybit.apps.disrupt.sites import CallSite
from straybit.engine.capture.calls import without_optional
from straybit.engine.capture.message_names import general_name
from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.capture.replies import error_in, refusal_in
from straybit.engine.state.effects import TOKEN, without_tokens
from straybit.engine.state.readers.cells import cells_of
from straybit.targets.compose.network.traffic import TEST
from straybit_faults.operation import OperationKind, ServerRole

MAX_CLOCK_ERROR_S = 0.25


@dataclass(frozen=True)
class Attempt:
    """A call of the test, which the proxy passed on at `began`.

    `status` and `replies` are what the test got. `name` has `*` for the run's tokens.
    """

    site: CallSite
    name: str
    began: float
    ended: float
    status: str
    replies: Sequence[CapturedMessage]

    @property
    def was_held(self) -> bool:
        """Whether the stores were read before it."""
        return self.began != self.site.at

    @property
    def has_failed(self) -> bool:
        """Whether the test got an error, or no reply."""
        return not self.replies or any(map(refusal_in, self.replies))

    @property
    def content(self) -> list[str]:
        """What is equal in a request and its retry."""
        requests = self.site.requests
        leaves = (leaf for request in requests for leaf in request.leaves)
        values = [leaf.text for leaf in leaves if not leaf.field.startswith("header.")]
        return [requests[0].identity, *values]


@dataclass(frozen=True)
class StepLayout:
    """The `names` of the steps of a test.

    Without any, the whole command is a step, up to the call `clean_up` if there is one.
    `writing_reads` are steps because their service writes while it answers them.
    """

    names: tuple[str, ...] = ()
    clean_up: str = ""
    writing_reads: frozenset[str] = frozenset()


def attempts_in(
    run: Observation, sites: Sequence[CallSite], hit: CallSite | None, tokens: Collection[str]
) -> list[Attempt]:
    """Return the calls of the test. `hit` is the site of the fault, if any."""
    holds = list(run.holds)
    attempts = []
    for site in sites:
        if site.key.caller != TEST or not site.requests:
            continue
        if site.operation.kind is OperationKind.SETUP and site is not hit:
            continue
        request = site.requests[0]
        began = request.at
        distances = {one: abs(one.at - began) for one in holds if one.identity == request.identity}
        if distances:
            hold = min(distances, key=distances.__getitem__)
            holds.remove(hold)
            began = hold.released
        ended = max(began, site.messages[-1].at)
        replies, status = site.replies, _status_of(site.replies)
        if site is hit and run.applied is not None and run.applied.status is not None:
            replies, status = (), run.applied.status
            ended = max(ended, run.applied.began)
        is_stalled = site is hit and bool(replies)
        arrived = run.applied.ended if is_stalled and run.applied is not None else ended
        if run.failure and arrived > run.ended + MAX_CLOCK_ERROR_S:  # the test had given up
            replies, status = (), ""
        name = general_name(without_tokens(request.identity, tokens, "0"))
        attempts.append(Attempt(site, name, began, ended, status, replies))
    return attempts


def _status_of(replies: Sequence[CapturedMessage]) -> str:
    if not replies:
        return ""
    if error := next(filter(None, map(error_in, replies)), ""):
        return error
    statuses = (reply.protocol.http_status(reply) for reply in reversed(replies))
    status = next(filter(None, statuses), SUCCESS)
    return f"{status} with an error" if any(map(refusal_in, replies)) else status


def group_attempts(attempts: Sequence[Attempt], layout: StepLayout) -> list[list[Attempt]]:
    """Return the attempts of each step."""
    usual = layout.names
    steps: list[list[Attempt]] = []
    for attempt in attempts:
        if not _begins_step(attempt.site) and attempt.name not in layout.writing_reads:
            continue
        is_next_step = attempt.name in usual[len(steps) : len(steps) + 1]
        previous = steps[-1][-1] if steps else None
        if previous is None or previous.name != attempt.name:
            steps.append([attempt])
        elif previous.content == attempt.content or (usual and not is_next_step):
            steps[-1].append(attempt)
        else:
            steps.append([attempt])
    return steps


def _begins_step(site: CallSite) -> bool:
    return site.is_write and (_is_to_service(site) or site.operation.removes)


def _is_to_service(site: CallSite) -> bool:
    return site.requests[0].protocol.role is ServerRole.SERVICE


def writing_reads_in(run: RunRecord, attempts: Sequence[Attempt]) -> list[Attempt]:
    """Return the reads during which their service has written something, such as a view count."""

    def has_write(read: Attempt) -> bool:
        own = (write for write in run.writes if write.kind.caller == read.site.key.callee)
        return any(read.began < write.at < read.ended for write in own)

    return [attempt for attempt in attempts if not attempt.site.is_write and has_write(attempt)]


def _common_names(runs: Sequence[Sequence[Attempt]], layout: StepLayout) -> tuple[str, ...]:
    """Return the steps that each run has sent one after another; none if the runs differ."""
    grouped = [group_attempts(attempts, layout) for attempts in runs]
    names = {tuple(step[0].name for step in steps) for steps in grouped}
    neighbours = (pair for steps in grouped for pair in pairwise(steps))
    overlaps = any(later[0].site.at < earlier[-1].ended for earlier, later in neighbours)
    return names.pop() if len(names) == 1 and not overlaps else ()


def find_layout(
    runs: Sequence[Sequence[Attempt]], writing_reads: frozenset[str], *, is_command_judged: bool
) -> StepLayout:
    """Return the steps that all baseline runs have."""
    to_service = [_is_to_service(one.site) for one in runs[-1] if one.site.is_write]
    uses_stores = not all(to_service) and (is_command_judged or not any(to_service))
    for reads in () if uses_stores else (writing_reads, frozenset()):
        if names := _common_names(runs, StepLayout(writing_reads=reads)):
            return StepLayout(names, writing_reads=reads)
    clean_ups = {removal.name if removal else "" for removal in map(clean_up_in, runs)}
    return StepLayout(clean_up=clean_ups.pop() if len(clean_ups) == 1 else "")


def clean_up_in(attempts: Sequence[Attempt]) -> Attempt | None:
    """Return the first of the removals with which a test's writes end."""
    writes = [one for one in attempts if one.site.is_likely_write]
    writes = [one for one in writes if one.site.operation.kind is not OperationKind.COMMIT]
    removals = list(takewhile(lambda one: one.site.operation.removes, reversed(writes)))
    return removals[-1] if 0 < len(removals) < len(writes) else None


def hold_aims(attempts: Sequence[Attempt], layout: StepLayout | None = None) -> list[HoldAim]:
    """Return the requests before which the stores are read; without a layout, all candidates."""
    if layout is None:
        return [hold_aim(attempt) for attempt in attempts if _begins_step(attempt.site)]
    names = {*layout.names, layout.clean_up}
    return [hold_aim(attempt) for attempt in attempts if attempt.name in names]


def hold_aim(attempt: Attempt) -> HoldAim:
    """Return an aim that also matches the same request with other ids."""
    request = without_optional(attempt.site.requests)[0]
    verb, space, target = general_name(request.identity).partition(" ")
    pattern = verb + space + ("*" if attempt.site.is_write else TOKEN.sub("*", target))
    has_name = request.identity != request.kind
    return HoldAim(request.link, request.wire, request.kind, pattern if has_name else "")


def fields_of(replies: Sequence[CapturedMessage]) -> Iterator[tuple[str, str]]:
    """Yield the names and values in a reply that may tell success from failure."""
    for reply in replies:
        for leaf in reply.leaves:
            if not leaf.field.startswith(("header.", "trailer.")):
                yield leaf.path, leaf.text
        if location := reply.content_of("header.location"):
            yield "location", general_name(f"to {location.decode('latin-1')}")
        # `true`, `false` and empty lists are no leaves, because they cannot be flipped.
        with suppress(ValueError, RecursionError):
            yield from cells_of({"body": json.loads(reply.content_of("body"))}).items()


def has_idempotency_key(site: CallSite) -> bool:
    """Return whether a request asks not to be executed twice, in a header or in its body."""
    for request in site.requests:
        names = [field.name for field in request.fields] + [leaf.name for leaf in request.leaves]
        if any("idempotency" in name.lower() for name in names):
            return True
    return False
