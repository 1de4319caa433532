"""The way of a value as a picture and as a page, without scripts or network access; pure."""

from __future__ import annotations

from collections.abc import Iterator

import msgspec
from markupsafe import Markup

from straybit.follow.hops import OPEN, Hop, HopVerdict, Route, headline, label_of, words_for
from straybit.report.template import template

STEP = 76
"""Distance of two stations."""
WIDEST = 52
"""Number of characters that fit beside the line."""


class _Stop(msgspec.Struct, frozen=True):
    """A station, and the hop that leaves it."""

    name: str
    y: int
    hop: Hop | None = None
    what: str = ""
    said: str = ""


def way_svg(way: Route) -> str:
    """Return the picture: a line with a station for each service, and the verdict between them."""
    words = f"{headline(way)} " + "; ".join(
        f"{hop.sender} to {hop.receiver}: {words_for(hop)}" for hop in way.hops
    )
    stops = [*_stops(way)]
    return template("way.svg.j2", "straybit.follow").render(
        stops=stops, step=STEP, height=stops[-1].y + STEP // 3, words=words
    )


def way_html(way: Route, command: str, most: int) -> str:
    """Return the page.

    `command` is the test, and `most` is the number of flips that protect a hop.
    """
    verdicts = {hop.verdict for hop in way.hops}
    return template("follow.html.j2", "straybit.follow").render(
        way=way,
        command=command,
        most=most,
        headline=headline(way),
        verdict="not-met"
        if verdicts & {*OPEN}
        else "no-verdict"
        if HopVerdict.UNSEEN in verdicts
        else "met",
        picture=Markup(way_svg(way)),
        words_for=words_for,
    )


def _stops(way: Route) -> Iterator[_Stop]:
    """Yield the stations; a hop that does not begin where the last one ended gets one more."""
    y, last = STEP // 3, ""
    for hop in way.hops:
        if last not in ("", hop.sender):
            yield _Stop(last, y)
            y += STEP // 2
        yield _Stop(hop.sender, y, hop, _cut(label_of(hop)), _cut(words_for(hop)))
        y, last = y + STEP, hop.receiver
    yield _Stop(last, y)


def _cut(text: str) -> str:
    return text if len(text) <= WIDEST else f"{text[: WIDEST - 1]}…"
