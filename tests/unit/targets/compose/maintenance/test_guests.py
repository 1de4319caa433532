"""Which containers an engine may start before the owner of their namespace."""

import pytest

from straybit.backends.containers.details import ContainerDetails, HostConfig
from straybit.targets.compose.maintenance.whole.guests import find_early_guests

OWNER = f"container:{'a' * 64}"


def find(version, **modes):
    containers = {
        "vpn": ContainerDetails(id="a" * 64, host_config=HostConfig(ipc_mode="shareable")),
        "app": ContainerDetails(id="b" * 64, host_config=HostConfig(**modes)),
    }
    return list(find_early_guests(containers, version))


def test_only_an_old_engine_does_not_wait_for_a_network():
    """A newer one is among the remedies."""
    (guest,) = find("28.5.2+dfsg4", network_mode=OWNER)
    assert guest.diagnose().evidence.startswith("app has `network_mode: service:vpn`")
    assert "Docker Engine 29" in guest.diagnose().alternatives[0]
    assert not find("29.0.0", network_mode=OWNER)


@pytest.mark.parametrize("key", ["pid", "ipc"])
def test_no_engine_waits_for_another_namespace(key):
    """The wait for a network is enough if the same container owns that."""
    (guest,) = find("29.1.3", **{f"{key}_mode": OWNER})
    assert (guest.name, guest.key, guest.owner) == ("app", key, "vpn")
    assert not guest.diagnose().alternatives
    assert not find("29.1.3", network_mode=OWNER, **{f"{key}_mode": OWNER})
