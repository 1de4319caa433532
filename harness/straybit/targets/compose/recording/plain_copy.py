"""Start a copy that is only used, and gets no fault."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from straybit.targets.compose.callers.ports import await_servers
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.copying.preparation import prepared
from straybit.targets.compose.copying.starters import CopyStarters
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.session import Say, behind_proxies


@contextmanager
def start_plain_copy(
    application: Application, description: Description, *, copies: CopyStarters, say: Say
) -> Iterator[ComposeServices]:
    """Start a copy that gets no faults, and yield it once its servers listen.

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
    ) as session:
        services = session.services
        await_servers(services, services.start_timeout_s)
        with prepared(services, description.commands["prepare"]):
            yield services
