"""Reduce an attempt of a test to the cells of the table. No I/O."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from straybit.chaos.checkers.culprits import DATA_RISKS
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.keys.harm import Harm
from straybit.chaos.storm.coverage import coverage_by_kind
from straybit.journal.attempts import AttemptSummary, StormCoverage
from straybit.journal.records import SpanKind, SuiteTest, Trial
from straybit.journal.storms import RoundVerdict
from straybit.journal.suite import ERROR
from straybit.outcome import Outcome
from straybit.report.console.accounts import Account
from straybit.report.facts import seconds
from straybit.report.storm.spans import slowest_recoveries
from straybit.report.storm.summary import checks_of
from straybit.report.suite.amounts import DataAmounts
from straybit.report.suite.outage import longest_outage_s
from straybit.report.suite.promises import mixed_trials
from straybit.report.suite.story import ReportedTest
from straybit.report.suite.wording import in_stores

UNKNOWN = "-"
INTACT = "intact"
NOT_CHECKED = "not checked"

_SEE_REPORT = "see the report"
_WITHOUT_HARM = (Outcome.DETECTED, Outcome.MASKED, Outcome.INVALID)


def summarize_attempt(test: ReportedTest, status: str) -> AttemptSummary | None:
    """Return the worst of a test's trials and storms, or None if it had neither."""
    if not (test.accounts or test.storms):
        return None
    faults = [kind for account in test.accounts for kind in account.kinds]
    faults += ["Storm" for _ in test.storms]
    phrases = [account.faults for account in test.accounts if not account.is_repair]
    phrases += ["a storm of random faults" for _ in test.storms]
    has_verdict = status != ERROR and all(account.has_verdict for account in test.accounts)
    has_verdict &= not any(storm.was_interrupted for storm in test.storms)
    counts = DataAmounts.of([*test.data, *checks_of(test.storms)], each_once=bool(test.storms))
    unharmed = _describe_intact(test, counts) if has_verdict else "no verdict"
    harms = tuple(_list_harms(test, counts))
    return AttemptSummary(
        status=status,
        has_verdict=has_verdict,
        saw_harm=bool(harms or _risks_of(test)),
        has_unread_data=any(account.has_unread_data for account in test.accounts),
        faults=tuple(dict.fromkeys(faults)),
        phrases=tuple(dict.fromkeys(filter(None, phrases))),
        data=_describe_harm(test, counts) or unharmed,
        recovery=_describe_recovery(test) if has_verdict else UNKNOWN,
        harms=harms,
        setbacks=tuple(_list_setbacks(test)),
        recovered_s=_slowest_recovery_s(test) if has_verdict else None,
        longest_outage_s=longest_outage_s(test.trials, test.storms),
        storm=_measure_storms(test) if has_verdict else None,
    )


def summarize_stored(test: SuiteTest, all_trials: Sequence[Trial]) -> AttemptSummary | None:
    """Return the summary of a test in a journal, as far as an older one allows.

    Such a journal has the outcome of each trial, but not the kinds of harm.
    """
    if test.summary is not None or not (test.trials or test.storms or test.spans):
        return test.summary
    trials = tuple(all_trials[index] for index in test.trials)
    accounts = (*map(_account_for_stored, trials), *_accounts_for_repairs(test))
    reported = ReportedTest(
        test=test.id, trials=trials, accounts=accounts, data=test.data, storms=test.storms
    )
    summary = summarize_attempt(reported, test.status)
    outcomes = [trial.outcome.words for trial in trials if trial.outcome not in _WITHOUT_HARM]
    if summary is None or not outcomes:
        return summary
    summary = replace(summary, saw_harm=True, recovery=_SEE_REPORT)
    if summary.harms:
        return summary
    return replace(summary, data=_SEE_REPORT, harms=tuple(dict.fromkeys(outcomes)))


def _account_for_stored(trial: Trial) -> Account:
    # Stored runs have a fault's class only as the beginning of its name.
    kinds = [fault.partition("(")[0] for fault in trial.host_faults]
    kinds += ["BitFlip" for _ in trial.flips]
    return Account(
        faults="",
        kinds=tuple(kinds),
        has_verdict=trial.outcome is not Outcome.INVALID,
        recovered_s=trial.phases.recovered_s,
    )


def _accounts_for_repairs(test: SuiteTest) -> Iterator[Account]:
    for span in test.spans:
        if span.kind is SpanKind.RECOVERY and span.trial is None:
            recovery = "incomplete" if span.took_s is None else ""
            risks = (Risk.LATE_RECOVERY,) if span.took_s and span.is_over_budget else ()
            yield Account(faults="", recovered_s=span.took_s, recovery=recovery, risks=risks)


def _risks_of(test: ReportedTest) -> set[Risk]:
    return {risk for account in test.accounts for risk in account.risks}


