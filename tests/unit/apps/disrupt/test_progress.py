"""What a run prints and writes before its end, and how long it waits."""

from functools import partial

import pytest
from simulated_application import PATIENCE_S, Simulation

from straybit.apps.disrupt.announcer import VerdictAnnouncer
from straybit.apps.disrupt.choice import Choice
from straybit.apps.disrupt.faults import CallFault
from straybit.apps.disrupt.files import load_report
from straybit.apps.disrupt.options import DisruptOptions
from straybit.apps.disrupt.recorder import DisruptRecorder
from straybit.journal.file import JOURNAL, Journal

from .test_rules import drops_the_order, shop


def announce(scenario, folder, faults):
    """Return the printed lines, and the report at each time that it was written."""
    app = Simulation(scenario)
    plan = app.plan(faults)
    lines, reports = [], []
    with Journal(folder / JOURNAL) as journal:
        recorder = DisruptRecorder(journal, DisruptOptions(test=["true"]), None)
        recorder.begin(Choice(plan), (), (), ())
        recorder.write_reports = lambda: reports.append(load_report(folder))
        app.on_result = VerdictAnnouncer(plan, app.history, recorder, lines.append).update
        app.judge(faults)
    return lines, reports


def test_a_loss_is_printed_and_written_when_its_time_is_over(tmp_path):
    """Other faults are still to come."""
    lines, reports = announce(drops_the_order, tmp_path, faults=20)

    at = lines.index("1 of 20, web -> db 0, reply lost: now lost (was: watching for late work)")
    assert lines[at + 1] == "  POST /orders can get lost."
    assert len(reports[0].findings) == 1
    assert reports[0].untried


def test_a_finding_that_may_be_noise_is_marked_and_its_withdrawal_announced(tmp_path):
    """A later run without a fault gets the same odd value."""

    def scenario(app):
        app.step("orders")
        app.fault()
        is_odd = (app.faults, app.is_hit) in [(1, True), (25, False)]
        app.insert("order", banner="b" if is_odd else "a")

    lines, reports = announce(scenario, tmp_path, faults=25)

    assert "1 of 25, web -> db 0, reply lost: now survived (was: wrong so far)" in lines
    assert reports[-1].findings == []


def test_kills_share_their_wait_once_the_loss_is_known():
    """Only the first one is awaited alone."""
    app = Simulation(drops_the_order)
    app.judge(faults=5, fault=CallFault.KILLED)

    first, second, *_, last = (trial.began for trial in app.history.trials)
    assert second - first > PATIENCE_S > last - second


def test_a_link_that_only_a_restart_heals_is_tried_once():
    """The trial already consists of many failed runs."""
    app = Simulation(partial(shop, refuses_s=1e6))
    assert app.judge(fault=CallFault.READ_ONLY).verdict == "stuck"
    assert app.faults == 1


@pytest.mark.parametrize(("start_s", "verdict"), [(60, "slow"), (1e6, "stuck")])
def test_a_service_that_is_still_starting_is_not_stuck(start_s, verdict):
    """The wait for it has a limit."""

    def scenario(app):
        shop(app, refuses_s=start_s)
        app.runs[-1].starting = ["web"] if app.runs[-1].failure else []
        app.wait(3)

    ruling = Simulation(scenario).judge(fault=CallFault.KILLED)
    assert ruling.verdict == verdict
    assert ("web was still starting" in ruling.evidence) == (verdict == "slow")


def test_a_slow_start_after_a_restart_does_not_end_the_plan():
    """The service was really stuck, and its new process needs a minute."""
    broken_at = [-1e9]

    def scenario(app):
        app.fault()
        if app.fault_at > 0:
            broken_at.append(app.now)
        if app.now > broken_at[-1] + 60:
            app.step("orders")
            app.insert("order")
        else:
            app.step("orders", "500")
            app.runs[-1].starting = ["web"] if app.fault_at < 0 else []

    app = Simulation(scenario)
    assert app.judge().verdict == "stuck"
    assert not app.results[0].breakdown
