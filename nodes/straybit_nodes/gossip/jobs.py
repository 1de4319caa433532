"""The jobs that a member starts by itself, and its reactions when they fail."""

from __future__ import annotations

from straybit_nodes.gossip import effects as fx
from straybit_nodes.gossip.failures import Damping, FailureAlarm
from straybit_nodes.gossip.messages import Denied, Granted, Reason
from straybit_nodes.gossip.own import Origin
from straybit_nodes.gossip.peers import Peers
from straybit_nodes.gossip.places import Job, Places, Work
from straybit_nodes.gossip.rules import Rules

ANSWER_FACTOR = 2
"""Time for a connected peer to answer, in connect timeouts:
the peer is alive, but may be slow or paused.

If a slow peer were treated like one that cannot be reached,
a busy machine alone could cause the collapse of July 2008.
A higher value suits a machine that is short of processor time;
a lower one detects paused servers sooner.
"""


class Jobs:
    """The jobs of one member, and the peers that it has marked as failed.

    When a job gets a slot, its connection has the same number as the job.
    `succeed` or `fail` ends the job; a job that holds a place for a request is ended by `release`.
    """

    def __init__(
        self,
        origin: Origin,
        peers: Peers,
        rules: Rules,
        defences: frozenset[str],
        out: fx.Outbox,
        timers: fx.Timers,
    ) -> None:
        self.running = False
        self.places = Places(rules.slots, rules.queue)
        self.damping = Damping(on="failed-peer-damping" in defences)
        self.marks: dict[str, tuple[int, int]] = {}
        """The failed peers, each with the (generation, version) it was known by when it failed."""
        self.exchanges = {"ok": 0, "failed": 0}
        self._verifications: dict[int, str] = {}
        """The peer of each scheduled verification, by its number."""
        self._alarm = FailureAlarm()
        self._raises_alarms = "gossip-alarm" in defences
        self._origin = origin
        self._peers = peers
        self._rules = rules
        self._out = out
        self._timers = timers
        self._tickets: dict[tuple[int, int], Job] = {}

    def round(self, now: float, peer: str | None = None, done: int | None = None) -> None:
        """Exchange with `peer`, or a random member.

        If `done` is given, a `Done` with this number reports the end.
        """
        peer = peer if peer is not None else self._peers.partner(self.marks)
        if peer is None:
            self._report_done(done, "there is nobody to gossip with")
        else:
            self._enter(
                Job(self._out.number(), Work.GOSSIP, peer, self._rules.verify_retries, done=done),
                now,
            )

    def request(self, number: int, peer: str, now: float, conn: int = fx.HERE) -> None:
        """Request a place for talking to `peer`, after an exchange with it.

        `Granted` or `Denied` is the answer.
        `conn` is the connection of the subscriber that sent the request.
        """
        ticket = (conn, number)
        address = self._peers.address(peer)
        job = Job(self._out.number(), Work.REQUEST, peer, self._rules.verify_retries, ticket=ticket)
        if not self.running or address is None or ticket in self._tickets:
            self._report_failure(
                job, Reason.STOPPED if not self.running else Reason.UNKNOWN, "unknown"
            )
        elif not self._rules.gossip_before_request:
            self._grant(job, address)
        elif (
            peer in self.marks and not self._origin.balancer
        ):  # otherwise, one paused server would block all others
            self._report_failure(job, Reason.FAILED, f"{peer} is marked as failed")
        else:
            self._tickets[ticket] = job
            self._enter(job, now)

    def release(self, number: int, now: float, conn: int = fx.HERE) -> None:
        """Release a place, or cancel the request for it."""
        job = self._tickets.pop((conn, number), None)
        if job is None:
            return
        if job.id in self.places.busy and not job.granted:
            self._out.add(fx.Close(job.id))
        self.leave(job, now)

    def release_all(self, conn: int, now: float) -> None:
        """Release all places of a subscriber that has disconnected."""
        for _, number in [ticket for ticket in self._tickets if ticket[0] == conn]:
            self.release(number, now, conn)

    def start(self) -> None:
        """Allow new jobs, and forget the results of earlier exchanges."""
        self.running = True
        self._alarm = FailureAlarm()

    def stop(self, now: float) -> None:
        """Stop all jobs and deny pending requests for places."""
        self.running = False
        for job in self.places.clear(now):
            self._out.add(fx.Close(job.id))
            self._report_failure(job, Reason.STOPPED, "stopped")
        self._tickets.clear()
        self._verifications.clear()

    # Failures, marks, and verifications

    def await_answer(self, job: Job, now: float) -> None:
        """Handle an established connection: the peer now has a limited time to answer."""
        job.connected = True
        self._timers.add(
            now + ANSWER_FACTOR * self._rules.connect_timeout_s,
            lambda later: self.abort(job, later, "no answer in time"),
            needed=lambda: job.id in self.places.busy and not job.granted,
        )

    def abort(self, job: Job, now: float, why: str) -> None:
        """Close the connection of a job, and handle its exchange as failed."""
        self._out.add(fx.Close(job.id))
        self.fail(job, now, why)

    def succeed(self, job: Job, now: float) -> None:
        """Handle a successful exchange."""
        self._record(job.peer, ok=True)
        self.settle(job.peer)
        if job.ticket is not None:
            self._grant(job, self._peers.address(job.peer) or 0)
        else:
            self._report_done(job.done, None)
            self.leave(job, now)

    def fail(self, job: Job, now: float, why: str) -> None:
        """Handle a failed exchange: mark the peer, tell other members, and verify it later."""
        self.leave(job, now)
        if job.work is Work.TELL:
            return
        self._record(job.peer, ok=False)
        self._report_failure(job, Reason.FAILED, why)
        known = self._peers.version(job.peer)
        if job.peer not in self.marks:
            self._out.log("marked", {"peer": job.peer, "why": why})
        self.marks[job.peer] = known
        if self._origin.balancer:
            return
        if self._rules.tell_count and self.damping.may("tell", job.peer, now):
            for target in self._peers.audience(job.peer, self._rules.tell_count, self.marks):
                self._enter(
                    Job(self._out.number(), Work.TELL, target, about=(job.peer, *known)), now
                )
        if job.retries > 0 and len(self._verifications) < self.places.queue:
            self._verify_later(job.peer, job.retries - 1, now)

    def check_rumour(self, peer: str, now: float) -> None:
        """Handle a message from another member that it could not reach `peer`."""
        if (
            peer != self._origin.name
            and peer not in self.marks
            and self._peers.address(peer) is not None
        ):
            self.verify(peer, self._rules.verify_retries, now)

    def reopen(self, peer: str, now: float) -> None:
        """Verify `peer`, which was marked as failed but has shown a sign of life."""
        if self.damping.may("reopen", peer, now):
            self._unmark(peer)
            self.verify(peer, self._rules.verify_retries, now)

    def verify(self, peer: str, retries: int, now: float) -> None:
        """Exchange with `peer` to check whether it is up; balancers leave this to other members."""
        if self.running and not self._origin.balancer and self.damping.may("verify", peer, now):
            self._enter(Job(self._out.number(), Work.VERIFY, peer, retries), now)

    def settle(self, peer: str) -> None:
        """Remove the mark of a peer that answered or left, and cancel its verifications."""
        self._unmark(peer)
        for number in [each for each, about in self._verifications.items() if about == peer]:
            del self._verifications[number]
        self.places.drop(Work.VERIFY, peer)

    def _verify_later(self, peer: str, retries: int, now: float) -> None:
        number = self._out.number()
        self._verifications[number] = peer
        self._timers.add(
            now + self._rules.verify_after_s,
            lambda later: self.verify(self._verifications.pop(number), retries, later),
            needed=lambda: number in self._verifications,
        )

    def _unmark(self, peer: str) -> None:
        if self.marks.pop(peer, None) is not None:
            self._out.log("unmarked", {"peer": peer})

    def _record(self, peer: str, *, ok: bool) -> None:
        self.exchanges["ok" if ok else "failed"] += 1
        if self._raises_alarms and (alarm := self._alarm.record(peer, ok=ok)):
            self._out.detections["gossip-alarm"] += 1
            self._out.log("alarm", {"defence": "gossip-alarm", **alarm})

    # Places

    def leave(self, job: Job, now: float) -> None:
        """Release the slot of a job and start the next one."""
        following = self.places.leave(job, now)
        if following is not None:
            self._begin(following, now)

    def _enter(self, job: Job, now: float) -> None:
        if self._peers.address(job.peer) is None or not self.running:
            self._report_failure(
                job, Reason.UNKNOWN, f"{job.peer} is not known or this member is not running"
            )
        elif not self.places.enter(job, now):
            self._report_failure(job, Reason.FULL, "the queue is full")
        elif job.id in self.places.busy:
            self._begin(job, now)

    def _begin(self, job: Job, now: float) -> None:
        self._out.add(fx.Connect(job.id, self._peers.address(job.peer) or 0))
        self._timers.add(
            now + self._rules.connect_timeout_s,
            lambda later: self.abort(job, later, "nobody there"),
            needed=lambda: job.id in self.places.busy and not job.connected and not job.granted,
        )

    def _grant(self, job: Job, address: int) -> None:
        assert job.ticket is not None
        job.granted = True
        conn, number = job.ticket
        self._out.add(fx.Send(conn, Granted(number, address)))

    def _report_failure(self, job: Job, reason: Reason, why: str) -> None:
        """Report the failure of a job to its requester."""
        self._report_done(job.done, why)
        if job.ticket is not None and not job.granted:
            self._tickets.pop(job.ticket, None)
            conn, number = job.ticket
            self._out.add(fx.Send(conn, Denied(number, reason)))

    def _report_done(self, number: int | None, error: str | None) -> None:
        if number is not None:
            self._out.add(fx.Done(number, error))
