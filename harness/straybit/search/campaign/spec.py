"""Specifications of trials: self-contained, and small enough to send to another machine."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterable

import msgspec

from straybit.backends import BackendError
from straybit_faults.flip import Flip, Link
from straybit_faults.identity import decode_identity, encode_identity
from straybit_faults.wire import Direction

_MESSAGE = re.compile(r"(?P<kind>[^/=]+)(=(?P<identity>.+?))?(/(?P<ordinal>[0-9]+))?")


class DamagedSystemError(BackendError):
    """The system keeps the damage of an earlier flip, so no other flip can be judged."""


class NeverCameError(ValueError):
    """The message to flip was not seen. The error lists the messages seen instead."""


class Setup(msgspec.Struct, frozen=True, kw_only=True):
    """The system of a trial: a `target`, or a gossip-only cluster with these nodes and defences.

    `rounds` is the number of gossip rounds after the flip.
    If `aftershock` is true and no effect was seen, the trial also looks for latent damage.
    `provoke` is the event of each trial on a compose file, as `EVENT[:NODE]`.
    """

    nodes: int = 3
    defences: tuple[str, ...] = ()
    seed: int = 0
    rounds: int = 2
    aftershock: bool = True
    target: str = ""
    provoke: str = ""


class TrialSpec(msgspec.Struct, frozen=True, kw_only=True):
    """One trial: its id, its flips, and its setup.

    The same spec has the same outcome on every machine.
    """

    id: str
    flips: tuple[str, ...]
    setup: Setup = Setup()

    def parsed(self) -> tuple[Flip, ...]:
        """Return the parsed flips. Raises FlipIdError."""
        return tuple(map(Flip.parse, self.flips))


class MessageSelector(msgspec.Struct, frozen=True):
    """The message to flip: number `ordinal` of its kind, counted from when the flip is armed.

    With an `identity`, such as `PUT *`, only matching messages count.
    """

    link: str
    direction: Direction
    kind: str
    ordinal: int = 0
    identity: str | None = None

    def __str__(self) -> str:
        named = "" if self.identity is None else f"={encode_identity(self.identity)}"
        return f"{self.link}/{self.direction}/{self.kind}{named}/{self.ordinal}"

    @classmethod
    def parse(cls, text: str) -> MessageSelector:
        """Parse `LINK/[up|down/]KIND[=IDENTITY][/ORDINAL]`, with an identity as in a flip id.

        Raises ValueError, or FlipIdError for the link.
        """
        link, *rest = text.split("/")
        Link.parse(link)
        direction = Direction.UP
        if rest and rest[0] in {"up", "down"}:
            direction = Direction(rest.pop(0))
        parts = _MESSAGE.fullmatch("/".join(rest))
        if parts is None:
            raise ValueError(
                f"{text!r} is not a message: use LINK/KIND, such as gossip-1:gossip-2/state"
            )
        identity = parts["identity"] and decode_identity(parts["identity"])
        return cls(link, direction, parts["kind"], int(parts["ordinal"] or 0), identity)


def describe_unseen(selector: MessageSelector, seen: Iterable[str]) -> str:
    """Return the text of a `NeverCameError`."""
    return (
        f"{selector} was not seen. "
        f"Messages seen on that link, in that direction: {', '.join(seen) or 'nothing'}"
    )


def trial_id_prefix(setup: Setup, flips: Iterable[str]) -> str:
    """Return six hex digits that identify a setup and a plan. Trial ids start with them."""
    members = msgspec.to_builtins(setup)
    for key in ("target", "provoke"):
        if not members[key]:
            del members[key]  # keep the ids stable for campaigns saved without this key
    text = "\n".join([msgspec.json.encode(members).decode(), *flips])
    return hashlib.blake2b(text.encode(), digest_size=3).hexdigest()
