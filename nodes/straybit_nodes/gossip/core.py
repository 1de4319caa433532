"""A gossip member without sockets or a clock.

It receives messages, connections and times, and returns effects.
Theory of operation.
Everything that this member starts by itself is a job that needs a slot.
Rounds, tells, verifications and requests between storage nodes share a few slots and one queue.
A job's exchange fails if its peer cannot be reached, does not answer in time,
or sends an answer that is refused.
After a failure, the member marks the peer with the generation and version it was known by,
tells a few random members, and verifies the peer again a few times.
A member that is told verifies for itself, unless it has already marked the peer.
A newer entry of a marked peer, or a message from it, removes the mark,
and the peer is verified again.

A peer without newer entries for many of this member's heartbeats is contacted directly,
and marked if this fails.

If the peer has crashed, this process ends: the peer sends nothing, so its mark stays.
If the peer's address was corrupted, it never ends:
the peer keeps sending, each message reopens the case,
and each verification goes to an address where nobody answers.
These verifications fill the slots, and requests wait behind them for longer than any client does.
"""

from __future__ import annotations

import struct
from collections.abc import Callable, Iterable, Mapping, Sequence
from random import Random
from zlib import crc32

import msgspec

from straybit_nodes.gossip import effects as fx
from straybit_nodes.gossip import messages as m
from straybit_nodes.gossip.bounds import Bounds
from straybit_nodes.gossip.checks import Checks
from straybit_nodes.gossip.codec import Bad
from straybit_nodes.gossip.jobs import Jobs
from straybit_nodes.gossip.own import Origin, OwnEntry
from straybit_nodes.gossip.peers import Peers, Silence
from straybit_nodes.gossip.places import Job
from straybit_nodes.gossip.rules import Rules
from straybit_nodes.gossip.seal import Seals
from straybit_nodes.gossip.sync import Sync
from straybit_nodes.gossip.view import EntryTable

__all__ = ["IDLE_FACTOR", "LEAVE_FANOUT", "TOMBSTONE_BEATS", "Core", "Origin"]

IDLE_FACTOR = 4
"""Time after which a silent inbound connection is closed, in connect timeouts."""
LEAVE_FANOUT = 3
"""Number of members that a leaving member informs itself.

One is enough if the exchange succeeds.
"""
TOMBSTONE_BEATS = 172_800
"""Number of own heartbeats (one day) to keep the entry of a member that left.

One cut off for longer may restore it.
"""


