"""One stepped trial: the same twice, judged as the outcomes say, shrunk,
and played against itself.
"""

import pytest
from weak_nodes import WrittenUnread, planted

from straybit import DANGEROUS, stepped
from straybit.backends import BackendError
from straybit.chaos.trial.budgets import BUDGETS
from straybit.journal.records import Detection, Local, Trial, TrialPhases
from straybit.outcome import Outcome
from straybit.search.campaign.conduct import play_baseline_runs
from straybit.search.campaign.executors import InlineLane
from straybit.search.campaign.reference.agreement import MIX, agreement, choose_trials
from straybit.search.campaign.reference.player import ATTEMPTS, Player, play_steps, play_until_valid
from straybit.search.campaign.reference.record import record_message
from straybit.search.campaign.reference.shrink import format_test, shrink
from straybit.search.campaign.space import census
from straybit.search.campaign.spec import MessageSelector, NeverCameError, Setup, TrialSpec
from straybit.target import Exit
from straybit.targets.reference.cluster import Spec
from straybit.targets.reference.clusters import cluster_config
from straybit.targets.reference.stepped import script
from straybit.targets.reference.stepped.on_cores import CoreMembers
from straybit.targets.reference.stepped.script import STEPPED
from straybit.targets.reference.virtual.backend import SimBackend
from straybit_faults.flip import Flip, FlipIdError
from straybit_nodes.topology import Topology

STATE = "1/gossip-1:gossip-2/up/state/0/"


def test_a_trial_is_the_same_twice_to_the_last_key():
    """A repeated trial has an identical record,
    including times and crc, even after another trial.
    """
    flip = STATE + "gossip-3.address/20"
    first = stepped(flip)
    stepped(STATE + "gossip-1.version/63")
    assert stepped(flip) == first


@pytest.mark.parametrize(
    ("flip", "defences", "outcome", "by"),
    [
        ("gossip-3.version/62", "none", "SPREAD", ()),
        ("gossip-1.generation/40", "none", "SPREAD", ()),
        ("gossip-3.version/62", "2008", "DETECTED", ("gossip-crc",)),
        ("gossip-3.version/62/repair", "2008", "SPREAD", ()),
        ("gossip-3.version/62/repair", "all", "DETECTED", ("entry-digest",)),
        ("flags/0/repair", "2008", "DETECTED", ("gossip-crc",)),
        ("gossip-1.load/3", "none", "MASKED", ()),
        ("magic/0", "none", "DETECTED", ("parse",)),
        ("gossip-3.version/62/control", "none", "MASKED", ()),
    ],
)
def test_the_outcome_depends_on_the_defences(flip, defences, outcome, by):
    """The outcome differs without defences, with the 2008 checksum, past it,
    and with the owner's digest.
    """
    trial = stepped(STATE + flip, defences=defences)
    assert (trial.outcome, trial.detected_by) == (outcome, by)


AGAIN = "--stepped --gossip-only 3 --defences {} --backend sim --seed 0 --rounds 2"


def test_the_record_is_whole():
    """The records of a trial that spread and of one that was refused have every key
    that the journal needs.
    """
    flip = STATE + "gossip-3.address/20"
    trial = stepped(flip)
    assert trial == Trial(
        id="t1",
        outcome=Outcome.SPREAD,
        why="gossip-1 holds gossip-3.address = 10.17.0.3, which gossip-3 never announced",
        decided_by="state",
        flips=(flip,),
        at_s=0.004,
        receipts=trial.receipts,
        phases=TrialPhases(felt_s=0.001, reverted_s=trial.phases.reverted_s),
        budgets=BUDGETS,
        local=Local.ADOPTED,
        blast_radius=2,
        reached=("gossip-1", "gossip-3"),
        believed_s=trial.believed_s,
        depth=3,
        sticky=True,
        survives_restart=True,
        requests=6,
        requests_lost=2,
        replay=f"straybit replay {flip} {AGAIN.format('none')}",
    )
    assert trial.phases.reverted_s is not None
    assert [*trial.believed_s] == ["gossip-2", "gossip-1", "gossip-3"]
    (receipt,) = trial.receipts
    assert (receipt.sent, receipt.delivered, receipt.felt) == (0.004, 0.005, 0.005)
    assert (receipt.flip, receipt.field, receipt.before, receipt.after) == (
        flip,
        "gossip-3.address",
        1,
        17,
    )
    flip = STATE + "gossip-3.version/62"
    trial = stepped(flip, defences="2008")
    noticed = Detection(
        by="gossip-crc",
        service="gossip-2",
        at_s=0.005,
        detail=f"crc {trial.receipts[0].crc}",
        algorithm="crc32c",
    )
    assert trial == Trial(
        id="t1",
        outcome=Outcome.DETECTED,
        why="detected by gossip-crc, and no wrong value was accepted",
        decided_by="detection",
        flips=(flip,),
        at_s=0.004,
        receipts=trial.receipts,
        detected_by=("gossip-crc",),
        detections=(noticed,),
        phases=TrialPhases(
            felt_s=0.001, detected_s=0.001, reverted_s=trial.phases.reverted_s, recovered_s=0.0
        ),
        budgets=BUDGETS,
        local=Local.REFUSED,
        requests=6,
        replay=f"straybit replay {flip} {AGAIN.format('2008')}",
    )


