"""How many more networks an engine can create. This module does no I/O."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from ipaddress import IPv4Network, collapse_addresses, ip_network
from typing import Any

_DEFAULT_POOLS: Iterable[Mapping[str, Any]] = (
    *({"Base": f"172.{number}.0.0/16", "Size": 16} for number in range(17, 32)),
    {"Base": "192.168.0.0/16", "Size": 20},
)
"""Docker's 31 default address ranges, as in moby's `ipamutils`. `docker info` omits them."""


def count_free_ranges(info: Mapping[str, Any], networks: Iterable[Mapping[str, Any]]) -> int:
    """Return how many more IPv4 subnets Docker can allocate from its default address pools.

    The arguments are the replies of the Docker API to `info` and to the listing of networks.
    """
    taken = list(collapse_addresses(_list_subnets(networks)))
    count = 0
    for pool in info.get("DefaultAddressPools") or _DEFAULT_POOLS:
        base = ip_network(pool["Base"], strict=False)
        if isinstance(base, IPv4Network):
            count += _count_free(base, pool["Size"], taken)
    return count


def _list_subnets(networks: Iterable[Mapping[str, Any]]) -> Iterator[IPv4Network]:
    for network in networks:
        for config in (network.get("IPAM") or {}).get("Config") or ():
            subnet = config.get("Subnet")
            if subnet and ":" not in subnet:
                yield IPv4Network(subnet, strict=False)


def _count_free(base: IPv4Network, prefix_length: int, taken: Iterable[IPv4Network]) -> int:
    """Return how many subnets of a Docker address pool overlap none of the `taken` subnets.

    A pool may have millions of subnets, so this counts them by their addresses.
    """
    prefix_length = max(prefix_length, base.prefixlen)
    blocked = set()
    for subnet in taken:
        if subnet.supernet_of(base):
            return 0
        if subnet.subnet_of(base):
            blocked.add(subnet.supernet(new_prefix=min(prefix_length, subnet.prefixlen)))
    free_addresses = base.num_addresses - sum(subnet.num_addresses for subnet in blocked)
    return free_addresses >> (base.max_prefixlen - prefix_length)
