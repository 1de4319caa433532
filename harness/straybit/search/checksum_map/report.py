"""The reports of a map, made from its journal alone."""

from __future__ import annotations

import textwrap
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path

import msgspec

from straybit.disk import replace_files
from straybit.journal.file import details_in
from straybit.journal.records import Table
from straybit.journal.result import RunResult
from straybit.quoting import gate
from straybit.report.ids import notes_on_ids
from straybit.report.run_junit import run_junit_xml, without_verdict
from straybit.report.template import template
from straybit.report.write import as_json, load_result
from straybit.search.checksum_map.picture import draw
from straybit.search.checksum_map.verdicts import PlaceRow, PlaceVerdict

DETAIL_OF = "protection"
MAX_REASONS_SHOWN = 3


class ProtectionMap(msgspec.Struct, frozen=True, kw_only=True):
    """The nodes of each role, a row for each place, and sentences on what was left out."""

    nodes: dict[str, tuple[str, ...]] = {}
    rows: tuple[PlaceRow, ...] = ()
    left_out: tuple[str, ...] = ()

    @property
    def findings(self) -> list[PlaceRow]:
        """The unprotected places."""
        return [row for row in self.rows if row.verdict is PlaceVerdict.UNPROTECTED]

    @property
    def tried(self) -> list[PlaceRow]:
        """The places that have a verdict."""
        return [row for row in self.rows if row.verdict is not PlaceVerdict.NOT_TRIED]

    @property
    def untried_line(self) -> str:
        """One line for all other places, with their most common reasons; empty without any."""
        names_by_reason: dict[str, list[str]] = {}
        for row in self.rows:
            if row.verdict is PlaceVerdict.NOT_TRIED:
                names_by_reason.setdefault(row.why, []).append(row.name)
        groups = sorted(names_by_reason.items(), key=lambda group: -len(group[1]))
        parts = []
        for why, names in groups[:MAX_REASONS_SHOWN]:
            subject = names[0] if len(names) == 1 else f"{len(names)} kinds"
            parts.append(f"{subject} ({why})")
        if others := sum(len(names) for _, names in groups[MAX_REASONS_SHOWN:]):
            parts.append(f"{others} more")
        return f"Not tried: {'; '.join(parts)}." if parts else ""

    @property
    def notes(self) -> list[str]:
        """Explanations of the ids in the rows."""
        return notes_on_ids("\n".join(row.why for row in self.tried))

    @property
    def headline(self) -> str:
        """The number of places with each verdict."""
        counts = Counter(row.verdict for row in self.rows)
        if not counts:
            return "No kind of message or file was found."
        words = {PlaceVerdict.NO_CHECK_SEEN: "with no check seen"}
        parts = [f"{counts[one]} {words.get(one, one)}" for one in PlaceVerdict if counts[one]]
        return f"Kinds of message and file: {', '.join(parts)}."


def as_table(rows: Sequence[PlaceRow]) -> Table:
    """Return the rows for result.json."""
    cells = tuple((row.name, str(row.verdict), row.why, row.test, row.close_up) for row in rows)
    return Table(name="places", columns=("place", "result", "why", "test", "campaign"), rows=cells)


def load_map(folder: Path) -> ProtectionMap:
    """Return the map in a folder's journal. It is empty if the cluster never started."""
    *_, latest = [{}, *details_in(folder, DETAIL_OF)]
    return gate.mask_data(msgspec.convert(latest, ProtectionMap))


def rewrite(folder: Path) -> RunResult:
    """Write all reports, and return the result. Raises OSError."""
    protection = load_map(folder)
    result = gate.mask_data(load_result(folder))
    result = msgspec.structs.replace(result, not_tested=protection.left_out)
    undecided = [
        without_verdict(row.name, f"{row.verdict}: {row.why}")
        for row in protection.rows
        if row.verdict in (PlaceVerdict.NO_CHECK_SEEN, PlaceVerdict.NOT_TRIED)
    ]
    context = {
        "map": protection,
        "result": result,
        "picture": draw(protection.nodes, protection.rows),
    }
    files = {
        "result.json": as_json(result),
        "report.html": template("protection.html.j2", __package__).render(context).encode(),
        "summary.md": template("protection.md.j2", __package__).render(context).encode(),
        "junit.xml": run_junit_xml(result, undecided),
    }
    replace_files(folder, files)
    return result


def terminal_lines(protection: ProtectionMap, result: RunResult) -> Iterator[str]:
    """Yield the tests, and then the table, so that the table stays on the screen."""
    for row in protection.findings:
        yield from (f"This test repeats {row.name}:", "")
        yield from textwrap.indent(row.test, "    ").splitlines()
        yield ""
    where_width = max((len(row.where) for row in protection.tried), default=0)
    what_width = max((len(row.what) for row in protection.tried), default=0)
    for row in protection.tried:
        yield f"{row.where:{where_width}}  {row.what:{what_width}}  {row.verdict:13}  {row.why}"
    yield from protection.notes
    if protection.untried_line:
        yield protection.untried_line
    if protection.rows:
        yield from ("", protection.headline)
    yield from protection.left_out
    for expectation in result.expectations:
        if not expectation.met:
            yield f"Failed: expected that {expectation.text}: {expectation.detail}"