def test_spread_is_reported_with_depth_reach_and_whether_it_sticks():
    """A flipped version spreads to both other nodes, survives a restart of all nodes,
    and has no half-life.
    """
    trial = stepped(STATE + "gossip-3.version/62")
    assert (trial.sticky, trial.survives_restart, trial.half_life) == (True, True, None)
    assert trial.blast_radius == len(trial.reached) == 2
    assert trial.depth >= 1
    assert trial.local == "adopted"
    assert "which gossip-3 never announced" in trial.why


def test_damage_that_waits_on_a_disk_is_latent():
    """A node that writes down what it refused and reads it when it starts:
    only the aftershock brings that out.
    """
    ends = []
    for aftershock in (True, False):
        setup = Setup(defences=("entry-digest", "gossip-crc"), rounds=1, aftershock=aftershock)
        spec = TrialSpec(id="t1", flips=(STATE + "gossip-3.address/20/repair",), setup=setup)
        with planted(core=WrittenUnread):
            ends.append(play_steps(CoreMembers(defences=setup.defences), spec).outcome)
    assert ends == [Outcome.LATENT, Outcome.MASKED]


@pytest.mark.parametrize(("rounds", "outcome"), [(0, "SILENT"), (3, "SPREAD")])
def test_damage_has_as_many_rounds_as_asked_to_spread(rounds, outcome):
    """With zero rounds, the owner's next heartbeat replaces the wrong address before
    it can spread.
    """
    assert stepped(STATE + "gossip-1.address/3", nodes=5, rounds=rounds).outcome == outcome


def test_what_heals_has_a_half_life():
    """An address bit flipped from 1 to 0 loses the tie to the owner's value,
    so the damage heals.
    """
    trial = stepped(STATE + "gossip-1.address/0")
    assert trial.outcome in DANGEROUS
    assert not trial.sticky
    assert trial.half_life >= 1


def test_a_wrong_address_loses_requests():
    """A node that believes a wrong address loses the requests that it sends there."""
    hurt, fine = stepped(STATE + "gossip-3.address/20"), stepped(STATE + "gossip-3.version/62")
    assert (hurt.requests, fine.requests, fine.requests_lost) == (6, 6, 0)
    assert hurt.requests_lost >= 2


def test_a_parse_error_is_marked_as_luck():
    """A flip that only a parser noticed is marked as luck."""
    assert stepped(STATE + "magic/0").by_luck
    assert not stepped(STATE + "magic/0", defences="2008").by_luck


def test_flips_that_undo_each_other_prove_nothing():
    """The same bit under two names is flipped twice, and so not at all."""
    spec = TrialSpec(id="t1", flips=(STATE + "version/62", STATE + "gossip-1.version/62"))
    trial = play_steps(CoreMembers(), spec)
    assert (trial.outcome, trial.why[:29]) == (Outcome.INVALID, "the flips cancel each other: ")


