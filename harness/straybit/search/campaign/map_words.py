"""Format a map as text for a terminal. The HTML page reuses some of these functions."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from straybit.outcome import DANGEROUS, WORDS_WIDTH, Outcome
from straybit.report.facts import defences_text
from straybit.search.campaign.map import BitCell, FieldRow, Map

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


def headline(bit_map: Map) -> str:
    """Return the main result in one sentence: how many bits of the message are dangerous."""
    dangerous = bit_map.dangerous
    count = f"{dangerous.count:g} of {bit_map.bits} bits are dangerous"
    if not dangerous.exact:
        count = f"about {count} ({dangerous.low:g} to {dangerous.high:g})"
    text = f"{bit_map.message}: {count}, {setting(bit_map)}"
    if not bit_map.complete:
        text += f"; {_describe_tried(bit_map)} so far"
    return text


def setting(bit_map: Map) -> str:
    """Return the conditions under which the map was made."""
    text = defences_text(bit_map)
    return f"{text}, checksums repaired" if bit_map.repair else text


def danger_first(bit_map: Map) -> tuple[FieldRow, ...]:
    """Return the fields, sorted by number of dangerous bits (most first), then by offset."""
    return tuple(sorted(bit_map.fields, key=lambda row: (-row.dangerous, row.at)))


def share_of(bit_map: Map, outcome: Outcome) -> str:
    """Format an outcome's count, percentage and confidence interval.

    If the count is 0, show only the upper bound.
    """
    count = bit_map.outcomes[outcome]
    tried = bit_map.tried
    low, high = bit_map.intervals[outcome]
    if not tried:
        return "none tried"
    if not count:
        return f"0, at most {100 * high:.2f}%"
    return f"{count}, {100 * count / tried:.1f}% ({100 * low:.1f} to {100 * high:.1f})"


def ranges(cells: Sequence[BitCell]) -> str:
    """Describe each run of bits with the same result: `63..2 spread, sticky; 1..0 harmless`."""
    runs: list[list[BitCell]] = []
    for cell in sorted(cells, key=lambda cell: -cell.bit):
        if runs and _continues_run(runs[-1][-1], cell):
            runs[-1].append(cell)
        else:
            runs.append([cell])
    return "; ".join(_describe_run(run[0], run[-1]) for run in runs)


def _continues_run(previous: BitCell, cell: BitCell) -> bool:
    return previous.bit == cell.bit + 1 and _comparison_key(previous) == _comparison_key(cell)


def _describe_run(high: BitCell, low: BitCell) -> str:
    bits = high.bit if high is low else f"{high.bit}..{low.bit}"
    return f"{bits} {describe_bit(high)}"


def map_text(bit_map: Map) -> str:
    """Return the map for a terminal: the headline, all outcomes, and each field with its bits."""
    lines = [headline(bit_map), *_summary_lines(bit_map), "", *_table(bit_map), ""]
    lines.append(_legend(bit_map))
    return "\n".join(lines) + "\n"


def _comparison_key(cell: BitCell) -> tuple[object, ...]:
    return cell.outcome, cell.by, cell.sticky, cell.survives_restart, cell.lost > 0


def describe_bit(cell: BitCell) -> str:
    """Return the outcome of a bit in words."""
    words = [cell.outcome.words]
    if cell.by:
        checks = ", ".join(cell.by)
        words.append(f"by {checks} (luck)" if cell.by_luck else f"by {checks}")
    if cell.sticky:
        words.append("sticky, even after a restart" if cell.survives_restart else "sticky")
    if cell.lost:
        words.append("requests lost")
    return ", ".join(words)


def _summary_lines(bit_map: Map) -> Iterator[str]:
    for name, count in bit_map.outcomes.items():
        outcome = Outcome(name)
        if count or outcome in DANGEROUS:  # for a dangerous outcome, the upper bound matters
            yield f"  {outcome.words:<{WORDS_WIDTH}} {share_of(bit_map, outcome)}"

    counts = bit_map.detected
    controls = counts.control_detected + counts.control_quiet
    yield (
        f"  injected: {counts.fault_detected} detected, {counts.fault_missed} not; "
        f"controls: {counts.control_detected} false alarms in {controls}"
    )
    if bit_map.invalid:
        yield f"  {bit_map.invalid} without a verdict, not counted"
    nodes = f", {bit_map.nodes} nodes" if bit_map.nodes else ""
    yield (
        f"  {_describe_tried(bit_map)}; "
        f"{bit_map.length} bytes, {bit_map.backend}{nodes}, seed {bit_map.seed}"
    )


def _describe_tried(bit_map: Map) -> str:
    method = "census" if bit_map.whole else "sample"
    return f"{method}: {bit_map.tried} of {bit_map.bits} bits tried"


def _table(bit_map: Map) -> Iterator[str]:
    rows = danger_first(bit_map)
    width = max((len(row.name) for row in rows), default=5)
    yield f"{'field':<{width}} class    dangerous sticky requests  bits, highest first"
    for row in rows:
        guard = "*" if row.guard else " "
        count = f"{row.dangerous}/{row.tried}"
        head = (
            f"{row.name:<{width}} {row.cls:<8}{guard}{count:>9} {row.sticky:>6} "
            f"{row.takes_requests:>8}"
        )
        for letters in _letter_lines(row):
            yield f"{head}  {letters}"
            head = " " * len(head)  # further lines of the field are only indented


def _letter_lines(row: FieldRow) -> Iterator[str]:
    """Yield one letter per bit, in groups of eight, with 64 bits per line."""
    tried = {cell.bit: LETTERS[cell.outcome] for cell in row.cells}
    letters = "".join(tried.get(bit, " ") for bit in reversed(range(row.bits)))
    groups = [letters[at : at + 8] for at in range(0, len(letters), 8)]
    for at in range(0, len(groups), 8):
        yield " ".join(groups[at : at + 8])


def _legend(bit_map: Map) -> str:
    used = {cell.outcome for row in bit_map.fields for cell in row.cells}
    words = "  ".join(
        f"{letter} {outcome.words}" for outcome, letter in LETTERS.items() if outcome in used
    )
    return f"{words}  * guard bits: they decide whether a check runs"
