"""map.html: one file without scripts or network access, made from a map alone; and the campaign's other files."""

from __future__ import annotations

from pathlib import Path

import msgspec

from straybit.campaign.map import Map
from straybit.outcome import Outcome
from straybit.report import map_draw, map_words
from straybit.report.template import template

_NOT_TESTED = (
    "other messages on this link, and other links",
    "the same message with other values",
    "more than one bit at a time",
    "what timers and retries would do afterwards",
)


def map_html(found: Map, *, replay: str = "") -> str:
    """Return the page. The same map gives the same bytes. `replay` is the command for a trial, with `ID` for its id."""
    return template("map.html.j2").render(
        map=found,
        words=map_words,
        draw=map_draw,
        outcomes=[outcome for outcome in Outcome if outcome is not Outcome.INVALID],
        not_tested=_NOT_TESTED,
        replay=replay,
    )


def write_map(found: Map, folder: Path) -> Path:
    """Write map.html, map.json and map.txt, and return the page's path. Raises OSError."""
    (folder / "map.json").write_bytes(msgspec.json.format(msgspec.json.encode(found), indent=1) + b"\n")
    (folder / "map.txt").write_text(map_words.map_text(found))
    page = folder / "map.html"
    page.write_text(map_html(found, replay=f"straybit replay ID --run {folder}"))
    return page
