"""The evidence of one trial: receipts, messages that were read, notices, and damage."""

from __future__ import annotations

import math
from collections.abc import Collection, Mapping
from weakref import WeakKeyDictionary

import msgspec

from straybit.journal.records import Detection
from straybit.target import Answer, Backend, Exit, Notice, Step, System
from straybit.trial.attribution import attribute, names_of, receiver_of
from straybit.trial.flips import ToxicRequest
from straybit.trial.spread import Damage, Spread
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction


class _Past(msgspec.Struct):
    """What earlier trials on a system left behind:
    flips that nobody noticed, and damage that clients found.

    `damage` maps the request and what was wrong with its answer to whether
    that trial had written what was read.
    """

    flips: list[str] = []
    damage: dict[tuple[str, str], bool] = {}


def damage_in(answer: Answer) -> str:
    """Return what is still wrong with the answer to a client that reads again,
    or an empty string.
    """
    return answer.wrong or (f"is refused by {answer.noticed_by}" if answer.noticed_by else "")


_PAST: WeakKeyDictionary[Backend, _Past] = WeakKeyDictionary()


class Collector:
    """Collects the evidence of one trial from `begin` to `end`.

    `toxics` are the trial's toxics by name,
    and `receivers` the services that receive the changed messages.
    Each toxic name is used only once in the life of a system,
    so a receipt belongs to exactly one trial.
    """

    def __init__(
        self, system: System, toxics: Mapping[str, ToxicRequest], receivers: Collection[str]
    ) -> None:
        self._system = system
        self._backend = system.backend
        self._past = _PAST.setdefault(self._backend, _Past())
        self._toxics = toxics
        self._receivers = receivers
        self.links = sorted({toxic.link for toxic in toxics.values()})
        self._exits: int
        self._began = math.inf
        self._until = math.inf
        self._troubles: tuple[str, ...] = ()
        self._crashed: tuple[str, ...] = ()
        self._notices: list[Notice] = []
        self._whole: set[int] = set()
        self.deaf: set[str] = set()
        """The `unread` receivers that report what they read, so they did not read the flip;
        set by `all_felt`.
        """
        self.receipts: tuple[Receipt, ...] = ()
        self.felt: dict[int, float] = {}
        self.answers: list[Answer] = []
        """What clients got from `drive`."""
        self.reread: tuple[Answer, ...] = ()
        """What they got when they read again, after the fault was removed."""
        self.is_doubtful = False
        """Whether clients found damage that an earlier trial left,
        but that this trial may also have caused.
        """
        self._old: tuple[Answer, ...] = ()
        self._before: dict[tuple[str, str], bool] = {}
        self.suspects: tuple[str, ...] = ()
        """Flips of earlier trials on a system of a user that nobody noticed.

        They may do damage late.
        """
        self.spread = Spread({}, ())

    def begin(self) -> None:
        """Record the current state. Only what happens after this call counts as evidence."""
        self._exits = len(self._backend.exits())
        self._began = self._backend.clock.now()
        self._before, self.suspects = dict(self._past.damage), tuple(self._past.flips)
        for _ in self._system.notices():
            pass
        self.spread = Spread(self._system.golden(), self._receivers, self._server)
        if log := getattr(self._backend, "error_log", None):
            log.begin()

    def _server(self, service: str) -> str:
        replicas = self._system.application_replicas
        return (
            self._backend.server(service)
            if replicas is None or service in replicas
            else "the application"
        )

    def end(self) -> None:
        """Collect the evidence that is available now, and ignore everything that happens later."""
        self.refresh()
        self.all_felt()
        self._troubles, self._crashed = self.host_troubles(), self.crashed()
        self._until = self._backend.clock.now()
        if not self._system.is_own and not self.detections():
            changed = (
                one.flip for one in self.receipts if one.is_about_content and not one.control
            )
            self._past.flips += changed

    # -- clients -----------------------------------------------------------------------------------

    def drive(self, link: str) -> None:
        """Send a little traffic over `link` and keep what its clients got."""
        self.answers += (self._stamp(answer, link) for answer in self._system.drive(link))

    def read_again(self) -> tuple[Answer, ...]:
        """Read again what was written, and return the answers that show damage.

        Damage that was already found after an earlier trial is ignored,
        unless this trial used the same resource.
        """
        written = {answer.about for answer in self.answers}.union(*map(names_of, self.receipts))
        found = [self._stamp(answer, "") for answer in self._system.reread()]
        self._old = tuple(
            a for a in found if (a.request, damage_in(a)) in self._before and a.about not in written
        )
        self.is_doubtful = not all(
            self._before[answer.request, damage_in(answer)] for answer in self._old
        )
        new = tuple(answer for answer in found if answer not in self._old)
        self.reread += new
        damaged = tuple(filter(damage_in, new))
        self._past.damage |= {
            (answer.request, damage_in(answer)): answer.about in written for answer in damaged
        }
        return damaged

    @property
    def lost(self) -> tuple[Answer, ...]:
        """The requests that got no answer since the first flip was sent."""
        return tuple(answer for answer in self._affected() if answer.lost)

    @property
    def hung(self) -> tuple[Answer, ...]:
        """The requests since the first flip whose client had to be killed."""
        return tuple(answer for answer in self._affected() if answer.hung)

    def _affected(self) -> list[Answer]:
        """Return the answers from `drive` and `reread` that came after the first flip was sent."""
        sent = min((r.sent for r in self.receipts if r.sent is not None), default=math.inf)
        return [answer for answer in (*self.answers, *self.reread) if (answer.at or 0.0) >= sent]

    def _stamp(self, answer: Answer, link: str) -> Answer:
        at = self._backend.clock.now() if answer.at is None else answer.at
        return msgspec.structs.replace(answer, at=at, link=answer.link or link)

    # -- the proxy's receipts ----------------------------------------------------------------------

    def refresh(self) -> None:
        """Fetch the receipts of this trial from the proxy. Raises ProxyError."""
        found = [r for link in self.links for r in self._backend.proxy.receipts(link)]
        mine = sorted((r for r in found if r.toxic in self._toxics), key=lambda r: r.seq)
        self.receipts = tuple(map(self._drop_front_ack, mine))
        self.spread.add_receivers(map(receiver_of, mine))
        if not self.delivered:
            self.all_felt()
            self.receipts = tuple(
                msgspec.structs.replace(r, delivered=r.delivered or self.felt.get(r.seq))
                for r in self.receipts
            )

    def _drop_front_ack(self, receipt: Receipt) -> Receipt:
        """Drop an acknowledgement by another proxy in front of the caller:
        it does not prove delivery to the caller.

        A receiver that closes the connection at once may not acknowledge a message
        that it did read.
        """
        if not self._backend.fronted or receipt.direction == Direction.UP:
            return receipt
        return msgspec.structs.replace(receipt, delivered=None)

    @property
    def delivered(self) -> bool:
        """Whether every flip had left the proxy and was acknowledged, as of the last `refresh`."""
        return not self.unsent and all(r.delivered is not None for r in self.receipts)

    @property
    def unsent(self) -> frozenset[str]:
        """Names of the toxics that have found no message to flip."""
        return frozenset(self._toxics) - {r.toxic for r in self.receipts}

    # -- what receivers read -----------------------------------------------------------------------

    def all_felt(self) -> bool:
        """Ask the receivers whether they read the changed message,
        and return whether all of them did.
        """
        deaf = {
            receiver_of(r) for r in self.receipts if r.seq not in self._whole and not self._feel(r)
        }
        notices = self._match_notices()
        for receipt in self.receipts:
            named = [n.at for n in notices[receipt.seq] if n.service == receiver_of(receipt)]
            if named and receipt.seq not in self.felt:
                self.felt[receipt.seq] = min(named)
        self.deaf = deaf.intersection(self.unread())
        return len(self.felt) == len(self.receipts)

    def _feel(self, receipt: Receipt) -> bool:
        """Record when the message was read.

        Return False if the receiver is known not to have read it.
        """
        if (
            receipt.bytes and receipt.sent is None
        ):  # any answer belongs to another request of the same name
            return True
        about = (receipt.proxy, receipt.identity)
        replies = (a.at for a in self.answers if (a.link, a.request) == about and not a.lost)
        moment = next(
            (at for at in replies if at is not None and at >= (receipt.sent or 0.0)), None
        )
        if moment is None:
            can_be_read = receipt.is_about_content and not receipt.dropped
            moment = self._system.felt(receipt) if can_be_read else receipt.sent
        if moment is not None and moment < math.inf:
            self.felt[receipt.seq] = moment
            self._whole.add(receipt.seq)
        return moment != math.inf

    def unread(self) -> tuple[str, ...]:
        """Return the receivers that acknowledged a changed message
        but are not known to have read it.
        """
        return tuple(sorted({receiver_of(r) for r in self.receipts if r.seq not in self.felt}))

    # -- who noticed -------------------------------------------------------------------------------

    def detections(self) -> tuple[Detection, ...]:
        """Return everyone who noticed a flipped message, in order of time; `at_s` is monotonic."""
        found = {notice for notices in self._match_notices().values() for notice in notices}
        return tuple(
            Detection(by=n.by, service=n.service, at_s=n.at, detail=n.about, algorithm=n.algorithm)
            for n in sorted(found, key=lambda n: (n.at, n.service, n.by))
        )

    def noticed_after(self, by: str | None = None) -> tuple[float | None, ...]:
        """Return, for each receipt, the seconds until it was noticed; None if it was not.

        `by` names a check or an algorithm. By default, any check counts.
        """
        notices = self._match_notices()
        times = [
            [n.at for n in notices[r.seq] if by in (None, n.by, n.algorithm or None)]
            for r in self.receipts
        ]
        return tuple(
            min(at) - (r.sent or 0.0) if at else None
            for r, at in zip(self.receipts, times, strict=True)
        )

    def unattributed(self) -> tuple[str, ...]:
        """Return a line for everything that was reported during the trial
        and that no flip of it explains.
        """
        notices, known = self._all_notices()
        counted = {notice for found in self._match_notices().values() for notice in found}
        others = known.difference(*map(names_of, self.receipts))
        left = (
            notice for notice in notices if notice not in counted and notice.about not in others
        )
        noticed = (
            f"{n.by} at {n.service} noticed something{f' about {n.about}' if n.about else ''}"
            for n in left
        )
        return (
            *noticed,
            *(f"{a.request} {damage_in(a)}, as after an earlier trial" for a in self._old),
        )

    def _match_notices(self) -> dict[int, list[Notice]]:
        names = {receipt.seq: names_of(receipt) for receipt in self.receipts}
        notices, known = self._all_notices()
        return attribute(names, self.receipts, notices, known=known, whole=self._whole)

    def _all_notices(self) -> tuple[list[Notice], frozenset[str]]:
        """Return what the system and its clients noticed during the trial,
        and the names of changed messages.

        Clients, and systems that run one trial at a time,
        can only notice this trial's flips, under any name.
        So their notices count for this trial,
        unless they name a message that another flip has changed.
        """
        if not self._is_over:
            self._notices += self._system.notices()
        by_clients = [
            Notice(by=a.noticed_by, service=a.link.partition(":")[0], at=a.at or 0.0, about=a.about)
            for a in (*self.answers, *self.reread)
            if a.noticed_by
        ]
        shared, ours = (
            (self._notices, by_clients)
            if self._system.is_own
            else ([], [*self._notices, *by_clients])
        )
        known = recent = frozenset[str]().union(*map(names_of, self.receipts))
        if any(notice.about not in known for notice in (*shared, *ours)):
            book = self._backend.proxy.receipts()
            known = known.union(*map(names_of, book))
            recent = recent.union(
                *(names_of(r) for r in book if r.sent is not None and r.sent >= self._began)
            )
        sure = (
            msgspec.structs.replace(n, is_sure=n.is_sure or n.about not in recent) for n in ours
        )
        return [notice for notice in (*shared, *sure) if notice.at <= self._until], known

    # -- who was damaged ---------------------------------------------------------------------------

    def look(self, step: Step = None) -> tuple[Damage, ...]:
        """Return what is wrong now, and remember it for the verdict."""
        return self.spread.look(self._system.state(), step, at=self._backend.clock.now())

    def crashed(self) -> tuple[str, ...]:
        """Return the services whose process ended by itself."""
        return (
            self._crashed
            if self._is_over
            else tuple(e.service for e in self._exited() if not e.host)
        )

    def last_words(self) -> str:
        """Return the last line in the log of the first service that crashed,
        as the end of a sentence.
        """
        return next(
            (f'; the last line of {e.service}: "{e.words}"' for e in self._exited() if e.words), ""
        )

    def host_troubles(self) -> tuple[str, ...]:
        """Return a line for each fault of the host that affected services or evidence.

        Any makes the trial INVALID.
        """
        if self._is_over:
            return self._troubles
        return (*(f"{e.service}: {e.host}" for e in self._exited() if e.host), *self._system.lost())

    @property
    def _is_over(self) -> bool:
        return self._until < math.inf

    def _exited(self) -> tuple[Exit, ...]:
        return self._backend.exits()[self._exits :]
