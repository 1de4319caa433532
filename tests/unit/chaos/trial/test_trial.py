"""How a trial judges what it sees: every phase, every outcome, and no pass without proof."""

import re
from types import SimpleNamespace

import pytest

from straybit import BitFlip, InvalidTrial, Outcome, Toxic, TrialFailed
from straybit.backends.observers import Observation
from straybit.chaos.errors import UnknownCheckError
from straybit.chaos.trial.trial import Trial
from straybit.target import Answer
from straybit.targets.reference.control import Entry
from straybit.targets.reference.system import ClusterSystem
from straybit_faults.client import ProxyError
from straybit_nodes.topology import Topology

from ..conftest import CRC

FLIP = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)
OTHER = BitFlip("gossip-1:gossip-3", message="state", field="version", bit=3)
BUDGETS = {"detected": 0.3, "recovered": 0.3}


def trial(cluster, *flips, **options):
    """A trial with short budgets."""
    system = ClusterSystem(
        cluster, traffic=options.pop("traffic", None), steady=options.pop("steady", None)
    )
    return Trial(system, *(flips or (FLIP,)), **{"budgets": BUDGETS, **options})


def refuse(cluster, *crcs, by="gossip-crc"):
    """The receiver refuses each flipped message once, naming its checksum."""

    def write():
        named = {line.fields["crc"] for line in cluster.lines}
        for receipt in cluster.proxy.book:
            if int(receipt.crc, 16) not in named and (not crcs or receipt.seq in crcs):
                cluster.log("refused", defence=by, crc=int(receipt.crc, 16))

    cluster.after_flow = write


def test_a_refused_flip_is_detected(cluster):
    """A flip that a defence refuses, with no damage and a recovery,
    is DETECTED and has its times recorded.
    """
    refuse(cluster)
    with trial(cluster) as one:
        one.expect_detected(by="gossip-crc", within_s=1)
    one.expect_contained()
    one.expect_recovered(within_s=1)
    one.expect_outcome("DETECTED")
    assert one.record.detected_by == ("gossip-crc",)
    assert one.record.local == "refused"
    assert 0 <= one.record.phases.felt_s < 1
    assert one.record.phases.detected_s is not None
    assert cluster.proxy.armed == {}


def test_a_misspelt_outcome_is_one_line(cluster):
    """The error for a misspelt outcome suggests the right one and lists all outcomes."""
    with pytest.raises(
        UnknownCheckError,
        match="^there is no outcome 'DETECTD'; did you mean 'DETECTED'[?] There are",
    ):
        trial(cluster).expect_outcome("DETECTD")


def test_a_flip_nobody_notices_is_masked(cluster):
    """A flip that changes nothing and goes unnoticed is MASKED."""
    with trial(cluster) as one:
        one.expect_outcome(Outcome.MASKED)
    with pytest.raises(TrialFailed, match=r"^The corrupted message was harmless \(MASKED\)"):
        one.expect_outcome("DETECTED")
    with trial(cluster, FLIP, OTHER) as both:
        pass
    with pytest.raises(TrialFailed, match=r"^The 2 corrupted messages were harmless \(MASKED\)"):
        both.expect_outcome("DETECTED")


def test_a_trial_with_a_toxic_speaks_of_faults(cluster):
    """Not every toxic corrupts a message."""
    with trial(
        cluster,
        FLIP,
        Toxic("bitflip", "gossip-1:gossip-2", message="state", field="version", bit=3),
    ) as one:
        pass
    with pytest.raises(TrialFailed, match=r"^The 2 faults were harmless \(MASKED\)"):
        one.expect_outcome("DETECTED")


def test_the_receipt_of_an_earlier_trial_is_not_taken_for_this_one(cluster):
    """The same flip in the next trial needs a message of its own."""
    with trial(cluster):
        pass
    cluster.flows = False
    with pytest.raises(InvalidTrial, match=f"no message matched {FLIP}\n"):
        with trial(cluster):
            pass


def test_a_flip_that_is_not_acknowledged_is_invalid(cluster):
    """A flip that was sent but never acknowledged makes the trial INVALID,
    without a wait for its effect.
    """
    cluster.proxy.acknowledges, began = False, cluster.clock.now()
    one = trial(cluster, budgets={"detected": 20})
    with pytest.raises(InvalidTrial, match="its receiver never acknowledged it"), one:
        pass
    assert one.record.outcome is Outcome.INVALID
    assert cluster.clock.now() - began < 20


