"""Trials of campaigns: on which system each is played, which flip caused the damage,
and which message is recorded.
"""

from contextlib import closing, contextmanager, nullcontext
from types import SimpleNamespace

import msgspec
import pytest

from straybit import stepped
from straybit.backends import BackendError
from straybit.journal.records import Trial, TrialKind
from straybit.outcome import Outcome
from straybit.search.campaign.record import record_message
from straybit.search.campaign.reference.player import Player, is_served, play_steps
from straybit.search.campaign.reference.record import record_message as record_gossip
from straybit.search.campaign.spec import MessageSelector, NeverCameError, Setup, TrialSpec
from straybit.search.campaign.target_player import PlayedTrial, attribute_effect
from straybit.target import Answer, System
from straybit.targets.reference.stepped.on_cores import CoreMembers
from straybit.targets.start import ReusableSystem
from straybit_faults.traffic import ObservedTraffic, TrafficEvent
from straybit_faults.wire import Direction
from straybit_nodes.topology import Topology

from ....chaos.conftest import FakeClock, FakeCluster

LINK = "client:lb-1"
STATE = "1/gossip-1:gossip-2/up/state/0/"


def played(*ends):
    """Trials that were played one after the other, each for 3 s.

    A name in capitals is a fault, any other a control.
    """
    return [
        PlayedTrial(
            TrialSpec(id=str(n), flips=()),
            record(str(n), end.upper(), "fault" if end.isupper() else "control"),
            3.0 * n,
        )
        for n, end in enumerate(ends)
    ]


def record(name, end, kind="fault"):
    return Trial(id=name, outcome=Outcome(end), kind=TrialKind(kind), why="it was seen")


def attribute(trials, **alone):
    """Attribute the last effect.

    `alone` has the outcome of each trial on a new system, MASKED if not named.
    """
    repeated = []

    def play_alone(spec, watch_s):
        repeated.append((spec.id, watch_s))
        return record(spec.id, alone.get(f"t{spec.id}", "MASKED"))

    found = attribute_effect(trials, 3.0 * len(trials), play_alone)
    return [(one.id, one.outcome) for one in found], repeated, found


@pytest.mark.parametrize(
    "ends",
    [
        ("MASKED", "MASKED"),
        ("MASKED", "INVALID"),
        ("masked", "CRASH"),
        ("DETECTED", "DETECTED"),
        ("CRASH",),
    ],
)
def test_what_is_not_in_doubt_is_not_repeated(ends):
    """Nothing is repeated if there was no effect, or no other possible cause."""
    assert attribute(played(*ends)) == ([], [], ())


@pytest.mark.parametrize("alone", ["CRASH", "SILENT"])
def test_an_effect_that_a_flip_has_alone_is_its_own(alone):
    """An effect is attributed to a flip that is at least as bad on a new system."""
    found, repeated, _ = attribute(played("MASKED", "CRASH"), t1=alone)
    assert (found, repeated) == ([("1", alone)], [("1", 0.0)])


def test_an_effect_that_could_not_be_repeated_stays_with_a_doubt():
    """It was seen, so it counts, and the record says that its cause is not certain."""
    found, _, (last,) = attribute(played("MASKED", "CRASH"), t1="INVALID")
    assert found == [("1", "CRASH")]
    assert last.unattributed[0].startswith("an earlier flip may be the cause")


def test_a_flip_that_was_detected_can_be_to_blame():
    """A service logs a bad message, and crashes during a later trial.

    A flip that is only detected again is cleared.
    """
    found, _, _ = attribute(played("DETECTED", "DETECTED", "CRASH"), t0="CRASH", t1="DETECTED")
    assert found == [("0", "CRASH"), ("2", "MASKED")]


def test_the_last_flip_that_does_the_damage_alone_is_to_blame():
    """Suspects, excluding controls, are replayed newest first,
    each up to the time when the damage was seen.
    """
    found, repeated, _ = attribute(
        played("MASKED", "MASKED", "masked", "MASKED", "CRASH"), t0="CRASH", t1="HANG"
    )
    assert found == [("1", "HANG"), ("4", "MASKED")]
    assert repeated == [("4", 0.0), ("3", 6.0), ("1", 12.0)]


