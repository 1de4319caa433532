"""Whether a map passes: by itself, or compared with a baseline."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

import msgspec

from straybit.disk import replace_file
from straybit.inputs.files import read_json_bytes
from straybit.journal.records import Error, Expectation
from straybit.report.write import as_json
from straybit.search.checksum_map.verdicts import PlaceRow, PlaceVerdict

SCHEMA = 1

Baseline = Mapping[str, PlaceVerdict]


class _BaselineFile(msgspec.Struct):
    schema: int
    places: dict[str, PlaceVerdict]


_DECODER = msgspec.json.Decoder(_BaselineFile)


def read_baseline(path: Path) -> Baseline | None:
    """Return the verdicts in a file, or None if there is none. Raises ValueError and OSError."""
    if not path.exists():
        return None
    try:
        stored = _DECODER.decode(read_json_bytes(path))
    except msgspec.DecodeError as error:
        raise ValueError(f"{path} is not a baseline of a compose file's check: {error}") from None
    if stored.schema > SCHEMA:
        raise ValueError(f"{path} has format {stored.schema}. Upgrade straybit.")
    return stored.places


def update_baseline(path: Path, baseline: Baseline, rows: Sequence[PlaceRow]) -> bool:
    """Add the new and the newly protected places, and return whether there were any."""
    places = dict(baseline)
    for row in rows:
        # A run that happens to see no wrong value has not shown that a hole is closed.
        is_weaker = row.verdict is PlaceVerdict.NO_CHECK_SEEN and row.name in places
        if row.verdict is not PlaceVerdict.NOT_TRIED and not is_weaker:
            places[row.name] = row.verdict
    if places == baseline:
        return False
    path.parent.mkdir(parents=True, exist_ok=True)
    replace_file(path, as_json(_BaselineFile(SCHEMA, dict(sorted(places.items())))))
    return True


def conclude(rows: Sequence[PlaceRow], baseline: Baseline) -> Iterator[Expectation | Error]:
    """Yield the records that decide the exit code. Without a baseline, every place is new."""
    tried = [row for row in rows if row.verdict is not PlaceVerdict.NOT_TRIED]
    for row in tried:
        if baseline.get(row.name) is PlaceVerdict.PROTECTED:
            is_met = row.verdict is PlaceVerdict.PROTECTED
            yield Expectation(text=f"{row.name} is still protected", met=is_met, detail=row.why)
    new = [row for row in tried if baseline.get(row.name) is not PlaceVerdict.UNPROTECTED]
    holes = [row.name for row in new if row.verdict is PlaceVerdict.UNPROTECTED]
    text = "no place is unprotected"
    if baseline:
        text += ", except for those of the baseline"
    yield Expectation(text=text, met=not holes, detail="; ".join(holes))

    if not tried:
        yield Error(what="no place was tried")
    accepted = {name for name in baseline if baseline[name] is PlaceVerdict.UNPROTECTED}
    if undecided := [row for row in rows if row.is_open and row.name not in accepted]:
        first = undecided[0]
        yield Error(
            what=f"{len(undecided)} of {len(rows)} undecided, such as {first.name}: {first.why}"
        )
    protected = {name for name in baseline if baseline[name] is PlaceVerdict.PROTECTED}
    unchecked = protected - {row.name for row in tried}
    if 2 * len(unchecked) > len(protected):
        yield Error(
            what=f"{len(unchecked)} of the {len(protected)} protected places of the baseline were "
            f"not tried, such as {min(unchecked)}. If they are gone, remove them from the file"
        )


def describe_unseen(rows: Sequence[PlaceRow], baseline: Baseline) -> Iterator[str]:
    """Yield a sentence for each place of the baseline that this run did not find."""
    for name in sorted(baseline.keys() - {row.name for row in rows}):
        yield f"{name} was not seen in this run, and stays in the baseline as {baseline[name]}."