def test_the_proxy_says_why_a_flip_was_not_applied(cluster):
    """It knows more than that no message matched."""
    cluster.flows, cluster.proxy.missed = False, "the first state message had no {}".format
    with (
        pytest.raises(InvalidTrial, match="INVALID: the first state message had no t"),
        trial(cluster),
    ):
        pass


def test_a_link_that_speaks_another_protocol_is_the_reason(cluster):
    """The proxy knows it only as long as the flip is armed,
    and for each toxic of the link separately.
    """
    cluster.flows, cluster.proxy.unread = False, {"the connection speaks tls": 2}
    proxies = cluster.proxy.proxies

    def with_another_toxic():
        found = proxies()
        found[str(FLIP.link)].toxics.insert(0, SimpleNamespace(name="slow", unread={}))
        return found

    cluster.proxy.proxies = with_another_toxic
    with pytest.raises(InvalidTrial, match="INVALID: the connection speaks tls"), trial(cluster):
        pass


def test_a_flip_that_is_delivered_too_late_is_invalid(cluster):
    """A flip that happens just before its toxic is removed makes the trial INVALID:
    its effect is not observed.

    So nothing waits for a detection either.
    """
    cluster.flows, began = False, cluster.clock.now()
    remove = cluster.proxy.remove_toxic

    def remove_late(*args):
        cluster.proxy.flow()
        remove(*args)

    cluster.proxy.remove_toxic = remove_late
    one = trial(cluster, budgets={"detected": 60, "recovered": 0.3})
    with pytest.raises(InvalidTrial, match="delivered too late to observe its effect"), one:
        pass
    assert cluster.clock.now() - began < 60


def test_one_of_two_flips_that_is_not_acknowledged_is_invalid(cluster):
    """Each flip needs an acknowledgement of its own."""
    cluster.after_flow = lambda: setattr(cluster.proxy.book[-1], "delivered", None)
    with (
        pytest.raises(InvalidTrial, match="its receiver never acknowledged it"),
        trial(cluster, FLIP, OTHER),
    ):
        pass


def test_a_flip_that_nobody_read_is_invalid(cluster):
    """A flip that the kernel acknowledged but the member never read makes the trial INVALID."""
    cluster.deaf = True
    one = trial(cluster)
    with (
        pytest.raises(
            InvalidTrial, match="gossip-2 acknowledged the flipped message but never read it"
        ),
        one,
    ):
        pass
    assert (one.record.outcome, one.record.unread) == (Outcome.INVALID, ("gossip-2",))


def test_damage_spreads_from_when_the_message_is_read(cluster):
    """The time for watching damage starts when the message is read,
    however slow the receiver is.
    """
    cluster.travel_s = 4.0
    with trial(cluster, budgets={"detected": 5}) as one:
        one.expect_outcome("MASKED")
    assert one.record.phases.felt_s == 4.0
    assert one.record.phases.reverted_s >= 5.0


def test_a_cluster_gets_time_to_become_steady(cluster):
    """A problem that clears within the budget before the flip does not invalidate the trial."""
    ready_at = cluster.clock.now() + 0.2
    cluster.doubts = lambda: ("gossip-3 starts",) * (cluster.clock.now() < ready_at)
    with trial(cluster) as one:
        one.expect_outcome("MASKED")


def test_a_frame_from_before_the_flip_is_not_the_flipped_one(cluster):
    """A frame with the same checksum that was read earlier proves nothing."""
    cluster.travel_s = -0.001
    with pytest.raises(InvalidTrial, match="never read it"), trial(cluster):
        pass


def test_a_refusal_from_before_the_trial_does_not_count(cluster):
    """A refusal from before the trial is ignored,
    even if it is collected late and names the same checksum.
    """

    def late():
        line = Observation(
            t=0.0, source="gossip-2", kind="refused", fields={"defence": "gossip-crc", "crc": CRC}
        )
        cluster.lines.append(line)

    cluster.after_flow = late
    with trial(cluster) as one:
        one.expect_outcome("MASKED")


def test_lost_log_lines_are_lost_evidence(cluster):
    """Lost log lines make the trial INVALID, since one of them may have reported a detection."""
    cluster.after_flow = lambda: setattr(cluster, "unwritten", 2)
    with pytest.raises(InvalidTrial, match="2 log lines are missing"), trial(cluster, FLIP):
        pass


def test_a_host_that_stood_still_may_have_missed_everything(cluster):
    """A stalled host makes the trial INVALID,
    since a wrong value could have come and gone unseen.
    """
    cluster.late_s = 1.5
    one = trial(cluster)
    with pytest.raises(InvalidTrial, match="which may have hidden a short-lived wrong value"), one:
        pass
    assert one.record.host


