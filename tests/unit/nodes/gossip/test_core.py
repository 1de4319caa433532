"""The core of a gossip member:
what it sends, marks, tells, verifies and reopens in response to events.
"""

from random import Random

import pytest

from straybit_nodes.gossip import effects as fx
from straybit_nodes.gossip import messages as m
from straybit_nodes.gossip.codec import Bad
from straybit_nodes.gossip.core import Core, Origin
from straybit_nodes.gossip.effects import LOGGED_MAX
from straybit_nodes.gossip.places import Work
from straybit_nodes.gossip.rules import Rules
from straybit_nodes.topology import GENERATION

PEERS = {f"gossip-{number}": number for number in range(2, 7)}


def made(rules=None, *, defences=(), balancer=False, ticks=False, **origin):
    core = Core(
        Origin(name="gossip-1", address=1, generation=GENERATION, balancer=balancer, **origin),
        PEERS,
        rules or Rules(),
        defences,
        Random(1),
        now=0.0,
    )
    core.resume(0.0, ticks=ticks)
    core.out.drain()
    return core


def entry(owner="gossip-2", **values):
    base = {
        "address": int(owner[-1]),
        "status": m.UP,
        "load": 0,
        "generation": GENERATION,
        "version": 1,
    }
    return m.GossipEntry(owner, **(base | values))


def dials(core):
    return [effect for effect in core.out.drain() if isinstance(effect, fx.Connect)]


def sent(core):
    return [effect.message for effect in core.out.drain() if isinstance(effect, fx.Send)]


def begin(core, peer="gossip-2", now=0.0):
    """Start an exchange with `peer`, connect it, and return its number."""
    core.jobs.round(now, peer)
    (dial,) = dials(core)
    assert dial.address == core.peers.address(peer)
    core.connected(dial.id, now)
    return dial.id


def learn(core, *entries, sender="gossip-6", now=0.0):
    core.received(core.accepted(now), sender, m.StateMessage(entries), now)


def fail(core, peer="gossip-2", now=0.0):
    """Start an exchange with `peer` that fails to connect."""
    core.jobs.round(now, peer)
    (dial,) = dials(core)
    core.lost(dial.id, now, "refused")


def test_an_exchange_from_the_callers_side():
    """The caller sends a digest, then the requested entries and its own,
    then closes and frees the slot.
    """
    core = made()
    learn(core, entry("gossip-3"))
    core.out.drain()
    conn = begin(core)
    assert {row.owner for row in sent(core)[0].rows} == {"gossip-1", "gossip-3"}
    core.received(conn, "gossip-2", m.StateMessage((entry(),), ("gossip-3",)), 0.1)
    send, close = core.out.drain()[:2]
    assert [each.owner for each in send.message.entries] == ["gossip-1", "gossip-3"]
    assert close == fx.Close(conn)
    assert core.view.entries["gossip-2"].version == 1
    assert not core.jobs.places.busy
    assert core.jobs.exchanges == {"ok": 1, "failed": 0}


def test_an_exchange_from_the_callees_side_takes_no_slot():
    """With every slot and the queue full, a digest is still answered and its state merged."""
    core = made(Rules(slots=1, queue=0))
    core.jobs.round(0.0, "gossip-2")
    assert len(core.jobs.places.busy) == 1
    conn = core.accepted(0.0)
    core.received(conn, "gossip-3", m.Digest((entry("gossip-3").row,)), 0.0)
    (answer,) = sent(core)
    assert [each.owner for each in answer.entries] == ["gossip-1"]
    assert answer.wanted == ("gossip-3",)
    core.received(conn, "gossip-3", m.StateMessage((entry("gossip-3"),)), 0.0)
    assert "gossip-3" in core.view.entries
    assert core.inflight == 1


