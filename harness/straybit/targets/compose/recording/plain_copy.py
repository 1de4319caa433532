"""Start a copy of the application for recording or replaying a visit, without any fault."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from straybit.targets.compose.callers.ports import await_servers
from straybit.targets.compose.callers.serving import await_pages
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.copying.starters import CopyStarters
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.session import Say, behind_proxies


@contextmanager
def start_plain_copy(
    application: Application, description: Description, *, copies: CopyStarters, say: Say
) -> Iterator[ComposeServices]:
    """Start a copy that gets no faults, and yield it once its web pages answer.

    The user's `prepare` commands have run by then. Raises BackendError and TargetError.
    """
    with behind_proxies(
        application,
        description,
        lambda _: "",
        say=say,
        show_progress=say,
        is_draft=True,  # no fault follows, so it needs no private disks
        copies=copies,
        keeps_connections=True,  # each closed one could fail a request of the user
    ) as session:
        services = session.services
        timeout_s = services.start_timeout_s
        for name in await_servers(services, timeout_s):
            say(f"After {timeout_s:g} s, {name} does not listen yet in the copy.")
        if failures := await_pages(services, timeout_s):
            say(f"After {timeout_s:g} s, the copy is not ready: {failures[0]}.")
        with session.prepared(description.commands["prepare"]):
            yield services
