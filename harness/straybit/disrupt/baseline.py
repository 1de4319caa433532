"""The runs without a fault, which show the calls of an order and what it does to the state."""

from __future__ import annotations

import operator
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import reduce

from straybit.capture.messages import CapturedMessage, is_setup
from straybit.capture.unread import Unread
from straybit.disrupt.changes import StateChange, Vocabulary
from straybit.disrupt.driver import DisruptDriver
from straybit.disrupt.effects import EffectModel, OrderSample
from straybit.disrupt.errors import DisruptError
from straybit.disrupt.model import MoveResult
from straybit.disrupt.orders import Answers, answers_in, data_of, until_done, writes_of_test
from straybit.disrupt.steps import BackgroundTraffic, OrderStep, steps_in
from straybit.disrupt.unread import unread_traffic
from straybit.quoting import gate
from straybit.targets.compose.errors import FailingTestError
from straybit.targets.compose.unread import describe_unread

IDLE_S = 1.5
"""How long the application is watched for background traffic before the test runs."""
QUIET_S = 3.0
"""The state has settled after the first run if it does not change for this long."""
MAX_QUIET_WAITS = 6
DELAY_FACTOR = 1.5
SPARE_S = 0.3
"""Later runs wait `DELAY_FACTOR` times as long as the state took to settle, plus this."""


@dataclass(frozen=True, kw_only=True)
class UsualOrder:
    """What an order does without a fault.

    `calls` has the calls of each run but the first, and `answers` those to the test's writes.
    The test takes `took_s` at least and `max_took_s` at most.
    Its work is done `settle_s` after it has ended.
    `accumulates` means that it works without a reset, and `is_repeatable` that straybit can make
    it place the same order again. `unread` is traffic whose messages may be missing in `calls`.
    """

    calls: tuple[Sequence[OrderStep], ...]
    background: BackgroundTraffic
    answers: Answers
    effects: EffectModel
    took_s: float
    max_took_s: float
    settle_s: float
    accumulates: bool
    is_repeatable: bool
    unread: tuple[Unread, ...] = ()