def test_a_cluster_in_doubt_is_invalid(cluster):
    """A cluster that was not steady before the flip makes the trial INVALID."""
    cluster.doubt = ("gossip-3 is stopped",)
    one = trial(cluster)
    with pytest.raises(InvalidTrial, match="not steady before the flip: gossip-3 is stopped"), one:
        pass
    assert (one.record.outcome, one.record.host) == (Outcome.INVALID, False)


def test_every_flip_of_a_trial_must_be_noticed(cluster):
    """One of two detections is not enough."""
    refuse(cluster, 0)
    with pytest.raises(
        TrialFailed,
        match="gossip-crc missed 1 of 2 corrupted messages within 0.1 s; the first was .",
    ):
        with trial(cluster, FLIP, OTHER) as one:
            one.expect_detected(by="gossip-crc", within_s=0.1)
    assert one.noticed_after("gossip-crc")[1] is None


def test_the_name_of_an_algorithm_may_be_in_upper_case(cluster):
    """`CRC32C` means `crc32c`."""
    refuse(cluster)
    with trial(cluster) as one:
        one.expect_detected(by="CRC32C")
    assert one.record.outcome == Outcome.DETECTED


def test_a_part_of_several_names_suggests_all_of_them(cluster):
    """The error for `crc` names every check that contains it."""
    with (
        trial(cluster) as one,
        pytest.raises(ValueError, match="mean 'crc32' or 'crc32c' or .*'gossip-crc'"),
    ):
        one.expect_detected(by="crc")


def test_a_time_limit_may_be_text(cluster):
    """Expectations accept a duration such as `10ms`."""
    cluster.defences |= {"gossip-alarm"}
    with trial(cluster) as one:
        with pytest.raises(TrialFailed, match="within 0.01 s"):
            one.expect_detected(within_s="10ms")
        with pytest.raises(TrialFailed, match="no alarm was raised within 0.01 s"):
            one.expect_alarm(within_s="10ms")
    one.expect_recovered(within_s="1m")


def test_a_detection_by_somebody_else_is_named(cluster):
    """If another check noticed the flip, the failure message names it."""
    refuse(cluster, by="value-bounds")
    with pytest.raises(
        TrialFailed, match="gossip-crc did not notice within 0.05 s; value-bounds did"
    ):
        with trial(cluster) as one:
            one.expect_detected(by="gossip-crc", within_s=0.05)


@pytest.mark.parametrize("full_s", [0.0, 4.0])
def test_a_flip_that_nobody_notices_fails_even_on_full_processors(cluster, full_s):
    """Busy processors explain a late detection, but not a missing one."""
    cluster.full_s = full_s
    with (
        pytest.raises(TrialFailed, match="^a flipped message was not detected within 0.05 s\n"),
        trial(cluster) as one,
    ):
        one.expect_detected(within_s=0.05)


@pytest.mark.parametrize("ask", ["detected", "recovered"])
def test_a_stall_excuses_nothing_once_there_is_wrong_data(cluster, ask):
    """More time would not have made the check reject the value."""
    cluster.late_s = 1.5
    cluster.missing = ("gossip-3's view is wrong",)
    cluster.believe("gossip-3")
    with trial(cluster) as one:
        one.expect_outcome("SPREAD")
    expect = {
        "detected": lambda: one.expect_detected(by="gossip-crc", within_s=0),
        "recovered": lambda: one.expect_recovered(within_s=1),
    }
    with pytest.raises(TrialFailed, match="which gossip-3 never announced"):
        expect[ask]()
    with pytest.raises(TrialFailed, match="the damage spread to gossip-3"):
        one.expect_contained()


@pytest.mark.parametrize(
    ("full_s", "error", "reason"),
    [(0.0, TrialFailed, ""), (4.0, InvalidTrial, "INVALID: the processors were .* 4 s; ")],
)
def test_a_detection_is_waited_for_and_timed(cluster, full_s, error, reason):
    """A detection after one second meets that deadline and misses a shorter one,
    unless the host excuses it.
    """
    cluster.full_s = full_s

    def look(kind=None, since=0):
        if (
            cluster.proxy.book
            and not cluster.lines
            and cluster.clock.now() >= cluster.proxy.book[0].sent + 1
        ):
            cluster.log("refused", defence="gossip-crc", crc=int(cluster.proxy.book[0].crc, 16))
        return seen(kind, since)

    seen, cluster.observers.seen = cluster.observers.seen, look
    with trial(cluster) as one:
        one.expect_detected(by="gossip-crc", within_s=1.1)
    (took_s,) = one.noticed_after("gossip-crc")
    assert took_s == pytest.approx(1, abs=0.1)
    one.expect_detected(by="gossip-crc", within_s=took_s)
    with pytest.raises(
        error,
        match=rf"^{reason}gossip-crc detected the flip after 1\.\d\d s, expected within 0.9 s",
    ):
        one.expect_detected(by="gossip-crc", within_s=0.9)