class Core:
    """A gossip member. Every method takes `now` in seconds of one monotonic clock.

    `out.drain` returns the effects to carry out after each call,
    and `timers.next` the time to call `wake`.

    `members` are the configured addresses of all other members.
    `view` holds what the member knows about all members, itself included;
    `own` creates its own entries;
    `jobs` are the exchanges that it starts by itself.
    Answering other members needs no slot, so it never waits for this member's own jobs.
    """

    def __init__(
        self,
        origin: Origin,
        members: Mapping[str, int],
        rules: Rules,
        defences: Iterable[str],
        rng: Random,
        now: float,
    ) -> None:
        defences = frozenset(defences)
        age_s = max(origin.age_s, origin.kept.heartbeats * rules.heartbeat_interval_s)
        bounds = Bounds(
            origin.generation, age_s, now, rules.heartbeat_interval_s, members=len(members) + 1
        )
        self.name = origin.name
        self.rules = rules
        self.view = EntryTable(_memory_id(origin, now))
        self.peers = Peers(origin.name, members, self.view, rng)
        self.out = fx.Outbox()
        self.timers = fx.Timers()
        self.jobs = Jobs(origin, self.peers, rules, defences, self.out, self.timers)
        self._checks = Checks(
            Seals(origin.key) if "entry-digest" in defences else None,
            bounds if "value-bounds" in defences else None,
            self.out,
        )
        self.own = OwnEntry(origin, self._checks.seal)
        self._rng = rng
        self._era = 0
        """Increases when ticks are switched or the member stops,
        which ends the timed rounds and heartbeats.
        """
        self._ticks = False
        self._inbound: dict[int, tuple[str, int] | None] = {}
        """Inbound connections; once a digest is answered,
        each has its peer and the `upto` of the answer.
        """
        self.subscribers: set[int] = set()
        """The connections of storage nodes: one or none."""
        self._changed: dict[str, None] = {}
        """Owners of entries that subscribers have not received yet."""
        self._sync = Sync(origin.name, self.view)
        self._silence, self._tombstones = Silence(), Silence()
        self._adopt_own(self.own.first(origin.kept.generation))

    @property
    def inflight(self) -> int:
        """Return the number of exchanges in progress, started by either side."""
        return len(self.jobs.places.busy) + len(self._inbound) - len(self.subscribers)

    # Starting and stopping

    def resume(
        self, now: float, contacts: Iterable[str] | None = None, *, ticks: bool = True
    ) -> None:
        """Start.

        `contacts` limits the configured members to contact before they are in the view;
        None allows all.
        """
        self.jobs.start()
        if self.own.status == m.LEFT:
            self.own.status, self.own.generation = m.UP, self.own.generation + 1
            self._adopt_own(self.own.first())
        self.peers.limit(contacts)
        self.tick(now, on=ticks)
        for conn in self.subscribers:
            self._send_view(conn)

    def tick(self, now: float, *, on: bool) -> None:
        """Turn timed rounds and heartbeats on or off.

        The first ones start at a random time within an interval.
        """
        self._era += 1
        self._ticks = on
        if on and self.jobs.running:
            self._repeat(self._round, self.rules.gossip_interval_s, now)
            self._repeat(self._beat, self.rules.heartbeat_interval_s, now)

    def stop(self, now: float) -> None:
        """Stop: close all connections and deny pending requests for slots."""
        self._era += 1
        self.jobs.stop(now)
        for conn in [each for each in self._inbound if each not in self.subscribers]:
            self._finish(conn)
        self.timers.clear()

    def clear(self) -> None:
        """Forget all entries and marks, and create the own entry again.

        Raises ValueError while running.
        """
        if self.jobs.running:
            raise ValueError(f"{self.name} is running; stop it before its state is cleared")
        for each in (self.view, self.jobs.marks, self.jobs.damping, self._changed):
            each.clear()
        self._sync = Sync(self.name, self.view)
        self._silence, self._tombstones = Silence(), Silence()
        self.peers.refresh()
        self._adopt_own(self.own.first())
        self._push(replace=True)

    def wake(self, now: float) -> None:
        """Handle all timers that are due."""
        self.timers.run(now)

    def _repeat(self, action: Callable[[float], None], interval_s: float, now: float) -> None:
        """Call `action` at regular intervals until this era ends.

        The first call comes at a random time within one interval.
        """
        era = self._era

        def again(later: float) -> None:
            self.timers.add(later + interval_s, again, needed=lambda: era == self._era)
            action(later)

        self.timers.add(
            now + self._rng.random() * interval_s, again, needed=lambda: era == self._era
        )

    def _round(self, now: float) -> None:
        self.jobs.round(now)
        self._push()

    # The member's own entry

    def heartbeat(self, status: int | None = None) -> None:
        """Increase the own version and update the load.

        Address and status stay as stored, even if they are wrong.
        If `status` is given, it replaces the stored one.
        """
        held, places = self.view.entries[self.name], self.jobs.places
        load = min(len(places.busy) + len(places.waiting), 0xFFFF)
        self._adopt_own(
            self.own.next(held, held.address, held.status if status is None else status, load)
        )

    def originate(self, status: int) -> None:
        """Set the own status and publish it."""
        self.own.status = status
        self.heartbeat(status)
        self._push()

    def leave(self) -> list[str]:
        """Announce that this member leaves.

        Return a few random members to exchange with before it is stopped.
        Raises ValueError unless it is running.
        """
        if not self.jobs.running:
            raise ValueError(f"{self.name} is not running; resume it before it leaves")
        self.own.left += 1
        self.originate(m.LEFT)
        return self.peers.audience(self.name, LEAVE_FANOUT, self.jobs.marks)

    def _adopt_own(self, entry: m.GossipEntry) -> None:
        """Store an entry about this member like any other.

        With the rule `owner_refutes`, correct it first.
        """
        if self.rules.owner_refutes and (entry.address, entry.status) != (
            self.own.address,
            self.own.status,
        ):
            entry = self.own.next(entry, self.own.address, self.own.status, entry.load)
        self.view.put(entry)
        self._changed[self.name] = None
        self.out.add(fx.Keep(entry.generation, self.own.left, self.own.heartbeats))

    # Entries of other members

    def _merge(self, entries: Sequence[m.GossipEntry], sender: str, now: float, crc: int) -> bool:
        """Store the entries that the rules prefer; return whether no entry was refused."""
        urgent, whole = False, True
        view, marks, heard = self.view, self.jobs.marks, self._silence.heard
        known = view.entries
        if self._checks.are_on:
            entries = [entry for entry in entries if known.get(entry.owner) is not entry]
            passed = self._checks.filter_state(entries, sender, now, crc)
            entries, whole = passed, len(passed) == len(entries)
        for entry in entries:
            owner = entry.owner
            held = known.get(owner)
            if held is entry or not view.better(entry):
                continue
            if owner == self.name:
                self._adopt_own(entry)
            else:
                view.put(entry)
                self._changed[owner] = None
                heard(owner)
                if held is None or m.LEFT in (held.status, entry.status):
                    self._update_membership(entry)
            newer_than_mark = owner in marks and (entry.generation, entry.version) > marks[owner]
            if newer_than_mark and entry.status != m.LEFT and self.rules.reopen_on_news:
                self.jobs.reopen(owner, now)
            urgent = (
                urgent
                or held is None
                or held.address != entry.address
                or held.status != entry.status
            )
        if urgent or not self._ticks:  # other changes wait for the next round
            self._push()
        return whole

    def _update_membership(self, entry: m.GossipEntry) -> None:
        """Handle the new entry of a member that joined, left or returned."""
        owner = entry.owner
        self.peers.refresh()
        if entry.status == m.LEFT:
            self._tombstones.heard(owner)
            self._silence.forget(owner)
            self._sync.forget(owner)
            self.jobs.settle(owner)
        else:
            self._tombstones.forget(owner)

    def _beat(self, now: float) -> None:
        """Make a heartbeat, contact silent members, and forget those that left long ago."""
        self.heartbeat()
        self._silence.beat += 1
        self._tombstones.beat += 1
        for peer in self._silence.overdue(self.rules.silent_after):
            if peer not in self.jobs.marks:
                self.out.log("silent", {"peer": peer})
                self.jobs.round(now, peer)
        for owner in self._tombstones.overdue(TOMBSTONE_BEATS):
            self._tombstones.forget(owner)
            self.view.drop(owner)
            self.peers.bury(owner)

    def _push(self, *, replace: bool = False) -> None:
        """Send the changed entries to subscribers."""
        if self._changed and self.subscribers:
            changed = m.StateMessage(
                tuple([self.view.entries[owner] for owner in self._changed]), (), replace
            )
            for conn in sorted(self.subscribers):
                self.out.add(fx.Send(conn, changed))
        self._changed.clear()

    def _send_view(self, conn: int) -> None:
        self.out.add(
            fx.Send(conn, m.StateMessage(tuple(self.view.entries.values()), (), replace=True))
        )

    # Connections, inbound and outbound

    def accepted(self, now: float) -> int:
        """Accept a connection and return its number."""
        conn = self.out.number()
        if self.jobs.running:
            self._inbound[conn] = None
            self.timers.add(
                now + IDLE_FACTOR * self.rules.connect_timeout_s,
                lambda _: self._finish(conn),
                needed=lambda: conn in self._inbound and conn not in self.subscribers,
            )
        else:
            self.out.add(fx.Close(conn))
        return conn

    def connected(self, conn: int, now: float) -> None:
        """Handle an established outbound connection."""
        job = self.jobs.places.busy.get(conn)
        if job is None:
            self.out.add(fx.Close(conn))
            return
        self.jobs.await_answer(job, now)
        if job.about is not None:
            self.out.add(fx.Send(conn, m.Failed(*job.about)))
        else:
            digest = self._sync.open(job.peer)
            job.mark = digest.upto
            self.out.add(fx.Send(conn, digest))

    def lost(self, conn: int, now: float, why: str) -> None:
        """Handle a connection that was closed or could not be established."""
        job = self.jobs.places.busy.get(conn)
        if job is not None:
            if not job.granted:
                self.jobs.fail(job, now, why)
            return
        self._inbound.pop(conn, None)
        if conn in self.subscribers:
            self.subscribers.discard(conn)
            self.jobs.release_all(conn, now)

    def refused(self, conn: int, bad: Bad, now: float) -> None:
        """Count and log a refused frame, and close its connection."""
        if bad.by == "parse":
            self.out.detections["parse"] += 1
            self.out.log("parse-error", {"from": bad.sender, "crc": bad.crc, "why": bad.why})
        else:
            self.out.refused(bad.by, bad.sender, bad.kind, bad.crc, [bad.why])
        self._cut(conn, now, f"refused by {bad.by}: {bad.why}")

    def received(
        self, conn: int, sender: str, message: m.Message, now: float, crc: int = 0
    ) -> None:
        """Handle a message; `crc` is the checksum of its frame, for the log."""
        job = self.jobs.places.busy.get(conn)
        if job is not None:
            self._take_answer(job, sender, message, now, crc)
        elif conn in self.subscribers:
            self.serve(conn, message, now)
        elif conn in self._inbound:
            if sender in self.jobs.marks and self.rules.reopen_on_contact:
                self.jobs.reopen(sender, now)
            self._answer(conn, sender, message, now, crc)

    def _take_answer(self, job: Job, sender: str, message: m.Message, now: float, crc: int) -> None:
        """Handle a peer's answer to a job."""
        match message:
            case m.StateMessage() if job.about is None and not job.granted:
                quiet = self.view.mark == job.mark
                whole = self._merge(message.entries, sender, now, crc)
                last = self._sync.reply(job.peer, job.mark, message, quiet=quiet, whole=whole)
                self.out.add(fx.Send(job.id, last))
                self.out.add(fx.Close(job.id))
                self.jobs.succeed(job, now)
            case m.Ok() if job.about is not None:
                self.out.add(fx.Close(job.id))
                self.jobs.leave(job, now)
            case _:
                self.jobs.abort(job, now, f"answered with {m.KIND_OF[type(message)]}")

    def _answer(self, conn: int, sender: str, message: m.Message, now: float, crc: int) -> None:
        """Answer a message on a connection that another member opened."""
        match message:
            case m.Digest():
                rows = self._checks.filter_values(message.rows, sender, "digest", now, crc)
                if rows is not message.rows:
                    message = msgspec.structs.replace(message, rows=tuple(rows))
                state = self._sync.answer(sender, message)
                self._inbound[conn] = sender, state.upto
                self.out.add(fx.Send(conn, state))
            case m.StateMessage():
                whole = self._merge(message.entries, sender, now, crc)
                if (pending := self._inbound[conn]) is not None:
                    self._sync.end(*pending, message, whole=whole)
                self._finish(conn)
            case m.Failed(owner):
                self.out.add(fx.Send(conn, m.Ok()))
                self._finish(conn)
                self.jobs.check_rumour(owner, now)
            case m.Subscribe():
                self.subscribers.add(conn)
                self._send_view(conn)
            case _:
                self._finish(conn)

    def serve(self, conn: int, message: m.Message, now: float) -> None:
        """Handle a request of a storage node, or of this process."""
        match message:
            case m.PlaceMessage(number, peer):
                self.jobs.request(number, peer, now, conn)
            case m.Release(number):
                self.jobs.release(number, now, conn)
            case _:
                self._cut(conn, now, "not a subscriber's message")

    def _finish(self, conn: int) -> None:
        self._inbound.pop(conn, None)
        self.out.add(fx.Close(conn))

    def _cut(self, conn: int, now: float, why: str) -> None:
        self.out.add(fx.Close(conn))
        self.lost(conn, now, why)


def _memory_id(origin: Origin, now: float) -> int:
    """Return the number that identifies a member's memory.

    It is always 1 for a first start, so that runs are reproducible.
    """
    return 2 + crc32(struct.pack(">d", now)) if origin.kept.generation else 1