class OrderRecorder:
    """Runs the test without a fault. Methods raise FailingTestError and DisruptError."""

    def __init__(
        self, driver: DisruptDriver, say: Callable[[str], None], *, idle_s: float, quiet_s: float
    ) -> None:
        self._say = say
        self._count = 0
        self.logins: list[CapturedMessage] = []
        """The messages that set up connections before the first run."""
        self._driver = driver
        self._idle_s = idle_s
        self._quiet_s = quiet_s
        self._settle_s = 0.0

    def first_run(self) -> MoveResult:
        """Learn the background traffic, and how long the work of an order takes."""
        driver = self._driver
        self.logins += filter(is_setup, driver.network.exchange().messages)
        time.sleep(self._idle_s)  # no event signals that the services are idle
        idle = driver.network.exchange().messages
        driver.background = BackgroundTraffic(idle)
        if driver.services is not None:
            driver.services.forget_finished()

        run = _passing(self._order(resets=True))
        changed_at = run.ended
        previous = run
        looks = []
        while previous.at < max(changed_at, run.at) + self._quiet_s:
            look = driver.look()
            looks.append(look)
            change = StateChange(previous.state, look.state)
            if any(Vocabulary([change]).measure(change).values()):
                changed_at = look.at
                if changed_at > run.at + MAX_QUIET_WAITS * self._quiet_s:
                    raise _restless_state(change)
            previous = look
        self._settle_s = DELAY_FACTOR * (changed_at - run.ended) + SPARE_S
        work = [look for look in looks if look.at <= changed_at + self._quiet_s / 2]
        driver.background = BackgroundTraffic(idle + _messages_of(looks[len(work) + 1 :]))
        return replace(run, state=previous.state, messages=_messages_of([run, *work]))

    def record(self) -> UsualOrder:
        """Return what is the same in each order."""
        driver = self._driver
        self.first_run()  # it also fills caches, and creates what later runs find
        has_reset = bool(driver.stores.hints.reset)
        first = _passing(self._settled_run(resets=True))
        second = replace(self._settled_run(resets=False), state_before=first.state)
        if not has_reset:
            _passing(second)
        third = _passing(self._settled_run(resets=True))

        runs = [first, second, third]
        unread = unread_traffic(runs)
        if not any(run.messages for run in runs):
            raise no_messages("No message passed a proxy.", unread)
        effects = self._model_of(runs)
        accumulates = not second.failure
        if has_reset:
            after_resets = self._model_of([first, third], may_restart_ids=True)
            accumulates &= len(effects.shapes) >= len(after_resets.shapes)
            if not accumulates:
                runs, effects = [first, third], after_resets
        if not effects.shapes:
            raise _no_effect(effects, has_reset=has_reset)

        driver.clean_runs = [*(run.messages for run in runs), third.messages]
        calls = tuple(steps_in(run.messages, driver.background) for run in runs)
        state_commands = " ".join(driver.stores.hints.state.values())
        answers = (answers_in(until_done(one, state_commands)) for one in calls)
        return UsualOrder(
            calls=calls,
            background=driver.background,
            answers=reduce(operator.and_, answers),
            effects=effects,
            took_s=min(run.took_s for run in runs),
            max_took_s=max(run.took_s for run in runs),
            settle_s=self._settle_s,
            accumulates=accumulates,
            is_repeatable=_is_repeatable(third, calls, has_reset=has_reset),
            unread=unread,
        )

    def _order(self, *, resets: bool) -> MoveResult:
        self._count += 1
        self._say(f"Run {self._count} without a fault.")
        return self._driver.order(resets=resets)

    def _settled_run(self, *, resets: bool) -> MoveResult:
        run = self._order(resets=resets)
        moves = [run, self._driver.look()]
        while moves[-1].at < run.ended + self._settle_s:
            moves.append(self._driver.look())
        unreadable = tuple(stream for move in moves for stream in move.unreadable)
        return replace(
            run, state=moves[-1].state, messages=_messages_of(moves), unreadable=unreadable
        )

    def _model_of(
        self, runs: Sequence[MoveResult], *, may_restart_ids: bool = False
    ) -> EffectModel:
        samples = [
            OrderSample(
                StateChange(run.state_before, run.state),
                data_of(steps_in(run.messages, self._driver.background)),
            )
            for run in runs
        ]
        return EffectModel(samples, may_restart_ids=may_restart_ids)


def no_messages(problem: str, unread: Sequence[Unread]) -> DisruptError:
    """Return the error for a run with nothing to disrupt. Unread traffic may be the reason."""
    advice = describe_unread(unread) or ["Use a test that calls the services."]
    return DisruptError(" ".join([problem, *advice]))


def _passing(run: MoveResult) -> MoveResult:
    if run.failure:
        raise FailingTestError(run.failure)
    return run


def _messages_of(moves: Sequence[MoveResult]) -> tuple[CapturedMessage, ...]:
    return tuple(message for move in moves for message in move.messages)


def _is_repeatable(
    run: MoveResult, calls: Sequence[Sequence[OrderStep]], *, has_reset: bool
) -> bool:
    """Return whether the test uses the id that it is given, or always places the same order."""
    requests = [request for call in writes_of_test(calls[-1]) for request in call.requests]
    texts = [leaf.text for request in requests for leaf in request.leaves]
    texts += [request.data.decode("latin-1") for request in requests]
    if any(run.order_id in text for text in texts):
        return True
    orders = [data_of(calls_of_run) for calls_of_run in calls]
    return has_reset and bool(orders[0]) and all(order == orders[0] for order in orders)


def _restless_state(change: StateChange) -> DisruptError:
    service, line = next(iter(change.counts))
    return DisruptError(
        f'The state of {service} never settles: "{gate.quote(line)[:80]}" keeps changing. '
        "Leave it out of `state`."
    )


def _no_effect(effects: EffectModel, *, has_reset: bool) -> DisruptError:
    if effects.uncompared:
        return DisruptError(
            f"The state changes differently in each run, as in {effects.uncompared[0]}. "
            "Let `state` print one line for each order."
        )
    advice = "" if has_reset else ", or add a `reset`"
    return DisruptError(
        f"The test changes nothing that `state` prints. Print what the test writes{advice}."
    )