def test_the_last_of_several_detections_counts(cluster):
    """Each flipped message has to be noticed in time."""

    def look(kind=None, since=0):
        for number, receipt in enumerate(cluster.proxy.book):
            if len(cluster.lines) == number and cluster.clock.now() >= receipt.sent + number:
                cluster.log("refused", defence="gossip-crc", crc=int(receipt.crc, 16))
        return seen(kind, since)

    seen, cluster.observers.seen = cluster.observers.seen, look
    with trial(
        cluster, FLIP, BitFlip("gossip-1:gossip-2", message="state", field="version", bit=3)
    ) as one:
        one.expect_detected(by="gossip-crc", within_s=2)
    with pytest.raises(
        TrialFailed, match=r"gossip-crc detected the flip after 1\.\d\d s, expected within 0.5 s"
    ):
        one.expect_detected(by="gossip-crc", within_s=0.5)


def test_a_detection_of_another_message_does_not_count(cluster):
    """A refusal that names another checksum is not about this flip."""
    cluster.after_flow = lambda: cluster.log("refused", defence="gossip-crc", crc=7)
    with trial(cluster) as one:
        one.expect_outcome("MASKED")


def test_a_parse_error_is_luck(cluster):
    """Bytes that could not be read are noticed by luck."""

    def write():
        if not cluster.lines:
            cluster.log("parse-error", crc=int(cluster.proxy.book[0].crc, 16))

    cluster.after_flow = write
    with trial(cluster) as one:
        one.expect_outcome("DETECTED")
    assert one.record.by_luck


def test_damage_at_the_receiver_is_silent(cluster):
    """Unnoticed damage that stays at the receiver is SILENT."""
    cluster.after_flow = lambda: cluster.believe("gossip-2")
    with trial(cluster) as one:
        one.expect_outcome("SILENT")
    one.expect_contained()
    assert (one.record.local, one.record.blast_radius) == ("adopted", 0)


def test_damage_that_somebody_noticed_is_noticed(cluster):
    """Damage that a node believes although it was refused somewhere is NOTICED."""
    refuse(cluster)
    cluster.believe("gossip-2")
    with trial(cluster) as one:
        one.expect_outcome("NOTICED")


def test_damage_elsewhere_is_spread(cluster):
    """A node that never received the message believes it: SPREAD, with the example in words."""
    cluster.after_flow = lambda: cluster.believe("gossip-3")
    with trial(cluster) as one:
        one.expect_outcome("SPREAD")
    assert (one.record.reached, one.record.blast_radius) == (("gossip-3",), 1)
    assert (
        one.record.at_s
        < one.record.believed_s["gossip-3"]
        < one.record.at_s + one.record.phases.reverted_s
    )
    with pytest.raises(
        TrialFailed, match="spread to gossip-3: gossip-3 holds gossip-3.address = 0.0.0.99"
    ):
        one.expect_contained()


def test_a_dangerous_outcome_fails_unless_it_is_expected(cluster):
    """A dangerous outcome fails a test that expects nothing,
    and passes one that expects that outcome.
    """
    cluster.after_flow = lambda: cluster.believe("gossip-3")
    with pytest.raises(
        TrialFailed,
        match=r'\(SPREAD\).\ngossip-3 holds .*\n.*call trial.expect_outcome\("SPREAD"\)',
    ):
        with trial(cluster) as one:
            pass
    with pytest.raises(
        TrialFailed, match=r"\(SPREAD\).\n.*\nExpected: CRASH or SILENT \(nobody noticed\)"
    ):
        with trial(cluster) as one:
            one.expect_outcome("SILENT", Outcome.CRASH)
    assert one.record.expected is Outcome.CRASH
    with trial(cluster) as one:
        one.expect_outcome("SILENT", "SPREAD")
    assert one.record.expected is Outcome.SPREAD
    with trial(cluster, raises=False) as one:
        pass
    assert (one.record.outcome, one.record.expected) == (Outcome.SPREAD, None)


