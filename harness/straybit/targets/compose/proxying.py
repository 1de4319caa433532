"""Put proxies between the services of a compose application, and restore it afterwards.

A helper process, the `Guardian`, makes each change and undoes it even if this process is killed.
"""

from __future__ import annotations

import fcntl
import os
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import gettempdir
from zlib import crc32

from straybit.backends import clean_up_on_error
from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.guardian import DockerCall, Guardian, Removal
from straybit.backends.containers.owner import OWNER, RUN, this_owner
from straybit.backends.readiness import await_proxy
from straybit.capture.allowlist import HostAllowlist
from straybit.targets.compose.application import READY_S, STARTED, Application, service_in
from straybit.targets.compose.image import proxy_image
from straybit.targets.compose.override import API, Override, build_override
from straybit.targets.compose.refusals import check_settings
from straybit.targets.compose.traffic import Proxies
from straybit_faults.client import ProxyServer

STOP_TIMEOUT = ("--timeout", "3")
"""The compose option that limits how many seconds a service may take to stop."""


@contextmanager
def behind_proxies(
    application: Application, allowlist: HostAllowlist, say: Callable[[str], None]
) -> Iterator[Proxies]:
    """Route all links through proxies and yield them; restore everything afterwards.

    If no service is running, the application is started. Otherwise, the running ones are used.
    The application is rejected if its settings name external servers that are not in `allowlist`.
    Raises EngineError and TargetError.
    """
    check_settings(application, allowlist)
    image = proxy_image(application.engine, say)
    say(f"Putting proxies between the services of {application.project}.")
    guardian = _lock(application)
    with clean_up_on_error(guardian.close):
        _refuse_leftovers(application)
        was_running = bool(application.summaries(*STARTED))
        if not was_running:
            _start(application, guardian)
        application.await_health()
        application.added = _plan_override(application, image)
        yield _insert_proxies(application, guardian, was_running=was_running)
    guardian.close()


def _run_label(application: Application) -> str:
    """Return the label value for the containers and other resources that straybit adds."""
    return f"straybit-{application.project}"


def _lock(application: Application) -> Guardian:
    """Lock the application, and return a guardian that holds the lock until it has cleaned up."""
    engine_digest = crc32(application.engine.host.encode())
    name = f"straybit-{os.getuid()}-{application.project}-{engine_digest:08x}.lock"
    with Path(gettempdir(), name).open("a") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise EngineError(
                f"{application.project} is in use by another run of straybit. "
                "Wait for that run to finish."
            ) from None
        return Guardian([lock.fileno()])


def _refuse_leftovers(application: Application) -> None:
    if application.engine.containers(f"{RUN}={_run_label(application)}"):
        raise EngineError(
            f"{application.project} has the proxies of another run. "
            "If that run has finished, run `straybit sweep`."
        )


def _start(application: Application, guardian: Guardian) -> None:
    """Start the application. Cleanup will keep any containers and volumes that already existed."""
    if application.summaries():
        undo = ["stop"]
    elif _has_volumes(application):
        undo = ["down"]
    else:
        undo = ["down", "--volumes"]
    guardian.do(
        application.compose("up", "--detach"), undo=[application.compose(*undo, *STOP_TIMEOUT)]
    )
    application.adopt_running_files()


def _has_volumes(application: Application) -> bool:
    """Return whether one of the application's named volumes already exists."""
    listing = application.engine.ask(lambda api: api.volumes(), "volumes cannot be listed")
    existing = {volume["Name"] for volume in listing["Volumes"] or ()}
    named = {volume.get("name") for volume in application.model.get("volumes", {}).values()}
    return bool(existing & named)


def _plan_override(application: Application, image: str) -> Override:
    """Return the compose override that adds proxies for the running services."""
    running = {service_in(summary) for summary in application.summaries("running")}
    all_services = application.model["services"]
    services = {name: service for name, service in all_services.items() if name in running}
    all_links = {*application.connections(), *application.links()}
    links = [link for link in all_links if link.caller in running and link.callee in running]
    override = build_override(
        {"services": services},
        links,
        image,
        exposed=application.exposed_ports(),
        keepers={service for service, volumes in application.volumes().items() if volumes},
        labels={RUN: _run_label(application), OWNER: this_owner()},
    )
    if not override.proxies:
        raise EngineError(
            "No running service calls another one or publishes a port. See `straybit links`."
        )
    return override


def _insert_proxies(application: Application, guardian: Guardian, *, was_running: bool) -> Proxies:
    """Stop the services that change, start the proxies, and recreate those services."""
    override = application.added
    running = application.summaries("running")
    services = {summary["Names"][0].lstrip("/"): service_in(summary) for summary in running}
    replicas = Counter(services.values())
    scales = [f"--scale={name}={replicas[name]}" for name in override.changed]
    up = ("up", "--no-deps", "--no-build", *STOP_TIMEOUT, *scales)
    stop = application.compose("stop", *STOP_TIMEOUT, *override.changed)

    restore: list[DockerCall] = []
    unchanged = [name for name, service in services.items() if service not in override.changed]
    if unchanged and was_running:  # a fault may have stopped them
        restore.append(DockerCall(("start", *unchanged)))
    mode = "--wait" if was_running else "--no-start"
    restore.append(application.compose(*up, mode, *override.changed))
    guardian.do(stop, undo=restore)  # this frees the ports that the proxies take over

    unpause = DockerCall(("unpause", *services), may_fail=True)
    guardian.do(
        application.compose("up", "--detach", "--no-deps", *override.proxies, added=override.text),
        undo=[unpause, stop, Removal(_run_label(application))],
    )
    containers = application.containers()
    addresses = [("127.0.0.1", containers.port(name, API)) for name in override.proxies]
    for name, address in zip(override.proxies, addresses, strict=True):
        await_proxy(ProxyServer(*address), name, containers, budget_s=READY_S)

    guardian.do(application.compose(*up, "--detach", *override.changed, added=override.text))
    application.await_health()
    return Proxies(addresses)
