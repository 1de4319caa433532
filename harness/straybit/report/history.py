"""The timeline of a run, and the timelines of 2008, which history.toml lists with their sources."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import msgspec

from straybit.journal.result import RunResult, Series
from straybit.report import facts, figures

RECOVERED_SHARE = 0.95
"""A region is back to normal if at least this share of its requests succeeds from then on."""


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
    """Return the events of a run, timed from the first flip, or from the start without flips."""
    flip_times = figures.flips_sent(result)
    zero = min(flip_times, default=0.0)
    moments = [Moment(alarm.at_s, f"{alarm.name} names {alarm.culprit}") for alarm in result.alarms]
    for phase in result.timeline:
        if phase.at_s > zero:
            what = f"{phase.name}: {phase.note}" if phase.note else phase.name
            moments.append(Moment(phase.at_s, what))
    for region, series in result.measurements.requests.items():
        moments += _outage(region, series, zero)
    moments += _detections(result)
    moments += _wrong_values(result)
    moments += _flips(result, flip_times)
    return tuple(
        Moment(moment.at_s - zero, moment.what) for moment in sorted(moments) if moment.at_s >= zero
    )


def _flips(result: RunResult, times: list[float]) -> Iterator[Moment]:
    """Yield when the first and the last message were corrupted."""
    if not times:
        return
    count = sum(map(facts.count_messages, result.faults))
    if len(times) == 1 or count <= 1:
        yield Moment(times[0], "the flip")
        return
    yield Moment(times[0], f"the first of {count} messages is corrupted")
    yield Moment(times[-1], "the last message is corrupted")


def _detections(result: RunResult) -> list[Moment]:
    """Return the first detection by each name in `detected_by`."""
    earliest: dict[str, float] = {}
    for trial in result.faults:
        if trial.at_s is None or trial.phases.detected_s is None:
            continue
        at = trial.at_s + trial.phases.detected_s
        for name in trial.detected_by:
            earliest[name] = min(earliest.get(name, at), at)
    return [Moment(at, f"first detection by {name}") for name, at in earliest.items()]


def _wrong_values(result: RunResult) -> Iterator[Moment]:
    """Yield when the first and the last server were first seen to hold a wrong value."""
    sightings = [(at, name) for trial in result.faults for name, at in trial.believed_s.items()]
    if not sightings:
        return
    first_at, first_server = min(sightings)
    last_at, _ = max(sightings)
    servers = {name for _, name in sightings}
    if len(servers) == 1 or first_at < last_at:
        yield Moment(first_at, f"{first_server} accepts a wrong value")
    if len(servers) > 1:
        yield Moment(last_at, f"{len(servers)} servers have accepted wrong values")


def _outage(region: str, series: Series, zero: float) -> Iterator[Moment]:
    """Yield when almost all requests of a region began to fail, and when it recovered for good."""
    shares = [(at, ok / total) for at, ok, total in series.bins if at >= zero]
    down_at = next((at for at, share in shares if share < figures.MIN_SUCCESS_SHARE), None)
    if down_at is None:
        return
    yield Moment(down_at, f"{region}: almost no request succeeds")
    last_bad_at = max(at for at, share in shares if share < RECOVERED_SHARE)
    recovered_at = next((at for at, _ in shares if at > last_bad_at), None)
    if recovered_at is not None:
        yield Moment(recovered_at, f"{region}: back to normal")
