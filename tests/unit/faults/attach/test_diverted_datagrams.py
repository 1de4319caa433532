"""The headers of injected datagrams, and the evidence that they arrived."""

import pytest

from straybit_faults.attach.envelope import Envelope, unwrap
from straybit_faults.attach.udp_tables import ReceiveQueue, count_refused, queues_for

IPV4 = Envelope("10.0.0.2", 1, "10.0.0.3", 2, interface=7, hop_limit=63, traffic_class=0xB9)
IPV6 = IPV4._replace(source="fd00::2", destination="fd00::3")


@pytest.mark.parametrize("envelope", [IPV4, IPV6])
@pytest.mark.parametrize("payload", [b"", b"odd", b"even"])
def test_a_packet_keeps_its_envelope(envelope, payload):
    assert unwrap(envelope.wrap(payload), 7) == (envelope, payload)


def test_a_checksum_of_zero_is_sent_as_all_ones():
    """IPv6 discards a datagram whose checksum is 0."""
    complement = IPV6.wrap(b"\0\0")[-4:-2]
    assert IPV6.wrap(complement)[-4:-2] == b"\xff\xff"


@pytest.mark.parametrize(
    ("local", "remote", "takes_it"),
    [
        ("00000000:0002", "00000000:0000", True),
        ("0300000A:0002", "0200000A:0001", True),
        ("0300000A:0002", "0200000A:0009", False),
        ("0100007F:0002", "00000000:0000", False),
        ("00000000:0003", "00000000:0000", False),
    ],
)
def test_a_socket_takes_a_datagram_only_if_both_of_its_ends_fit(local, remote, takes_it):
    table = f"1: {local} {remote} 07 00000000:00000010 00:00000000 00000000 0 0 4711 2 0000 3"
    assert queues_for(IPV4, table) == ({"4711": ReceiveQueue(16, 3)} if takes_it else {})


def test_refusals_are_counted_for_both_families():
    statistics = (
        "Udp: InDatagrams NoPorts InErrors\nUdp: 100 1 2\nUdp6NoPorts 4\nUdp6InDatagrams 50"
    )
    assert count_refused(statistics) == 7