@pytest.mark.parametrize("accepts", [TrialFailed, AssertionError])
def test_a_trial_that_proved_nothing_is_no_failure(cluster, accepts):
    """A flip that never arrived does not satisfy an expected failure.

    Only expecting INVALID accepts it.
    """
    cluster.proxy.acknowledges = False
    with pytest.raises(InvalidTrial):
        with pytest.raises(accepts), trial(cluster) as one:
            one.expect_outcome("SPREAD")
    with trial(cluster) as one:
        one.expect_outcome("INVALID")
    for ask in (one.expect_contained, lambda: one.expect_recovered(within_s=1)):
        with pytest.raises(
            InvalidTrial, match="INVALID: a flip was sent, but its receiver never acknowledged it"
        ):
            ask()


def test_a_passing_belief_counts(cluster):
    """A wrong value that was believed during the quiet time counts,
    even if it is gone afterwards.
    """
    views = cluster.views
    looks = []

    def once():
        looks.append(1)
        cluster.beliefs = (
            {"gossip-3": {"gossip-1": Entry(5, 1, 0, 100, 7)}} if len(looks) == 2 else {}
        )
        return views()

    cluster.views = once
    with trial(cluster) as one:
        one.expect_outcome("SPREAD")
    assert not one.record.sticky


def test_damage_that_stays_is_sticky(cluster):
    """Damage is sticky if a node still believes it and the cluster does not become steady again."""
    cluster.missing = ("gossip-3's view is wrong", "another", "a third", "a fourth")
    cluster.believe("gossip-3")
    with trial(cluster) as one:
        one.expect_outcome("SPREAD")
    assert one.record.sticky
    with pytest.raises(
        TrialFailed, match=r"\(gossip-3's view is wrong; another; a third\), expected within 1 s"
    ):
        one.expect_recovered(within_s=1)


@pytest.mark.parametrize("heals", [False, True])
def test_damage_that_ones_own_probe_does_not_see_is_no_recovery(cluster, heals):
    """A cluster has recovered when no server holds a wrong value any more,
    whatever else is steady.
    """

    def probe(_):
        if heals and cluster.proxy.book and cluster.clock.now() > cluster.proxy.book[0].sent + 1.2:
            cluster.beliefs.clear()
        return ()

    cluster.after_flow = lambda: cluster.believe("gossip-3")
    with trial(cluster, steady=probe) as one:
        one.expect_outcome("SPREAD")
    assert one.record.sticky is not heals
    if heals:
        one.expect_recovered(within_s=0.3)
    else:
        with pytest.raises(
            TrialFailed, match=r"did not recover \(gossip-3 holds gossip-3.address = .*\)"
        ):
            one.expect_recovered(within_s=9)


def test_a_receiver_that_dies_is_a_crash(cluster):
    """A receiver that exits by itself makes the trial CRASH,
    and its silence is not a harness error.
    """

    def die():
        cluster.dead.add("gossip-2")
        cluster.ended = ["gossip-2"]

    cluster.ended = []
    cluster.after_flow = die
    with trial(cluster) as one:
        one.expect_outcome("CRASH")
    assert one.record.local == "crashed"
    assert one.record.why.startswith("gossip-2 exited")


def test_what_the_host_did_to_a_receiver_is_invalid(cluster):
    """A service that is killed for memory proves nothing of the flip, and the reason says so."""

    def die():
        cluster.ended = ["gossip-2"]
        cluster.host = "killed for memory"

    cluster.after_flow = die
    one = trial(cluster)
    with pytest.raises(InvalidTrial, match="gossip-2: killed for memory"), one:
        pass
    assert one.record.outcome is Outcome.INVALID
    assert one.record.why == "gossip-2: killed for memory"


DOWN = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62, direction="down")


@pytest.mark.parametrize("fronted", [False, True])
def test_behind_toxiproxy_a_reply_is_delivered_when_it_is_felt(cluster, fronted):
    """Behind Toxiproxy, which acknowledges replies itself,
    a reply is delivered only once the receiver reads it.
    """
    cluster.fronted = fronted
    with trial(cluster, DOWN) as heard:
        heard.expect_outcome("MASKED")
    cluster.deaf = True
    one = trial(cluster, DOWN)
    one.begin()
    assert one.wait_delivered(0.05) is not fronted


def test_what_goes_up_behind_toxiproxy_is_acknowledged_by_its_receiver(cluster):
    """For a request behind Toxiproxy, the callee's own acknowledgement proves delivery."""
    cluster.fronted = cluster.deaf = True
    one = trial(cluster)
    one.begin()
    assert one.wait_delivered(0.05)