def test_heartbeats_keep_what_is_stored_and_count_apart():
    """A member accepts a poisoned entry about itself and repeats it in its heartbeat,
    but remembers its origin.
    """
    core = made()
    learn(core, entry("gossip-1", address=0x81, version=7))
    core.heartbeat()
    own = core.view.entries["gossip-1"]
    assert (own.address, own.version) == (0x81, 8)
    assert (core.own.address, core.own.heartbeats) == (1, 1)
    assert fx.Keep(GENERATION, 0, 1) in core.out.drain()


def test_an_owner_that_refutes_contradicts():
    """With `owner_refutes`, a member replaces a wrong address in its own entry,
    at a higher version.
    """
    core = made(Rules(owner_refutes=True))
    learn(core, entry("gossip-1", address=0x81, version=7))
    own = core.view.entries["gossip-1"]
    assert (own.address, own.version) == (1, 8)


def test_an_owner_sets_its_own_status():
    """A new status is published with a higher version."""
    core = made()
    core.originate(3)
    own = core.view.entries["gossip-1"]
    assert (own.status, own.version, core.own.status) == (3, 1, 3)


def test_failure_marks_tells_and_verifies():
    """After a failed exchange the peer is marked, reported and verified as often as configured,
    0.2 s apart.
    """
    core = made(Rules(tell_count=3, verify_retries=2))
    learn(core, entry(version=4))
    core.out.drain()
    fail(core, now=1.0)
    assert core.jobs.marks == {"gossip-2": (GENERATION, 4)}
    tells = dials(core)
    assert len({dial.address for dial in tells}) == 3
    assert 2 not in {dial.address for dial in tells}
    core.connected(tells[0].id, 1.0)
    assert sent(core) == [m.Failed("gossip-2", GENERATION, 4)]
    core.received(tells[0].id, "gossip-3", m.Ok(), 1.0)
    assert tells[0].id not in core.jobs.places.busy
    for tell in tells[1:]:
        core.lost(tell.id, 1.0, "reset")
    times = []
    while core.timers.next is not None:
        now = core.timers.next
        core.wake(now)
        for dial in dials(core):
            if dial.address == 2:
                times.append(round(now - 1.0, 6))
            core.lost(dial.id, now, "refused")
    assert times == [0.2, 0.4]


@pytest.mark.parametrize(("connects", "costs_s"), [(False, 0.5), (True, 1.0)])
def test_a_member_that_does_not_answer_costs_a_time_out(connects, costs_s):
    """An unreachable peer fails after the connect timeout.

    A connected one has twice as long to answer.
    """
    core = made(Rules(tell_count=0, verify_retries=0))
    core.jobs.round(5.0, "gossip-2")
    conn = dials(core)[0].id
    if connects:
        core.connected(conn, 5.0)
    assert core.timers.next == 5.0 + costs_s
    core.wake(5.0 + costs_s)
    assert fx.Close(conn) in core.out.drain()
    assert "gossip-2" in core.jobs.marks
    assert core.timers.next is None


def test_a_balancer_only_marks():
    """A balancer neither reports nor verifies failures, and ignores reports from others."""
    core = made(balancer=True)
    fail(core)
    assert set(core.jobs.marks) == {"gossip-2"}
    assert dials(core) == []
    assert core.timers.next is None
    conn = core.accepted(0.0)
    core.received(conn, "gossip-4", m.Failed("gossip-3", GENERATION, 1), 0.0)
    assert sent(core) == [m.Ok()]
    assert not core.jobs.places.busy


def test_who_is_told_verifies_unless_it_has_marked_the_peer():
    """A failure report starts one verification,
    unless it is about a marked peer or the member itself.
    """
    core = made()
    core.received(core.accepted(0.0), "gossip-4", m.Failed("gossip-2", GENERATION, 1), 0.0)
    assert [job.work for job in core.jobs.places.busy.values()] == [Work.VERIFY]
    core = made(Rules(tell_count=0, verify_retries=0))
    fail(core)
    for owner in ("gossip-2", "gossip-1", "gossip-9"):
        core.received(core.accepted(0.0), "gossip-4", m.Failed(owner, GENERATION, 1), 0.0)
    assert not core.jobs.places.busy