def test_damage_that_no_flip_does_alone_is_written_down():
    """The flip that was blamed first is harmless, and its record says what happened."""
    found, _, (last,) = attribute(played("MASKED", "DETECTED"), t0="INVALID")
    assert found == [("1", "MASKED")]
    assert last.unattributed == (
        "detected (it was seen), but only on a system that other trials had used",
    )


HARMLESS, WRONG, REFUSED_LATER, WRONG_AFTER_RESTART, RAISES = range(5)
"""What a flip of each bit does to a `Shop`."""


class Shop(System):
    """A system on a fake cluster.

    Its damage shows only in the answers to clients, so it always seems clean.
    """

    steady_s = 0.0
    found_as = "shop:Shop"

    def __init__(self):
        self.backend = FakeCluster()
        self.backend.topology, self.backend.folder = Topology.sized(eu=(3, 1)), object()
        self.is_running, self.has_restarted = True, False

    def flipped(self):
        return [receipt.field_bit for receipt in self.backend.proxy.book]

    def steady(self):
        return []

    def drive(self, link):
        refusal = "checksum" if REFUSED_LATER in self.flipped() else ""
        self.backend.proxy.flow()
        if RAISES in self.flipped():
            raise ConnectionError
        return [
            Answer(
                request="GET /price",
                wrong="returned 7" if WRONG in self.flipped() else "",
                noticed_by=refusal,
            )
        ]

    def go_on(self):
        self.backend.clock.pause(1.0)
        yield None

    def aftershock(self):
        self.has_restarted = True
        yield None

    def reread(self):
        is_wrong = self.has_restarted and WRONG_AFTER_RESTART in self.flipped()
        return [Answer(request="GET /price", wrong="returned 7" if is_wrong else "")]


@pytest.fixture
def shops(monkeypatch):
    """Every shop that was started as a target. No more than `room` can start."""
    shops = SimpleNamespace(started=[], room=9)

    @contextmanager
    def start(target, **_):
        if len(shops.started) == shops.room:
            raise BackendError("no memory")
        shops.started.append(shop := target())
        yield ReusableSystem(shop)
        shop.is_running = False

    monkeypatch.setattr("straybit.search.campaign.target_player.find_target", lambda _: Shop)
    monkeypatch.setattr("straybit.search.campaign.target_player.start_reusable", start)
    monkeypatch.setattr(
        "straybit.chaos.trial.guard.call_guarded", lambda owner, method, call, _: call()
    )  # threads are slow
    return shops


def flip_of(bit):
    return f"1/{LINK}/up/request/0/body/{bit}"


def campaign(*bits, target="shop:Shop", aftershock=False):
    """Play a trial for each bit, and return all records in order."""
    setup = Setup(target=target, aftershock=aftershock)
    specs = [
        TrialSpec(id=f"a-{number}", flips=(flip_of(bit),), setup=setup)
        for number, bit in enumerate(bits)
    ]
    with closing(Player()) as player:
        return [record for spec in specs for record in player.attempts("sim", spec)]


def test_a_system_is_used_for_ten_trials(shops):
    """The eleventh and twelfth trials share a new system,
    and closing the player stops that one too.
    """
    assert [trial.outcome for trial in campaign(*[HARMLESS] * 12)] == ["MASKED"] * 12
    assert [(len(shop.flipped()), shop.is_running) for shop in shops.started] == [
        (10, False),
        (2, False),
    ]


@pytest.mark.parametrize(("budgets", "outcome"), [({}, "HANG"), ({"recovered": 20}, "MASKED")])
def test_a_system_sets_the_budgets_of_its_campaign(shops, monkeypatch, budgets, outcome):
    """A system that needs 15 s to recover hangs unless it has a longer budget,
    which the replay command repeats.
    """

    class Slow(Shop):
        trial_budgets = budgets
        well_at = 0.0

        def drive(self, link):
            self.well_at = self.backend.clock.now() + 15
            return super().drive(link)

        def steady(self):
            return ["busy"] if self.backend.clock.now() < self.well_at else []

    monkeypatch.setattr("straybit.search.campaign.target_player.find_target", lambda _: Slow)
    trial = campaign(HARMLESS)[-1]
    assert (trial.outcome, "--budget recovered=20s" in trial.replay) == (outcome, bool(budgets))


