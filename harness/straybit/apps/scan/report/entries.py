"""Journal entries from which a check builds its reports, stored as `Detail` records."""

from __future__ import annotations

import msgspec

from straybit.apps.scan.result import Repetition
from straybit.engine.capture.unread import Unread
from straybit.journal.records import Detail

DETAIL_OF = "check"


class CheckEntry(msgspec.Struct, frozen=True, omit_defaults=True, tag_field="type"):
    """The content of a `Detail`."""


class NotesEntry(CheckEntry, frozen=True, tag="notes"):
    """The notes on the result, and the unread traffic. They replace those of any earlier entry."""

    notes: tuple[str, ...] = ()
    unread: tuple[Unread, ...] = ()


class TlsEntry(CheckEntry, frozen=True, tag="ends-tls"):
    """The proxy was asked to end TLS, so this check does not count TLS as protection."""


class MessageEntry(CheckEntry, frozen=True, tag="message"):
    """The beginning of a message in which a bit was flipped, as the page shows it.

    Line ends are parts of their own, so that masking a header cannot swallow the next line.
    """

    number: int
    parts: tuple[str, ...]
    is_cut: bool = False


class FlipEntry(CheckEntry, frozen=True, tag="flip"):
    """One flip. `id` is that of its `Trial`, which has the receipt and the command to repeat it.

    `message` is the number of a `MessageEntry`, and `position` the flipped character in it.
    """

    id: str
    repetition: Repetition
    message: int | None = None
    position: int | None = None


class UnconfirmedEntry(CheckEntry, frozen=True, tag="unconfirmed"):
    """An earlier flip that had a different result when it was repeated."""

    id: str


AnyEntry = NotesEntry | TlsEntry | MessageEntry | FlipEntry | UnconfirmedEntry


def to_detail(entry: CheckEntry) -> Detail:
    """Return the journal record for an entry."""
    # Not converted to built-in types first: the gate would take enums for text, and may mask them.
    return Detail(of=DETAIL_OF, data={"entry": entry})


def from_detail(detail: Detail) -> AnyEntry:
    """Return the entry in a record that was read from a journal. Raises msgspec.ValidationError."""
    entry: AnyEntry = msgspec.convert(detail.data.get("entry"), AnyEntry)
    return entry
