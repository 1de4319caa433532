"""The evidence of one trial: receipts, answers, notices, wrong values and exits."""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Collection, Mapping
from weakref import WeakKeyDictionary

import msgspec

from straybit.journal.records import Detection
from straybit.target import Answer, Backend, Exit, Notice, State, Step, System
from straybit.trial.answers import ClientAnswers, describe_damage
from straybit.trial.attribution import attribute, names_of, receiver_of
from straybit.trial.delivery import Delivery
from straybit.trial.flips import ToxicRequest
from straybit.trial.spread import Damage, Spread
from straybit_faults.clock import ClockOffset

MAX_CLOCK_ERROR_S = 5.0
"""A receipt from this long before or after its trial is on a clock that was never measured."""

MAX_SAMPLES = 1_000
"""How many damaged states are kept between two comparisons."""

_UNNOTICED_FLIPS: WeakKeyDictionary[Backend, list[str]] = WeakKeyDictionary()
"""The flips that have gone unnoticed so far, for each running user-defined system."""


class _Start(msgspec.Struct, frozen=True):
    """A snapshot taken when a trial begins."""

    at: float = math.inf
    exit_count: int = 0
    unnoticed_flips: tuple[str, ...] = ()
    clock_offset: ClockOffset | None = None


class _End(msgspec.Struct, frozen=True):
    """A snapshot taken when a trial ends."""

    at: float
    host_problems: tuple[str, ...]
    crashed: tuple[str, ...]


