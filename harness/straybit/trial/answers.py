"""The answers that clients got during one trial."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from weakref import WeakKeyDictionary

import msgspec

from straybit.target import Answer, Backend, System

_KnownDamage = dict[tuple[str, str], bool]
"""Maps (request, damage) to whether the trial that found it had also written the resource."""

_KNOWN_DAMAGE: WeakKeyDictionary[Backend, _KnownDamage] = WeakKeyDictionary()
"""The damage that clients have found so far in each running system."""


def describe_damage(answer: Answer) -> str:
    """Describe the stored damage that a repeated read shows, or return an empty string."""
    if answer.wrong:
        return answer.wrong
    if answer.noticed_by:
        return f"is rejected by {answer.noticed_by}"
    return ""


def is_misled(answer: Answer) -> bool:
    """Return whether a client got wrong data and did not notice."""
    return bool(answer.wrong) and not answer.noticed_by


def _damage_key(answer: Answer) -> tuple[str, str]:
    return answer.request, describe_damage(answer)


class ClientAnswers:
    """Sends the traffic of one trial and keeps the answers. Iterating yields all of them."""

    def __init__(self, system: System) -> None:
        self._system = system
        self._earlier_damage: _KnownDamage = {}
        self.driven: list[Answer] = []
        """The answers from `System.drive`."""
        self.reread: tuple[Answer, ...] = ()
        """The answers from `System.reread`, except for those in `inherited`."""
        self.inherited: tuple[Answer, ...] = ()
        """The answers from `System.reread` whose damage an earlier trial had already found."""

    def __iter__(self) -> Iterator[Answer]:
        yield from self.driven
        yield from self.reread

    def begin(self) -> None:
        """Remember which damage was known before this trial."""
        self._earlier_damage = dict(_KNOWN_DAMAGE.get(self._system.backend, {}))

    def drive(self, link: str) -> None:
        """Send a little traffic over `link` and keep the answers."""
        for answer in self._system.drive(link):
            self.driven.append(self._with_defaults(answer, link))

    def read_again(self, flipped_names: Collection[str]) -> tuple[Answer, ...]:
        """Read back what was written, and return the answers that show damage.

        Damage that an earlier trial found is ignored, unless this trial used the same resource.
        `flipped_names` identify the messages that this trial changed.
        """
        used = {answer.about for answer in self.driven}.union(flipped_names)
        inherited = []
        new = []
        for raw_answer in self._system.reread():
            answer = self._with_defaults(raw_answer, "")
            if _damage_key(answer) in self._earlier_damage and answer.about not in used:
                inherited.append(answer)
            else:
                new.append(answer)
        self.inherited = tuple(inherited)
        self.reread += tuple(new)

        damaged = tuple(answer for answer in new if describe_damage(answer))
        known_damage = _KNOWN_DAMAGE.setdefault(self._system.backend, {})
        for answer in damaged:
            known_damage[_damage_key(answer)] = answer.about in used
        return damaged

    @property
    def has_ambiguous_damage(self) -> bool:
        """Whether this trial may have caused some of the inherited damage again.

        That is possible if the earlier trial damaged a resource that it did not write itself.
        """
        return not all(self._earlier_damage[_damage_key(answer)] for answer in self.inherited)

    def _with_defaults(self, answer: Answer, link: str) -> Answer:
        """Fill in the time and the link, if the system left them out."""
        at = self._system.backend.clock.now() if answer.at is None else answer.at
        return msgspec.structs.replace(answer, at=at, link=answer.link or link)
