"""A compose file whose nodes talk by themselves, and not only when the traffic asks."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager

from typing_extensions import override

from straybit.chaos.errors import TargetError
from straybit.target import Answer, State, Step, System
from straybit.targets.compose.system.host import ComposeHost
from straybit.targets.compose.system.system import ComposeSystem, SystemSetup
from straybit.targets.compose.system.traffic_runs import Send

OWN_PACE_S = 30.0
"""How long a trial waits for a message that the nodes send by themselves."""
TRAFFIC_INTERVAL_S = 0.5
"""The pause between runs of the traffic in a trial.

Nodes pass a value on after the command has ended, and the next run could overwrite a wrong one.
"""
SAMPLE_INTERVAL_S = 0.25
"""How often the state is read in the background, unless the trial reads it anyway."""


def compose_system(host: ComposeHost, send: Send | None, setup: SystemSetup) -> ComposeSystem:
    """Return the object through which trials test a compose application.

    Its class depends on when the nodes exchange messages: all the time, as in a replicated
    database, or only while the user's `traffic` command runs.
    """
    if host.services.description.describes_cluster or send is None:
        return ComposeNodes(host, send, setup)
    return ComposeSystem(host, send, setup)


class ComposeNodes(ComposeSystem):
    """An application whose nodes exchange messages all the time, like a replicated database.

    Trials wait longer than usual for a message to flip, and for damage to show.
    """

    sent_within_s = OWN_PACE_S
    _is_cluster = True

    @override
    def learn(self) -> None:
        super().learn()
        for service, baseline in self._services.baseline_states.items():
            if not baseline.lines:
                raise TargetError(
                    f"`state` prints nothing in {service}, so a wrong value could not show. "
                    "Let it print what the node holds."
                )

    @override
    def drive(self, link: str) -> Iterable[Answer]:
        if time.monotonic() - self._runs.last_run_at < TRAFFIC_INTERVAL_S:
            return []
        return super().drive(link)

    @override
    @contextmanager
    def sampling_in_background(self, keep: Callable[[State], None]) -> Iterator[None]:
        """Run the user's `state` commands repeatedly in a thread, during a `with` block.

        Each result is passed to `keep`. One reading at the end would not do, since the nodes may
        overwrite a wrong value at any time.
        """
        has_ended = threading.Event()

        def sample() -> None:
            while not has_ended.wait(SAMPLE_INTERVAL_S):
                self._runs.sample(keep, min_age_s=SAMPLE_INTERVAL_S)

        thread = threading.Thread(target=sample, name="straybit-state", daemon=True)
        thread.start()
        try:
            yield
        finally:
            has_ended.set()
            thread.join(SAMPLE_INTERVAL_S)  # a command that hangs has its own deadline

    @override
    def go_on(self) -> Iterator[Step]:
        yield None
        yield from System.go_on(self)
