"""Find out whether straybit can attach on an engine, by trying it on a container of its own."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Iterator
from contextlib import closing
from functools import partial

from straybit.backends import BackendError
from straybit.backends.containers.engine import Engine, explain_no_proxies
from straybit.backends.containers.guardian import DockerCall, Guardian, Removal
from straybit.backends.containers.owner import OWNER, RUN, this_owner
from straybit.backends.doctor import Finding
from straybit.targets.compose.attach.attachment import Attachment
from straybit.targets.compose.attach.cuts import cut_packets
from straybit.targets.compose.attach.datagrams import DatagramTaps
from straybit.targets.compose.attach.sidecars import Sidecars
from straybit.targets.compose.image import proxy_image
from straybit.targets.compose.selection import Selection
from straybit.targets.compose.traffic import TEST
from straybit_faults.client import ProxyError

MAX_LIFETIME_S = 120


def check_attaching(engine: Engine, say: Callable[[str], None]) -> Finding:
    """Return the doctor's finding on users' own applications."""
    finding = partial(Finding, "compose", "your own application")
    try:
        limits = _try_attaching(engine, say)
    except (BackendError, ProxyError) as error:
        fallback = explain_no_proxies(engine) or (
            "with a compose file, straybit falls back to creating the services again"
        )
        return finding(False, f"cannot attach: {error}", fallback)
    return finding(True, "`straybit follow` and trials work", "; ".join(limits))


def _try_attaching(engine: Engine, say: Callable[[str], None]) -> list[str]:
    """Attach and detach. Return what does not work although straybit can attach.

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
            return list(find_limits(attachment.sidecars, name))


def find_limits(sidecars: Sidecars, service: str) -> Iterator[str]:
    """Try the rules that attaching itself does not need, and yield what does not work."""
    if not all(answer for _, answer in sidecars.ask_each("can_close")):
        yield "the kernel cannot close connections, so their callers are restarted"
    try:
        with cut_packets(sidecars, [(TEST, service), (service, TEST)]):
            pass
    except ProxyError as error:
        yield f"partitions do not work: {error}"
    if failure := DatagramTaps(sidecars).failure:
        yield f"faults do not reach UDP: {failure}"
