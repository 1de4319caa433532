"""Follow a value: repeat a test with one flipped bit each time, hop by hop, and see who notices."""

from __future__ import annotations

import os
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import KW_ONLY, dataclass

import msgspec

from straybit.backends.containers.containers import service_of
from straybit.capture.messages import Capture, CapturedMessage, is_setup
from straybit.capture.recording import generalise
from straybit.experiment.command import CommandRunner
from straybit.experiment.runner import BASELINE_RUNS
from straybit.experiment.wire_evidence import error_in
from straybit.follow.hops import OPEN, PROOF, Hit, Hop, HopVerdict, hop_of
from straybit.follow.route import (
    UNKNOWN,
    Contents,
    Kind,
    Place,
    common_contents,
    contents_of,
    find_changes,
    find_encrypted,
    find_places,
    kind_of,
    kinds_with,
    place_of_change,
    read_values,
    values_of,
)
from straybit.follow.spelling import find_value
from straybit.passwords import Secrets
from straybit.targets.compose.links import ComposeLink
from straybit.targets.compose.services import Complaint, ComposeServices
from straybit.targets.compose.traffic import TEST, ComposeTraffic, ends_of, link_name
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction

IDLE_S = 1.0
"""How long the application is watched before the test runs, and after its first run."""
ENOUGH = 4
"""Number of flips that only the test noticed,
or that were harmless, after which the search goes on to the next hop.
"""
MOST = 12
"""Number of flips that must all be noticed before a hop counts as protected,
unless it has fewer plausible ones.
"""
PATIENCE = 5
"""Number of runs without a flip in which an application may recover,
with new containers after the first one.
"""
MOST_HOPS = 40

_WORST_FIRST = (*OPEN, HopVerdict.NOTICED, HopVerdict.UNSEEN, HopVerdict.HARMLESS)


class TraceError(ValueError):
    """There is nothing to follow, or the test does not allow it. The message says what to do."""


class CommandRun(msgspec.Struct, frozen=True):
    """One run of the test.

    `failure` is None if it passed; `said` has the complaints that are not normal.
    """

    failure: str | None
    exchange: Capture
    receipt: Receipt | None = None
    said: tuple[Complaint, ...] = ()


