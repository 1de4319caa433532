"""Render a route as SVG, HTML and Markdown. The output needs no scripts or network access."""

from __future__ import annotations

import textwrap
from collections.abc import Iterator, Sequence

import msgspec
from markupsafe import Markup
from rich.cells import cell_len

from straybit.apps.follow.hops import OPEN, Hop, HopVerdict, Route
from straybit.apps.follow.report.text import describe_limits, describe_verdict, headline, label_of
from straybit.apps.follow.route.bits import MAX_FLIPS_PER_PLACE
from straybit.journal.records import Verdict
from straybit.journal.result import RunResult
from straybit.report.template import template

MARGIN_PX = 25
LINE_PX = 20
GAP_PX = 16
"""Space between the captions of a hop and the next station."""
MAX_LINE_CELLS = 48
"""Number of monospace characters that fit beside the route line. Wide ones count twice."""
MAX_NAME_CELLS = 40
"""The same for the larger names of the stations."""


class _Caption(msgspec.Struct, frozen=True):
    """One line of text. `style` is its CSS class."""

    text: str
    style: str
    y: int


class _Station(msgspec.Struct, frozen=True):
    """A service in the diagram, with its outgoing hop, which ends at `next_y`."""

    y: int
    next_y: int
    hop: Hop | None
    captions: list[_Caption]


def route_svg(route: Route) -> str:
    """Return an SVG diagram with one station per service and a verdict for each hop."""
    verdicts = [f"{hop.sender} to {hop.receiver}: {describe_verdict(hop)}" for hop in route.hops]
    stations = list(_stations(route))
    return template("way.svg.j2", "straybit.apps.follow").render(
        stations=stations,
        height=stations[-1].next_y,
        description=f"{headline(route)} {'; '.join(verdicts)}",
    )


def route_html(route: Route | None, result: RunResult) -> str:
    """Return the HTML report. `route` is None if the run ended before a route was found."""
    return template("follow.html.j2", "straybit.apps.follow").render(
        route=route,
        result=result,
        max_flips=MAX_FLIPS_PER_PLACE,
        headline=_headline(route),
        colour=_header_verdict(route, result),
        picture="" if route is None else Markup(route_svg(route)),
        describe_verdict=describe_verdict,
        limits=[] if route is None else describe_limits(route),
    )


def route_markdown(route: Route | None, result: RunResult) -> str:
    """Return the summary for a CI job."""
    return template("follow.md.j2", "straybit.apps.follow").render(
        hops=() if route is None else route.hops,
        result=result,
        headline=_headline(route),
        describe_verdict=describe_verdict,
        advice=() if route is None else route.advice,
        limits=[] if route is None else describe_limits(route),
    )


def _headline(route: Route | None) -> str:
    return "No verdict: no value was followed." if route is None else headline(route)


def _header_verdict(route: Route | None, result: RunResult) -> Verdict:
    """Return the verdict that sets the header's colour.

    An unprotected hop counts as a failure here, although it does not affect the exit code.
    """
    if route is None:
        return Verdict.NO_VERDICT
    verdicts = {hop.verdict for hop in route.hops}
    if verdicts.intersection(OPEN):
        return Verdict.NOT_MET
    if (HopVerdict.UNSEEN in verdicts or route.unread) and result.verdict is Verdict.MET:
        return Verdict.NO_VERDICT
    return result.verdict


def _stations(route: Route) -> Iterator[_Station]:
    """Yield the stations. Add an extra station wherever consecutive hops do not connect."""
    y = MARGIN_PX
    last_receiver = ""
    for hop in route.hops:
        if last_receiver not in ("", hop.sender):
            station = _station(last_receiver, y)
            yield station
            y = station.next_y
        texts = [(label_of(hop, route), "what"), (describe_verdict(hop), f"said {hop.verdict}")]
        station = _station(hop.sender, y, hop, texts)
        yield station
        y = station.next_y
        last_receiver = hop.receiver
    yield _station(last_receiver, y)


def _station(
    name: str, y: int, hop: Hop | None = None, texts: Sequence[tuple[str, str]] = ()
) -> _Station:
    """Lay out the name of a station and the captions of its hop, each with a style."""
    lines = [(line, "station") for line in _wrap(name, MAX_NAME_CELLS)]
    lines += [(line, style) for text, style in texts for line in _wrap(text, MAX_LINE_CELLS)]
    captions = [
        _Caption(line, style, y + number * LINE_PX) for number, (line, style) in enumerate(lines)
    ]
    return _Station(y, y + len(lines) * LINE_PX + GAP_PX, hop, captions)


def _wrap(text: str, cells: int) -> list[str]:
    has_wide_characters = cell_len(text) > len(text)
    return textwrap.wrap(text, cells // 2 if has_wide_characters else cells) or [""]
