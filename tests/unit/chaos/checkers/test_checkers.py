"""Each checker finds a defect in a written history, and finds none in a correct one."""

import pytest

from straybit.chaos.checkers.clients import check_clients
from straybit.chaos.checkers.damage import check_damage, damage_handed_on
from straybit.chaos.checkers.detection import check_detection
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.load import load_for_waits, net_time_s, time_left_s
from straybit.chaos.checkers.record import judge_history
from straybit.chaos.checkers.recovery import check_recovery
from straybit.chaos.checkers.symptoms import unnoticed_outages
from straybit.chaos.checkers.timeliness import Timing, judge_recovery
from straybit.chaos.checkers.validity import why_invalid
from straybit.chaos.errors import Retry
from straybit.chaos.history.operations import StoreLayout, TrialStage
from straybit.chaos.history.problems import Problem, ProblemKind
from straybit.chaos.history.records import (
    TESTS_OWN_PROBE,
    DamagedAnswer,
    Halt,
    MachineLoad,
    RecoveryStart,
    SystemTraits,
)
from straybit.lost_time import LostTime
from straybit.target import Answer, Exit, Notice

from ..conftest import receipt_of
from ..histories import (
    REVERTED,
    driven,
    flip_history,
    flip_period,
    outage_history,
    outage_period,
    probe,
    reading,
    recovery_after,
    reread,
)

HALF_TAKEN = MachineLoad(taken=0.5, excuse="other programs took 50%")
STALLED = MachineLoad(late_s=1.5, excuse="the machine stalled")
WRONG = Answer(request="GET /k", wrong="was another")


class TestClients:
    def test_a_wrong_answer_that_is_read_back_was_stored(self):
        """One during the fault only misled its client."""
        during = check_clients(flip_history(answers=driven(WRONG)))
        assert (during.misled, during.stored) == ([WRONG], ())
        after = check_clients(flip_history(answers=reread(WRONG)))
        assert [answer.request for answer in after.stored] == ["GET /k"]

    @pytest.mark.parametrize(("written", "is_new"), [("PUT /k", True), ("PUT /other", False)])
    def test_earlier_damage_counts_if_the_object_was_written_again(self, written, is_new):
        """Otherwise, it belongs to the earlier trial."""
        history = flip_history(
            answers=driven(Answer(request=written)) + reread(WRONG),
            earlier_damage=(DamagedAnswer("GET /k", "was another", was_written=True),),
        )
        assert bool(check_clients(history).stored) is is_new


class TestDamage:
    PASSING = (reading(wrong="c", stage=TrialStage.FAULT, at=13.0), reading())

    def test_a_wrong_value_that_goes_away_counts_after_a_flip(self):
        """An outage at the same time does not hide it."""
        history = flip_history(states=[*self.PASSING], side_faults=[outage_period()])
        assert check_damage(history).reached == ("c",)

    def test_after_an_outage_only_what_stays_wrong_counts(self):
        """Nodes rightly see a peer differently while it is down."""
        assert not check_damage(outage_history(states=[*self.PASSING])).all_damage
        assert check_damage(outage_history(states=[reading(wrong="c")])).reached == ("c",)

    @pytest.mark.parametrize("history", [flip_history, outage_history])
    def test_a_missing_line_counts_if_it_stays_lost(self, history):
        """A node may get it back from its peers."""
        assert check_damage(history(states=[reading(missing="b")])).adopted
        assert not check_damage(history(states=[reading(missing="b"), reading()])).all_damage

    def test_an_application_hands_a_value_on_without_spreading_it(self):
        """Its database is not a replica of the receiver."""
        history = flip_history(states=[reading(wrong="bc")], application_replicas=())
        spread = check_damage(history)
        assert spread.reached == ()
        assert [damage.service for damage in damage_handed_on(history, spread)] == ["c"]


class TestDelivery:
    @pytest.mark.parametrize(("ended", "is_complete"), [(REVERTED, False), (None, True)])
    def test_a_fault_needs_a_receipt_by_its_end(self, ended, is_complete):
        """The receipt of another fault does not count for it."""
        faults = [flip_period(receipt_of()), outage_period(receipts=(), ended=ended)]
        assert TrialFindings(flip_history(faults=faults)).delivery.is_complete is is_complete

    def test_a_message_that_was_never_read_proves_nothing(self):
        """The receiver's kernel acknowledged it."""
        findings = TrialFindings(flip_history(reads={0: None}))
        assert why_invalid(findings) == "b acknowledged the flipped message but never read it"


class TestDetection:
    def test_a_check_that_misses_one_of_two_messages(self):
        """A check is known by its name and by its algorithm, and no other gets the credit."""
        receipts = (receipt_of(crc="07"), receipt_of(1, crc="08"))
        notice = Notice(by="gossip-crc", service="b", at=12.5, about="crc 07", algorithm="CRC32C")
        history = flip_history(faults=[flip_period(*receipts)], notices=[notice])
        detection = check_detection(history, ())
        assert detection.delays("gossip-crc") == detection.delays("crc32c") == (0.5, None)
        assert detection.delays("md5") == (None, None)


