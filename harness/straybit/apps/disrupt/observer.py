"""Turn messages and rows into the records of a history, with secrets masked.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from decimal import Decimal

from straybit.apps.disrupt.executed import ExecutedWrites
from straybit.apps.disrupt.history import (
    SUCCESS,
    WHOLE_COMMAND,
    Reading,
    RequestRecord,
    RunRecord,
    StepRecord,
    WriteKind,
    WriteRecord,
)
from straybit.apps.disrupt.model import Observation
from straybit.apps.disrupt.owners import TokenOwners
from straybit.apps.disrupt.sites import BackgroundTraffic, CallSite, all_sites_in, find_hit
from straybit.apps.disrupt.steps import (
    Attempt,
    StepLayout,
    attempts_in,
    clean_up_in,
    fields_of,
    group_attempts,
    has_idempotency_key,
)
from straybit.engine.capture.calls import CapturedCall
from straybit.engine.capture.message_names import general_name
from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.state.effects import TOKEN, as_number, without_tokens, words_in
from straybit.engine.state.masking import RowMasker
from straybit.engine.state.rows import RowChange
from straybit.engine.state.usual import IdleNoise
from straybit.quoting import gate
from straybit.quoting.patterns import is_secret_name
from straybit.targets.compose.network.traffic import TEST, link_ends
from straybit_faults.operation import OperationKind
from straybit_faults.wire import Direction

MAX_FIELDS = 200
"""How many values of a request or a reply are kept."""
MAX_SEARCHED_LENGTH = 4096
"""How much of a value is searched for tokens."""


@dataclass(frozen=True)
class ObservedRun:
    """A run's record, with the messages that are not stored. `hit` is the site of its fault."""

    record: RunRecord
    sites: Sequence[CallSite]
    attempts: Sequence[Attempt]
    hit: CallSite | None