def test_an_exit_before_the_trial_is_not_its_crash(cluster):
    """Only what ended since the trial began counts."""
    cluster.ended = ["gossip-3"]
    with trial(cluster) as one:
        one.expect_outcome("MASKED")


def test_a_receiver_that_freezes_is_a_hang(cluster):
    """A process that runs and answers nothing makes the trial HANG."""

    def freeze():
        cluster.dead.add("gossip-2")
        cluster.missing = ("gossip-2 does not answer",)

    cluster.after_flow = freeze
    with trial(cluster) as one:
        one.expect_outcome("HANG")
    assert one.record.local == "hung"
    one.expect_contained()  # nobody else has fallen silent


@pytest.mark.parametrize(
    ("believes", "takes_s", "outcome", "why"),
    [
        (False, 0.9, "MASKED", "no check detected the flip, and nothing differs"),
        (False, 1.9, "DEGRADED", r"recovered after 1\.9\d s, expected within 1 s"),
        (False, 2.3, "DEGRADED", r"recovered after 2\.3\d s, expected within 1 s"),
        (False, 10.3, "DEGRADED", "did not recover: not yet"),
        (True, 0.9, "SILENT", "gossip-2 holds .*"),
        (True, 1.3, "SILENT", "gossip-2 holds .*"),
    ],
)
def test_a_recovery_is_timed(cluster, believes, takes_s, outcome, why):
    """Recovery is timed from the revert, also beyond a tight budget unless there is damage;
    over budget is DEGRADED.
    """
    if believes:
        cluster.after_flow = lambda: cluster.believe("gossip-2")
    one = trial(cluster, budgets={"recovered": 1})
    steady_at = cluster.clock.now()
    remove = cluster.proxy.remove_toxic

    def revert(*args):
        nonlocal steady_at
        remove(*args)
        steady_at = cluster.clock.now() + takes_s

    cluster.proxy.remove_toxic = revert

    def disagreements(names=None, **_):
        if cluster.clock.now() < steady_at:
            return ("not yet",)
        cluster.beliefs.clear()
        return ()

    cluster.disagreements = disagreements
    with one:
        one.expect_outcome(outcome)
    assert re.fullmatch(why, one.record.why)
    if takes_s < (1 if believes else 10):
        assert one.record.phases.recovered_s == pytest.approx(takes_s, abs=0.1)
        one.expect_recovered(within_s=one.record.phases.recovered_s)
        with pytest.raises(TrialFailed, match=r"recovered after \d\.\d\d s, expected within 0.1 s"):
            one.expect_recovered(within_s=0.1)
    elif believes:
        assert one.record.phases.recovered_s is None
        one.expect_recovered(within_s=2)  # it waits for the rest
    else:
        with pytest.raises(
            TrialFailed, match=r"did not recover \(not yet.*\), expected within 9 s"
        ):
            one.expect_recovered(within_s=9)


def test_a_restore_has_a_budget_of_its_own(cluster):
    """The caller that restores a system gives the start time, the budget,
    and whether the damage was sticky.
    """
    start = cluster.clock.now() - 5
    one = trial(cluster, start=start, budgets={"recovered": 9, "staged": 3})
    one.begin()
    one.settle()
    one.revert()
    cluster.clock.pause(1)
    began_s = cluster.clock.now() - start
    cluster.clock.pause(4)
    one.recover(since_s=began_s, budget="staged")
    record = one.finish(sticky=True)
    assert (record.outcome, record.why, record.sticky) == (
        "DEGRADED",
        "recovered after 4.00 s, expected within 3 s",
        True,
    )
    assert record.at_s == pytest.approx(5)


def test_nothing_is_known_before_the_end(cluster):
    """`expect_contained` and `expect_recovered` fail if they are called inside the `with` block."""
    with trial(cluster) as one:
        asks = [one.expect_contained, lambda: one.expect_recovered(within_s=1)]
        for ask in asks:
            with pytest.raises(TrialFailed, match="call this method after the `with` block"):
                ask()


def test_an_exception_in_the_block_reverts_and_closes(cluster):
    """Whatever a test raises, no toxic stays; the report can say what ended the trial."""
    for error in (ZeroDivisionError(), TrialFailed("late")):
        one = trial(cluster)
        with pytest.raises(type(error)), one:
            raise error
        assert (cluster.proxy.armed, cluster.proxy.book) == ({}, [])
        assert one.ended_by is type(error)