def test_a_message_that_never_came_is_invalid_and_says_what_did():
    """A flip whose message never comes is INVALID on every attempt,
    and the reason says what came.
    """
    spec = TrialSpec(id="t1", flips=("1/gossip-1:gossip-2/up/state/3/gossip-3.version/62",))
    attempts = play_until_valid(spec, lambda _: play_steps(CoreMembers(), spec))
    assert [trial.outcome for trial in attempts] == [Outcome.INVALID] * ATTEMPTS
    assert not any(trial.sticky or trial.survives_restart for trial in attempts)
    assert "no message matched 1/gossip-1:gossip-2/up/state/3" in attempts[0].why
    assert attempts[0].why.endswith("messages seen on that link: 1 digest, 1 state")


NEVER = "did not recover: "


class Failing(CoreMembers):
    """A stage whose host fails."""

    def exchange(self, caller, peer):
        raise BackendError("out of memory")


def test_a_cluster_without_timers_plays_like_its_model(monkeypatch):
    """It has as many nodes, those defences and that seed.

    What a node read is known, although it restarts later.
    """
    setup = Setup(nodes=4, defences=("value-bounds",), seed=5)
    spec = TrialSpec(id="t1", flips=(STATE + "gossip-3.version/62",), setup=setup)
    asked, player = [], Player()
    with SimBackend() as backend:
        monkeypatch.setattr(
            player.clusters,
            "launch",
            lambda wanted: asked.append(wanted) or backend.launch(wanted[1]),
        )
        (real,) = player.attempts("process", spec)
        player.close()
    wanted = Spec(
        topology=Topology.gossip_only(4),
        defences=frozenset({"value-bounds"}),
        rules=STEPPED,
        seed=5,
        ticks=False,
    )
    assert asked == [("process", wanted)]
    model = stepped(*spec.flips, nodes=4, defences="value-bounds", seed=5)
    assert (real.outcome, real.reached, real.unread) == (model.outcome, model.reached, ())


@pytest.mark.slow
def test_cores_and_whole_node_programs_agree(monkeypatch):
    """Campaigns leave out the programs around the cores.

    That changes no outcome, also of toxics that flip no bit.
    """
    specs = [
        *census(
            record_message(MessageSelector.parse("gossip-1:gossip-2/state"), Setup()), Setup()
        ).trials()[::97]
    ]
    for toxic in (
        "latency/latency=20",
        "limit_data/bytes=30",
        "reset_peer/timeout=0",
        "slicer/average_size=9",
    ):
        specs.append(TrialSpec(id="t1", flips=(f"3/gossip-1:gossip-2/up/toxic/{toxic}",)))
    player = Player()
    with SimBackend() as backend:
        monkeypatch.setattr(player.clusters, "launch", lambda wanted: backend.launch(wanted[1]))
        for spec in specs:
            (whole,), (bare,) = player.attempts("process", spec), player.attempts("sim", spec)
            assert (bare.outcome, bare.reached) == (whole.outcome, whole.reached), spec.flips
        player.close()


def test_the_seed_decides_who_talks_to_whom():
    """The seed decides which nodes talk to each other, and in which order."""
    stages = [Told(4), Told(4)]
    for seed, stage in enumerate(stages):
        play_steps(
            stage, TrialSpec(id="t1", flips=(STATE + "load/3",), setup=Setup(nodes=4, seed=seed))
        )
    assert stages[0].calls != stages[1].calls


def test_a_backend_that_does_not_exist_is_refused():
    """The error for an unknown backend lists the available ones."""
    with pytest.raises(BackendError, match="^there is no backend 'paper'; choose from "):
        stepped(STATE + "magic/0", backend="paper")


def test_a_flip_on_another_target_is_played_there(monkeypatch):
    """A flip on another target is played there, without the reference cluster."""
    player, record = Player(), Trial(id="t1", outcome=Outcome.MASKED)
    monkeypatch.setattr(player._on_targets, "play", lambda _: record)
    spec = TrialSpec(
        id="t1", flips=("1/client:till/up/request/0/body/1",), setup=Setup(target="shop:Shop")
    )
    assert player.attempts("process", spec) == (record,)


def test_the_replay_line_of_a_trial_without_aftershock_says_so():
    """The replay line keeps `--no-aftershock`,
    so it does not find damage that the trial never looked for.
    """
    flip = STATE + "gossip-1.load/3"
    assert [
        stepped(flip, aftershock=on).replay.endswith(" --no-aftershock") for on in (True, False)
    ] == [False, True]


