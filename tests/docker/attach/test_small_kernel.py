"""Attaching without CONFIG_NFT_SOCKET and CONFIG_INET_DIAG_DESTROY, imitated in the image."""

import select
import socket
from contextlib import closing
from pathlib import Path

import pytest

from straybit.backends.clock import LIVE
from straybit.backends.containers.building import build_image, pack_context
from straybit.backends.containers.engine import find_engine
from straybit.targets.compose.attach.attachment import Attachment
from straybit.targets.compose.attach.probe import find_limits
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.image import proxy_image
from straybit.targets.compose.description.links import ComposeLink

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]

# On such a kernel, `ss --kill` succeeds and closes nothing.
DOCKERFILE = """\
FROM {base}
USER 0
COPY small_kernel.py /
RUN cat /small_kernel.py >> /opt/straybit/straybit_faults/attach/nftables.py \\
 && ln -sf /bin/true /usr/bin/ss
USER 10001
"""
OLD_PORT = 7100
REFUSED = "ConnectionRefusedError"


def addresses(trio, service):
    """Return the IPv4, global IPv6 and link-local address of a service."""
    link_local = trio.shell(service, "ip -brief -6 address show scope link").split()[-1]
    scoped = link_local.replace("/64", "%eth0")
    return [trio.address(service), trio.address(service, "GlobalIPv6Address"), scoped]


@pytest.fixture(scope="module")
def image(trio):
    name = f"{trio.name}-small-kernel"
    with closing(find_engine()) as engine:
        content = {
            "Dockerfile": DOCKERFILE.format(base=proxy_image(engine, print)).encode(),
            "small_kernel.py": Path(__file__).with_name("small_kernel.py").read_bytes(),
        }
        build_image(engine, name, pack_context(content), network="none")
    yield name
    trio.docker("rmi", "--force", name)


@pytest.fixture(scope="module")
def old_connections(trio):
    """Idle and busy connections from `a` to `b`. Yields one more, through a published port."""
    assert LIVE.wait_until(lambda: not trio.shell("a", "ip address show tentative"), 30)
    assert LIVE.wait_until(lambda: not trio.shell("b", "ip address show tentative"), 30)
    trio.tell("b", "listen", OLD_PORT)
    for address in addresses(trio, "b"):
        for count, sender in [(40, None), (1, "a"), (1, "b")]:
            trio.tell("a", "hold_outgoing", address, OLD_PORT, count, sender == "a")
            trio.tell("b", "hold_incoming", OLD_PORT, count, sender == "b")
    with socket.create_connection(("127.0.0.1", trio.ports["b"]), 30) as sock:
        yield sock


@pytest.fixture(scope="module")
def attachment(trio, image, old_connections):
    with (
        closing(find_engine()) as engine,
        closing(Attachment(Application(engine, [str(trio.file)]), image)) as attachment,
    ):
        attachment.start()
        yield attachment
    assert LIVE.wait_until(lambda: not trio.proxies(), 60)


def test_older_connections_are_reset_at_both_ends(trio, attachment, old_connections):
    """Idle and busy ones end, on every kind of address, although no service is restarted."""
    assert attachment.direct()[ComposeLink("a", "b", OLD_PORT)] == 84
    assert [trio.tell(name, "count_held") for name in "ab"] == [126, 126]
    attachment.close_gaps()
    assert not attachment.direct()
    assert LIVE.wait_until(lambda: not any(trio.tell(name, "count_held") for name in "ab"), 30)
    assert select.select([old_connections], [], [], 30)[0]


def test_a_port_is_proxied_from_its_first_connection_and_refuses_while_closed(trio, attachment):
    """No time has to pass after the port opens or closes."""
    for port, address in enumerate(addresses(trio, "b"), 7200):
        assert trio.tell("a", "connect", address, port) == REFUSED
        trio.tell("b", "listen", port)
        assert trio.tell("a", "connect", address, port) is None
        trio.tell("b", "stop_listening", port)
        assert trio.tell("a", "connect", address, port) == REFUSED
    ports = {7200, 7201, 7202}
    assert LIVE.wait_until(lambda: ports <= {link.port for link in attachment.used}, 30)


def test_a_port_that_listens_on_another_address_refuses(trio, attachment):
    """A server on loopback is not exposed, and one for IPv4 is not reached over IPv6."""
    ipv4, ipv6, _ = addresses(trio, "b")
    trio.tell("b", "listen", 7300, "127.0.0.1")
    trio.tell("b", "listen", 7301, ipv4)
    assert trio.tell("a", "connect", ipv4, 7300) == REFUSED
    assert trio.tell("a", "connect", ipv6, 7301) == REFUSED
    assert trio.tell("a", "connect", ipv4, 7301) is None


def test_the_rules_for_partitions_and_datagrams_are_accepted(attachment):
    """They use no expression that one of the small kernels lacks."""
    assert list(find_limits(attachment.sidecars, "c")) == []


def test_a_port_that_opens_after_a_restart_is_proxied(trio, attachment):
    """The new sidecar needs no list of ports."""
    trio.docker("restart", "--time=0", trio.container("c"))
    attachment.sidecars.update()
    trio.await_order()
    trio.tell("c", "listen", 7400)
    assert trio.tell("a", "connect", "c", 7400) is None
    assert LIVE.wait_until(lambda: ComposeLink("a", "c", 7400) in attachment.used, 30)


def test_a_port_that_the_container_redirects_itself_is_named_as_unproxied(trio, attachment):
    """Its connections still arrive."""
    chain = "chain own { type nat hook prerouting priority -100; tcp dport 80 redirect to :7000; }"
    trio.nft("c", f"table ip own {{ {chain}; }}")
    trio.tell("a", "call", trio.address("c"), "hello", 10, 80)
    assert trio.texts("c") == ["hello"]
    unproxied = [link for link in attachment.unproxied_links() if link.callee == "c"]
    assert unproxied == [ComposeLink("a", "c", 7000)]