class Collector:
    """Collects the evidence of one trial from `begin` to `end`.

    `toxics` are the trial's toxics by name.
    `receivers` are the services that receive the flipped messages.
    """

    def __init__(
        self, system: System, toxics: Mapping[str, ToxicRequest], receivers: Collection[str]
    ) -> None:
        self._system = system
        self.receivers = tuple(receivers)
        self.delivery = Delivery(system, toxics)
        self.answers = ClientAnswers(system)
        self.spread = Spread({}, ())
        self.not_read_by: set[str] = set()
        """The receivers that report not having read their message, as of the last `all_read`."""
        self._notices: list[Notice] = []
        self._samples: deque[tuple[float, State]] = deque()
        self.clock_jump = ""
        """How the engine's clock has jumped, as of the last `host_problems`."""
        self._start = _Start()
        self._end: _End | None = None

    @property
    def _backend(self) -> Backend:
        return self._system.backend

    def begin(self) -> None:
        """Record the baseline state. Only what happens after this call counts as evidence."""
        self._start = _Start(
            clock_offset=self._backend.proxy.clock.adjust(),
            exit_count=len(self._backend.exits()),
            at=self._backend.clock.now(),
            unnoticed_flips=tuple(_UNNOTICED_FLIPS.get(self._backend, ())),
        )
        self.answers.begin()
        list(self._system.notices())  # discard what was noticed before the trial
        self.spread = Spread(self._system.golden(), self.receivers, self._server_of)
        if error_log := getattr(self._backend, "error_log", None):
            error_log.begin()

    def _server_of(self, service: str) -> str:
        replicas = self._system.application_replicas
        if replicas is None or service in replicas:
            return self._backend.server(service)
        return "the application"

    def end(self) -> None:
        """Collect the evidence that is available now, and ignore everything that happens later."""
        self.refresh()
        self.all_read()
        self._end = _End(
            host_problems=self.host_problems(),
            crashed=self.crashed(),
            at=self._backend.clock.now(),
        )
        if self._system.is_own or self.detections():
            return
        unnoticed_flips = _UNNOTICED_FLIPS.setdefault(self._backend, [])
        for receipt in self.delivery.receipts:
            if receipt.is_about_content and not receipt.control:
                unnoticed_flips.append(receipt.flip)

    @property
    def earlier_unnoticed_flips(self) -> tuple[str, ...]:
        """The flips of earlier trials that went unnoticed, and so may still cause damage."""
        return self._start.unnoticed_flips

    # -- delivery ----------------------------------------------------------------------------------

    def refresh(self) -> None:
        """Update the receipts. Raises ProxyError."""
        self.delivery.fetch_receipts()
        self.spread.add_receivers(map(receiver_of, self.delivery.receipts))
        if not self.delivery.is_complete:
            self.all_read()
            self.delivery.count_reads_as_delivered()

    def all_read(self) -> bool:
        """Ask the receivers whether they read their flipped message, and return whether all did."""
        delivery = self.delivery
        not_read_by = delivery.check_reads(self.answers.driven)

        # A receiver that noticed the message has evidently read it.
        notices = self._notices_by_receipt()
        for receipt in delivery.receipts:
            receiver = receiver_of(receipt)
            times = [notice.at for notice in notices[receipt.seq] if notice.service == receiver]
            if times:
                delivery.read_at.setdefault(receipt.seq, min(times))

        self.not_read_by = not_read_by.intersection(delivery.unconfirmed_receivers())
        return len(delivery.read_at) == len(delivery.receipts)

    # -- clients -----------------------------------------------------------------------------------

    def read_again(self) -> tuple[Answer, ...]:
        """Read back what was written, and return the answers that show new damage."""
        return self.answers.read_again(self.delivery.message_names)

    @property
    def lost_requests(self) -> tuple[Answer, ...]:
        """The requests that got no answer after the first flip was sent."""
        return tuple(answer for answer in self._answers_after_flip() if answer.lost)

    @property
    def hung_requests(self) -> tuple[Answer, ...]:
        """The requests whose client had to be killed after the first flip was sent."""
        return tuple(answer for answer in self._answers_after_flip() if answer.hung)

    def _answers_after_flip(self) -> list[Answer]:
        sent_at = self.delivery.first_sent_at
        return [answer for answer in self.answers if (answer.at or 0.0) >= sent_at]

    # -- notices -----------------------------------------------------------------------------------

    def detections(self) -> tuple[Detection, ...]:
        """Return the detections of flipped messages in order of time; `at_s` is monotonic."""
        notices = sorted(
            self._attributed_notices(), key=lambda notice: (notice.at, notice.service, notice.by)
        )
        return tuple(map(_as_detection, notices))

    def noticed_after(self, by: str | None = None) -> tuple[float | None, ...]:
        """Return, for each receipt, the seconds until it was noticed, or None if it was not.

        `by` names a check or an algorithm. By default, any check counts.
        """
        notices = self._notices_by_receipt()
        delays: list[float | None] = []
        for receipt in self.delivery.receipts:
            times = [notice.at for notice in notices[receipt.seq] if _is_by(notice, by)]
            if times:
                delays.append(min(times) - (receipt.sent or 0.0))
            else:
                delays.append(None)
        return tuple(delays)

    def unattributed(self) -> tuple[str, ...]:
        """Describe everything that was reported during the trial but not caused by its flips."""
        notices, changed_names = self._gather_notices()
        attributed = self._attributed_notices()
        changed_by_other_trials = changed_names - self.delivery.message_names
        lines = []
        for notice in notices:
            if notice in attributed or notice.about in changed_by_other_trials:
                continue
            line = f"{notice.by} at {notice.service} reported a problem"
            if notice.about:
                line += f" with {notice.about}"
            lines.append(line)
        for answer in self.answers.inherited:
            lines.append(
                f"{answer.request} {describe_damage(answer)}, as it did after an earlier trial"
            )
        return tuple(lines)

    def _attributed_notices(self) -> set[Notice]:
        return set[Notice]().union(*self._notices_by_receipt().values())

    def _notices_by_receipt(self) -> dict[int, list[Notice]]:
        receipts = self.delivery.receipts
        notices, changed_names = self._gather_notices()
        return attribute(
            {receipt.seq: names_of(receipt) for receipt in receipts},
            receipts,
            notices,
            changed_names=changed_names,
            recognized=self.delivery.recognized,
        )

    def _gather_notices(self) -> tuple[list[Notice], set[str]]:
        """Return the notices of the system and its clients, and the names of changed messages.

        Clients are not shared between trials, and a user-defined system runs one trial at a time.
        So notices from either source count for this trial, whichever message they name,
        unless another flip has changed that message in the meantime.
        """
        if self._end is None:
            self._notices += self._system.notices()
        client_notices = [_as_notice(answer) for answer in self.answers if answer.noticed_by]
        if self._system.is_own:
            notices = list(self._notices)  # other trials may be running in the reference cluster
            exclusive = client_notices
        else:
            notices = []
            exclusive = self._notices + client_notices

        changed_names, changed_during_trial = self._find_changed_names(notices + exclusive)
        for notice in exclusive:
            is_about_one = notice.is_single or notice.about in changed_during_trial
            is_sure = notice.is_sure or not is_about_one
            notices.append(msgspec.structs.replace(notice, is_sure=is_sure))

        if self._end is not None:
            notices = [notice for notice in notices if notice.at <= self._end.at]
        return notices, changed_names

    def _find_changed_names(self, notices: list[Notice]) -> tuple[set[str], set[str]]:
        """Return the names of the messages that were changed: ever, and since the trial began."""
        ever = set(self.delivery.message_names)
        during_trial = set(ever)
        # The receipts of other trials are only needed if a notice names some other message.
        if any(notice.about not in ever for notice in notices):
            for receipt in self._backend.proxy.receipts():
                names = names_of(receipt)
                ever |= names
                if receipt.sent is not None and receipt.sent >= self._start.at:
                    during_trial |= names
        return ever, during_trial

    # -- damage ------------------------------------------------------------------------------------

    def keep_sample(self, state: State) -> None:
        """Keep a state for the next comparison. Safe to call from another thread."""
        if len(self._samples) < MAX_SAMPLES:
            self._samples.append((self._backend.clock.now(), state))

    def compare_state(self, step: Step = None) -> tuple[Damage, ...]:
        """Compare the state with the baseline. Record the current damage, and return it."""
        if self._samples:
            self.refresh()
        while self._samples:
            at, sample = self._samples.popleft()
            if at >= self.delivery.first_sent_at:
                self.spread.look(sample, at=at)
        return self.spread.look(self._system.state(), step, at=self._backend.clock.now())

    def damage_handed_on(self) -> list[Damage]:
        """Return the wrong values outside the receivers, in an application without replicas.

        All its services count as one server, so these values were stored and have not spread.
        """
        replicas = self._system.application_replicas
        if replicas is None or replicas:
            return []
        servers = set(map(self._backend.server, self.receivers))
        all_damage = sorted(self.spread.all_damage)
        return [one for one in all_damage if self._backend.server(one.service) not in servers]

    def crashed(self) -> tuple[str, ...]:
        """Return the services whose process exited by itself."""
        if self._end is not None:
            return self._end.crashed
        return tuple(exit.service for exit in self._exits() if not exit.host)

    def describe_last_log_line(self) -> str:
        """Quote the last log line of the first service that exited, or return an empty string."""
        for exit in self._exits():
            if exit.words:
                return f'the last log line of {exit.service}: "{exit.words}"'
        return ""

    def host_problems(self) -> tuple[str, ...]:
        """Describe each problem of the machine that affected a service or the evidence.

        Any of them makes the trial INVALID.
        """
        if self._end is not None:
            return self._end.host_problems
        killed = [f"{exit.service}: {exit.host}" for exit in self._exits() if exit.host]
        problems = [*killed, *self._system.lost()]
        if not problems and (problem := self._clock_problem()):
            problems.append(problem)
        return tuple(problems)

    def _clock_problem(self) -> str:
        """Return why the times of the proxy cannot be compared with ours, or an empty string."""
        clock = self._backend.proxy.clock
        self.clock_jump = self.clock_jump or clock.explain_jump(self._start.clock_offset)
        if self.clock_jump:
            return self.clock_jump
        sent_at = self.delivery.first_sent_at
        if self._system.is_stepped or sent_at == math.inf:
            return ""
        outside_s = max(self._start.at - sent_at, sent_at - self._backend.clock.now())
        if outside_s > MAX_CLOCK_ERROR_S:
            return f"the proxy's clock is {outside_s:.0f} s off; use a current image of the proxy"
        return ""

    def _exits(self) -> tuple[Exit, ...]:
        return self._backend.exits()[self._start.exit_count :]


def _is_by(notice: Notice, check: str | None) -> bool:
    """Return whether the notice comes from this check or algorithm. None stands for any."""
    if check is None or check == notice.by:
        return True
    return bool(notice.algorithm) and check.lower() == notice.algorithm.lower()


def _as_notice(answer: Answer) -> Notice:
    client = answer.link.partition(":")[0]
    return Notice(by=answer.noticed_by, service=client, at=answer.at or 0.0, about=answer.about)


def _as_detection(notice: Notice) -> Detection:
    return Detection(
        by=notice.by,
        service=notice.service,
        at_s=notice.at,
        detail=notice.about,
        algorithm=notice.algorithm,
    )
