"""Describe a map in words: as text for a terminal, and in phrases that its page also uses. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from straybit.campaign.map import BitCell, FieldRow, Map
from straybit.outcome import DANGEROUS, Outcome
from straybit.report.facts import defences_text

LETTERS = {
    Outcome.SPREAD: "S",
    Outcome.LATENT: "L",
    Outcome.SILENT: "s",
    Outcome.NOTICED: "n",
    Outcome.CRASH: "C",
    Outcome.HANG: "H",
    Outcome.DEGRADED: "d",
    Outcome.DETECTED: "D",
    Outcome.MASKED: ".",
    Outcome.INVALID: "?",
}
"""The letter for a bit with this outcome; a bit that was not tried is blank."""


def headline(found: Map) -> str:
    """Return the main result in one sentence: how many bits of the message are dangerous."""
    danger = found.dangerous
    if danger.exact:
        count = f"{danger.count:g} of {found.bits} bits are dangerous"
    else:
        count = (
            f"about {danger.count:g} of {found.bits} bits are dangerous ({danger.low:g} to "
            f"{danger.high:g})"
        )
    rest = "" if found.complete else f"; {_describe_tried(found)} so far"
    return f"{found.message}: {count}, {setting(found)}{rest}"


def setting(found: Map) -> str:
    """Return the conditions under which the map was made."""
    return defences_text(found) + (", checksums repaired" if found.repair else "")


def danger_first(found: Map) -> tuple[FieldRow, ...]:
    """Return the fields, those with the most dangerous bits first,
    then in the order of the message.
    """
    return tuple(sorted(found.fields, key=lambda row: (-row.dangerous, row.at)))


def share_of(found: Map, outcome: Outcome) -> str:
    """Return the count, share and interval of an outcome; if the count is 0, its upper bound."""
    count, tried = found.outcomes[outcome], found.tried
    low, high = found.intervals[outcome]
    if not tried:
        return "none tried"
    if not count:
        return f"0, at most {100 * high:.2f}%"
    return f"{count}, {100 * count / tried:.1f}% ({100 * low:.1f} to {100 * high:.1f})"


def ranges(cells: Sequence[BitCell]) -> str:
    """Describe each run of neighbouring bits with the same result,
    such as `63..2 SPREAD, sticky; 1..0 MASKED`.
    """
    runs: list[list[BitCell]] = []
    for cell in sorted(cells, key=lambda cell: -cell.bit):
        if runs and runs[-1][-1].bit == cell.bit + 1 and _kind(runs[-1][-1]) == _kind(cell):
            runs[-1].append(cell)
        else:
            runs.append([cell])
    return "; ".join(_describe_run(run[0], run[-1]) for run in runs)


def _describe_run(high: BitCell, low: BitCell) -> str:
    bits = high.bit if high is low else f"{high.bit}..{low.bit}"
    return f"{bits} {describe_bit(high)}"


def map_text(found: Map) -> str:
    """Return the map for a terminal:
    the number of dangerous bits, then all outcomes, then each field and its bits.
    """
    return (
        "\n".join([headline(found), *_facts(found), "", *_table(found), "", _legend(found)]) + "\n"
    )


def _kind(cell: BitCell) -> tuple[object, ...]:
    return cell.outcome, cell.by, cell.sticky, cell.survives_restart, cell.lost > 0


def describe_bit(cell: BitCell) -> str:
    """Return the outcome of a bit in words."""
    words = [str(cell.outcome)]
    words += [f"by {', '.join(cell.by)}" + (" (luck)" if cell.by_luck else "")] if cell.by else []
    words += (
        ["sticky, even after a restart" if cell.survives_restart else "sticky"]
        if cell.sticky
        else []
    )
    words += ["requests lost"] if cell.lost else []
    return ", ".join(words)


def _facts(found: Map) -> Iterator[str]:
    shown = [
        Outcome(name)
        for name, count in found.outcomes.items()
        if count or Outcome(name) in DANGEROUS
    ]
    for outcome in shown:
        yield f"  {outcome:<9} {share_of(found, outcome)}"
    two = found.detected
    controls = (
        f"controls: {two.control_detected} false alarms in "
        f"{two.control_detected + two.control_quiet}"
    )
    yield f"  injected: {two.fault_detected} detected, {two.fault_missed} not; {controls}"
    if found.invalid:
        yield f"  {found.invalid} INVALID, not counted"
    nodes = f", {found.nodes} nodes" if found.nodes else ""
    yield (
        f"  {_describe_tried(found)}; "
        f"{found.length} bytes, {found.backend}{nodes}, seed {found.seed}"
    )


def _describe_tried(found: Map) -> str:
    how = "census" if found.whole else "sample"
    return f"{how}: {found.tried} of {found.bits} bits tried"


def _table(found: Map) -> Iterator[str]:
    rows = danger_first(found)
    width = max((len(row.name) for row in rows), default=5)
    yield f"{'field':<{width}} class    dangerous sticky requests  bits, highest first"
    for row in rows:
        guard = "*" if row.guard else " "
        count = f"{row.dangerous}/{row.tried}"
        head = (
            f"{row.name:<{width}} {row.cls:<8}{guard}{count:>9} {row.sticky:>6} "
            f"{row.takes_requests:>8}"
        )
        for number, part in enumerate(_strips(row)):
            yield f"{head if number == 0 else ' ' * len(head)}  {part}"


def _strips(row: FieldRow) -> Iterator[str]:
    """Yield lines of letters, one per bit, with eight groups of eight."""
    known = {cell.bit: LETTERS[cell.outcome] for cell in row.cells}
    letters = "".join(known.get(bit, " ") for bit in reversed(range(row.bits)))
    groups = [letters[at : at + 8] for at in range(0, len(letters), 8)]
    for at in range(0, len(groups), 8):
        yield " ".join(groups[at : at + 8])


def _legend(found: Map) -> str:
    used = {cell.outcome for row in found.fields for cell in row.cells}
    words = "  ".join(
        f"{letter} {outcome}" for outcome, letter in LETTERS.items() if outcome in used
    )
    return f"{words}  * guard bits: they decide whether a check runs"
