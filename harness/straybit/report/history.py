"""The timeline of a run, and the timelines of 2008, which history.toml lists with their sources."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import msgspec

from straybit.journal.result import RunResult, Series
from straybit.report import figures


class Moment(msgspec.Struct, frozen=True, order=True):
    """Something that happened `at_s` seconds after the beginning.

    `when` is its time of day, if known.
    """

    at_s: float
    what: str
    when: str = ""


class Incident(msgspec.Struct, frozen=True):
    """One event of 2008."""

    title: str
    moments: tuple[Moment, ...]


HISTORY = msgspec.toml.decode(
    Path(__file__).with_suffix(".toml").read_bytes(), type=dict[str, Incident]
)
HISTORY["june-2008-bits"] = HISTORY["june-2008"]


def list_moments(result: RunResult) -> tuple[Moment, ...]:
    """Return what happened in a run, timed from its first flip,
    or from its start if there was none.
    """
    sent = figures.flips_sent(result)
    zero = min(sent, default=0.0)
    moments = [Moment(alarm.at_s, f"{alarm.name} names {alarm.culprit}") for alarm in result.alarms]
    moments += [
        Moment(p.at_s, f"{p.name}: {p.note}" if p.note else p.name)
        for p in result.timeline
        if p.at_s > zero
    ]
    moments += [
        m
        for name, series in result.measurements.requests.items()
        for m in _success(name, series, zero)
    ]
    moments += _detections(result)
    moments += _beliefs(result)
    if sent:
        moments.append(
            Moment(
                zero,
                f"the first of {len(sent)} messages is corrupted" if len(sent) > 1 else "the flip",
            )
        )
    if len(sent) > 1:
        moments.append(Moment(max(sent), "the last message is corrupted"))
    return tuple(
        Moment(moment.at_s - zero, moment.what) for moment in sorted(moments) if moment.at_s >= zero
    )


def _detections(result: RunResult) -> list[Moment]:
    """Return the first detection by each name in `detected_by`."""
    found: dict[str, float] = {}
    for trial in result.faults:
        for name in trial.detected_by:
            if trial.at_s is not None and trial.phases.detected_s is not None:
                at = trial.at_s + trial.phases.detected_s
                found[name] = min(found.get(name, at), at)
    return [Moment(at, f"first detection by {name}") for name, at in found.items()]


def _beliefs(result: RunResult) -> Iterator[Moment]:
    """Yield when the first and the last server were first seen to hold a wrong value."""
    found = sorted((at, name) for trial in result.faults for name, at in trial.believed_s.items())
    if found:
        yield Moment(found[0][0], f"{found[0][1]} accepts a wrong value")
        count = len({name for _, name in found})
        if count > 1:
            yield Moment(found[-1][0], f"{count} servers have accepted wrong values")


def _success(region: str, series: Series, zero: float) -> list[Moment]:
    """Return when almost all requests of a region began to fail,
    and when they succeeded again for good.
    """
    after = [(at, ok / total) for at, ok, total in series.bins if at >= zero]
    down = next((at for at, value in after if value < figures.DOWN), None)
    if down is None:
        return []
    bad = max(at for at, value in after if value < 0.95)
    good = next((at for at, _ in after if at > bad), None)
    back = [] if good is None else [Moment(good, f"{region}: back to normal")]
    return [Moment(down, f"{region}: almost no request succeeds"), *back]
