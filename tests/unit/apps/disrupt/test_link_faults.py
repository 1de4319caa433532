"""The verdicts on crashes, on faults of a whole link, and on clients whose test has failed."""

from dataclasses import replace
from types import SimpleNamespace

import pytest
from simulated_application import Simulation

from straybit.apps.disrupt.choice import Choice, select
from straybit.apps.disrupt.explorer import announce_plan
from straybit.apps.disrupt.faults import TIMEOUT_WAIT_S, CallFault
from straybit.apps.disrupt.gate import DisruptGate
from straybit.apps.disrupt.history import RequestRecord, ServiceCrash
from straybit.apps.disrupt.link_driver import LinkDriver
from straybit.apps.disrupt.model import MoveResult, PlannedFault, Turn
from straybit.apps.disrupt.options import DisruptOptions
from straybit.apps.disrupt.results import Disruption, DisruptReport, OrderVerdict
from straybit.apps.disrupt.sites import CallKey
from straybit.engine.experiment.failure_kinds import FailureKind, classify_failure
from straybit.engine.experiment.loop import settle

KEY = CallKey("web:db", "INSERT")


@pytest.fixture
def judge(monkeypatch):
    """Returns the ruling on a scenario with another fault, and with more fields in its trial."""

    def run(scenario, fault, **fields):
        def settle_other(app, judge, probe):
            planned = probe.fault.planned
            app.trial_id = planned.id
            return settle(app, judge, type(probe)("", Turn(replace(planned, fault=fault))))

        class WithFields(Simulation):
            def _disrupt(self, planned):
                result = super()._disrupt(planned)
                for name, value in {**fields, "id": self.trial_id, "is_in_doubt": False}.items():
                    setattr(result.trial, name, value)
                return result

        monkeypatch.setattr("simulated_application.settle", settle_other)
        return WithFields(scenario, is_command_judged=fields.get("caller") == "test").judge()

    return run


def fails_for(seconds, *, each_s=0.0, crash=None):
    def scenario(app):
        if app.fault() and crash:
            app.runs[-1].crashes.append(crash)
        if app.now < app.fault_at + seconds:
            app.step("orders", "500")
            app.wait(each_s)
        else:
            app.step("orders")
            app.insert("order")

    return scenario


@pytest.mark.parametrize(
    ("seconds", "connections", "drops_packets", "verdict"),
    [
        (30, 1, True, "failed"),
        (900, 1, True, "stuck"),
        (900, 1, False, "unclear"),
        (60, 6, True, "failed"),
        (900, 50, True, "unclear"),
    ],
)
def test_silence_accuses_only_a_client_without_a_timeout(
    judge, seconds, connections, drops_packets, verdict
):
    """A usual timeout, a pool that drains, and a keepalive that had no chance are no findings."""
    ruling = judge(
        fails_for(seconds, each_s=10),
        CallFault.SILENT,
        patience_s=TIMEOUT_WAIT_S,
        hits=connections,
        drops_packets=drops_packets,
    )
    assert ruling.verdict == verdict


@pytest.mark.parametrize(("run_s", "hits"), [(1, 16), (8, 10), (50, 10)])
def test_a_fault_is_repeated_until_a_usual_pool_is_empty(monkeypatch, run_s, hits):
    """A slow test gets more time for that, or a leak would pass as harmless."""
    clock = SimpleNamespace(now=0.0, monotonic=lambda: clock.now)
    monkeypatch.setattr("straybit.apps.disrupt.link_driver.time", clock)

    def disrupt(_):
        run = SimpleNamespace(ended=clock.now + 1, exits=[], crashes=[])
        clock.now += run_s
        return MoveResult(trial=SimpleNamespace(run=run, hits=1))

    driver = SimpleNamespace(
        _disrupt=disrupt,
        _options=DisruptOptions(test=["true"]),
        _baseline=SimpleNamespace(accumulates=True),
    )
    assert LinkDriver._repeat(driver, PlannedFault(KEY, CallFault.REPEATED)).trial.hits == hits


def test_a_slow_test_gets_to_use_up_all_closed_connections(judge):
    """Each of them fails one run, and the service is not stuck."""
    assert judge(fails_for(60, each_s=10), CallFault.IDLE_CLOSED, hits=6).verdict != "stuck"


@pytest.mark.parametrize(
    ("is_restarted", "seconds", "verdict"),
    [(False, 1, "crashed"), (True, 1, "failed"), (True, 10, "crashed")],
)
def test_only_a_quick_restart_policy_excuses_an_exit(judge, is_restarted, seconds, verdict):
    """A restart by straybit does not count."""
    scenario = fails_for(seconds, crash=ServiceCrash("web", "exited", is_restarted))
    assert judge(scenario, CallFault.IDLE_CLOSED).verdict == verdict


