"""Find out how this process can reach the ports that an engine publishes on its loopback.

The engine's address does not tell. A mounted socket looks local, and Docker Desktop runs elsewhere
but forwards its ports. Nor does an open port, which may be another program's.
So a container publishes a port that answers with a random word, and straybit tries to read it.
"""

from __future__ import annotations

import secrets
import socket
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager

from straybit.backends.clock import LIVE
from straybit.backends.containers.bindings import outer_ports
from straybit.backends.containers.engine import Engine, EngineError
from straybit.backends.containers.guardian import DockerCall, Guardian, Removal
from straybit.backends.containers.owner import OWNER, RUN, this_owner
from straybit.backends.containers.route import HOST, PortRoute
from straybit.backends.containers.tunnel import START_TIMEOUT_S, open_tunnel

READ_TIMEOUT_S = 2.0
PROBE_TIMEOUT_S = 10.0
"""How long a port that listens may take to become reachable."""
POLL_INTERVAL_S = 0.1

_PROBE_PORT = 2008
_PROBE = f"""
import contextlib, socket, sys
server = socket.create_server(("", {_PROBE_PORT}))
server.settimeout(300)
print("listening", flush=True)
while True:
    with server.accept()[0] as client, contextlib.suppress(OSError):
        client.sendall(sys.argv[1].encode())
"""


def open_route(engine: Engine, image: str) -> PortRoute:
    """Return the way to the engine's ports, which the caller must close. Raises EngineError.

    `image` is any image with Python 3.11 or newer.
    """
    if engine.shares_loopback or has_bridge_here(engine):
        return PortRoute()
    if engine.shares_loopback is None:
        return _probe(engine, image)
    return open_tunnel(image)


def check_reach(engine: Engine, image: str) -> str:
    """Reach a container's port, and return how. Raises EngineError with `PROBLEM; ADVICE`."""
    with closing(_probe(engine, image)) as route:
        return f"reached on {HOST}" if route.is_direct else "reached through a tunnel"


def has_bridge_here(engine: Engine) -> bool:
    """Return whether this process is in the engine's network namespace.

    The engine names a bridge after the random id of its network.
    """
    networks = engine.ask(lambda api: api.networks(), "networks cannot be listed")
    try:
        interfaces = {name for _, name in socket.if_nameindex()}
    except OSError:
        return False
    return any(f"br-{network['Id'][:12]}" in interfaces for network in networks)


def _probe(engine: Engine, image: str) -> PortRoute:
    word = secrets.token_hex(16)
    with ExitStack() as on_error:
        with _publish_word(engine, image, word) as port:
            route = _find_route(image, port, word)
            on_error.callback(route.close)
        on_error.pop_all()
    engine.shares_loopback = route.is_direct
    return route


def _find_route(image: str, port: int, word: str) -> PortRoute:
    if _answers(port, word):
        return PortRoute()
    reason = "the port does not answer on the engine's host either"
    with ExitStack() as unless_chosen:
        try:
            tunnel = unless_chosen.enter_context(closing(open_tunnel(image)))
        except EngineError as error:
            tunnel = None
            reason = str(error)
        deadline = time.monotonic() + PROBE_TIMEOUT_S
        while time.monotonic() < deadline:
            if _answers(port, word):  # a virtual machine may forward its ports with a delay
                return PortRoute()
            if tunnel is not None and _answers_through(tunnel, port, word):
                unless_chosen.pop_all()
                return tunnel
            time.sleep(POLL_INTERVAL_S)
    raise EngineError(
        f"a container's port cannot be reached on {HOST}, and {reason}; "
        "check the engine's firewall and that it allows `--network host`, "
        "or run straybit on the engine's host"
    )


def _answers_through(route: PortRoute, port: int, word: str) -> bool:
    try:
        return _answers(route.open(HOST, port), word)
    finally:
        route.shut(HOST, port)


def _answers(port: int, word: str) -> bool:
    """Return whether a port here answers with `word`. Another program there is sent nothing."""
    try:
        with (
            socket.create_connection((HOST, port), READ_TIMEOUT_S) as connection,
            connection.makefile("rb") as reply,
        ):
            return reply.read(len(word)) == word.encode()
    except OSError:
        return False


@contextmanager
def _publish_word(engine: Engine, image: str, word: str) -> Iterator[int]:
    """Run a container that answers with `word`, and yield its port on the engine's loopback."""
    name = f"straybit-probe-{secrets.token_hex(4)}"
    labels = (f"--label={RUN}={name}", f"--label={OWNER}={this_owner()}")
    run = (
        *("run", "--detach", f"--name={name}", f"--network={name}", *labels),
        *(f"--publish={HOST}::{_PROBE_PORT}", "--log-driver=json-file", "--cap-drop=ALL"),
        *("--entrypoint=python3", image, "-I", "-S", "-c", _PROBE, word),
    )
    failure = "a container with a published port did not start"

    def output() -> str:
        log: bytes = engine.ask(lambda api: api.logs(name, tail=1), failure)
        return log.decode(errors="replace").strip()

    with closing(Guardian()) as guardian:
        guardian.do(DockerCall(("network", "create", *labels, name)), undo=[Removal(name)])
        guardian.do(DockerCall(run))
        LIVE.wait_until(lambda: bool(output()), START_TIMEOUT_S, every_s=POLL_INTERVAL_S)
        ports = outer_ports(engine.inspect(name, failure))
        if not ports:
            raise EngineError(f"{failure}: {output()}; check the image {image}")
        yield next(iter(ports.values()))
