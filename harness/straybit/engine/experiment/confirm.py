"""The rules for repeating a flip. Judges use them with `yield from`.

A flip is repeated for three reasons: it proved nothing, an earlier flip may have caused its effect,
or its effect is a finding, which counts only if it happens twice.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol, TypeVar

from straybit.engine.experiment.model import Attempts, F, O, Probe


class MayBeTainted(Protocol):
    """An observation of a subject that keeps running between flips."""

    @property
    def began_clean(self) -> bool:
        """Whether the subject had passed a run without a flip since the previous flip."""


T = TypeVar("T", bound=MayBeTainted)


def once(probe: Probe[F]) -> Attempts[F, O, O]:
    """Return the first observation of a probe, without repeating it."""
    return (yield probe)


def all_until_valid(
    probe: Probe[F], is_valid: Callable[[O], bool], *, attempts: int
) -> Attempts[F, O, list[O]]:
    """Run a probe until it is valid, at most `attempts` times. Return all observations."""
    observations = [(yield probe)]
    while len(observations) < attempts and not is_valid(observations[-1]):
        observations.append((yield probe))
    return observations


def until_valid(
    probe: Probe[F], is_valid: Callable[[O], bool], *, attempts: int
) -> Attempts[F, O, O]:
    """Return the first valid observation of a probe, or the last one of `attempts`."""
    observations = yield from all_until_valid(probe, is_valid, attempts=attempts)
    return observations[-1]


def untainted(probe: Probe[F], first: T, has_effect: Callable[[T], bool]) -> Attempts[F, T, T]:
    """Return `first`, or a new observation if an earlier flip may have caused its effect.

    A flip without a visible effect can leave something behind, such as half a reply on a pooled
    connection. After any effect the driver restores the subject, so the second run begins clean.
    """
    if first.began_clean or not has_effect(first):
        return first
    return (yield probe)


def happens_again(
    probe: Probe[F],
    first: O,
    effect_of: Callable[[O], object],
    *,
    is_valid: Callable[[O], bool] = lambda _: True,
    attempts: int = 1,
) -> Attempts[F, O, tuple[bool, O]]:
    """Repeat a probe. Return whether it had the same effect as in `first`, and the observation."""
    second = yield from until_valid(probe, is_valid, attempts=attempts)
    has_same_effect = is_valid(second) and effect_of(second) == effect_of(first)
    return has_same_effect, second