class TestRecovery:
    SLOW_PROBE = (probe(1, 2, "b is down"), probe(2, 5, name="traffic"), probe(5, 6))

    @pytest.mark.parametrize(
        ("limit_s", "is_met", "is_late"),
        [(0.9, False, True), (1, False, False), (4.9, False, False), (5, True, False)],
    )
    def test_a_limit_between_the_bounds_is_neither_met_nor_missed(self, limit_s, is_met, is_late):
        """The bounds are the start of the last failed probe and the end of the next round."""
        bounds = check_recovery(outage_history(probes=self.SLOW_PROBE))
        assert (bounds.meets(limit_s), bounds.is_late(limit_s)) == (is_met, is_late)

    def test_the_doubt_names_the_slow_probe(self):
        """On an idle machine, another attempt would not help."""
        findings = TrialFindings(outage_history(probes=self.SLOW_PROBE))
        verdict = judge_recovery(findings, 3)
        assert (
            "between 1 s and 5 s, expected within 3 s. The probe `traffic` took 3 s"
            in verdict.message
        )
        assert (verdict.timing, verdict.retry) == (Timing.UNCLEAR, Retry.NEVER)

    def test_a_slow_repair_is_late_without_any_failed_probe(self):
        """The lower bound is the end of the repair."""
        start = RecoveryStart(began=REVERTED, ended=REVERTED + 4)
        assert check_recovery(outage_history(recovery=start, probes=[probe(4, 5)])).is_late(3)

    def test_the_restart_after_a_restore_does_not_count(self):
        """The fault ended with the block, and the recovery counts from 20 s later."""
        start = RecoveryStart(began=REVERTED + 20, ended=REVERTED + 24)
        bounds = check_recovery(outage_history(recovery=start, probes=[probe(24, 25)]))
        assert (bounds.at_least_s, bounds.at_most_s) == (4, 5)

    def test_a_relapse_restarts_no_clock(self):
        """The good probes before it do not count."""
        history = outage_history(probes=[probe(0, 1), *recovery_after(8)])
        assert check_recovery(history).at_most_s == 8

    def test_a_fault_that_ended_inside_the_block_widens_the_bounds(self):
        """Nothing probed the system between its end and that of the block."""
        bounds = check_recovery(flip_history(side_faults=[outage_period(ended=12.0)]))
        assert (bounds.at_least_s, bounds.at_most_s) == (0, 2.5)
        assert "the end of the outage of b" in bounds.why_vague

    def test_an_outage_that_no_probe_noticed_has_no_time(self):
        """Those probes would not notice a service that stays away, either."""
        history = flip_history(faults=[outage_period()])
        assert (unnoticed_outages(history), unnoticed_outages(outage_history())) == (["b"], [])
        assert judge_history(history).phases.recovered_s is None

    @pytest.mark.parametrize(
        ("name", "outcome"), [("steady()", "HANG"), (TESTS_OWN_PROBE, "DEGRADED")]
    )
    def test_an_objection_of_the_tests_own_probe_is_no_hang(self, name, outcome):
        """The reason quotes the probe in both cases."""
        probes = [probe(10, 11, "the sum is off", name=name)]
        record = judge_history(flip_history(compared=(), probes=probes))
        assert (record.outcome, record.why) == (outcome, "did not recover: the sum is off")


