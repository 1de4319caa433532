"""The options of a run of `straybit follow`, and the command lines that repeat it."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace

from straybit.apps.application.options import SubjectOptions
from straybit.quoting import gate


@dataclass(frozen=True, kw_only=True)
class FollowOptions(SubjectOptions):
    """The options that decide what is flipped."""

    value: str | None = None
    repeat: str | None = None
    late_s: float | None = None

    def command_line(self) -> str:
        """Return the command for a run with these options, with secrets masked."""
        return gate.quote_command(["straybit", "follow", *self._words(), "--", *self.test])

    def command_for_hop(self, value: str, hop_id: str) -> str:
        """Return the command that repeats one hop. It has no address, so ports may change."""
        return replace(self, value=value, repeat=hop_id).command_line()

    def _words(self) -> Iterator[str]:
        if self.repeat:
            yield from ("--repeat", self.repeat)
        if self.value:
            yield from ("--follow", str(self.value))
        if self.seed:
            yield from ("--seed", str(self.seed))
        if self.late_s is not None:
            yield from ("--wait", f"{self.late_s:g}s")
        yield from self.subject_words()
