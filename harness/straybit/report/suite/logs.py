"""Read what services logged during a test, and choose the lines around its faults."""

from __future__ import annotations

import math
import re
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from functools import partial
from itertools import chain
from pathlib import Path
from typing import Any

import msgspec

from straybit.journal.records import SpanKind, TimelineSpan
from straybit.journal.service_lines import ServiceLine
from straybit.quoting import gate
from straybit.quoting.excerpts import remove_colours, whole_words

MAX_READ_BYTES = 256 * 1024
"""Number of bytes that are read from each log for one test."""
MAX_LINES_IF_FAILED = 30
MAX_LINES_IF_PASSED = 10
MAX_LINE_LENGTH = 300
MAX_SIMILAR_LINES = 3
"""Number of lines that are shown of those that differ only in words with digits."""
MARGIN_S = 1.0
"""Lines from further before or after a test's timeline are left out."""
BYSTANDER_PENALTY_S = 2.0
"""A line of a service that no flip touched counts as this much further from the fault."""
EARLY_PENALTY_S = 5.0
"""The same for a line from before the first fault."""
CROWD_PENALTY_S = 0.1
"""The same for each nearer line of its service, so that one node's start cannot fill the list."""

_LASTING = (SpanKind.FAULT, SpanKind.REPAIR, SpanKind.RECOVERY)
_EVENT = msgspec.json.Decoder(dict[str, Any])
_WORD = re.compile(r"\w+")


class LogFiles:
    """The logs in a folder: events of the model in `.ndjson`, and any other output in `.err`."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._offsets: dict[Path, int] = {}
        with suppress(OSError):  # `new_lines` will raise it
            self._offsets = {path: path.stat().st_size for path in folder.iterdir()}

    def new_lines(self) -> Iterator[ServiceLine]:
        """Yield the lines that were written since this object was created. Raises OSError."""
        for path in sorted(self._folder.iterdir()):
            with path.open("rb") as file:
                file.seek(self._offsets.get(path, 0))
                *lines, _unfinished = file.read(MAX_READ_BYTES).split(b"\n")
            for line in lines:
                yield _parse_line(path, line)


def _parse_line(path: Path, line: bytes) -> ServiceLine:
    if path.suffix == ".ndjson":
        with suppress(msgspec.DecodeError, KeyError, ValueError):
            fields = _EVENT.decode(line)
            at, service, event = fields.pop("t"), fields.pop("service"), fields.pop("event")
            pairs = [f"{name}={value}" for name, value in fields.items() if value != ""]
            return ServiceLine(at_s=at, service=service, text=" ".join([event, *pairs]))
    return ServiceLine(at_s=None, service=path.stem, text=line.decode(errors="replace"))


def choose_lines(
    lines: Sequence[ServiceLine],
    spans: Sequence[TimelineSpan],
    *,
    involved: Collection[str],
    limit: int,
) -> list[ServiceLine]:
    """Return at most `limit` lines in order of time, masked and shortened.

    The beginnings and ends of the spans take turns in choosing the line that is nearest to them.
    """
    moments = {span.at_s for span in spans}
    moments |= {span.at_s + span.took_s for span in spans if span.took_s is not None}
    if not moments:
        moments = {max((line.at_s or 0.0 for line in lines), default=0.0)}
    first_moment = min(moments)
    is_open_ended = any(span.took_s is None for span in spans if span.kind in _LASTING)
    last_moment = math.inf if is_open_ended else max(moments)

    def is_near(line: ServiceLine) -> bool:
        if line.at_s is None or not spans:
            return True
        return first_moment - MARGIN_S <= line.at_s <= last_moment + MARGIN_S

    def distance_s(moment: float, index: int) -> float:
        line = lines[index]
        at = moment if line.at_s is None else line.at_s
        distance = abs(at - moment)
        if at < first_moment:
            distance += EARLY_PENALTY_S
        if line.service not in involved:
            distance += BYSTANDER_PENALTY_S
        return distance

    indexes = [index for index, line in enumerate(lines) if is_near(line) and line.text.strip()]

    def rank(moment: float) -> list[int]:
        nearer: Counter[str] = Counter()
        distances = {}
        for index in sorted(indexes, key=partial(distance_s, moment)):
            service = lines[index].service
            distances[index] = distance_s(moment, index) + nearer[service] * CROWD_PENALTY_S
            nearer[service] += 1
        return sorted(distances, key=distances.__getitem__)

    rankings = [rank(moment) for moment in sorted(moments)[:limit]]
    chosen: list[int] = []
    similar: Counter[tuple[str, ...]] = Counter()
    for index in dict.fromkeys(chain.from_iterable(zip(*rankings, strict=True))):
        words = tuple(filter(str.isalpha, _WORD.findall(lines[index].text[:MAX_LINE_LENGTH])))
        similar[words] += 1
        if similar[words] <= MAX_SIMILAR_LINES:
            chosen.append(index)
        if len(chosen) == limit:
            break
    chosen.sort(key=lambda index: (lines[index].at_s is None, lines[index].at_s or 0.0, index))
    return [_shorten(lines[index]) for index in chosen]


def _shorten(line: ServiceLine) -> ServiceLine:
    text = gate.quote(" ".join(remove_colours(line.text).split()))
    return msgspec.structs.replace(line, text=whole_words(text, 0, MAX_LINE_LENGTH))
