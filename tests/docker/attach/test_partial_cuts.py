"""A cut with a rate drops that share of the packets, as the programs at its ends count them."""

import math
import signal
import subprocess
import sys

import pytest

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]

SENT = 2000


def count_lost(trio, sender, receiver, family="IPAddress"):
    """Send datagrams, and return how many the receiving program did not get."""
    address = trio.address(receiver, family)
    batch = 100  # fits into the receiver's buffer
    arrived = 0
    for _ in range(SENT // batch):
        assert trio.tell(sender, "send_many", address, batch) is None
        trio.tell(receiver, "send", "127.0.0.1", "end")
        texts = []
        while "end" not in texts:
            texts += trio.texts(receiver)
        arrived += len(texts) - 1
    return SENT - arrived


def about(rate):
    """Return the expected number of losses, give or take five standard deviations."""
    return pytest.approx(SENT * rate, abs=5 * math.sqrt(SENT * rate * (1 - rate)))


def count_retransmissions(trio, service):
    """Return how many TCP segments the service's kernel has sent again."""
    names, values = map(str.split, trio.shell(service, "grep Tcp: /proc/net/snmp").splitlines())
    return int(values[names.index("RetransSegs")])


@pytest.mark.parametrize("family", ["IPAddress", "GlobalIPv6Address"])
@pytest.mark.parametrize("rate", [0.05, 0.3, 0.9])
def test_the_count_is_what_the_receiver_misses(trio, rate, family):
    """The rate applies once, although both ends have a sidecar."""
    with trio.host.cut([("a", "b"), ("b", "a")], rate=rate) as dropped:
        lost = count_lost(trio, "a", "b", family)
    print(f"rate {rate}: {lost} of {SENT} datagrams were lost")
    assert dropped() == lost == about(rate)


def test_nothing_else_is_lost(trio):
    """The other direction, other senders and later packets all arrive."""
    with trio.host.cut([("a", "b")], rate=0.9):
        assert count_lost(trio, "b", "a") == count_lost(trio, "c", "b") == 0
    assert count_lost(trio, "a", "b") == 0


@pytest.mark.parametrize("receiver", ["b", "test"])
def test_tcp_sends_lost_packets_again(trio, receiver):
    """The sender's kernel retransmits, and the programs miss nothing."""
    before = count_retransmissions(trio, "a")
    with trio.host.cut([("a", receiver)], rate=0.05) as dropped:
        for _ in range(500):
            assert trio.tell("a", "call", "b", "intact") is None
            assert trio.texts("b") == ["intact"]
            if dropped() and count_retransmissions(trio, "a") > before:
                return
    pytest.fail("no segment was sent again")


def test_a_full_cut_takes_its_packets_first(trio):
    """The partial cut gets no credit for them, and goes on afterwards."""
    with trio.host.cut([("a", "b")], rate=0.3) as partial:
        with trio.host.cut([("a", "b")]) as full:
            assert count_lost(trio, "a", "b") == SENT
        assert (full(), partial()) == (SENT, 0)
        assert count_lost(trio, "a", "b") == about(0.3)


def test_the_loss_and_its_count_outlast_restarts(trio):
    """New addresses are no error, because packets may pass anyway."""
    with trio.host.cut([("a", "b")], rate=0.3) as dropped:
        before = count_lost(trio, "a", "b")
        lower, higher = sorted("ab", key=trio.address)
        trio.host.kill(lower)
        trio.host.restart(higher)
        trio.host.restart(lower)
        trio.await_order()
        after = count_lost(trio, "a", "b")
    assert after == about(0.3)
    assert dropped() == before + after


DROP_AND_WAIT = """
import sys
from straybit import Compose
from straybit.targets.compose.target import start_compose

with start_compose(Compose(sys.argv[1], traffic=lambda: None), 0) as system:
    with system.backend.cut([("a", "b")], rate=0.3):
        print("dropping", flush=True)
        sys.stdin.read()
"""


@pytest.mark.parametrize("ending", [signal.SIGTERM, signal.SIGKILL])
def test_the_loss_ends_with_straybit(trio, ending):
    """No rule is left, and every datagram arrives again."""
    trio.detach()
    words = [sys.executable, "-c", DROP_AND_WAIT, str(trio.file)]
    pipes = dict.fromkeys(["stdin", "stdout", "stderr"], subprocess.PIPE)
    with subprocess.Popen(words, text=True, **pipes) as process:
        assert process.stdout.readline() == "dropping\n", process.stderr.read()
        assert count_lost(trio, "a", "b") == about(0.3)
        process.send_signal(ending)
        process.wait(timeout=60)
        process.communicate(timeout=60)  # the guardian writes to the same pipe
    assert (trio.proxies(), trio.rules("b")) == ([], [])
    assert count_lost(trio, "a", "b") == 0