def test_a_flip_that_cannot_be_armed_leaves_nothing_armed(cluster):
    """When the proxy refuses the second flip, the first is taken away again."""
    cluster.proxy.refuses = (1,)
    with pytest.raises(ProxyError), trial(cluster, FLIP, OTHER):
        pass
    assert cluster.proxy.armed == {}


def test_a_toxic_whose_proxy_answered_too_late_does_not_stay(cluster):
    """A toxic is removed even if adding it timed out,
    since it would damage a message of the next trial.
    """
    add = cluster.proxy.add_toxic

    def late(*args, **named):
        add(*args, **named)
        raise ProxyError("no answer within 2 s")

    cluster.proxy.add_toxic = late
    with pytest.raises(ProxyError, match="no answer within 2 s"), trial(cluster):
        pass
    assert cluster.proxy.armed == {}


def test_one_toxic_that_cannot_be_removed_does_not_keep_the_others(cluster):
    """Every toxic is removed if possible, and the error is raised at the end."""
    one = trial(cluster, FLIP, OTHER)
    one.begin()
    cluster.proxy.armed.pop(next(iter(cluster.proxy.armed)))
    with pytest.raises(ProxyError, match="not found"):
        one.revert()
    assert cluster.proxy.armed == {}
    one.revert()  # has nothing left to do


@pytest.mark.parametrize("gone", [False, True])
def test_an_error_between_two_phases_leaves_nothing_behind(cluster, gone):
    """The error is raised as it is, even if the proxy is what failed."""
    one = trial(cluster)

    def fail():
        if gone:
            cluster.proxy.armed.clear()
        raise ZeroDivisionError

    cluster.after_flow = fail
    one.begin()
    with pytest.raises(ZeroDivisionError), one.phases():
        one.settle()
    assert cluster.proxy.armed == {}


def test_a_control_is_a_control(cluster):
    """A trial with only a control flip is recorded as a control, and is MASKED."""
    control = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62, control=True)
    with trial(cluster, control) as one:
        pass
    assert (one.record.kind, one.record.outcome) == ("control", Outcome.MASKED)


def test_a_trial_needs_valid_flips(cluster):
    """A trial without a flip, with the same flip twice,
    or with an unknown link or field raises ValueError.
    """
    nowhere = BitFlip("gossip-1:gossip-9", message="state", field="version", bit=62)
    for flips, says in (
        ((), "a trial needs a flip"),
        ((FLIP, FLIP), "two flips .* are the same"),
        ((nowhere,), "gossip-9"),
        (
            (BitFlip("gossip-1:gossip-2", message="state", field="colour", bit=1),),
            "no field 'colour'",
        ),
    ):
        with pytest.raises(ValueError, match=says):
            Trial(ClusterSystem(cluster), *flips)


def test_ones_own_traffic_is_used(cluster):
    """A user's traffic drives the trial and is read again afterwards."""

    class Mine:
        steps = reads = 0

        def step(self):
            self.steps += 1
            cluster.proxy.flow()

        def reread(self):
            self.reads += 1
            return [Answer(request="GET /b/k")]

    mine = Mine()
    for _ in range(2):
        with trial(cluster, traffic=mine) as one:
            one.expect_outcome("MASKED")
    assert (mine.steps, mine.reads) == (2, 2)


def test_the_caller_that_sends_the_traffic_can_ask_what_is_unsent(cluster):
    """Without traffic of its own, a trial waits for that of its caller."""
    one = trial(cluster, FLIP, OTHER, drive=False)
    one.begin()
    assert not one.wait_delivered(1)
    assert one.unsent() == (FLIP, OTHER)
    with pytest.raises(InvalidTrial, match=f"no message matched {FLIP}"):
        one.expect_detected(by="gossip-crc", within_s=1)
    held = cluster.proxy.armed.popitem()
    cluster.proxy.flow()
    assert one.unsent() == (OTHER,)
    cluster.proxy.armed.update([held])
    cluster.proxy.flow()
    assert one.wait_delivered(1)
    assert one.unsent() == ()


def test_a_client_that_notices_is_a_detection(cluster):
    """A client's notice about the changed object counts as a detection, with its name and time."""

    class Watchful:
        def step(self):
            cluster.proxy.flow()
            cluster.proxy.book[0].identity = "PUT /b/k"
            cluster.proxy.book[0].crc = None
            return [Answer(request="GET /b/k", noticed_by="client:checksum", link="client:lb-1")]

        def reread(self):
            return ()

    body = BitFlip("lb-1:storage-1", message="request", field="body", bit=9)
    cluster.topology = Topology()
    with trial(cluster, body, traffic=Watchful()) as one:
        one.expect_detected(by="client:checksum", within_s=1)
    one.expect_outcome("DETECTED")
    assert [(found.by, found.service) for found in one.record.detections] == [
        ("client:checksum", "client")
    ]


