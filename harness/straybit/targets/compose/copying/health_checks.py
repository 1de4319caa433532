"""When the engine runs the `healthcheck` of a copy. This module does no I/O.

The engine runs the first check only after one `interval`, which may be minutes. And a check in
each second takes much of a processor, although straybit asks for itself after a fault.
So a copy is checked often while it starts, and then seldom. Its start has as long as the original's
before it counts as unhealthy.
"""

from __future__ import annotations

import math
import re
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any

from straybit.targets.compose.description.links import Model

START_INTERVAL_API = "1.44"
"""The version of the engine's API that has added `start_interval`. It came with Engine 25."""
QUICK_S = 1.0
"""The interval of a health check while its service starts, unless another one waits for it."""
MAX_FIRST_S = 30.0
"""The longest time until the first check. It is the engine's default interval."""
CALM_S = 5.0
"""The interval to which a shorter health check slows down once its service is healthy."""
MIN_CALM_RETRIES = 3
"""The fewest retries that a slowed health check may have.

With fewer, one slow check could make a service unhealthy that is not so in the original.
"""

_SECONDS = {"h": 3600, "m": 60, "s": 1, "ms": 1e-3, "µs": 1e-6, "us": 1e-6, "ns": 1e-9}
_PART_OF_DURATION = re.compile(r"([\d.]+)([^\d.]+)")


@dataclass(frozen=True, kw_only=True)
class Schedule:
    """The timing of a Docker `healthcheck`, such as its interval, with Docker's defaults."""

    interval_s: float = 30.0
    retries: int = 3
    start_period_s: float = 0.0
    start_interval_s: float = 5.0

    @property
    def first_s(self) -> float:
        """The seconds from a container's start until its first health check."""
        return self.start_interval_s if self.start_period_s else self.interval_s

    @property
    def patience_s(self) -> float:
        """How many seconds a container's health checks may fail before it counts as unhealthy."""
        return self.interval_s * self.retries


def read_schedule(service: Model, image_config: Mapping[str, Any]) -> Schedule | None:
    """Return the timing of a service's health check; None if neither it nor its image has one."""
    own = service.get("healthcheck") or {}
    of_image = image_config.get("Healthcheck") or {}
    test = own.get("test") or of_image.get("Test") or ["NONE"]
    if own.get("disable") or test[0] == "NONE":
        return None

    def seconds(key: str, key_in_image: str) -> float:
        return parse_duration(own.get(key, "")) or of_image.get(key_in_image, 0) / 1e9

    default = Schedule()
    return Schedule(
        interval_s=seconds("interval", "Interval") or default.interval_s,
        retries=own.get("retries") or of_image.get("Retries") or default.retries,
        start_period_s=seconds("start_period", "StartPeriod"),
        start_interval_s=seconds("start_interval", "StartInterval") or default.start_interval_s,
    )


def with_early_start(old: Schedule, *, is_awaited: bool) -> Schedule:
    """Return the timing of a Docker health check, changed so that the first check comes early.

    The time from which failed checks count towards `retries` stays the same.

    The first check comes less early if another service waits for this one (`is_awaited`). A check
    may pass too soon, as that of PostgreSQL does during its set-up, and a quicker one would cause a
    race that the original does not have.
    """
    first_s = min(old.first_s, MAX_FIRST_S if is_awaited else QUICK_S)
    start_period_s = max(old.start_period_s, old.interval_s)
    return replace(old, start_interval_s=first_s, start_period_s=start_period_s)


def with_calm_checks(old: Schedule) -> Schedule:
    """Return the timing of a Docker health check, changed to check a healthy service less often.

    Half of the time for which checks may fail before the service is unhealthy is moved to its
    `start_period`.
    """
    half_s = old.patience_s / 2
    retries = math.ceil(half_s / CALM_S)
    if old.interval_s >= CALM_S or retries < MIN_CALM_RETRIES:
        return old
    start_period_s = old.start_period_s + half_s
    return replace(old, interval_s=CALM_S, retries=retries, start_period_s=start_period_s)


def with_bounded_interval(old: Schedule) -> Schedule:
    """Return a Docker health check's timing with a shorter interval, for an early first check.

    This is for Docker versions that lack the setting `start_interval`.
    """
    interval_s = min(old.interval_s, MAX_FIRST_S)
    return replace(old, interval_s=interval_s, retries=round(old.patience_s / interval_s))


@dataclass(frozen=True, kw_only=True)
class HealthChecks:
    """Decides how often Docker runs the health check of each service in a copy.

    `may_slow_down` allows a longer interval than the original has. It is false if a service may act
    on the health status of others, as a reverse proxy does.
    """

    services: Mapping[str, Model]
    has_start_interval: bool
    may_slow_down: bool

    def of_copy(self, name: str, image_config: Mapping[str, Any]) -> dict[str, Any]:
        """Return the timing settings that a service's `healthcheck` gets in a copy, if any."""
        schedule = read_schedule(self.services[name], image_config)
        if schedule is None:
            return {}
        if not self.has_start_interval:
            schedule = with_bounded_interval(schedule)
            return {"interval": _format(schedule.interval_s), "retries": schedule.retries}
        schedule = with_early_start(schedule, is_awaited=self._is_awaited(name))
        if self.may_slow_down:
            schedule = with_calm_checks(schedule)
        return {
            "interval": _format(schedule.interval_s),
            "retries": schedule.retries,
            "start_period": _format(schedule.start_period_s),
            "start_interval": _format(schedule.start_interval_s),
        }

    def _is_awaited(self, name: str) -> bool:
        waits = ((one.get("depends_on") or {}).get(name, {}) for one in self.services.values())
        return any(wait.get("condition") == "service_healthy" for wait in waits)


def parse_duration(text: str) -> float:
    """Read a duration as compose prints it, such as `1m30s`."""
    parts = _PART_OF_DURATION.findall(text)
    return sum(float(number) * _SECONDS[unit] for number, unit in parts)


def _format(seconds: float) -> str:
    return f"{round(seconds * 1000)}ms"
