"""The lines of the short answer on the fix that straybit has tried. No I/O."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from straybit.chaos.checkers.messages.wording import count_of
from straybit.journal.fixes import Move, MoveResult, RepeatedTest, TriedFix
from straybit.journal.suite import FAILED, PASSED
from straybit.quoting.phrases import join_phrases

TITLE = "The fix"
NOT_TRIED = "straybit has not tried these changes to your compose files on a copy."
_HARM = {
    MoveResult.LOSES_DATA: "loses data",
    MoveResult.BREAKS_APPLICATION: "keeps your application from working",
}


def describe_fix(fix: TriedFix) -> Iterator[str]:
    """Yield what was shown, and then how to apply the fix. Lines to copy are indented."""
    move = fix.move
    if move.is_harmful:
        yield f"Not offered: on a copy, straybit's own fix {_HARM[move.result]}. {move.reason}"
        yield (
            "So its changes are not shown above. Take a backup before you change the compose "
            "files, or run `up`."
        )
    elif not move.is_safe:
        yield f"No verdict: {move.reason}"
        yield "So there is no patch, and the changes above are not tried."
    else:
        yield _summarize(fix)
        yield from map(_describe_test, (test for test in fix.tests if test.status != PASSED))
        yield from (f"It empties {name}, which is a cache." for name in move.emptied_caches)
        if move.uncompared:
            names = join_phrases(move.uncompared)
            yield f"The steps also move files of {names}, which only `own_data` would compare."
    yield from fix.instructions


def _summarize(fix: TriedFix) -> str:
    data = _describe_data(fix.move)
    if fix.is_useless:
        return f"Tried on a copy: {data}, but it does not help. So there is no patch."
    passed = [test for test in fix.tests if test.status == PASSED]
    conjunction = "and" if len(passed) == len(fix.tests) else "but"
    return f"Tried on a copy: {data}, {conjunction} {_describe_passes(passed, len(fix.tests))}."


def _describe_data(move: Move) -> str:
    amounts = [count_of(count, noun) for noun, count in move.kept.items()]
    amounts += (f"{count_of(count, noun)} (only counted)" for noun, count in move.counted.items())
    if not amounts:
        return "there was no data of yours to compare"
    total = sum(move.kept.values()) + sum(move.counted.values())
    return f"your {join_phrases(amounts)} {'is' if total == 1 else 'are'} kept"


def _describe_passes(passed: Sequence[RepeatedTest], total: int) -> str:
    if not passed:
        return "no test passes yet"
    if len(passed) < total:
        clause = f"only {len(passed)} of {total} tests {'passes' if len(passed) == 1 else 'pass'}"
    else:
        clause = {1: "the test passes", 2: "both tests pass"}.get(total, f"all {total} tests pass")
    races = [test for test in passed if test.runs > 1]
    if not races:
        return clause
    runs = f"in {races[0].runs} of {races[0].runs} runs"
    if len(races) == len(passed):
        return f"{clause} {runs}"
    return f"{clause} ({join_phrases(list(map(_name_of, races)))} {runs})"


def _describe_test(test: RepeatedTest) -> str:
    if test.status != FAILED:
        return f"{_name_of(test)} has no verdict: {test.reason}"
    how = "as before" if test.is_unchanged else "for another cause"
    return f"{_name_of(test)} still fails, {how}: {test.reason}"


def _name_of(test: RepeatedTest) -> str:
    return test.id.rpartition("::")[2]
