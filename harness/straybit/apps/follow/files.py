"""Make the files of a run of `straybit follow` from its journal alone."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import msgspec

from straybit.apps.application.folder import COMMON_FILES, read_saved_output
from straybit.apps.follow.history.file import HISTORY_FILE
from straybit.apps.follow.hops import HopVerdict, Route
from straybit.apps.follow.report.page import route_html, route_markdown, route_svg
from straybit.apps.follow.report.text import describe_hop
from straybit.disk import replace_files
from straybit.engine.experiment.baseline_file import (
    may_write_result,
)
from straybit.journal.file import details_in
from straybit.journal.records import Verdict
from straybit.journal.result import RunResult
from straybit.quoting import gate
from straybit.report.run_junit import RunCase, run_junit_xml, without_verdict
from straybit.report.write import as_json, load_result
from straybit.targets.compose.network.unread import describe_unread

DETAIL_OF = "follow"
"""Marks the `Detail` records of this command. The last one with a `route` is the current one."""

ROUTE_FILE = "way.json"
ALL_FILES = (*COMMON_FILES, ROUTE_FILE, "way.svg", HISTORY_FILE)

_DECODER = msgspec.json.Decoder(Route)


def rewrite(folder: Path) -> RunResult:
    """Write all reports from the folder's journal, and return the result.

    If the run ended before it found a route, there is no way.json and no way.svg.
    Raises FileNotFoundError if there is no journal, and OSError if the folder cannot be written.
    """
    route = load_route(folder)
    # Mask again: more secrets may have been learned since the journal was written.
    result = gate.mask_data(load_result(folder))
    files = {}
    if route is not None:
        result = msgspec.structs.replace(result, not_tested=tuple(_not_tested(route)))
        has_passed = route.finished and result.verdict is Verdict.MET
        if may_write_result(folder / ROUTE_FILE, has_passed_in_full=has_passed):
            files[ROUTE_FILE] = as_json(route)
        files["way.svg"] = route_svg(route).encode()
    files["result.json"] = as_json(result)
    files["report.html"] = route_html(route, result).encode()
    files["summary.md"] = route_markdown(route, result).encode()
    files["junit.xml"] = run_junit_xml(result, _unjudged(route) if route else ())
    replace_files(folder, files)
    return result


def load_route(folder: Path) -> Route | None:
    """Return the last route in the folder's journal, or None if no route was recorded."""
    latest = None
    for detail in details_in(folder, DETAIL_OF):
        latest = detail.get("route", latest)
    return None if latest is None else gate.mask_data(msgspec.convert(latest, Route))


def read_route(path: Path) -> Route:
    """Return the route in a way.json that a user has saved. Raises ValueError and OSError."""
    return read_saved_output(path, DETAIL_OF, _DECODER)


def _not_tested(route: Route) -> Iterator[str]:
    yield f"values other than {route.value}"
    for hop in route.hops:
        if hop.verdict is HopVerdict.UNSEEN:
            yield f"the hop {describe_hop(hop)}: {hop.noticed_by}"
    yield from describe_unread(route.unread)


def _unjudged(route: Route) -> Iterator[RunCase]:
    for hop in route.hops:
        if hop.verdict is HopVerdict.UNSEEN:
            yield without_verdict(f"hop {describe_hop(hop)}", hop.noticed_by, hop.repeat)
    for part in route.unread:
        yield without_verdict(f"traffic on {part.link}", part.reason, part.advice)
