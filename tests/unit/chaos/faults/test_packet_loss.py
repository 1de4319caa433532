"""The arguments of `PacketLoss`, and the targets that refuse it."""

import math
from contextlib import nullcontext
from unittest.mock import Mock

import pytest

from straybit import PacketLoss
from straybit.chaos.errors import UnsupportedError
from straybit.chaos.network import ProxyPerLink
from straybit.chaos.site import Site
from straybit_faults.flip import FlipIdError

LINKS = ["a:b", "b:a", "a:c", "c:a"]


def site_with(network):
    return Site(Mock(), network, {"peers": ["a", "b"]}, nodes=lambda: ["a", "b", "c"])


@pytest.mark.parametrize("rate", [0, 1, 30, -0.1, math.nan, True, "0.3", None])
def test_a_rate_must_lie_between_0_and_1(rate):
    """The error comes where the fault is written."""
    with pytest.raises(FlipIdError, match="above 0 and below 1"):
        PacketLoss("a", rate=rate)


@pytest.mark.parametrize(("names", "message"), [([], "needs a service"), (["peer"], "'peers'")])
def test_a_missing_or_unknown_name_is_refused(names, message):
    """The error says what to write."""
    with pytest.raises(FlipIdError, match=message):
        PacketLoss(*names, rate=0.3).bind(site_with(Mock(links=lambda: LINKS)))


def test_within_spares_the_links_to_other_services():
    """The fault's name repeats all arguments."""
    network = Mock(links=lambda: LINKS, drop=Mock(return_value=nullcontext()))
    fault = PacketLoss("a", rate=0.3, within="peers").bind(site_with(network))
    network.drop.assert_called_once_with(["a:b", "b:a"], 0.3)
    assert fault.name == "PacketLoss('a', rate=0.3, within='peers')"


def test_a_network_of_proxies_refuses_before_the_trial():
    """It does not imitate the loss by other means."""
    network = ProxyPerLink(Mock(), Mock(wires=lambda: dict.fromkeys(LINKS)))
    with pytest.raises(UnsupportedError, match="only the containers of a compose file"):
        PacketLoss("a", rate=0.3).bind(site_with(network))