@dataclass
class ValueTracer:
    """Repeats a test with flips in the traffic of an application.

    `services` are its containers, if it has any.
    `control` does everything except change the bits.
    `on_hop` is called with the hop after each flip.
    For `idle_s` and `enough`, see the constants that are their defaults.
    """

    runner: CommandRunner
    traffic: ComposeTraffic
    services: ComposeServices | None = None
    control: bool = False
    _: KW_ONLY
    idle_s: float = IDLE_S
    enough: int = ENOUGH

    def __post_init__(self) -> None:
        self.secrets = (
            Secrets(os.environ.items())
            if self.services is None
            else self.services.application.secrets
        )
        self.bypasses: Sequence[ComposeLink] = ()
        self.on_hop: Callable[[Hop], None] = lambda _: None
        self.flips = 0
        self.usual: Contents = {}
        self.runs: list[Capture] = []
        self.idle: tuple[CapturedMessage, ...] = ()
        """What services send although no test runs; it is not flipped."""
        self._is_clean = True
        self._linger_s = 0.0
        """How long services may go on working after the test."""
        self._earlier: tuple[CapturedMessage, ...] = ()
        """The messages of the last run that passed without a flip; they may show earlier damage."""
        self._left: dict[str, Counter[str]] = {}
        """Wrong states that earlier hops have left behind."""
        self._normal: set[tuple[str, str]] = set()
        """Kinds of complaints that came before the first flip,
        and of errors in answers that came without one.
        """
        self._doubtful: set[tuple[str, str]] = set()
        """Kinds of complaints that came without a flip.

        Unless they are normal, an earlier flip may be the cause.
        """
        self._proven: set[tuple[str, str]] = set()
        """Kinds of complaints that came again when their flip was repeated."""
        self._showing: set[str] = set()
        """Services whose `state` prints the value."""
        self._traced: dict[Kind, tuple[bytes, bytes]] = {}

    # -- runs --------------------------------------------------------------------------------------

    def record(self) -> None:
        """Run the test without a flip.

        Raises TraceError if it fails, or if nothing passes the proxies.
        """
        self.traffic.exchange()
        self.idle = self._listen()
        strangers = {
            self.secrets.mask(sent.identity) for sent in self.idle if TEST in ends_of(sent)
        }
        if strangers:
            raise TraceError(
                f"somebody else uses the application ({min(strangers)}); stop that first"
            )
        if self.services is not None:
            self.services.forget_finished()
        states = []
        for _ in range(BASELINE_RUNS):
            run = self.run()
            if run.failure is not None:
                raise TraceError(
                    f"the test does not pass without a flip: {run.failure}; make it pass every time"
                )
            if not self.runs and (late := self._listen()):
                values = values_of([Capture(run.exchange.messages + late)])
                is_late = any(find_places(value, late, self.idle) for value in values)
                self._linger_s = self.idle_s if is_late else 0.0
            self.runs.append(run.exchange)
            states.append({} if self.services is None else self.services.print_state())
        if not any(run.messages for run in self.runs):
            raise TraceError(
                "no message of the test or of a service passed a proxy; "
                "`straybit links` shows the links"
            )
        if self.services is not None:
            self.services.learn_state(*states[-2:])
        self.usual = common_contents([contents_of(run.messages) for run in self.runs[1:]])

    def _listen(self) -> tuple[CapturedMessage, ...]:
        """Return what is sent while no test runs."""
        time.sleep(self.idle_s)  # no event signals that the services are idle
        return self.traffic.exchange().messages

    def run(self, place: Place | None = None, bit: int = 0) -> CommandRun:
        """Run the test once, with a flip in `place` if that is given."""
        self.flips += place is not None
        services = self.services
        if services is not None:
            if self.flips:
                services.revive()
            services.reset()
        self.traffic.exchange()
        exits = 0 if services is None else len(services.exits())
        if place is not None:
            self.traffic.arm(
                place.sent, place.spelling.data, place.ordinal, bit, control=self.control
            )
        self.runner.prepare("")
        failure = self.runner.call(600.0, lambda: None)
        time.sleep(self._linger_s)
        exchange = self.traffic.exchange()
        for sent in exchange.messages:
            if TEST in ends_of(sent):
                self.secrets.learn(
                    (name, data.decode(errors="replace")) for name, data in read_values(sent)
                )
        said = [*(() if services is None else _complaints_of(services, exits)), *_errors(exchange)]
        if place is None and failure is None:
            self._earlier = exchange.messages
            self._normal |= {one.kind for one in said if one.code or not self.flips}
            self._doubtful |= {one.kind for one in said}
        what = None if failure is None else self.secrets.mask(failure.what)
        new = tuple(one for one in said if one.kind not in self._normal)
        return CommandRun(what, exchange, self.traffic.receipt, new)

    def _wrong_states(self) -> dict[str, Counter[str]]:
        """Return the states that differ from those before the first flip, by service."""
        if (services := self.services) is None:
            return {}
        return {
            name: now
            for name, one in services.usual.items()
            if (now := services.read_state(name)) != one.lines
        }

    # -- values ------------------------------------------------------------------------------------

    def values(self, chosen: str | None = None) -> list[str]:
        """Return the values that can be followed, the best one first,
        or only `chosen`, which may name an upload.
        """
        found = [value for value in values_of(self.runs[1:]) if self.secrets.mask(value) == value]
        return [next((value for value in found if value == chosen), chosen)] if chosen else found

    def follow(self, value: str) -> list[Hop]:
        """Return the hops of a value, in the order in which it takes them. Raises TraceError."""
        self._traced = {}
        usual = {} if self.services is None else self.services.usual
        self._showing = {
            name
            for name, one in usual.items()
            if any(find_value(value, "\n".join(one.lines).encode()))
        }
        messages = self.runs[-1].messages
        places = find_places(value, messages, self.idle)
        if not places:
            raise TraceError(
                f"{value} was not found in any message; it may be encrypted, or differ in each run"
            )
        tried = {
            kind: self._try_hop(kind, places)
            for kind in dict.fromkeys(place.kind for place in places)
        }
        for kind, (now, was) in [*self._traced.items()][: MOST_HOPS - len(tried)]:
            if kind not in tried and (place := place_of_change(value, kind, now, was, messages)):
                places.append(place)
                tried[kind] = self._try_hop(kind, places)
        encrypted = find_encrypted(messages, places)
        dark = (
            (sent.at, hop_of(kind_of(sent), value, unseen="encrypted with TLS"))
            for sent in encrypted
        )
        way = [hop for _, hop in sorted((*tried.values(), *dark), key=lambda one: one[0])]
        way += [
            _bypass(link, value)
            for link in self.bypasses
            if any(link.caller == hop.receiver for hop in way)
        ]
        return [msgspec.structs.replace(hop, message=self.secrets.mask(hop.message)) for hop in way]

    # -- flips -------------------------------------------------------------------------------------

    def _try_hop(self, kind: Kind, way: Sequence[Place]) -> tuple[float, Hop]:
        """Return when a kind of message is sent, and the worst verdict on its places."""
        places, hops = [place for place in way if place.kind == kind], []
        for place in places:
            hops.append(self._try_place(place, way))
            if not self._is_clean:
                self._recover(place)
            self._left = self._wrong_states()
            if hops[-1].verdict in OPEN:
                break
        return places[0].sent.at, min(hops, key=lambda hop: _WORST_FIRST.index(hop.verdict))

    def _try_place(self, place: Place, way: Sequence[Place]) -> Hop:
        """Flip bits of the value in one message until it is clear what becomes of the damage."""
        hits: list[Hit] = []
        half = (
            MOST // 2
        )  # the largest changes and the smallest: a check of the range notices only the former
        flips = [*place.flips[:half], *place.flips[half:][-half:]]
        for flip in flips:
            hits.append(self._flip(place, way, *flip))
            kinds = Counter(hit.verdict for hit in hits)
            self.on_hop(hop_of(place.kind, place.value, place.spelling.name, hits=hits))
            if kinds[HopVerdict.UNNOTICED] >= PROOF or kinds[HopVerdict.TEST] >= self.enough:
                break
            if len(kinds) == 1 and (
                kinds[HopVerdict.UNSEEN] >= PROOF or kinds[HopVerdict.HARMLESS] >= self.enough
            ):
                break
        missed = [
            flip for flip, hit in zip(flips, hits, strict=False) if hit.verdict in OPEN
        ] or flips
        if len(missed) == 1:  # a single miss may be a coincidence
            hits.append(self._flip(place, way, *missed[0]))
        return hop_of(place.kind, place.value, place.spelling.name, hits=hits)

    def _flip(self, place: Place, way: Sequence[Place], bit: int, now: str) -> Hit:
        """Flip one bit.

        After an effect, let the application recover, and retry if an earlier flip may be the cause.
        """
        was_clean = self._is_clean
        hit = self._try(place, way, bit, now)
        if hit.verdict is HopVerdict.UNSEEN:  # the message came in another order
            hit = self._try(place, way, bit, now)
        if hit.verdict in (HopVerdict.TEST, HopVerdict.NOTICED):
            self._recover(place)
            if not was_clean:
                hit = self._try(place, way, bit, now)
                self._recover(place)
        elif hit.verdict is HopVerdict.HARMLESS:
            late = self.run()
            if late.failure is not None:
                hit = Hit(now, HopVerdict.TEST, TEST, f"the next run failed: {late.failure}")
                self._recover(place)
        else:
            self._is_clean = False
        return hit

    def _recover(self, place: Place) -> None:
        """Run the test without a flip until it passes. Raises TraceError if it never does."""
        for number in range(PATIENCE):
            if self.run().failure is None:
                self._is_clean = True
                return
            if self.services is not None:
                self.services.revive(
                    [name for name in ends_of(place.sent) if name != TEST][number % 2 :][:1]
                )
        raise TraceError(
            "the test fails without a flip; "
            f"this began after a flip on the way from {place.sender} to {place.receiver}"
        )

    def _try(self, place: Place, way: Sequence[Place], bit: int, now: str) -> Hit:
        run = self.run(place, bit)
        if (
            run.said and run.said[0].kind not in self._proven
        ):  # a service may complain about something else
            first = {one.kind for one in run.said}
            self._recover(place)
            run = self.run(place, bit)
            self._proven |= first & {one.kind for one in run.said}
        if run.receipt is None or not _is_hit(run.exchange.messages, place, run.receipt):
            return Hit(now, HopVerdict.UNSEEN, words="the message was not sent again")
        for said in (one for one in run.said if one.kind in self._proven - self._doubtful):
            return Hit(now, HopVerdict.NOTICED, said.service, said.brief)
        for said in (one for one in run.said if one.kind in self._doubtful):
            words = (
                f'{said.service} also said "{said.brief}" without a flip; '
                "add a `reset`, or name its `notices`"
            )
            return Hit(now, HopVerdict.UNSEEN, words=words)
        return self._judge(run, place, way, now, is_changed=run.receipt.before != run.receipt.after)

    def _judge(
        self, run: CommandRun, place: Place, way: Sequence[Place], now: str, *, is_changed: bool
    ) -> Hit:
        """Return what became of a flip that no service complained about."""
        is_stored = run.failure is None and self._wrong_states() not in ({}, self._left)
        messages = run.exchange.messages
        fewer = kinds_with(place.value, self.runs[-1].messages) - kinds_with(place.value, messages)
        lost = {one.kind for one in way if one.spelling.name != UNKNOWN and one.kind in fewer}
        replaced = lost.intersection(kinds_with(now, messages) - kinds_with(now, self._earlier))
        is_passed_on = self._trace(run, place, now) or bool(replaced)
        if run.failure is not None:
            return Hit(now, HopVerdict.TEST, TEST, run.failure)
        if is_stored or is_passed_on or (is_changed and self._ends_at(place, way)):
            return Hit(now, HopVerdict.UNNOTICED)
        if lost or {one.kind for one in way} - set(map(kind_of, messages)):
            return Hit(
                now,
                HopVerdict.UNSEEN,
                words="the value was missing from the messages that usually follow",
            )
        if self._left:
            return Hit(
                now,
                HopVerdict.UNSEEN,
                words=f"{min(self._left)} still holds earlier damage; add a `reset`",
            )
        return Hit(now, HopVerdict.HARMLESS)

    def _trace(self, run: CommandRun, place: Place, now: str) -> bool:
        """Remember the other messages that a flip has changed, and return whether there are any."""
        others = (sent for sent in run.exchange.messages if kind_of(sent) != place.kind)
        found = find_changes(self.usual, others, self._earlier)
        sure = {kind for (kind, _), data in found.items() if any(find_value(now, data))}
        if any(
            kind not in sure and kind not in self._traced for kind, _ in found
        ):  # such as the time of day
            anyway = find_changes(self.usual, self.run().exchange.messages)
            found = {
                key: data for key, data in found.items() if key[0] in sure or key not in anyway
            }
        for (kind, field), data in found.items():
            self._traced.setdefault(kind, (data, min(self.usual[kind, field])))
        return bool(found)

    def _ends_at(self, place: Place, way: Sequence[Place]) -> bool:
        """Return whether the value cannot be traced beyond the receiver,
        so that accepting a wrong one is the damage.

        An answer may only repeat what the receiver knows;
        it counts if no other message of that service has the value.
        """
        if place.receiver == TEST:
            return True
        later = (other for other in way if other.sent.at > place.sent.at)
        goes_on = any(
            other.sender == place.receiver and other.receiver != place.sender for other in later
        )
        is_only = all(
            other.kind == place.kind for other in way if place.receiver in ends_of(other.sent)
        )
        return (
            not goes_on
            and place.receiver not in self._showing
            and (place.sent.direction == "up" or is_only)
        )