def test_a_trial_that_the_host_failed_is_played_again_at_most_twice():
    """A trial that the host failed is retried at most twice.

    All attempts are returned, and the last counts.
    """
    spec = TrialSpec(id="t1", flips=(STATE + "gossip-3.version/62",))
    attempts = play_until_valid(
        spec, lambda number: play_steps(Failing() if number < 2 else CoreMembers(), spec)
    )
    assert [str(trial.outcome) for trial in attempts] == ["INVALID", "INVALID", "SPREAD"]
    assert (attempts[0].why, attempts[0].flips) == ("the host failed: out of memory", spec.flips)
    attempts = play_until_valid(spec, lambda _: play_steps(Failing(), spec))
    assert [str(trial.outcome) for trial in attempts] == ["INVALID"] * 3


@pytest.mark.parametrize(
    ("method", "answer", "outcome", "local", "why"),
    [
        ("silent", ("gossip-2",), "HANG", "hung", "gossip-2 stopped responding"),
        ("silent", ("gossip-3",), "HANG", "ignored", "gossip-3 stopped responding"),
        ("exits", (Exit(0.0, "gossip-2", 1),), "CRASH", "crashed", "gossip-2 exited"),
        (
            "marked",
            {"gossip-3": {"gossip-1"}},
            "DEGRADED",
            "ignored",
            "did not recover: gossip-3 has marked gossip-1 as failed",
        ),
    ],
)
def test_what_becomes_of_the_nodes_is_the_outcome(monkeypatch, method, answer, outcome, local, why):
    """A node that hangs, dies or marks a healthy node as failed decides the outcome,
    even without wrong values.
    """
    usual = getattr(CoreMembers, method)
    monkeypatch.setattr(
        CoreMembers, method, lambda self: answer if self.proxy.receipts() else usual(self)
    )
    trial = stepped(STATE + "gossip-1.load/3")
    assert (trial.outcome, trial.local, trial.why) == (outcome, local, why)


class Deaf(CoreMembers):
    """A stage whose first exchange after arming a flip never starts, as on a stalled host."""

    waiting = heard = False

    def watch(self, link, direction):
        super().watch(link, direction)
        self.waiting = True

    def exchange(self, caller, peer):
        if self.waiting and not self.heard:
            self.heard = True
            return False
        return super().exchange(caller, peer)


def test_an_exchange_that_carried_nothing_is_the_hosts_failure():
    """An exchange that carried no message cannot have been stopped by the flip,
    so the trial is retried.
    """
    spec = TrialSpec(id="t1", flips=(STATE + "gossip-3.version/62",))
    attempts = play_until_valid(
        spec, lambda number: play_steps(CoreMembers() if number else Deaf(), spec)
    )
    assert [str(trial.outcome) for trial in attempts] == ["INVALID", "SPREAD"]
    assert attempts[0].why.endswith("messages seen on that link: nothing")


class Told(CoreMembers):
    """A stage that keeps the script; a member is its number, and an exchange `caller>peer`."""

    def __init__(self, nodes):
        self.calls = []
        super().__init__(nodes)

    def exchange(self, caller, peer):
        self.calls.append(f"{caller[-1]}>{peer[-1]}")
        return super().exchange(caller, peer)

    def heartbeat(self, name):
        self.calls.append(f"beat{name[-1]}")
        super().heartbeat(name)

    def kill(self, name):
        self.calls.append(f"kill{name[-1]}")
        super().kill(name)

    def start(self, name):
        self.calls.append(f"start{name[-1]}")
        super().start(name)

    def watch(self, link, direction):
        self.calls += ["arm"]
        super().watch(link, direction)


SCRIPT = """
    2>1 3>1 4>1 2>1 3>1 4>1
    beat1 beat1 beat1 beat2 beat2 beat2 beat2 beat3 beat3 beat3 beat3 beat3 beat4 beat4 beat4 beat4 beat4 beat4
    3>1 4>1 arm 1>2
    1>3 3>2 2>4 4>1 3>1 1>4 4>2 2>3 beat1 beat2 beat3 beat4 1>4 4>3 3>2 2>1
    3>2 4>2 4>3 1>3 1>4 2>4 2>1 3>1
"""
"""Introductions, first heartbeats, the bystanders' news, the flip, its quiet time,
and what requests would need.
"""
BAD_DAY = (
    "kill2 1>3 3>4 start2 2>1 kill1 start1 1>2 1>3 kill3 start3 3>4 3>1 kill4 start4 4>1 4>2 4>3 "
    "3>2 2>1 1>4"
)
RESTART = "kill1 start1 1>2 1>3 kill2 start2 2>3 2>4 kill3 start3 3>4 3>1 kill4 start4 4>1 4>2"


