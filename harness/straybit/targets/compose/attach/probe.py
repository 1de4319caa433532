"""Find out whether straybit can attach on an engine, by trying it on a container of its own."""

from __future__ import annotations

import secrets
from collections.abc import Callable
from contextlib import closing
from functools import partial

from straybit.backends import BackendError
from straybit.backends.containers.engine import Engine, explain_no_proxies, explain_other_clock
from straybit.backends.containers.guardian import DockerCall, Guardian, Removal
from straybit.backends.containers.owner import OWNER, RUN, this_owner
from straybit.backends.doctor import Finding
from straybit.targets.compose.attach.attachment import Attachment
from straybit.targets.compose.image import proxy_image
from straybit.targets.compose.selection import Selection
from straybit_faults.client import ProxyError

MAX_LIFETIME_S = 120


def check_attaching(engine: Engine, say: Callable[[str], None]) -> Finding:
    """Return the doctor's finding on users' own applications."""
    finding = partial(Finding, "compose", "your own application")
    try:
        can_close = _try_attaching(engine, say)
    except (BackendError, ProxyError) as error:
        fallback = explain_no_proxies(engine) or (
            "with a compose file, straybit falls back to creating the services again"
        )
        return finding(False, f"cannot attach: {error}", fallback)
    supported = "`straybit follow` and trials work"
    if explain_other_clock(engine.info()):
        supported = "`straybit follow` works, but no trials"
    note = (
        "" if can_close else "the kernel cannot close connections, so their callers are restarted"
    )
    return finding(True, supported, note)


def _try_attaching(engine: Engine, say: Callable[[str], None]) -> bool:
    """Attach and detach. Return whether the kernel can also close open connections.

    Raises BackendError and ProxyError with what is missing.
    """
    image = proxy_image(engine, say)
    name = f"straybit-doctor-{secrets.token_hex(4)}"
    labels = (f"--label={RUN}={name}", f"--label={OWNER}={this_owner()}")
    network = DockerCall(("network", "create", "--internal", *labels, name))
    options = ("--detach", f"--name={name}", f"--network={name}", *labels, "--entrypoint=sleep")
    with closing(Guardian()) as guardian:
        guardian.do(network, undo=[Removal(name)])
        guardian.do(DockerCall(("run", *options, image, str(MAX_LIFETIME_S))))
        application = Selection(engine, [name], ())
        guardian.set_undo("proxies", [Removal(application.run_label)])
        with closing(Attachment(application, image)) as attachment:
            attachment.start()
            return all(answer for _, answer in attachment.sidecars.ask_each("can_close"))