@pytest.mark.parametrize(("bit", "outcomes"), [(WRONG, ["SILENT"]), (RAISES, ["INVALID"] * 3)])
def test_a_system_is_replaced_after_damage_or_an_error(shops, bit, outcomes):
    """The next trial gets a new system, even if the old one seems clean."""
    assert [trial.outcome for trial in campaign(bit, HARMLESS)] == [*outcomes, "MASKED"]
    assert [shop.flipped() for shop in shops.started] == [[bit]] * len(outcomes) + [[HARMLESS]]


def test_a_late_effect_is_traced_on_new_systems(shops):
    """Both trials are repeated, each on a system of its own, and their verdicts are corrected."""
    found = [(trial.id, trial.outcome) for trial in campaign(REFUSED_LATER, HARMLESS)]
    assert found == [("a-0", "MASKED"), ("a-1", "DETECTED"), ("a-0", "DETECTED"), ("a-1", "MASKED")]
    assert [shop.flipped() for shop in shops.started] == [
        [REFUSED_LATER, HARMLESS],
        [HARMLESS],
        [REFUSED_LATER],
    ]


def test_a_verdict_stays_if_no_new_system_starts(shops):
    """The doubt says why the trial was not repeated,
    and later trials that cannot start do not repeat it either.
    """
    shops.room = 1
    _, first, corrected, *later = campaign(HARMLESS, WRONG, HARMLESS)
    assert (first.outcome, corrected.id, corrected.outcome) == ("SILENT", "a-1", "SILENT")
    assert corrected.unattributed[-1].endswith(
        "the trial had no verdict (the host failed: no memory)"
    )
    assert [(trial.id, trial.outcome) for trial in later] == [("a-2", "INVALID")] * 3


def test_a_target_that_never_starts_has_only_invalid_trials(shops):
    """No exception ends the campaign."""
    shops.room = 0
    assert [trial.why for trial in campaign(HARMLESS)] == ["the host failed: no memory"] * 3


@pytest.mark.parametrize(("aftershock", "outcome"), [(False, "MASKED"), (True, "LATENT")])
@pytest.mark.usefixtures("shops")
def test_a_target_is_restarted_if_the_setup_says_so(aftershock, outcome):
    """Only the aftershock finds latent damage, and the replay line repeats it."""
    (trial,) = campaign(WRONG_AFTER_RESTART, aftershock=aftershock)
    line = (
        f"straybit replay {flip_of(WRONG_AFTER_RESTART)} --target shop:Shop "
        f"{'--aftershock ' * aftershock}--seed"
    )
    assert (trial.outcome, trial.replay[: len(line)]) == (outcome, line)


@pytest.mark.parametrize(("aftershock", "outcome"), [(False, "MASKED"), (True, "LATENT")])
@pytest.mark.usefixtures("shops")
def test_the_reference_cluster_is_restarted_if_the_setup_says_so(monkeypatch, aftershock, outcome):
    """Only the aftershock finds latent damage from a flip in a request."""
    shop = Shop()
    monkeypatch.setattr(
        "straybit.targets.reference.clusters.Clusters.cluster", lambda *_: shop.backend
    )
    monkeypatch.setattr(
        "straybit.search.campaign.reference.player.ClusterSystem", lambda *_, **__: shop
    )
    assert [
        trial.outcome for trial in campaign(WRONG_AFTER_RESTART, target="", aftershock=aftershock)
    ] == [outcome]


@pytest.mark.parametrize(
    ("flips", "served"),
    [((flip_of(0),), True), ((STATE + "load/3",), False), ((flip_of(0), STATE + "load/3"), False)],
)
def test_only_flips_in_requests_are_played_with_storage_nodes(flips, served):
    """A trial with any flip in gossip needs nodes without timers."""
    assert is_served(TrialSpec(id="t1", flips=flips)) is served


def test_a_stepped_trial_carries_the_message_of_its_setup():
    """The number of nodes, the defences and the seed decide the bytes of the message."""
    setup = Setup(nodes=2, defences=("entry-digest",), seed=5)
    message = record_gossip(MessageSelector.parse("gossip-1:gossip-2/state"), setup)
    trial = stepped(
        STATE + "magic/0/control",
        nodes=2,
        defences="entry-digest",
        seed=5,
        rounds=0,
        aftershock=False,
    )
    assert trial.receipts[0].crc == message.crc
    assert "--gossip-only 2 --defences entry-digest --backend sim --seed 5" in trial.replay