@pytest.mark.parametrize("on", [True, False])
@pytest.mark.parametrize("how", ["news", "contact"])
def test_good_news_about_a_marked_peer_reopens_its_case(how, on):
    """A newer entry or a message from a marked peer unmarks and verifies it.

    Without the rule it stays marked.
    """
    core = made(Rules(tell_count=0, verify_retries=0, reopen_on_news=on, reopen_on_contact=on))
    learn(core, entry(version=4))
    core.out.drain()
    fail(core)
    core.out.drain()
    if how == "news":
        learn(core, entry(version=5))
    else:
        core.received(core.accepted(0.0), "gossip-2", m.Digest(()), 0.0)
    assert ("gossip-2" not in core.jobs.marks) == on
    assert [job.work for job in core.jobs.places.busy.values()] == [Work.VERIFY] * on


def test_old_news_reopens_nothing():
    """An entry that is not newer than the mark does not remove it."""
    core = made(Rules(tell_count=0, verify_retries=0))
    learn(core, entry(version=4))
    core.out.drain()
    fail(core)
    learn(core, entry(version=4, address=0xFF))
    assert core.view.entries["gossip-2"].address == 0xFF
    assert "gossip-2" in core.jobs.marks


def test_a_successful_exchange_unmarks():
    """A marked peer that answers is unmarked."""
    core = made(Rules(tell_count=0, verify_retries=0))
    fail(core)
    core.out.drain()
    conn = begin(core)
    core.received(conn, "gossip-2", m.StateMessage((entry(),)), 0.0)
    assert core.jobs.marks == {}


def test_an_answer_settles_what_was_to_be_verified():
    """Verifications of a peer that wait for a slot or for their time are dropped
    when it answers.
    """
    core = made(Rules(slots=1, tell_count=0))
    fail(core)
    core.jobs.round(0.0, "gossip-2")
    core.received(core.accepted(0.0), "gossip-2", m.Digest(()), 0.0)
    assert [job.work for job in core.jobs.places.waiting.values()] == [Work.VERIFY]
    assert core.timers.next == 0.2
    (conn,) = core.jobs.places.busy
    core.connected(conn, 0.0)
    core.received(conn, "gossip-2", m.StateMessage((entry(),)), 0.0)
    assert not core.jobs.places.waiting
    assert not core.jobs.places.busy
    assert core.timers.next == 2.0


def test_rounds_avoid_marked_peers_and_now_and_then_try_one():
    """Only every tenth round goes to a marked member, to find those that have returned."""
    core = made(Rules(tell_count=0, verify_retries=0, slots=None))
    fail(core)
    picked = []
    for _ in range(40):
        core.jobs.round(0.0)
        picked += [dial.address for dial in dials(core)]
    assert picked.count(2) == 4
    assert set(picked) == {2, 3, 4, 5, 6}


def test_contacts_limit_whom_a_member_speaks_to_first():
    """After a resume with contacts, only those are partners until the member learns of others."""
    core = made()
    core.stop(0.0)
    core.clear()
    core.resume(0.0, ["gossip-3"], ticks=False)
    assert core.peers.known() == ["gossip-3"]
    learn(core, entry("gossip-5"))
    assert core.peers.known() == ["gossip-3", "gossip-5"]


def test_a_leg_waits_for_place_and_exchange_and_holds_its_slot():
    """A place is granted after the exchange and holds its slot until released.

    Then the next queued job starts.
    """
    core = made(Rules(slots=1))
    core.jobs.request(7, "gossip-2", 0.0)
    core.jobs.request(8, "gossip-3", 0.0)
    (dial,) = dials(core)
    core.connected(dial.id, 0.0)
    core.received(dial.id, "gossip-2", m.StateMessage((entry(),)), 0.0)
    assert fx.Send(fx.HERE, m.Granted(7, 2)) in core.out.drain()
    assert dials(core) == []
    core.lost(dial.id, 0.0, "closed")
    core.jobs.release(7, 0.3)
    (following,) = dials(core)
    assert following.address == 3
    core.jobs.release(8, 0.4)
    assert fx.Close(following.id) in core.out.drain()
    assert not core.jobs.places.busy
    assert core.jobs.exchanges == {"ok": 1, "failed": 0}