class RunObserver:
    """Needs every observation, in order. `queues` are the stores and tables that jobs pass."""

    def __init__(
        self,
        masker: RowMasker,
        background: BackgroundTraffic,
        layout: StepLayout,
        queues: Collection[tuple[str, str]] = (),
    ) -> None:
        self.background = background
        self.layout = layout
        self._masker = masker
        self._queues = queues
        self._owners = TokenOwners()
        self._executed = ExecutedWrites()
        self._noise = IdleNoise(())
        self._runs: list[RunRecord] = []

    def add_run(self, run: Observation, *, retry_of: RunRecord | None = None) -> ObservedRun:
        """Record a run of the test, or a request that straybit has sent again."""
        sites, hit = self._sites_in(run)
        if retry_of is None:
            sent = (site.requests for site in sites if site.key.caller == TEST and site.is_write)
            words = [word for requests in sent for word in self._words_in(requests)]
            tokens = self._owners.add_run([run.order_id, *words])
        else:
            tokens = retry_of.tokens
            self._owners.add_retry(tokens)
        attempts = attempts_in(run, sites, hit, tokens)
        assigned = self._assigned(tokens, attempts) if retry_of is None else retry_of.assigned
        is_accepted = _has_handed_over(sites, hit)
        record = RunRecord(
            began=run.began,
            ended=run.ended,
            read_at=min((one.at for one in run.readings if one.at >= run.ended), default=run.at),
            failure=run.failure,
            failure_kind=run.failure_kind,
            has_hung=run.has_hung,
            tokens=tokens,
            assigned=assigned,
            sent=dict(self._sent_numbers(attempts)),
            steps=self._steps_of(run, attempts, tokens - assigned, is_accepted=is_accepted),
            requests=list(map(_request_record, attempts)),
        )
        self._runs.append(record)
        self._executed = ExecutedWrites()
        self._add_writes(_arrived(run, hit), attempts)
        self._add_rest(run)
        return ObservedRun(record, sites, attempts, hit)

    def add_look(self, look: Observation) -> None:
        """Record what has happened since the last observation."""
        self._add_writes(look.messages, ())
        self._add_rest(look)

    def add_idle(self, idle: Observation) -> list[RowChange]:
        """Record the late work in a time without a test, and return the other changes."""
        noise: list[RowChange] = []
        for reading in idle.readings:
            late: list[RowChange] = []
            for change in self._masked(reading.changes):
                is_owned = self._owners.owner_of(words_in(change)) is not None
                (late if is_owned else noise).append(change)
            self._add_changes(reading.at, late)
        self._noise = IdleNoise(noise)
        return noise

    def is_from_earlier_run(self, site: CallSite) -> bool:
        """Return whether a write is late work, rather than that of the latest run."""
        owner = self._owners.owner_of(self._words_in(site.requests or site.replies))
        is_late = owner not in (None, self._owners.latest)
        return is_late and site.is_write and not site.operation.removes

    def _sites_in(self, run: Observation) -> tuple[list[CallSite], CallSite | None]:
        sites = all_sites_in(run.messages, self.background)
        if run.applied is None:
            return sites, None
        hit = find_hit(sites, run.applied.receipt, run.applied.wire)
        if hit is not None and hit not in sites:
            sites = sorted([*sites, hit], key=lambda site: site.messages[0].at)
        return sites, hit

    # -- what the test sent, and what it was told --------------------------------------------------

    def _words_in(self, messages: Iterable[CapturedMessage]) -> Iterator[str]:
        for message in messages:
            leaves = (leaf for leaf in message.leaves if not leaf.field.startswith("header."))
            texts = [leaf.text for leaf in leaves if not is_secret_name(leaf.name)]
            yield from self._masked_words([message.identity, *texts[:MAX_FIELDS]])

    def _masked_words(self, texts: Iterable[str]) -> Iterator[str]:
        for text in texts:
            yield from TOKEN.findall(self._masker.text(text[:MAX_SEARCHED_LENGTH]))

    def _assigned(self, tokens: frozenset[str], attempts: Sequence[Attempt]) -> frozenset[str]:
        """Return the tokens that were first seen in a reply."""
        unsent = set(tokens)
        assigned: set[str] = set()
        for attempt in attempts:
            unsent.difference_update(self._words_in(attempt.site.requests))
            for reply in attempt.replies:
                texts = [leaf.text for leaf in reply.leaves]
                location = reply.content_of("header.location").decode("latin-1")
                assigned |= unsent.intersection(self._masked_words([location, *texts[:MAX_FIELDS]]))
        return frozenset(assigned)

    def _sent_numbers(self, attempts: Sequence[Attempt]) -> Iterator[tuple[str, Decimal]]:
        for attempt in reversed(attempts):
            leaves = [leaf for request in attempt.site.requests for leaf in request.leaves]
            for leaf in leaves[:MAX_FIELDS]:
                number = as_number(leaf.text)
                is_data = attempt.site.is_write and not leaf.field.startswith("header.")
                is_public = not is_secret_name(leaf.name) and gate.mask(leaf.text) == leaf.text
                if number and is_data and is_public:
                    yield gate.mask(f"{attempt.name} {leaf.path}"), number

    def _steps_of(
        self,
        run: Observation,
        attempts: Sequence[Attempt],
        tokens: Collection[str],
        *,
        is_accepted: bool,
    ) -> list[StepRecord]:
        if self.layout.names:
            return [self._step(one, tokens) for one in group_attempts(attempts, self.layout)]
        status = SUCCESS if is_accepted or not run.failure else ""
        steps = [StepRecord(name=WHOLE_COMMAND, began=run.began, status=status)]
        clean_up = clean_up_in(attempts)
        if clean_up is not None and clean_up.name == self.layout.clean_up:
            name = gate.mask(clean_up.name)
            steps.append(StepRecord(name=name, began=clean_up.began, status=status))
        return steps

    def _step(self, attempts: Sequence[Attempt], tokens: Collection[str]) -> StepRecord:
        last = attempts[-1]
        fields: dict[str, str] = {}
        for name, value in fields_of(last.replies):
            general = without_tokens(self._masker.text(value[:MAX_SEARCHED_LENGTH]), tokens, "")
            fields.setdefault(self._masker.text(name), self._masker.digest(general))
            if len(fields) == MAX_FIELDS:
                break
        return StepRecord(
            name=gate.mask(last.name),
            began=attempts[0].began,
            status=gate.mask(last.status),
            fields=fields,
            has_idempotency_key=has_idempotency_key(last.site),
        )

    # -- what the application did ------------------------------------------------------------------

    def _add_writes(self, messages: Sequence[CapturedMessage], attempts: Sequence[Attempt]) -> None:
        released = {id(sent): one.began for one in attempts for sent in one.site.requests}
        for call, at in self._executed.add(messages):
            owner = self._owners.owner_of(self._words_in(call.requests))
            if owner is None and self.background.has_request(call.head):
                continue
            run = self._runs[-1 if owner is None else owner]
            passed_at = max(at, released.get(id(call.head), at))
            run.writes.append(WriteRecord(_kind_of(call, run.tokens), passed_at))

    def _add_rest(self, observation: Observation) -> None:
        self._runs[-1].exits += observation.exits
        self._runs[-1].crashes += observation.crashes
        for reading in observation.readings:
            self._add_changes(reading.at, self._masked(reading.changes))

    def _add_changes(self, at: float, changes: Sequence[RowChange]) -> None:
        for owner, owned in self._owners.divide(changes).items():
            run = self._runs[owner]
            quiet = (self._noise.remove_from(change, run.tokens) for change in owned)
            if kept := tuple(filter(None, quiet)):  # so the history does not grow during a wait
                run.readings.append(Reading(at, kept))

    def _masked(self, changes: Iterable[RowChange]) -> list[RowChange]:
        kept = (change for change in changes if (change.store, change.table) not in self._queues)
        masked = map(self._masker.change, kept)
        return [change for change in masked if change.before != change.after]