@pytest.mark.parametrize(
    ("kind", "verdict"), [("assertion", "wrong"), ("error", "interrupted"), ("unknown", "unclear")]
)
def test_half_a_file_is_wrong_only_if_the_client_reported_success(judge, kind, verdict):
    """A correct client may raise an error, and leave the same file."""

    def download(app):
        app.step("download", "" if app.is_hit or app.is_retry else "200")
        if app.fault():
            app.runs[-1].failure_kind = FailureKind(kind)
        if not app.is_retry:
            app.insert("files", size=500 if app.is_hit else 1000)

    assert judge(download, CallFault.REPLY_CUT, caller="test").verdict == verdict


@pytest.mark.parametrize(
    ("has_hung", "goes_on", "verdict"),
    [(True, False, "slow"), (False, False, "failed"), (True, True, "unclear")],
)
def test_a_client_that_hangs_at_a_failed_call_is_slow(judge, has_hung, goes_on, verdict):
    """A slow test is not accused. A hang at another call is no finding, and no all-clear."""

    def upload(app):
        app.step("upload", "503" if app.is_hit else "200")
        if not app.fault():
            app.insert("files")
            return
        if goes_on:
            app.runs[-1].requests.append(RequestRecord("GET /done", "web", app.now, app.now))
        app.wait(30)
        app.runs[-1].has_hung = has_hung

    assert judge(upload, CallFault.SLOW_DOWN, caller="test", called_at=0.0).verdict == verdict


@pytest.mark.parametrize(
    ("output", "kind"),
    [
        ("E   assert 1 == 2\nFAILED test_a.py::test_a", "assertion"),
        (">   assert get()\nE   OSError: short\nFAILED test_a.py::test_a", "error"),
        ("not ok 1 - get\n  code: 'ERR_ASSERTION'", "assertion"),
        ("--- FAIL: TestGet (0.00s)\n    get_test.go:9: unexpected EOF", "unknown"),
        ("curl: (18) transfer closed", "error"),
    ],
)
def test_the_runner_tells_an_assertion_from_an_error(output, kind):
    """Quoted source code does not count."""
    assert classify_failure(output.split("\n")) == kind


@pytest.mark.parametrize(
    ("step", "fault", "verdict", "fails"),
    [
        ("", CallFault.SILENT, "stuck", False),
        ("", CallFault.DOWN, "crashed", False),
        ("", CallFault.DOWN, "slow", False),
        ("", CallFault.DOWN, "stuck", True),
        ("POST /orders", CallFault.SILENT, "stuck", True),
    ],
)
def test_a_new_kind_of_finding_only_warns_against_an_old_baseline(step, fault, verdict, fails):
    """A baseline of version 0.4 names no steps."""
    call = {"id": "a", "caller": "web", "callee": "db", "message": "INSERT"}
    then = Disruption(**call, fault=CallFault.DOWN, verdict=OrderVerdict.SURVIVED, step=step)
    rule = "hung client" if verdict == "slow" else verdict
    now = Disruption(**call, fault=fault, verdict=OrderVerdict(verdict), rule=rule)
    planned = PlannedFault(KEY, fault)
    gate = DisruptGate(DisruptReport(budget_s=5, disruptions=(then,)), Choice([planned]))
    assert gate.is_regression(planned, now) == fails


@pytest.mark.parametrize(
    ("step", "verdict", "fails"),
    [("", "duplicated", False), ("", "stuck", True), ("POST /orders", "duplicated", True)],
)
def test_damage_that_was_unclear_to_version_0_4_only_warns(step, verdict, fails):
    """That version would have noticed a stuck service, and later baselines excuse nothing."""
    planned = PlannedFault(KEY, CallFault.DOWN)
    call = {"id": planned.id, "caller": "web", "callee": "db", "message": "INSERT"}
    then = Disruption(**call, fault=planned.fault, verdict=OrderVerdict.UNCLEAR, step=step)
    now = Disruption(**call, fault=planned.fault, verdict=OrderVerdict(verdict))
    gate = DisruptGate(DisruptReport(budget_s=5, disruptions=(then,)), Choice([planned]))
    assert gate.is_regression(planned, now) == fails


@pytest.mark.parametrize(("words", "fault"), [("late", "reply late"), ("overtaken", "overtaken")])
def test_only_selects_a_newer_fault_by_its_own_words(words, fault):
    """A selection of version 0.4 does not grow."""
    plan = [PlannedFault(KEY, one) for one in CallFault]
    (chosen,) = select(plan, DisruptOptions(test=["true"], only=[words]))
    assert chosen.fault == fault


def test_the_estimate_includes_the_time_of_faults_on_a_link():
    """With runs of 5 s, these faults take 15, 80 and 50 s."""
    faults = (CallFault.REPLY_LOST, CallFault.REPEATED, CallFault.SILENT)
    line = announce_plan([PlannedFault(KEY, fault) for fault in faults], 5, 60)
    assert "about 3 min" in line
    assert "About 2 of them" in line