def _bypass(link: ComposeLink, value: str) -> Hop:
    """Return the hop that the value may make over a link without a proxy."""
    kind = link_name(link.caller, link.callee), Direction.UP, "", f"port {link.port}"
    return hop_of(kind, value, unseen="no proxy is on this link")


def _complaints_of(services: ComposeServices, known: int) -> Iterator[Complaint]:
    """Yield the exits after the first `known` ones, then complaints.

    Raises TraceError if the machine failed.
    """
    for exit in services.exits()[known:]:
        if exit.host:
            raise TraceError(f"{exit.service}: {exit.host}; try again")
        yield Complaint(
            service_of(exit.service), f"ended: {services.last_line(exit)}".removesuffix(": ")
        )
    yield from services.complaints()


def _errors(exchange: Capture) -> Iterator[Complaint]:
    for sent in exchange.messages:
        if not is_setup(sent) and (error := error_in(sent)):
            yield Complaint(ends_of(sent)[0], f"answered with the error {error}", code=error)


def _is_hit(messages: Sequence[CapturedMessage], place: Place, receipt: Receipt) -> bool:
    """Return whether a message of the same kind as that of `place` was flipped."""
    if (
        receipt.message
        and (receipt.message, generalise(receipt.identity or receipt.message)) == place.kind[2:]
    ):
        return True  # offsets cannot tell if the message is chunked
    places = (
        (sent.data, receipt.offset - sent.offset)
        for sent in messages
        if kind_of(sent) == place.kind
    )
    return any(0 <= at < len(data) and data[at] == receipt.before for data, at in places)
