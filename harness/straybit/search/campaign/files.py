"""Write the map and the reports of a campaign, from the journals of all its sessions."""

from __future__ import annotations

from pathlib import Path

import msgspec

from straybit.journal.file import intact_records
from straybit.journal.records import Campaign, TrialKind
from straybit.journal.result import RunResult, decide, fold
from straybit.report.write import write_result
from straybit.search.campaign.map import Map, draw_map
from straybit.search.campaign.map_page import write_map
from straybit.search.campaign.store import DATABASE, Store, journal_paths, read_campaign
from straybit.search.campaign.verdict import expectations, explain_no_all_clear
from straybit.targets.reference.settings import describe_defences

MAP_FILES = ("map.json", "map.txt", "map.html")
ALL_FILES = (DATABASE, *MAP_FILES, "result.json", "report.html", "summary.md", "junit.xml")
"""The files that each session replaces."""

MAX_REPORTED_TRIALS = 10_000
"""The reports of a larger campaign list only its worst trials, to limit their memory."""


def is_campaign(folder: Path) -> bool:
    """Return whether a folder belongs to a campaign.

    Raises JournalRefused if a journal has an unsupported schema.
    """
    if (folder / DATABASE).is_file():
        return True
    for path in journal_paths(folder):
        if any(isinstance(record, Campaign) for record in intact_records(path)):
            return True
    return False


def rewrite(folder: Path) -> RunResult:
    """Write the map and the reports of the campaign in `folder`, and return its result.

    Raises StoreError and OSError.
    """
    _, result = write_files(folder)
    return result


def write_files(folder: Path) -> tuple[Map, RunResult]:
    """Do the same as `rewrite`, and also return the map."""
    store = read_campaign(folder)
    defended = describe_defences(store.plan.setup.defences)
    bit_map = draw_map(store.plan, store.trials(), backend=store.backend, defended=defended)
    write_map(bit_map, folder)

    result = _limit_trials(_result_of(store, bit_map, folder))
    write_result(result, folder)
    return bit_map, result


def _result_of(store: Store, bit_map: Map, folder: Path) -> RunResult:
    """Return the run result, built from the final record of each trial.

    Unlike other runs, a campaign tolerates a few INVALID trials.
    It also tolerates bits that were already dangerous in the baseline map.
    """
    doubt = explain_no_all_clear(bit_map, store.baseline, store.pending_fields())
    reasons = (doubt,) if doubt else ()
    expected = tuple(expectations(bit_map, store.baseline))
    verdict = decide(expected, reasons)
    if doubt:  # the results are incomplete, so report only the expectations that failed
        expected = tuple(expectation for expectation in expected if not expectation.met)

    head = store.first_session or store.describe_session(folder, command="")
    result = fold([head, *store.trials()])
    return msgspec.structs.replace(result, verdict=verdict, reasons=reasons, expectations=expected)


def _limit_trials(result: RunResult) -> RunResult:
    if len(result.trials) <= MAX_REPORTED_TRIALS:
        return result
    worst_first = sorted(
        result.trials, key=lambda trial: (trial.kind is TrialKind.CONTROL, trial.outcome.rank)
    )
    note = (
        f"this report lists only the worst {MAX_REPORTED_TRIALS:,} of {len(result.trials):,} "
        "trials; map.html has all of them"
    )
    return msgspec.structs.replace(
        result,
        trials=tuple(worst_first[:MAX_REPORTED_TRIALS]),
        not_tested=(*result.not_tested, note),
    )
