"""Pause a rolling restart until the node that it has just started works, and has all data."""

from __future__ import annotations

from straybit.chaos.errors import InvalidTrial
from straybit.chaos.faults.fault import Fault
from straybit.chaos.history.records import Halt
from straybit.chaos.trial.observer import Observer
from straybit.chaos.trial.prober import OVERRUN_FACTOR, Prober
from straybit.environment import Exit
from straybit.waiting import waiting_for


def await_catch_up(observer: Observer, fault: Fault) -> bool:
    """After a fault ends, wait until its node works and has all data; return whether it did.

    If it did not, record why in the trial's history.
    """
    history = observer.history
    if fault.takes_turns and (absent := observer.cut_off()):
        raise InvalidTrial(f"a roll waits for all nodes, but the test has taken {min(absent)} away")
    began, since = history.faults[-1].began, history.faults[-1].ended
    assert since is not None, "the fault has ended"

    def find_exits() -> list[Exit]:
        observer.fetch_exits()
        return [exit for exit in history.exits if exit.t >= began]

    def probe() -> tuple[str, ...]:
        return Prober(observer).check_caught_up(since, only=fault.own_probe)

    def is_in_vain() -> bool:
        return bool(find_exits()) or Prober(observer).has_reached_limit()

    timeout_s = OVERRUN_FACTOR * history.budgets["recovered"]
    with waiting_for(f"{fault.services[0]} to catch up", timeout_s):
        problems = observer.deadline(timeout_s).await_no_problems(probe, give_up=is_in_vain)
    exits = find_exits()
    if reasons := [f"{exit.service} has exited" for exit in exits] or problems:
        crashed = tuple(exit.service for exit in exits if not exit.host)
        history.halt = Halt(f"{fault.describe_halt()}: {reasons[0]}", since, exited=crashed)
        observer.fetch_last_output()
    return not reasons
