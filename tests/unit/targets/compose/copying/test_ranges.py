"""How many more networks an engine can create."""

import pytest

from straybit.targets.compose.copying.ranges import count_free_ranges


def networks(*subnets):
    without_range = [{"IPAM": {"Config": None}}, {"IPAM": None}]
    return [*without_range, *({"IPAM": {"Config": [{"Subnet": one}]}} for one in subnets)]


@pytest.mark.parametrize(
    ("subnets", "count"),
    [
        ([], 31),
        (["172.17.0.0/16", "192.168.16.0/20"], 29),
        (["172.20.1.0/24", "172.20.7.0/24"], 30),
        (["192.168.0.0/18", "192.168.1.0/24"], 27),
        (["172.16.0.0/12"], 16),
        (["10.5.0.0/16", "fd00::/64"], 31),
    ],
)
def test_a_network_takes_each_range_that_it_overlaps(subnets, count):
    """An engine with Docker's default pools does not list them."""
    assert count_free_ranges({"DefaultAddressPools": None}, networks(*subnets)) == count


def test_configured_pools_replace_the_default_ones():
    """Those for IPv6 are of no use to a copy."""
    pools = [{"Base": "10.0.0.0/8", "Size": 28}, {"Base": "fd00::/48", "Size": 64}]
    taken = networks("10.0.0.0/24", "172.17.0.0/16")
    assert count_free_ranges({"DefaultAddressPools": pools}, taken) == 2**20 - 16