def test_what_an_earlier_trial_damaged_is_not_this_ones(cluster):
    """Traffic that several trials share reads everything again."""

    class Shared:
        steps = 0

        def step(self):
            cluster.proxy.flow()
            self.steps += 1
            return [
                Answer(
                    request=f"GET /b/{self.steps}", wrong="was another" if self.steps == 1 else ""
                )
            ]

        def reread(self):
            return [Answer(request="GET /b/1", wrong="was another")]

    shared = Shared()
    for outcome, local in ((Outcome.SILENT, "stored"), (Outcome.MASKED, "ignored")):
        with trial(cluster, traffic=shared) as one:
            one.expect_outcome(outcome)
        assert one.record.local == local


def test_ones_own_probe_is_asked_before_and_afterwards(cluster):
    """The same question decides whether the cluster was clean and whether it has recovered."""
    said = []

    def probe(asked):
        assert asked is cluster
        said.append(1)
        return () if len(said) < 3 or len(said) > 5 else ("not yet",)

    with trial(cluster, steady=probe, budgets={"recovered": 2.0}) as one:
        pass
    assert len(said) > 5
    assert one.record.phases.recovered_s > 0


def test_ones_own_probe_does_not_hide_earlier_damage(cluster):
    """What a node believed before the flip is not the flip's doing."""
    cluster.believe("gossip-3")
    with pytest.raises(
        InvalidTrial, match="not steady before the flip: gossip-3 holds gossip-3.address"
    ):
        with trial(cluster, steady=lambda _: ()):
            pass


def test_a_node_that_starts_again_has_lost_no_lines(cluster):
    """A restarted node resets its count of lost lines to 0, which is not a gap."""
    cluster.unwritten = 2
    cluster.after_flow = lambda: setattr(cluster, "unwritten", 0)
    with trial(cluster) as one:
        one.expect_outcome("MASKED")


def test_a_failure_says_how_to_play_it_again(cluster):
    """The message ends with the flips and the replay line,
    which the plugin reads from the error as well.
    """
    with trial(cluster, replay="straybit replay X") as one:
        pass
    with pytest.raises(TrialFailed) as failed:
        one.expect_detected(by="gossip-crc", within_s=1)
    assert str(failed.value).splitlines()[1:] == [f"flip: {FLIP}", "replay: straybit replay X"]
    assert failed.value.replay == "straybit replay X"
    with trial(cluster) as other:
        pass
    with pytest.raises(TrialFailed) as failed:
        other.expect_detected(by="gossip-crc", within_s=1)
    assert str(failed.value).splitlines()[1:] == [f"flip: {FLIP}"]


def test_what_recovers_late_on_a_busy_host_is_no_verdict(cluster):
    """A late recovery on a busy host has no verdict,
    since the machine may have caused the delay.
    """
    cluster.missing = ("put through lb-1 failed: no reply",)
    cluster.taken = 0.6
    with pytest.raises(
        InvalidTrial, match="took 60% of the processors, which may have delayed the recovery"
    ):
        with trial(cluster):
            pass


@pytest.mark.parametrize("takes_s", [1.5, 2.3])
def test_only_what_comes_in_the_end_can_be_late_because_of_full_processors(cluster, takes_s):
    """Busy processors excuse a late recovery,
    but not a system that is still down after twice the budget.
    """
    cluster.full_s = 4.0
    one = trial(cluster, budgets={"recovered": 1})
    remove = cluster.proxy.remove_toxic

    def revert(*args):
        remove(*args)
        steady_at = cluster.clock.now() + takes_s
        cluster.disagreements = lambda *_, **__: (
            ("not yet",) if cluster.clock.now() < steady_at else ()
        )

    cluster.proxy.remove_toxic = revert
    with one:
        one.expect_outcome("INVALID", "DEGRADED")
    if takes_s < 2:
        assert (one.record.outcome, one.record.host) == ("INVALID", True)
        assert (
            one.record.why
            == "the processors were fully busy for 4 s, which may have delayed the recovery"
        )
        with pytest.raises(InvalidTrial, match="fully busy for 4 s"):
            one.expect_recovered(within_s=1)
    else:
        assert one.record.outcome == "DEGRADED"
        with pytest.raises(TrialFailed, match="recovered after 2.3"):
            one.expect_recovered(within_s=1)
