"""Render a route as SVG, HTML and Markdown. The output needs no scripts or network access."""

from __future__ import annotations

from collections.abc import Iterator

import msgspec
from markupsafe import Markup

from straybit.follow.bits import MAX_FLIPS_PER_PLACE
from straybit.follow.hops import OPEN, Hop, HopVerdict, Route
from straybit.follow.text import describe_unread, describe_verdict, headline, label_of
from straybit.journal.records import Verdict
from straybit.journal.result import RunResult
from straybit.report.template import template

STATION_DISTANCE_PX = 76
MARGIN_PX = STATION_DISTANCE_PX // 3
MAX_CAPTION_LENGTH = 52
"""Number of characters that fit beside the route line in the diagram."""


class _Station(msgspec.Struct, frozen=True):
    """A service in the diagram, with its outgoing hop and that hop's two captions."""

    name: str
    y: int
    hop: Hop | None = None
    message: str = ""
    verdict: str = ""


def route_svg(route: Route) -> str:
    """Return an SVG diagram with one station per service and a verdict for each hop."""
    verdicts = [f"{hop.sender} to {hop.receiver}: {describe_verdict(hop)}" for hop in route.hops]
    stations = list(_stations(route))
    return template("way.svg.j2", "straybit.follow").render(
        stations=stations,
        step=STATION_DISTANCE_PX,
        height=stations[-1].y + MARGIN_PX,
        description=f"{headline(route)} {'; '.join(verdicts)}",
    )


def route_html(route: Route | None, result: RunResult) -> str:
    """Return the HTML report. `route` is None if the run ended before a route was found."""
    return template("follow.html.j2", "straybit.follow").render(
        route=route,
        result=result,
        max_flips=MAX_FLIPS_PER_PLACE,
        headline=_headline(route),
        colour=_header_verdict(route, result),
        picture="" if route is None else Markup(route_svg(route)),
        describe_verdict=describe_verdict,
        unread=describe_unread(() if route is None else route.unread),
    )


def route_markdown(route: Route | None, result: RunResult) -> str:
    """Return the summary for a CI job."""
    return template("follow.md.j2", "straybit.follow").render(
        hops=() if route is None else route.hops,
        result=result,
        headline=_headline(route),
        describe_verdict=describe_verdict,
        unread=describe_unread(() if route is None else route.unread),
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
            yield _Station(last_receiver, y)
            y += STATION_DISTANCE_PX // 2
        yield _Station(
            hop.sender, y, hop, _shorten(label_of(hop, route)), _shorten(describe_verdict(hop))
        )
        y += STATION_DISTANCE_PX
        last_receiver = hop.receiver
    yield _Station(last_receiver, y)


def _shorten(caption: str) -> str:
    if len(caption) <= MAX_CAPTION_LENGTH:
        return caption
    return f"{caption[: MAX_CAPTION_LENGTH - 1]}…"