def _list_harms(test: ReportedTest, counts: DataAmounts) -> Iterator[str]:
    """Yield the kinds of harm to data. A storm has no risks, so its counts decide."""
    risks = _risks_of(test) & DATA_RISKS
    kinds = [str(risk) for risk in Risk if risk in risks]
    if not kinds and (counts.lost or _harm_to_keys(test) == {Harm.LOST}):
        kinds = [str(Risk.LOST_WRITES)]
    elif not kinds and counts.harmed_keys:
        kinds = ["damaged data"]
    yield from (kind + _in_harmed_stores(test, counts) for kind in kinds)
    if not kinds and _has_failed_round(test):
        yield "a failed round"


def _in_harmed_stores(test: ReportedTest, counts: DataAmounts) -> str:
    stores = [store for account in test.accounts for store in account.harmed_stores]
    return in_stores([*counts.harmed_stores, *stores])


def _measure_storms(test: ReportedTest) -> StormCoverage | None:
    if not test.storms or _has_failed_round(test):
        return None
    coverages = [pair for storm in test.storms for pair in coverage_by_kind(storm).items()]
    kinds = {kind for kind, _ in coverages}
    reached = {kind for kind, coverage in coverages if coverage.with_receipt}
    return StormCoverage(reached=len(reached), kinds=len(kinds))


def _has_failed_round(test: ReportedTest) -> bool:
    return any(one.verdict is RoundVerdict.FAILED for storm in test.storms for one in storm.rounds)


def _describe_harm(test: ReportedTest, counts: DataAmounts) -> str:
    parts = []
    if damage := _describe_damage(test, counts):
        parts.append(damage + _in_harmed_stores(test, counts))
    if Risk.LOST_OLD_DATA in _risks_of(test):
        parts.append("OLD DATA")
    if counts.unread_keys or any(account.has_unread_data for account in test.accounts):
        parts.append("some unreadable")
    return ", ".join(parts)


def _describe_damage(test: ReportedTest, counts: DataAmounts) -> str:
    risks = _risks_of(test)
    is_wrong = Risk.WRONG_DATA in risks
    is_lost = bool(risks & {Risk.LOST_WRITES, Risk.LOST_OLD_DATA})
    if counts.lost:
        return f"{counts.lost:,} {'changed' if is_wrong and not is_lost else 'lost'}"
    if _harm_to_keys(test) == {Harm.LOST} and not is_wrong:
        return f"{counts.harmed_keys:,} lost"
    if is_wrong:
        return "wrong"
    return "damaged" if is_lost or counts.harmed_keys else ""


def _harm_to_keys(test: ReportedTest) -> set[str]:
    trials = mixed_trials([*test.data, *checks_of(test.storms)])
    return {violation.harm for _, keys in trials for violation in keys.violations} - {""}


def _describe_intact(test: ReportedTest, counts: DataAmounts) -> str:
    if _has_failed_round(test):  # its record does not say whether other data was harmed
        return "see the failure"
    if counts.possible_losses:
        return f"possible loss{in_stores(counts.possible_losses)}"
    if counts.emptied_caches:
        return f"lost only{in_stores(counts.emptied_caches)}, a cache"
    if counts.has_no_data:
        return "no data yet"
    if not counts.has_intact_data:
        return NOT_CHECKED
    return "partly checked" if counts.is_partial else INTACT


def _slowest_recovery_s(test: ReportedTest) -> float | None:
    times = [account.recovered_s for account in test.accounts]
    times += [span.took_s for span in slowest_recoveries(test.storms)]
    return max((took_s for took_s in times if took_s is not None), default=None)


def _recovery_words(test: ReportedTest) -> list[str]:
    return list(dict.fromkeys(account.recovery for account in test.accounts if account.recovery))


def _list_service_harms(test: ReportedTest) -> Iterator[str]:
    risks = _risks_of(test)
    yield from (str(risk) for risk in (Risk.CRASH, Risk.NO_FAILOVER) if risk in risks)
    if Risk.LATE_RECOVERY in risks:
        yield "late"


def _list_setbacks(test: ReportedTest) -> Iterator[str]:
    words = [word for word in _recovery_words(test) if word != UNKNOWN]
    yield from words
    yield from _list_service_harms(test)
    if Risk.NO_RECOVERY in _risks_of(test) and not words:
        yield str(Risk.NO_RECOVERY)


def _describe_recovery(test: ReportedTest) -> str:
    if _has_failed_round(test):
        return UNKNOWN
    last = test.accounts[-1] if test.accounts else None
    is_repaired = last is not None and last.is_repair and not last.recovery
    parts = _recovery_words(test)
    if parts and last and is_repaired:
        parts = [f"{seconds(last.recovered_s)} after a repair"]
    if not parts:
        slowest_s = _slowest_recovery_s(test)
        parts.append("not timed" if slowest_s is None else seconds(slowest_s))
    parts += _list_service_harms(test)
    if is_repaired:
        return ", ".join(parts)
    broken = (store for account in test.accounts for store in account.broken_stores)
    return ", ".join(parts) + in_stores(broken)