@pytest.mark.parametrize(
    ("flip", "end"), [("gossip-1.load/3", BAD_DAY), ("gossip-3.version/62", RESTART)]
)
def test_every_trial_plays_the_same_steps(flip, end):
    """Trials follow the steps in docs/tutorial/incidents.md:
    a bad day if nothing was seen, a restart if damage sticks.
    """
    stage = Told(4)
    play_steps(stage, TrialSpec(id="t1", flips=(STATE + flip,), setup=Setup(nodes=4)))
    assert stage.calls == f"{SCRIPT} {end}".split()


def test_a_recording_is_what_a_trial_carries():
    """The same bytes: a control's receipt has the recording's crc."""
    message = record_message(MessageSelector.parse("gossip-1:gossip-2/state"), Setup())
    assert {field.name for field in message.fields if field.name.startswith("gossip-")} >= {
        "gossip-1.version"
    }
    assert stepped(STATE + "magic/0/control").receipts[0].crc == message.crc


def test_a_recording_of_what_never_comes_says_what_does():
    """Recording a message that never comes fails before the campaign starts,
    and lists what does come.
    """
    with pytest.raises(NeverCameError, match="on that link, in that direction: digest/0, state/0"):
        record_message(MessageSelector.parse("gossip-1:gossip-2/place"), Setup())
    with pytest.raises(FlipIdError, match="there is no link gossip-1:gossip-9"):
        record_message(MessageSelector.parse("gossip-1:gossip-9/state"), Setup())


def test_a_golden_run_that_is_not_steady_stops_a_campaign(monkeypatch):
    """A plan whose message is another than the one recorded proves nothing."""
    message = record_message(MessageSelector.parse("gossip-1:gossip-2/state"), Setup())
    plan = census(message, Setup(), fields=("load",))
    play_baseline_runs(plan, InlineLane(Player), "sim")
    other = type(message)(
        aimed=message.aimed, length=message.length, fields=message.fields, crc="00000000"
    )
    with pytest.raises(BackendError, match="carried another message"):
        play_baseline_runs(census(other, Setup(), fields=("load",)), InlineLane(Player), "sim")


# The script.


@pytest.mark.parametrize("nodes", [2, 3, 6])
def test_the_script_leaves_nobody_out(nodes):
    """Every member takes part in each ring, and every member is called by a request leg."""
    members = [f"gossip-{n}" for n in range(1, nodes + 1)]
    for number in range(5):
        pairs = script.ring(members, 3, number)
        assert sorted(a for a, _ in pairs) == sorted(b for _, b in pairs) == members
        assert all(a != b for a, b in pairs)
    legs = script.request_exchanges(members, 3)
    assert {b for _, b in legs} == set(members)
    assert len(set(legs)) == len(legs) == nodes * min(2, nodes - 1)
    assert script.ring(members, 3, 1) == script.ring(members, 3, 1)


# Shrinking.


def test_a_trial_shrinks_to_the_least_that_ends_the_same():
    """Six nodes, three bits and four rounds become two nodes, one bit and none:
    its owner believes it second-hand.
    """
    setup = Setup(nodes=6, rounds=4)
    spec = TrialSpec(
        id="t1", flips=("1/gossip-5:gossip-4/up/state/0/gossip-5.version/1+60+61",), setup=setup
    )
    found = shrink(spec, lambda one: play_steps(CoreMembers(one.setup.nodes), one))
    assert (found.spec.setup.nodes, found.spec.setup.rounds, found.spec.setup.aftershock) == (
        2,
        0,
        False,
    )
    (flip,) = map(Flip.parse, found.spec.flips)
    assert str(flip.link) == "gossip-1:gossip-2"
    assert len(flip.aim.bits) == 1
    assert found.trial.outcome is Outcome.SPREAD


