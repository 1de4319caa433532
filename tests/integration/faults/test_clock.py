"""The clock of another machine."""

import socket
import time

import pytest

from straybit.targets.compose.network.traffic import ComposeTraffic
from straybit_faults.client import ProxyError
from straybit_faults.clock import ClockReading, RemoteClock, read_clocks
from straybit_faults.proxy import api


class Machine:
    """A machine whose two clocks are ahead of ours."""

    def __init__(self, monotonic_s, unix_s):
        self.monotonic_s = monotonic_s
        self.unix_s = unix_s

    def read(self):
        return ClockReading(time.monotonic() + self.monotonic_s, time.time() + self.unix_s)


def following(read):
    clock = RemoteClock()
    clock.follow(read)
    return clock


def test_times_of_our_own_kernel_stay_exact():
    """A shared clock gets no measuring error."""
    assert following(read_clocks).from_monotonic(12.345678901) == 12.345678901


@pytest.mark.parametrize(("monotonic_s", "unix_s"), [(100_000, 0), (-50, 600), (7, -600)])
def test_both_clocks_of_another_machine_are_converted(monotonic_s, unix_s):
    """Receipts and log lines of one moment get the same time, which is never in the future."""
    machine = Machine(monotonic_s, unix_s)
    clock = following(machine.read)
    before = time.monotonic()
    theirs = machine.read()
    after = time.monotonic()
    assert before - 0.01 < clock.from_monotonic(theirs.monotonic) <= after
    assert before - 0.01 < clock.from_unix(theirs.unix) < after + 0.01
    assert clock.unix_now() == pytest.approx(time.time() + unix_s, abs=1)


@pytest.mark.parametrize("which", ["monotonic_s", "unix_s"])
@pytest.mark.parametrize("step_s", [3, -3])
def test_a_jump_is_reported_once(which, step_s):
    """A jump of either clock spoils the running experiment, and the next one is right again."""
    machine = Machine(500, 500)
    clock = following(machine.read)
    since = clock.adjust()
    setattr(machine, which, 500 + step_s)
    assert "clock jumped by 3.00 s" in clock.explain_jump(since)
    assert clock.explain_jump(clock.adjust()) == ""
    assert clock.offset_s == pytest.approx(machine.monotonic_s, abs=0.01)
    assert clock.unix_now() == pytest.approx(machine.read().unix, abs=1)


def test_drift_is_corrected_between_experiments():
    """A few milliseconds are no jump, and do not add up."""
    machine = Machine(500, 0)
    clock = following(machine.read)
    since = clock.adjust()
    machine.monotonic_s += 0.05
    assert clock.explain_jump(since) == ""
    clock.adjust()
    assert clock.offset_s == pytest.approx(500.05, abs=0.01)


def test_a_client_converts_receipts_and_traffic(local_proxy, monkeypatch):
    """All times that leave the client are moved by the measured offset."""
    proxy = local_proxy()
    with socket.create_server(("127.0.0.1", 0)) as server:
        address = proxy.create("a:b", f"127.0.0.1:{server.getsockname()[1]}").address
        proxy.add_toxic("a:b", "observe", {})
        proxy.add_toxic("a:b", "bitflip", {"offset": 0, "bit": 0})
        with socket.create_connection(address) as client, server.accept()[0] as accepted:
            client.sendall(b"a")
            assert accepted.recv(1) == b"`"
    theirs = proxy.traffic()
    monkeypatch.setattr(api, "read_clocks", Machine(1000, 0).read)
    proxy.follow_clock()
    ours = proxy.traffic()
    assert theirs.passages[0].t - ours.passages[0].t == pytest.approx(1000, abs=1)
    assert theirs.receipts[0].sent - ours.receipts[0].sent == pytest.approx(1000, abs=1)
    assert proxy.receipts()[0].sent == ours.receipts[0].sent


def test_follow_and_disrupt_judge_no_run_with_a_jump(local_proxy, monkeypatch):
    """The traffic of a run is withheld if the engine's clock has jumped during it."""
    machine = Machine(1000, 0)
    monkeypatch.setattr(api, "read_clocks", machine.read)
    proxy = local_proxy()
    proxy.follow_clock()
    traffic = ComposeTraffic(proxy)
    assert traffic.exchange().messages == ()
    machine.unix_s -= 60
    with pytest.raises(ProxyError, match="clock jumped .* no verdict"):
        traffic.exchange()
