"""The baseline runs of the test, which show the values and the messages that carry them."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property

from straybit.apps.follow.model import RunObservation
from straybit.apps.follow.route.kinds import (
    Contents,
    MessageKind,
    common_contents,
    contents_of,
    kind_of,
)
from straybit.engine.capture.messages import Capture, CapturedMessage
from straybit.engine.capture.unread import Unread
from straybit.targets.compose.description.links import ComposeLink


@dataclass(frozen=True, kw_only=True)
class Baseline:
    """The recorded behaviour of the test without a flip.

    `idle` has the messages that services send while no test runs.
    `is_reset` says whether the data is reset before each run.
    `hosts_application` means that the application runs inside the test's command.
    `unproxied` has the links without a proxy.
    `state_delay_s` is how long after the test its data may still arrive in a `state`.
    `unread` is the traffic that may carry a value unseen, and `services` are those that run.
    `links_inside_tls` are encrypted, but the proxy reads them.
    `aims_at_paths` is false if the proxy can only find a value by its bytes.
    """

    observations: tuple[RunObservation, ...]
    idle: tuple[CapturedMessage, ...] = ()
    is_reset: bool = False
    hosts_application: bool = False
    unproxied: tuple[ComposeLink, ...] = ()
    state_delay_s: float = 0.0
    unread: tuple[Unread, ...] = ()
    services: tuple[str, ...] = ()
    links_inside_tls: frozenset[str] = frozenset()
    aims_at_paths: bool = True

    @property
    def runs(self) -> tuple[Capture, ...]:
        """The traffic of each run."""
        return tuple(run.capture for run in self.observations)

    @property
    def messages(self) -> tuple[CapturedMessage, ...]:
        """The messages of the last run."""
        return self.observations[-1].messages

    @cached_property
    def kinds(self) -> frozenset[MessageKind]:
        """The kinds of messages in any run."""
        return frozenset(kind_of(message) for run in self.runs for message in run.messages)

    @cached_property
    def contents(self) -> Contents:
        """What the messages have in common in all runs but the first, which fills caches."""
        return common_contents([contents_of(run.messages) for run in self.runs[1:]])
