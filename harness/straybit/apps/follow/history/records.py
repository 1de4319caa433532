"""The records of a history: a `StoredBaseline`, then a `StoredPlace` for each place that was tried.

This module does no I/O.
"""

from __future__ import annotations

from typing import Literal, NamedTuple

import msgspec

from straybit.apps.follow.evidence.baseline import Baseline
from straybit.apps.follow.history.masking import mask_kind, mask_text
from straybit.apps.follow.history.messages import StoredMessage
from straybit.apps.follow.model import Action, RunObservation
from straybit.apps.follow.route.kinds import MessageKind
from straybit.apps.follow.route.places import Place
from straybit.apps.follow.route.spelling import Excerpt
from straybit.apps.follow.route.value import VaryingValue
from straybit.engine.capture.messages import Capture, CapturedMessage
from straybit.engine.capture.unread import Unread
from straybit.engine.experiment.runner import Failure
from straybit.quoting import gate
from straybit.quoting.complaints import Complaint
from straybit.targets.compose.description.links import ComposeLink
from straybit_faults.receipt import Receipt


class StoredComplaint(NamedTuple):
    """See `Complaint`."""

    service: str
    words: str
    is_exit: bool


class StoredRun(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """See `RunObservation`."""

    messages: tuple[StoredMessage, ...]
    failure: Failure | None = None
    hung: bool = False
    receipt: Receipt | None = None
    complaints: tuple[StoredComplaint, ...] = ()
    states: dict[str, str] = {}
    gaps: tuple[str, ...] = ()

    @classmethod
    def of(cls, run: RunObservation, messages: tuple[StoredMessage, ...]) -> StoredRun:
        """Return a masked run, given its masked messages."""
        receipt = run.receipt and msgspec.structs.replace(run.receipt, context="", crc=None)
        complaints = (
            StoredComplaint(complaint.service, mask_text(complaint.words), complaint.is_exit)
            for complaint in run.complaints
        )
        return cls(
            messages=messages,
            failure=gate.mask_data(run.failure),
            hung=run.hung,
            receipt=gate.mask_data(receipt),
            complaints=tuple(complaints),
            states={service: mask_text(state) for service, state in run.states.items()},
            gaps=run.gaps,
        )

    def restore(self) -> RunObservation:
        """Return the run as a judge reads it."""
        complaints = (
            Complaint(service, words, is_exit=is_exit)
            for service, words, is_exit in self.complaints
        )
        return RunObservation(
            failure=self.failure,
            hung=self.hung,
            capture=Capture(self.messages),
            receipt=self.receipt,
            complaints=tuple(complaints),
            states=self.states,
            gaps=self.gaps,
        )


class StoredValue(msgspec.Struct, frozen=True, omit_defaults=True):
    """The value that was followed: a text, an `Excerpt`, or a `VaryingValue` if it has a `kind`."""

    name: str
    excerpt: bytes = b""
    kind: MessageKind | None = None
    path: str = ""
    index: int = 0

    @classmethod
    def of(cls, value: str) -> StoredValue:
        """Return a masked value."""
        name = mask_text(value)
        if isinstance(value, Excerpt):
            return cls(name, excerpt=gate.mask_bytes(value.data))
        if isinstance(value, VaryingValue):
            kind = mask_kind(value.kind)
            return cls(name, kind=kind, path=mask_text(value.path), index=value.index_at_path)
        return cls(name)

    def restore(self) -> str:
        """Return the value as a judge searches for it."""
        if self.excerpt:
            return Excerpt(self.name).with_data(self.excerpt)
        if self.kind is not None:
            return VaryingValue.at(self.name, self.kind, self.path, self.index)
        return self.name


class StoredBaseline(msgspec.Struct, frozen=True, kw_only=True):
    """See `Baseline`. `lookalikes` is stored because masking hides a value in a cookie."""

    version: Literal[1] = 1
    value: StoredValue
    runs: tuple[StoredRun, ...]
    idle: tuple[StoredMessage, ...]
    is_reset: bool
    hosts_application: bool
    unproxied: tuple[ComposeLink, ...]
    unread: tuple[Unread, ...]
    services: tuple[str, ...]
    links_inside_tls: frozenset[str]
    aims_at_paths: bool
    lookalikes: tuple[MessageKind, ...]

    def restore(self) -> Baseline:
        """Return the baseline as a judge reads it."""
        return Baseline(
            observations=tuple(run.restore() for run in self.runs),
            idle=self.idle,
            is_reset=self.is_reset,
            hosts_application=self.hosts_application,
            unproxied=self.unproxied,
            unread=self.unread,
            services=self.services,
            links_inside_tls=self.links_inside_tls,
            aims_at_paths=self.aims_at_paths,
        )


class PlaceAddress(NamedTuple):
    """A path in one message of the last baseline run."""

    link: str
    connection: int
    turn: int
    path: str

    @classmethod
    def of(cls, place: Place) -> PlaceAddress:
        """Return the address of a place. Copies of the value in one list have the same."""
        return cls(place.sent.link, place.sent.connection, place.sent.turn, mask_text(place.path))

    def is_in(self, message: CapturedMessage) -> bool:
        """Return whether this is the message of the address."""
        is_same_connection = (message.link, message.connection) == (self.link, self.connection)
        return is_same_connection and message.turn == self.turn


class StoredStep(msgspec.Struct, frozen=True, kw_only=True):
    """A `Step` at the place with this `address`, and what its `run` showed."""

    action: Action
    address: PlaceAddress
    became: str
    run: StoredRun


class StoredPlace(msgspec.Struct, frozen=True, kw_only=True):
    """All runs for one place of the value; see `PlaceEvidence`."""

    address: PlaceAddress
    is_exhausted: bool
    steps: tuple[StoredStep, ...]
