"""Partitions drop real packets, count them, and end with straybit."""

import subprocess
import sys

import pytest

from straybit.targets.compose.errors import LeakyCutError
from straybit_faults.flip import FlipIdError

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]


@pytest.mark.parametrize("family", ["IPAddress", "GlobalIPv6Address"])
def test_a_cut_silently_drops_one_direction_of_one_pair(trio, family):
    a, b = trio.address("a", family), trio.address("b", family)
    with trio.host.cut([("a", "b")]) as dropped:
        assert trio.tell("a", "send", b, "lost") is None
        assert dropped() == 1
        assert trio.tell("a", "call", b, "lost", 0.2) == "TimeoutError"
        trio.tell("b", "send", a, "back")
        trio.tell("c", "send", b, "third")
        assert (trio.texts("a"), trio.texts("b")) == (["back"], ["third"])
    trio.tell("a", "send", b, "healed")
    assert (trio.texts("b"), dropped()) == (["healed"], 2)


def test_multicast_from_a_link_local_address_only_misses_the_receiver_that_is_cut_off(trio):
    with trio.host.cut([("a", "b")]) as dropped:
        trio.tell("a", "send", "ff02::1", "all")
        assert (trio.texts("a"), trio.texts("c"), trio.texts("b", 0)) == (["all"], ["all"], [])
    assert dropped() == 1


def test_overlapping_cuts_count_and_end_separately(trio):
    b = trio.address("b")
    with trio.host.cut([("a", "b")]) as outer:
        with trio.host.cut([("a", "b"), ("c", "b")]) as inner:
            trio.tell("a", "send", b, "lost")
        trio.tell("a", "send", b, "lost")
        trio.tell("c", "send", b, "healed")
        assert trio.texts("b") == ["healed"]
    assert (outer(), inner()) == (2, 1)


@pytest.mark.parametrize("pair", [("test", "b"), ("b", "test")])
def test_the_test_may_be_either_end(trio, pair):
    with trio.host.cut([pair]) as dropped:
        with pytest.raises(TimeoutError):
            trio.tell("b", "send", "127.0.0.1", "", 9, timeout_s=0.3)
        assert trio.tell("a", "ask", "b", "there") == "there"
    assert dropped() > 0


def test_an_unknown_service_is_refused(trio):
    with pytest.raises(FlipIdError, match="no service 'd'"), trio.host.cut([("a", "d")]):
        pass


def test_a_cut_holds_while_a_restarted_end_has_no_sidecar(trio):
    a, b = trio.address("a"), trio.address("b")
    with trio.host.cut([("a", "b"), ("b", "a")]) as dropped:
        trio.tell("b", "send", a, "counted by the old sidecar")
        trio.host.kill("b")
        with trio.host.services.proxies.sidecars.lock:
            trio.host.services.start("b")
            trio.await_order()
            trio.tell("a", "send", b, "lost")
            trio.tell("b", "send", a, "lost")
            for address in (a, b):
                trio.tell("c", "send", address, "third")
            assert (trio.texts("a"), trio.texts("b")) == (["third"], ["third"])
    assert dropped() == 3


def test_a_cut_follows_a_new_address_and_reports_the_gap(trio):
    def swap_addresses():
        with trio.host.cut([("a", "b")]):
            lower, higher = sorted("bc", key=trio.address)
            trio.host.kill(lower)
            trio.host.restart(higher)
            trio.host.restart(lower)
            trio.await_order()
            trio.tell("a", "send", trio.address("b"), "lost")
            trio.tell("a", "send", trio.address("c"), "passes")
            assert (trio.texts("c"), trio.texts("b", 0)) == (["passes"], [])

    with pytest.raises(LeakyCutError, match="b got a new address"):
        swap_addresses()


CUT_AND_WAIT = """
import sys
from straybit import Compose
from straybit.targets.compose.target import start_compose

with start_compose(Compose(sys.argv[1], traffic=lambda: None), 0) as system:
    with system.backend.cut([("a", "b")]):
        print("cut", flush=True)
        sys.stdin.read()
"""


def test_no_rule_outlives_a_killed_straybit(trio):
    trio.detach()
    words = [sys.executable, "-c", CUT_AND_WAIT, str(trio.file)]
    pipes = dict.fromkeys(["stdin", "stdout", "stderr"], subprocess.PIPE)
    with subprocess.Popen(words, text=True, **pipes) as process:
        assert process.stdout.readline() == "cut\n", process.stderr.read()
        assert trio.tell("a", "call", "b", "lost", 0.2) == "TimeoutError"
        process.kill()
        process.communicate(timeout=60)  # the guardian writes to the same pipe
    assert (trio.proxies(), trio.rules("a"), trio.rules("b")) == ([], [], [])
    assert trio.tell("a", "ask", "b", "healed") == "healed"