def test_a_minimal_trial_is_not_shrunk():
    """A trial that cannot be made smaller is returned unchanged."""
    spec = TrialSpec(
        id="t1", flips=(STATE + "magic/0",), setup=Setup(nodes=2, rounds=0, aftershock=False)
    )
    found = shrink(spec, lambda one: play_steps(CoreMembers(one.setup.nodes), one))
    assert found.spec == spec


def test_an_invalid_trial_is_not_shrunk():
    """Shrinking an invalid trial is refused, since there is no outcome to preserve."""
    spec = TrialSpec(id="t1", flips=("1/gossip-1:gossip-2/up/state/9/gossip-3.version/62",))
    with pytest.raises(ValueError, match="shrinking it proves nothing"):
        shrink(spec, lambda one: play_steps(CoreMembers(), one))


@pytest.mark.parametrize(
    ("flip", "defences", "fails"),
    [("gossip-3.version/62", "none", True), ("magic/0", "2008", False)],
)
def test_the_test_it_prints_runs_as_it_is(flip, defences, fails, pytester):
    """The printed test has at most 15 lines, fails for a dangerous outcome,
    and passes for a good one.
    """
    names = () if defences == "none" else ("gossip-crc",)
    spec = TrialSpec(id="t1", flips=(STATE + flip,), setup=Setup(defences=names))
    text = format_test(
        shrink(spec, lambda one: play_steps(CoreMembers(one.setup.nodes, defences=names), one))
    )
    assert len(text.splitlines()) <= 15
    assert (
        f'"""It ended {"SPREAD: gossip-" if fails else "DETECTED: detected by gossip-crc, and"}'
        in text
    )
    pytester.makepyfile(text)
    done = pytester.runpytest_inprocess("-p", "no:cacheprovider")
    done.assert_outcomes(failed=int(fails), passed=int(not fails))


# Agreement.


def test_the_flips_of_an_agreement_are_spread_as_the_rules_ask():
    """The sample has the requested size, is half undefended, has no outcome above 60%,
    and is reproducible.
    """
    specs = choose_trials(60, nodes=3, seed=0)
    assert len(specs) == len({(spec.flips, spec.setup) for spec in specs}) == 60
    assert sum(not spec.setup.defences for spec in specs) == 30
    assert specs == choose_trials(60, nodes=3, seed=0)
    with pytest.raises(ValueError, match=f"cannot cover {len(MIX)} groups"):
        choose_trials(3, nodes=3, seed=0)
    found = agreement(specs, {name: _played(specs) for name in ("sim", "again")})
    assert (found.overall.flips, found.overall.same, found.invalid) == (60, 60, 0)
    assert not found.lopsided
    assert found.undefended == 30


def _played(specs):
    return {spec.id: play_steps(CoreMembers(defences=spec.setup.defences), spec) for spec in specs}


def test_a_disagreement_is_listed_with_both_records(samples_of_two):
    """A disagreement is listed with both records,
    and two INVALID trials do not count as agreement.
    """
    specs, first, second = samples_of_two
    found = agreement(specs, {"sim": first, "process": second})
    assert (found.overall.flips, found.overall.same, found.invalid) == (3, 2, 1)
    assert [sorted(each.trials) for each in found.differing] == [["process", "sim"]] * 2
    assert found.lopsided == '2 of 3 flips had the outcome "harmless"'


@pytest.fixture
def samples_of_two():
    from campaign_samples import MESSAGE, SETUP, one

    specs = census(MESSAGE, SETUP, fields=("type",)).trials()[1:5]
    fields = ("type",)
    ends = [{}, {}, {"type": "SPREAD"}, {"type": "INVALID"}]
    first = {spec.id: one(spec, end) for spec, end in zip(specs, ends, strict=True)}
    second = first | {specs[0].id: one(specs[0], dict.fromkeys(fields, "HANG"))}
    return specs, first, second


def test_a_closed_player_leaves_no_cluster_running():
    """Closing a player stops the clusters that it kept for the next trial."""
    player = Player()
    cluster = player.clusters.cluster(cluster_config("sim", Topology.gossip_only(2), "none", 0))
    player.close()
    assert cluster.closed
