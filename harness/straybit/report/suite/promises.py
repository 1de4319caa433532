"""The lines about the promises of a test, in which no violation is told twice. No I/O."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from msgspec.structs import replace

from straybit.journal.data_checks import DataCheck, HotKeyCheck, PromiseCheck, PromiseVerdict

AS_ABOVE = "as above"


def mixed_trials(checks: Iterable[DataCheck]) -> Iterator[tuple[str, HotKeyCheck]]:
    """Yield what each mixed trial found, after a prefix that tells several of them apart."""
    trials = [check.hot_keys for check in checks if check.hot_keys]
    for number, trial in enumerate(trials, 1):
        yield f"mixed trial {number}, " if len(trials) > 1 else "", trial


def list_promises(checks: Sequence[DataCheck]) -> list[tuple[str, PromiseCheck]]:
    """Return each promise that applies to each trial, after the trial's prefix."""
    promises = [
        (prefix, promise) for prefix, trial in mixed_trials(checks) for promise in trial.promises
    ]
    for number, check in enumerate(checks, 1):
        prefix = f"trial {number}, " if len(checks) > 1 else ""
        promises += [(prefix, promise) for promise in check.promises]
    return [(prefix, promise) for prefix, promise in promises if promise.applies]


def describe_promises(checks: Sequence[DataCheck], *, if_broken: str = "") -> list[str]:
    """Return a line for each promise of each trial. `if_broken` follows such a promise's name."""
    lines = []
    for prefix, promise in list_promises(checks):
        remark = if_broken if promise.verdict is PromiseVerdict.BROKEN else ""
        lines.append(f"{prefix}{replace(promise, name=promise.name + remark)}")
    return lines


def without_repeats(lines: Iterable[str], checks: Sequence[DataCheck]) -> Iterator[str]:
    """Yield the lines, with `as above` for each violation that an earlier line has told."""
    short_forms = {}
    for _, trial in mixed_trials(checks):
        for violation in trial.violations:
            key = f" (key {violation.key})"
            short_forms[violation.sentence + key] = AS_ABOVE + key
    for _, promise in list_promises(checks):
        if promise.verdict is PromiseVerdict.BROKEN:  # perhaps without an example
            short_forms[promise.reason] = AS_ABOVE

    told: set[str] = set()
    for line in lines:
        shortened = line
        for text, short_form in short_forms.items():
            if text in told:
                shortened = shortened.replace(text, short_form)
            elif text in line:
                told.add(text)
        yield shortened