class SlowToAcknowledge(CoreMembers):
    """Members that acknowledge and read a message only while somebody waits,
    as real processes may.
    """

    has_waited = False

    def __init__(self):
        super().__init__()
        receipts = self.proxy.receipts
        self.proxy.receipts = lambda *link: [
            one if self.has_waited else msgspec.structs.replace(one, delivered=None)
            for one in receipts(*link)
        ]

    def felt(self, receipt):
        return super().felt(receipt) if self.has_waited else None

    def wait_until(self, done, within_s, *, every_s=0.0):
        self.has_waited |= within_s > 0
        return done()


def test_a_stepped_trial_waits_for_a_late_acknowledgement():
    """A flip that was sent gets its verdict, even if the acknowledgement is not there at once."""
    spec = TrialSpec(
        id="a-7", flips=(STATE + "gossip-3.version/62",), setup=Setup(aftershock=False)
    )
    trial = play_steps(SlowToAcknowledge(), spec)
    assert (trial.id, trial.outcome) == ("a-7", "SPREAD")


class Talk(System):
    """A system, its backend and its proxy in one.

    Each `drive` sends the pieces of one round, up or down the link.
    A connection that was not cut is in the middle of a message.
    """

    def __init__(self, *rounds):
        self.backend = self.proxy = self
        self.links, self.clock = Topology.sized(eu=(3, 1)), FakeClock()
        self.rounds, self.passages = [[("up", b"\0the rest of a body")], *rounds], []

    def observe(self, link):
        return nullcontext()

    def cut(self, link):
        del self.rounds[0]

    def drive(self, link):
        for way, data in self.rounds.pop(0) if self.rounds else ():
            where = {"proxy": link, "connection": 0, "direction": Direction(way)}
            self.passages.append(
                TrafficEvent(
                    seq=len(self.passages), t=self.clock.now(), event="data", data=data, **where
                )
            )
        return ()

    def traffic(self, since):
        return ObservedTraffic(self.passages[since:], [])


HEAD = b"PUT /b/k HTTP/1.1\r\nContent-Length: 5\r\n\r\n"
REPLY = b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"
ROUNDS = (
    [],
    [("up", HEAD), ("up", b"1"), ("up", b"9")],
    [],
    [("up", b"."), ("up", b"9"), ("up", b"8"), ("down", REPLY)],
    [("up", HEAD + b"24.50")],
)


@pytest.mark.parametrize(("ordinal", "body"), [(0, b"19.98"), (1, b"24.50")])
def test_the_recorded_message_is_the_one_that_will_be_flipped(ordinal, body):
    """Traffic is sent until the message with that ordinal is complete,
    and each piece is read once.
    """
    message = record_message(Talk(*ROUNDS), MessageSelector.parse(f"{LINK}/request/{ordinal}"))
    assert [bytes.fromhex(field.value) for field in message.fields if field.name == "body"] == [
        body
    ]


@pytest.mark.parametrize(
    ("rounds", "aim", "came"),
    [
        (ROUNDS, "request/2", "request (2)"),
        (ROUNDS, "down/request", "reply (1)"),
        ((), "request", "nothing"),
    ],
)
def test_a_recording_says_what_came_instead(rounds, aim, came):
    """The error counts the messages of each kind that came in the same direction."""
    with pytest.raises(NeverCameError) as error:
        record_message(Talk(*rounds), MessageSelector.parse(f"{LINK}/{aim}"))
    assert str(error.value).endswith(f"on that link, in that direction: {came}")


def test_a_recording_waits_twice_as_long_as_a_trial():
    """The system's `sent_within_s` also limits the wait for the message to record."""
    talk = Talk()
    talk.sent_within_s, began = 30.0, talk.clock.now()
    with pytest.raises(NeverCameError):
        record_message(talk, MessageSelector.parse(f"{LINK}/request"))
    assert talk.clock.now() - began == pytest.approx(60, abs=1)