@pytest.mark.parametrize(
    ("peer", "reason"),
    [("gossip-9", m.Reason.UNKNOWN), ("gossip-2", m.Reason.FAILED), ("gossip-3", m.Reason.FULL)],
)
def test_why_a_place_is_denied(peer, reason):
    """A denial tells the storage node its reason (unknown, failed or full) and holds no slot."""
    core = made(Rules(slots=1, queue=0, tell_count=0, verify_retries=0))
    fail(core)
    core.jobs.round(0.0, "gossip-4")
    conn = core.accepted(0.0)
    core.received(conn, "storage-1", m.Subscribe(), 0.0)
    core.out.drain()
    core.received(conn, "storage-1", m.PlaceMessage(1, peer), 0.0)
    assert sent(core) == [m.Denied(1, reason)]


def test_a_place_whose_exchange_fails_is_denied():
    """No leg is sent to a peer that gossip could not reach."""
    core = made(Rules(tell_count=0, verify_retries=0))
    core.jobs.request(1, "gossip-2", 0.0)
    core.lost(dials(core)[0].id, 0.0, "refused")
    assert fx.Send(fx.HERE, m.Denied(1, m.Reason.FAILED)) in core.out.drain()


def test_stopping_ends_everything_and_denies_who_waits():
    """Stopping closes all connections, denies places, cancels timers,
    and refuses new connections.
    """
    core = made(Rules(slots=1), ticks=True)
    core.jobs.request(1, "gossip-2", 0.0)
    core.jobs.request(2, "gossip-3", 0.0)
    inbound = core.accepted(0.0)
    core.out.drain()
    core.stop(1.0)
    effects = core.out.drain()
    assert all(fx.Send(fx.HERE, m.Denied(number, m.Reason.STOPPED)) in effects for number in (1, 2))
    assert fx.Close(inbound) in effects
    assert core.timers.next is None
    assert core.inflight == 0
    late = core.accepted(2.0)
    assert core.out.drain() == [fx.Close(late)]


def test_only_a_member_that_is_not_running_can_be_cleared():
    """Clearing a running member is an error.

    A stopped one keeps only its own entry, as configured.
    """
    core = made()
    learn(core, entry(), entry("gossip-1", address=0x81, version=3))
    with pytest.raises(ValueError, match="stop it"):
        core.clear()
    core.stop(0.0)
    core.clear()
    assert list(core.view.entries.values()) == [entry("gossip-1", version=0)]


def test_ticks_make_rounds_and_heartbeats_at_their_rates():
    """Three seconds of ticks have about twenty rounds and six heartbeats.

    With ticks off there are none.
    """
    core = made(Rules(slots=None, connect_timeout_s=100.0), ticks=True)
    while core.timers.next <= 3.0:
        core.wake(core.timers.next)
    assert len(dials(core)) == pytest.approx(20, abs=1)
    assert core.own.heartbeats == pytest.approx(6, abs=1)
    core.tick(3.0, on=False)
    assert core.timers.next > 50


def test_a_silent_inbound_connection_is_closed():
    """An idle inbound connection is closed after a while, unless it belongs to a subscriber."""
    core = made()
    silent, subscriber = core.accepted(0.0), core.accepted(0.0)
    core.received(subscriber, "storage-1", m.Subscribe(), 0.0)
    core.out.drain()
    assert core.timers.next == 2.0
    core.wake(2.0)
    assert core.out.drain() == [fx.Close(silent)]
    assert core.timers.next is None


