"""The last stage of a trial: an ordinary event, such as a restart, that reveals latent damage."""

from __future__ import annotations

from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.steady import EVERY_S, await_no_problems
from straybit.chaos.trial.audit import audit_data, read_back_objects
from straybit.chaos.trial.observer import Observer
from straybit.chaos.trial.prober import Prober
from straybit.waiting import waiting_for


def run_aftershock(observer: Observer) -> None:
    """Cause a routine event, such as a restart, at a trial's end, to reveal hidden damage.

    Skip the event if the faults had a visible effect, and the system has recovered from it.
    """
    history = observer.history
    system = observer.subject.system
    clock = observer.subject.clock

    observer.fetch_all()  # a restart erases what the services have read, and their gaps
    findings = TrialFindings(history)
    is_sticky = findings.is_sticky
    had_hung = bool(findings.hung)
    if not is_sticky and findings.had_visible_effect:
        return

    history.had_aftershock = True
    observer.stage = TrialStage.AFTERSHOCK
    for step in system.aftershock():
        observer.read_state(step)

    def has_crashed() -> bool:
        observer.fetch_exits()
        return bool(TrialFindings(history).crashed)

    def is_state_known() -> bool:
        return not observer.read_state().unresponsive or has_crashed()

    timeout_s = system.restart_within_s * history.traits.time_scale
    if history.last_state(TrialStage.AFTERSHOCK).silent and not had_hung:
        clock.wait_until(is_state_known, timeout_s, every_s=EVERY_S)
    if history.traits.time_scale:  # otherwise, nothing can change after the last step
        with waiting_for("the services to recover from a second fault", timeout_s):
            await_no_problems(Prober(observer).check_health, clock, timeout_s, give_up=has_crashed)
        if not is_sticky:
            history.audited_aftershock = True
            probing = observer.deadline(timeout_s)
            audit_data(observer, since=clock.now(), budget_s=timeout_s, probing=probing)
        read_back_objects(observer, since=clock.now(), budget_s=history.budgets["recovered"])
    if is_sticky:
        observer.read_state()