def table_of(request: CapturedMessage) -> str:
    """Return the table that a request writes, without schema and quotes, if the wire knows it."""
    if not request.protocol.has_tables or request.operation.kind is not OperationKind.WRITE:
        return ""
    return re.sub('["`]', "", request.operation.resource).rpartition(".")[2]


def _kind_of(call: CapturedCall, tokens: Collection[str]) -> WriteKind:
    name = general_name(without_tokens(call.head.identity, tokens, "0"))
    one_line = gate.mask(" ".join(name.split()))
    return WriteKind(*link_ends(call.head.link), one_line, gate.mask(table_of(call.head)))


def _request_record(attempt: Attempt) -> RequestRecord:
    name, callee = gate.mask(attempt.name), attempt.site.key.callee
    return RequestRecord(name, callee, attempt.began, attempt.ended, attempt.has_failed)


def _has_handed_over(sites: Sequence[CallSite], hit: CallSite | None) -> bool:
    """Return whether a queue had accepted the command's job, and delivered it, before the fault."""
    if hit is None:
        return False
    return any(site.key.is_delivery for site in sites[: sites.index(hit) + 1])


def _arrived(run: Observation, hit: CallSite | None) -> Sequence[CapturedMessage]:
    """Return the messages without a request that the fault has dropped, and those behind it."""
    receipt = None if run.applied is None else run.applied.receipt
    if hit is None or receipt is None or not receipt.dropped or receipt.direction is Direction.DOWN:
        return run.messages
    if run.applied is not None and run.applied.status is None:  # it got its server's error
        return run.messages
    first = hit.requests[0]
    if not first.data:  # it was not captured
        return run.messages
    return [
        message
        for message in run.messages
        if (message.link, message.connection) != (first.link, first.connection)
        or message.turn < first.turn
    ]
