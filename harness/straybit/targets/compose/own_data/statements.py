"""Remember the SQL statements that could remove rows. This module does no I/O.

It searches the bytes that clients send, so it needs no protocol parser, and can begin in the middle
of a connection. A text inside a value can look like a statement. That only matters if such a table
has lost rows.
"""

from __future__ import annotations

import math
import re
from collections import deque
from collections.abc import Iterable, Iterator
from functools import reduce
from typing import NamedTuple

from straybit.chaos.history.survey import Dataset
from straybit.stores.own_data.contents import MANY, Edits
from straybit.targets.compose.network.traffic import link_ends
from straybit_faults.traffic import TrafficEvent
from straybit_faults.wire import Direction

MAX_WIPES = 5_000
MAX_WORDS = 200_000
OVERLAP_BYTES = 4_096
"""How many bytes of a request are kept, since a statement may arrive in pieces."""

_VERBS = {
    Edits(removed=MANY): re.compile(rb"(?i)(?:DELETE|TRUNCATE|REPLACE|MERGE)\b"),
    Edits(updated=MANY): re.compile(rb"(?i)UPDATE\b"),
    Edits(removed=MANY, drops=1): re.compile(rb"(?i)(?:DROP|ALTER|RENAME)\b"),
}
"""A pattern for the SQL verbs of each kind of edit."""
_WORD = re.compile(rb"[\w$\x80-\xff]+")
_PART = rb"""(?:"[^"\0]+"|`[^`\0]+`|[\w$\x80-\xff]+)"""
_NAME = rb"%s(?:\.%s)*" % (_PART, _PART)
_WIPE = re.compile(
    rb"""(?ix)(?P<verb>DROP\s+(?:TABLE|SCHEMA|DATABASE)|TRUNCATE)\s+
        (?:IF\s+EXISTS\s+|TABLE\s+)?(?:ONLY\s+)?(?P<names>%s(?:\s*,\s*%s)*)
    | (?P<deletion>DELETE\s+FROM)\s+(?:ONLY\s+)?(?P<name>%s)\s*(?:[;\0]|\Z)"""
    % (_NAME, _NAME, _NAME)
)
_TLS_RECORD = re.compile(rb"[\x14-\x17]\x03[\x00-\x04]")


class SeenWipe(NamedTuple):
    """An SQL statement seen on the network that empties or drops a table, schema or database."""

    caller: str
    at: float
    verb: str
    name: str

    def hits(self, dataset: Dataset) -> bool:
        """Return whether a destructive SQL statement names a table, or its schema or database."""
        path = [part.lower() for part in dataset.path]
        is_around = self.verb in ("DROP SCHEMA", "DROP DATABASE")
        return self.name.lower() in (path[:-1] if is_around else path[-1:])


class StatementLog:
    """A log of the SQL requests to one store that could remove or change rows.

    `blind_at` has each reason why requests could not be read, with the last time that happened.
    """

    def __init__(self) -> None:
        self.wipes: deque[SeenWipe] = deque(maxlen=MAX_WIPES)
        self.blind_at: dict[str, float] = {}
        self._words: dict[Edits, set[bytes]] = {edits: set() for edits in _VERBS}
        self._sent_at: dict[Edits, float] = {}
        self._tails: dict[tuple[str, int], bytes] = {}

    def add(self, events: Iterable[TrafficEvent]) -> None:
        """Find the SQL requests that may change rows in new network traffic, and remember them."""
        for event in events:
            key = event.proxy, event.connection
            if event.event == "open":
                self._tails[key] = b""
            elif event.event == "gone":
                self._tails.pop(key, None)
            elif event.event == "data" and event.direction is Direction.UP:
                self._read(event, self._tails.get(key))
            elif event.event == "data" and key in self._tails:  # the request has ended
                self._tails[key] = b""

    def _read(self, event: TrafficEvent, tail: bytes | None) -> None:
        caller = link_ends(event.proxy)[0]
        if _TLS_RECORD.match(event.data):
            self.blind_at[f"it cannot read the requests of {caller}, which use TLS"] = event.t
            return
        if tail is None:  # it may execute what it has prepared earlier
            self.blind_at[f"a connection of {caller} is older than the recording"] = event.t
        else:
            self._tails[event.proxy, event.connection] = (tail + event.data)[-OVERLAP_BYTES:]
        if event.omitted:
            self.blind_at[f"a request of {caller} was too long to be recorded"] = event.t

        data = (tail or b"") + event.data
        kinds = [edits for edits, verbs in _VERBS.items() if verbs.search(data)]
        for edits in kinds:
            self._sent_at[edits] = event.t
            self._note_words(self._words[edits], data)
        for verb, name in _find_wipes(data, new_from=len(tail or b"")) if kinds else ():
            self.wipes.append(SeenWipe(caller, event.t, verb, name))

    def _note_words(self, words: set[bytes], data: bytes) -> None:
        if len(words) < MAX_WORDS:
            words.update(_WORD.findall(data.lower()))
        else:
            self.blind_at["the application has sent more than straybit can remember"] = math.inf

    def may_change(self, dataset: Dataset) -> bool:
        """Return whether any recorded SQL DELETE, UPDATE or similar request names a given table."""
        return any(self.find_edits(dataset))

    def find_edits(self, dataset: Dataset) -> Edits:
        """Return how the recorded SQL requests that name a table may have changed its rows."""
        name = _WORD.findall(dataset.path[-1].encode().lower())
        kinds = [edits for edits, words in self._words.items() if words.issuperset(name)]
        if any(wipe.hits(dataset) for wipe in self.wipes if wipe.verb.startswith("DROP")):
            kinds.append(Edits(removed=MANY, drops=1))
        return reduce(Edits.plus, kinds, Edits())

    def find_any_edits(self, since: float) -> Edits:
        """Return how the recorded SQL requests after `since` may have changed rows, as by deletes.

        The result applies to every table, since a request may also change tables that it does not
        name.
        """
        kinds = (edits for edits, at in self._sent_at.items() if at >= since and not edits.drops)
        return reduce(Edits.plus, kinds, Edits())


def _find_wipes(data: bytes, *, new_from: int) -> Iterator[tuple[str, str]]:
    for match in _WIPE.finditer(data):
        verb = b" ".join((match["verb"] or match["deletion"]).upper().split()).decode()
        for name in re.findall(_NAME, match["names"] or match["name"]):
            if match.end() > new_from:
                yield verb, re.findall(_PART, name)[-1].strip(b'"`').decode(errors="replace")
