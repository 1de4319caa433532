"""Find out whether straybit can attach on an engine, by trying it on a container of its own."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Iterator
from contextlib import closing
from functools import partial

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.backends.containers.engine import Engine, EngineError, explain_no_proxies
from straybit.backends.containers.guardian import DockerCall, Guardian, Removal
from straybit.backends.containers.owner import OWNER, RUN, this_owner
from straybit.backends.containers.reach import check_reach
from straybit.backends.doctor import Finding
from straybit.targets.compose.attach.attachment import Attachment
from straybit.targets.compose.attach.cuts import cut_packets
from straybit.targets.compose.attach.datagrams import DatagramTaps
from straybit.targets.compose.attach.sidecars import Sidecars
from straybit.targets.compose.containers.image import proxy_image
from straybit.targets.compose.containers.selection import Selection
from straybit.targets.compose.network.traffic import TEST
from straybit_faults.client import ProxyError

ATTACH_CHECK = "your own application"
MAX_LIFETIME_S = 300
REPLY_TIMEOUT_S = 30

_PORT = 8000
_SERVER = f"""
import socket
server = socket.create_server(("", {_PORT}))
server.settimeout({MAX_LIFETIME_S})
while True:
    server.accept()[0].sendall(b"!")
"""
_CLIENT = f"""
import socket, sys
reply = socket.create_connection((sys.argv[1], {_PORT}), {REPLY_TIMEOUT_S}).recv(1)
sys.exit(0 if reply else "it was closed without a reply")
"""


def check_attaching(engine: Engine, say: Callable[[str], None]) -> Finding:
    """Test whether straybit's proxy can attach to containers, as a check of `straybit doctor`."""
    finding = partial(Finding, "compose", ATTACH_CHECK)
    try:
        limits = _try_attaching(engine, say)
    except (BackendError, ProxyError) as error:
        fallback = explain_no_proxies(engine) or (
            "with a compose file, straybit falls back to creating the services again"
        )
        return finding(False, f"cannot attach: {error}", fallback)
    try:
        route = check_reach(engine, proxy_image(engine, say))
    except BackendError as error:
        return finding(False, str(error))
    return finding(
        True, f"a connection passed an attached proxy, and ports are {route}", "; ".join(limits)
    )


def _try_attaching(engine: Engine, say: Callable[[str], None]) -> list[str]:
    """Try attaching the proxy to a throwaway container, and send a connection through it.

    Return a line for each optional feature, such as partitions, that does not work.
    Raises BackendError and ProxyError, which say what is missing, if attaching itself fails.
    """
    image = proxy_image(engine, say)
    name = f"straybit-doctor-{secrets.token_hex(4)}"
    labels = (f"--label={RUN}={name}", f"--label={OWNER}={this_owner()}")
    network = DockerCall(("network", "create", "--internal", *labels, name))
    python = (f"--network={name}", *labels, "--entrypoint=python3", image, "-c")
    with closing(Guardian()) as guardian:
        guardian.do(network, undo=[Removal(name)])
        guardian.do(DockerCall(("run", "--detach", f"--name={name}", *python, _SERVER)))
        application = Selection(engine, [name], ())
        guardian.set_undo("proxies", [Removal(application.run_label)])
        with closing(Attachment(application, image)) as attachment:
            attachment.start()
            sidecars = attachment.sidecars
            LIVE.wait_until(lambda: any(map(sidecars.listening, sidecars)), REPLY_TIMEOUT_S)
            guardian.do(DockerCall(("run", "--rm", *python, _CLIENT, name)))
            if not attachment.used:
                raise EngineError("a connection bypassed the proxy")
            return list(find_limits(sidecars, name))


def find_limits(sidecars: Sidecars, service: str) -> Iterator[str]:
    """Yield a line for each optional network feature that does not work on this engine.

    These are closing connections, partitions, and faults on UDP. Attaching needs none of them.
    """
    if not all(answer for _, answer in sidecars.ask_each("can_close")):
        yield "the kernel cannot close connections, so their callers are restarted"
    try:
        with cut_packets(sidecars, [(TEST, service), (service, TEST)]):
            pass
    except ProxyError as error:
        yield f"partitions do not work: {error}"
    if failure := DatagramTaps(sidecars).failure:
        yield f"faults do not reach UDP: {failure}"
