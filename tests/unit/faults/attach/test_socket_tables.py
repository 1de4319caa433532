"""The kernel's tables of TCP sockets, as a sidecar reads them."""

from straybit_faults.attach.sockets import incoming, listening_ports, outgoing, parse_sockets

TABLES = """\
  sl  local_address rem_address   st tx_queue
   0: 00000000:1F40 00000000:0000 0A 00000000:00000000
   1: 0B00007F:9C41 00000000:0000 0A 00000000:00000000
   2: 0300A8C0:1F40 0200A8C0:D431 01 00000000:00000000
   3: 0300A8C0:1F40 0200A8C0:D432 06 00000000:00000000
   4: 0300A8C0:D431 0400A8C0:1538 06 00000000:00000000
   5: 0300A8C0:D433 0300A8C0:1F40 01 00000000:00000000
  sl  local_address                         remote_address                        st
   0: 0000000000000000FFFF00000300A8C0:1F40 0000000000000000FFFF00000500A8C0:D434 01
   1: 000000FD000000000000000003000000:D435 000000FD000000000000000004000000:18EB 01
"""


def test_ports_on_loopback_are_not_links():
    """Docker's name server listens on 127.0.0.11."""
    assert listening_ports(parse_sockets(TABLES)) == {8000}


def test_incoming_connections_are_open_and_have_plain_addresses():
    """An IPv4 caller of an IPv6 socket keeps its IPv4 address."""
    callers = [sock.peer for sock in incoming(parse_sockets(TABLES))]
    assert callers == ["192.168.0.2", "192.168.0.5"]


def test_outgoing_connections_include_closed_ones_but_no_calls_to_itself():
    """Accepted connections and listening sockets are left out, too."""
    callees = [(sock.peer, sock.peer_port) for sock in outgoing(parse_sockets(TABLES))]
    assert callees == [("192.168.0.4", 5432), ("fd00::4", 6379)]