class TestLoad:
    @pytest.mark.parametrize(
        ("load", "seconds"),
        [
            (MachineLoad(taken=0.2), 5),
            (HALF_TAKEN, 10),
            (MachineLoad(taken=1.0, excuse="busy"), 20),
            (MachineLoad(overload="never idle"), 10),
            (STALLED, 6.5),
        ],
    )
    def test_without_its_times_the_worst_load_counts_throughout(self, load, seconds):
        """Histories of released versions keep their verdicts."""
        assert net_time_s(flip_history(load=load), seconds, since=0) == 5

    @pytest.mark.parametrize(
        ("losses", "net_s"),
        [
            ([], 10),
            ([(12, 13, 0.75)], 9.25),
            ([(0, 10, 0.75), (20, 30, 1)], 10),
            ([(0, 12, 0.5), (19, 30, 0.5)], 8.5),
            ([(0, 30, 0.5), (12, 14, 0.75), (13, 15, 1)], 3.75),
            ([(11, 13, 1), (14, 16, 1)], 6),
            ([(10, 12, 1), (12, 14, 1), (14, 16, 1), (16, 18, 1), (18, 20, 1)], 2),
            ([(0, 30, 1)], 0),
        ],
        ids=["idle", "a second", "outside", "edges", "overlap", "stalls", "limit", "one stall"],
    )
    def test_only_the_time_that_was_lost_in_a_period_counts(self, losses, net_s):
        """The period is from 10 to 20. The slowdown is at most fourfold, plus the longest stall."""
        losses = tuple(LostTime(*loss) for loss in losses)
        load = MachineLoad(taken=1.0, excuse="busy", losses=losses)
        assert net_time_s(flip_history(load=load), 10, since=10) == pytest.approx(net_s)

    @pytest.mark.parametrize("load", [HALF_TAKEN, STALLED])
    @pytest.mark.parametrize(("waited_s", "outcome"), [(6, "INVALID"), (10, "DEGRADED")])
    def test_load_does_not_excuse_a_cluster_that_never_recovers(self, load, waited_s, outcome):
        """It only excuses a wait that was too short."""
        probes = [probe(waited_s, waited_s + 1, "b is down")]
        assert judge_history(outage_history(load=load, probes=probes)).outcome == outcome

    @pytest.mark.parametrize("load", [HALF_TAKEN, STALLED, MachineLoad(crowding="other tests")])
    @pytest.mark.parametrize(
        ("exited", "timing", "outcome"),
        [(("migrate",), Timing.MISSED, "DEGRADED"), ((), Timing.EXCUSED, "INVALID")],
    )
    def test_load_does_not_excuse_a_job_that_has_failed(self, load, exited, timing, outcome):
        """It does excuse an `up` that has only given up on a slow healthcheck."""
        halt = Halt("docker compose up failed", REVERTED, exited=exited)
        history = outage_history(load=load, halt=halt, probes=[probe(0, 1, "b is down")])
        assert judge_recovery(TrialFindings(history)).timing is timing
        assert judge_history(history).outcome == outcome

    @pytest.mark.parametrize("load", [HALF_TAKEN, MachineLoad(overload="never idle")])
    def test_the_model_gets_slower_motion_instead_of_more_time(self, load):
        """Load can break it for good, even if its own nodes are what fills the processors."""
        history = outage_history(
            load=load,
            traits=SystemTraits(collapses_under_load=True),
            probes=[probe(60, 61, "b is down")],
        )
        assert time_left_s(load_for_waits(history), 5, since=0, at=5) == 0
        assert judge_history(history).outcome == "INVALID"

    @pytest.mark.parametrize("load", [HALF_TAKEN, STALLED])
    @pytest.mark.parametrize(
        ("harm", "outcome"),
        [
            ({"states": [reading(wrong="b")]}, "SILENT"),
            ({"states": [reading(missing="b")]}, "SILENT"),
            ({"exits": (Exit(13.0, "c", 1),)}, "CRASH"),
        ],
    )
    def test_load_excuses_no_wrong_data_and_no_crash(self, load, harm, outcome):
        """That holds however short the wait was."""
        history = outage_history(load=load, probes=[probe(1, 2, "broken")], **harm)
        assert judge_history(history).outcome == outcome

    def test_a_stall_hides_nothing_if_only_lasting_damage_counts(self):
        """After a flip, a wrong value may have come and gone."""
        assert judge_history(outage_history(load=STALLED)).outcome == "MASKED"
        assert judge_history(flip_history(load=STALLED)).outcome == "INVALID"

    def test_a_stall_excuses_a_state_that_stalls_can_change(self):
        """A replicated store may hold an election."""
        traits = SystemTraits(stalls_change_state=True)
        record = judge_history(
            flip_history(load=STALLED, traits=traits, states=[reading(wrong="b")])
        )
        assert (record.outcome, record.host) == ("INVALID", True)


class TestValidity:
    @pytest.mark.parametrize(("wrong", "outcome"), [("", "INVALID"), ("b", "SILENT")])
    def test_a_damaged_baseline_lets_no_trial_pass(self, wrong, outcome):
        """New harm still counts."""
        history = flip_history(tainted_baseline="b is damaged", states=[reading(wrong=wrong)])
        assert judge_history(history).outcome == outcome

    def test_a_node_that_the_test_left_down_may_hide_damage(self):
        """Its silence is no hang."""
        states = [reading(silent=("c",), down=("c",))]
        findings = TrialFindings(flip_history(away=("c is paused",), states=states))
        assert why_invalid(findings) == "cannot tell whether there is damage: c is paused"


@pytest.mark.parametrize(("is_application", "recovered_s"), [(False, 29), (True, 5)])
def test_reading_all_data_only_times_the_return_of_a_store(is_application, recovered_s):
    """An application may take seconds for each id, which is no time of its recovery."""
    problem = Problem(ProblemKind.UNREADABLE, "its read failed", "b")
    symptom = probe(-2, -1, problem, name="workload", stage=TrialStage.FAULT)
    history = flip_history(
        faults=[outage_period()],
        probes=[symptom, probe(4, 5, name="write"), probe(28, 29, name="read")],
        workloads=[StoreLayout(readers=("b",), is_application=is_application)],
    )
    assert check_recovery(history).at_most_s == recovered_s