def test_subscribers_hear_of_changes():
    """A subscriber gets all entries, then changes:
    a new address at once, a new version with the next round.
    """
    core = made(ticks=True)
    conn = core.accepted(0.0)
    core.received(conn, "storage-1", m.Subscribe(), 0.0)
    assert sent(core) == [m.StateMessage((entry("gossip-1", version=0),), (), replace=True)]
    learn(core, entry(address=9))
    assert sent(core)[-1] == m.StateMessage((entry("gossip-1", version=0), entry(address=9)))
    learn(core, entry(address=9, version=2))
    assert sent(core) == []
    core.wake(core.timers.next)
    core.wake(0.15)
    assert entry(address=9, version=2) in [
        each for state in sent(core) if isinstance(state, m.StateMessage) for each in state.entries
    ]


def test_a_refused_frame_is_counted_logged_and_fails_its_exchange():
    """The peer's connection closes, the defence is named, and the exchange counts as failed."""
    core = made(Rules(tell_count=0, verify_retries=0))
    conn = begin(core)
    core.out.drain()
    core.refused(conn, Bad("gossip-crc", "checksum", "state", "gossip-2", 0xABCD), 0.1)
    effects = core.out.drain()
    assert fx.Close(conn) in effects
    logged = [
        effect.fields
        for effect in effects
        if isinstance(effect, fx.WriteLog) and effect.event == "refused"
    ]
    assert logged == [
        {
            "defence": "gossip-crc",
            "from": "gossip-2",
            "kind": "state",
            "crc": 0xABCD,
            "why": "checksum",
        }
    ]
    assert core.out.detections == {"gossip-crc": 1}
    assert core.jobs.exchanges["failed"] == 1


def test_an_answer_of_the_wrong_kind_fails_the_exchange():
    """An answer to a digest that is not a state message is rejected."""
    core = made()
    conn = begin(core)
    core.received(conn, "gossip-2", m.Ok(), 0.0)
    assert core.jobs.exchanges["failed"] == 1
    assert "gossip-2" in core.jobs.marks


def test_a_kept_generation_is_what_a_restarted_member_says():
    """A restarted member uses its last generation, at version 0,
    and continues to count its heartbeats.
    """
    core = made(kept=fx.Keep(GENERATION + 5, 0, 40))
    own = core.view.entries["gossip-1"]
    assert (own.generation, own.version, core.own.generation, core.own.heartbeats) == (
        GENERATION + 5,
        0,
        GENERATION,
        40,
    )
    core.stop(0.0)
    core.clear()
    assert core.view.entries["gossip-1"].generation == GENERATION
    assert fx.Keep(GENERATION, 0, 40) in core.out.drain()


def test_verifications_that_wait_are_bounded():
    """The number of scheduled verifications never exceeds the size of the queue."""
    core = made(Rules(queue=4, slots=None, tell_count=0))
    for peer in PEERS:
        core.jobs.round(0.0, peer)
    for dial in dials(core):
        core.lost(dial.id, 0.0, "refused")
    core.wake(1.0)
    assert len(dials(core)) == 4 < len(PEERS)


@pytest.mark.parametrize("version", [0, 9])
def test_a_digest_that_names_one_owner_often_gets_one_answer(version):
    """A damaged or malicious digest costs no more than a valid one."""
    core = made()
    conn = core.accepted(0.0)
    row = m.DigestRow("gossip-1", GENERATION, version, 0)
    core.received(conn, "gossip-3", m.Digest((row,) * 26_000), 0.0)
    (answer,) = sent(core)
    assert [each.owner for each in answer.entries] == ["gossip-1"]
    assert len(answer.wanted) <= 1


@pytest.mark.parametrize("defence", ["entry-digest", "value-bounds"])
def test_one_message_adds_few_lines_to_the_log(defence):
    """However many entries of a message are refused, all are counted and few are logged."""
    core = made(defences=frozenset({defence}))
    learn(core, *(entry("gossip-2", generation=2**40 + number) for number in range(5_000)))
    lines = [effect.fields for effect in core.out.drain() if isinstance(effect, fx.WriteLog)]
    assert core.out.detections[defence] == 5_000
    assert len(lines) == LOGGED_MAX + 1
    assert sum(line.get("count", 1) for line in lines) == 5_000
