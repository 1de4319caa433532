"""A proxy that ends TLS, between real TLS sockets."""

import random
import socket
import ssl
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress

import pytest
from certificates import Certificate, trusting_client

from straybit.backends.clock import LIVE
from straybit.engine.capture.proxy_links import ProxyProcess
from straybit_faults.client import ProxyError, ProxyServer
from straybit_faults.proxy.connection import reset_on_close
from straybit_faults.proxy.tls import negotiation
from straybit_faults.proxy.tls.certificates import ProxyCertificate

WAIT_S = 20
POSTGRES_REQUEST = bytes.fromhex("0000000804d2162f")
MYSQL_GREETING = b"\x07\0\0\0\x0a8.4.2\0"
MYSQL_REQUEST = b"\x20\0\0\1\0\x08" + bytes(30)
BULK = random.Random(0).randbytes(12 << 20)
"""More than the buffers of two sockets hold."""


@pytest.fixture(scope="module")
def certificate(tmp_path_factory):
    return Certificate(tmp_path_factory.mktemp("tls"))


class TlsLink:
    """A link named `a:b` whose TLS is ended, and the listener behind it."""

    def __init__(self, proxy, certificate, stack):
        self.proxy = proxy
        self.keep = stack.enter_context
        self.threads = self.keep(ThreadPoolExecutor(2))
        self.listener = self.keep(socket.create_server(("127.0.0.1", 0)))
        self.listener.settimeout(WAIT_S)
        upstream = f"127.0.0.1:{self.listener.getsockname()[1]}"
        self.address = proxy.create("a:b", upstream, wire="auto").address
        self.client_context, self.server_context = trusting_client(), certificate.for_server()
        self.show(b"")

    def show(self, pem):
        self.proxy.server.tls.by_link["a:b"] = ProxyCertificate(pem)

    @property
    def status(self):
        return self.proxy.tls_statuses()["a:b"]

    def plain(self):
        client = self.keep(socket.create_connection(self.address, WAIT_S))
        server = self.keep(self.listener.accept()[0])
        server.settimeout(WAIT_S)
        return client, server

    def wrap_client(self, sock):
        options = {"server_hostname": "localhost", "suppress_ragged_eofs": False}
        return self.keep(self.client_context.wrap_socket(sock, **options))

    def wrap_server(self, sock):
        options = {"server_side": True, "suppress_ragged_eofs": False}
        return self.keep(self.server_context.wrap_socket(sock, **options))

    def secure(self, pair=None):
        client, server = pair or self.plain()
        accepted = self.threads.submit(self.wrap_server, server)
        try:
            return self.wrap_client(client), accepted.result(WAIT_S)
        finally:
            accepted.exception(WAIT_S)

    def assert_flip_arrives(self, sender, receiver, stream="upstream"):
        self.proxy.add_toxic("a:b", "bitflip", {"offset": 0, "bit": 3}, stream=stream)
        sender.sendall(b"19.99")
        assert receive(receiver, 5) == b"99.99"
        assert LIVE.wait_until(lambda: self.proxy.receipts()[-1].delivered, WAIT_S)


@pytest.fixture
def link(local_proxy, certificate):
    proxy = local_proxy()
    with ExitStack() as stack:
        yield TlsLink(proxy, certificate, stack)
    assert not [event for event in proxy.server.events.records if event.event == "error"]


def receive(sock, size):
    data = bytearray()
    while len(data) < size and (more := sock.recv(min(size - len(data), 65_536))):
        data += more
    return data


def send_close_notify(sock):
    sock.setblocking(False)
    with suppress(ssl.SSLWantReadError):
        sock.unwrap()
    sock.settimeout(WAIT_S)


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
def test_a_flip_inside_tls_goes_unnoticed(link, version):
    """Both peers get a wrong value in valid records, and the receipts say so."""
    link.client_context.maximum_version = link.server_context.maximum_version = version
    client, server = link.secure()
    link.assert_flip_arrives(client, server)
    link.assert_flip_arrives(server, client, "downstream")
    assert (link.status.ended, link.status.passed) == (1, 0)


def test_the_server_chooses_the_protocol(link, certificate):
    """A client that verifies takes the server's own certificate; ALPN and SNI are passed on."""
    link.show(certificate.pem)
    link.client_context = certificate.for_client()
    link.client_context.set_alpn_protocols(["http/1.1", "h2"])
    link.server_context.set_alpn_protocols(["h2"])
    names = []
    link.server_context.sni_callback = lambda _, name, __: names.append(name)
    client, server = link.secure()
    assert (client.selected_alpn_protocol(), names) == ("h2", ["localhost"])
    link.assert_flip_arrives(client, server)


def test_after_a_refusal_tls_passes_unread(link, certificate):
    """A client that verifies fails once, and then gets the server's certificate."""
    link.client_context = certificate.for_client()
    with pytest.raises(ssl.SSLCertVerificationError):
        link.secure()
    assert LIVE.wait_until(lambda: link.status.refusal, WAIT_S)
    link.secure()
    assert (link.status.ended, link.status.passing) == (0, 1)


def test_a_client_never_loses_its_identity(link, certificate):
    """The proxy cannot show a client's certificate to the server, so it gives up the link."""
    link.client_context.load_cert_chain(certificate.file, certificate.key)
    with suppress(OSError):
        link.secure()
    assert LIVE.wait_until(lambda: "a certificate of its own" in link.status.refusal, WAIT_S)


def test_postgres_gets_plain_text_with_a_throwaway(link, monkeypatch):
    """The request for TLS may come in pieces, and the server never sees it."""
    monkeypatch.setattr(negotiation, "OPENING_TIMEOUT_S", WAIT_S)
    client, server = link.plain()
    client.sendall(POSTGRES_REQUEST[:3])
    link.proxy.traffic()  # returns once the proxy has seen these bytes
    client.sendall(POSTGRES_REQUEST[3:])
    assert client.recv(1) == b"S"
    link.assert_flip_arrives(link.wrap_client(client), server)


@pytest.mark.parametrize("answer", [b"S", b"N"])
def test_postgres_decides_with_its_own_certificate(link, certificate, answer):
    """The server's answer to the request for TLS holds for both sides."""
    link.show(certificate.pem)
    client, server = pair = link.plain()
    client.sendall(POSTGRES_REQUEST)
    assert receive(server, 8) == POSTGRES_REQUEST
    server.sendall(answer)
    assert client.recv(1) == answer
    link.assert_flip_arrives(*(link.secure(pair) if answer == b"S" else pair))


def test_mysql_begins_tls_after_its_greeting(link):
    """The greeting and the request for TLS each arrive once."""
    client, server = link.plain()
    server.sendall(MYSQL_GREETING)
    assert receive(client, len(MYSQL_GREETING)) == MYSQL_GREETING
    client.sendall(MYSQL_REQUEST)
    assert receive(server, len(MYSQL_REQUEST)) == MYSQL_REQUEST
    link.assert_flip_arrives(*link.secure((client, server)))


@pytest.mark.parametrize("opening", [b"PING\r\n", b"\0", b"\x16\x03", MYSQL_REQUEST])
def test_other_connections_pass_unchanged(link, opening, monkeypatch):
    """Bytes that only look like the start of TLS are held back for a limited time."""
    monkeypatch.setattr(negotiation, "OPENING_TIMEOUT_S", 0.01)
    client, server = link.plain()
    client.sendall(opening)
    assert receive(server, len(opening)) == opening
    assert not link.status.ended


def test_a_handshake_has_a_time_limit(link, monkeypatch):
    """A client that stops in its ClientHello is disconnected, and the link stays readable."""
    monkeypatch.setattr(negotiation, "HANDSHAKE_TIMEOUT_S", 0.05)
    client, server = link.plain()
    client.sendall(b"\x16\3\1\2\0\1\0\1\xfc")
    assert server.recv(1) == b""
    assert not link.status.refusal


def test_a_server_that_is_down_is_no_refusal(link):
    """The client is disconnected, as on any link."""
    link.listener.close()
    with pytest.raises(OSError):  # a reset or an end, by timing
        link.wrap_client(link.keep(socket.create_connection(link.address, WAIT_S)))
    assert not link.status.refusal


@pytest.mark.parametrize("order", [1, -1], ids=["client", "server"])
def test_a_reset_stays_a_reset(link, order):
    """The other peer does not get an orderly end."""
    leaving, staying = link.secure()[::order]
    leaving.sendall(b"x")
    assert staying.recv(1) == b"x"
    reset_on_close(leaving)
    leaving.close()
    with pytest.raises(ConnectionResetError):
        socket.socket.recv(staying, 1)


@pytest.mark.parametrize("is_proper", [True, False], ids=["close_notify", "FIN"])
def test_a_half_close_passes_as_it_is(link, is_proper):
    """The proxy neither adds nor drops `close_notify`, and a long reply still arrives in full."""
    client, server = link.secure()
    client.sendall(b"request")
    if is_proper:
        send_close_notify(client)
    else:
        socket.socket.shutdown(client, socket.SHUT_WR)
    assert receive(server, 7) == b"request"
    assert (server.recv(1) if is_proper else socket.socket.recv(server, 1)) == b""
    sending = link.threads.submit(server.sendall, BULK)
    assert receive(client, len(BULK)) == BULK
    sending.result(WAIT_S)


def test_a_receipt_waits_for_the_peer(link):
    """A flip whose record is stuck before a full socket is not delivered until the peer reads."""
    link.listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2_048)
    client, server = link.secure()
    link.proxy.add_toxic("a:b", "bitflip", {"offset": 0, "bit": 0})
    client.sendall(bytes(16_000))
    assert LIVE.wait_until(link.proxy.receipts, WAIT_S)
    assert not LIVE.wait_until(lambda: link.proxy.receipts()[0].delivered, 0.1)
    assert receive(server, 16_000) == b"\1" + bytes(15_999)
    assert LIVE.wait_until(lambda: link.proxy.receipts()[0].delivered, WAIT_S)


def test_a_stalled_reply_survives_close_notify(link):
    """Records that wait in the proxy are not lost when the other direction ends."""
    client, server = link.secure()
    sending = link.threads.submit(server.sendall, BULK)
    (connection,) = link.proxy.server.proxies["a:b"].connections.values()
    assert LIVE.wait_until(lambda: connection.down.is_blocked, WAIT_S)
    link.proxy.loop.submit(connection.up.sink.send_close_notify)
    assert receive(client, len(BULK)) == BULK
    sending.result(WAIT_S)
    assert server.recv(1) == b""


def test_unusable_keys_are_explained(certificate, tmp_path):
    """The error has no part of the files."""
    other_key = Certificate(tmp_path).key.read_bytes()
    with pytest.raises(ValueError, match=r"^the key does not belong to the certificate$"):
        ProxyCertificate(certificate.file.read_bytes() + other_key)
    with pytest.raises(ValueError, match=r"^expected a certificate and a key as PEM"):
        ProxyCertificate(other_key)


def test_only_the_owner_reads_decrypted_traffic():
    """The API of a local proxy that ends TLS needs a token."""
    with closing(ProxyProcess(tls_pem=b"")) as proxy:
        assert ProxyServer(*proxy.address, token=proxy.token).traffic().passages == []
        for token in ("", "wrong"):
            with pytest.raises(ProxyError, match="only answers its owner"):
                ProxyServer(*proxy.address, token=token).traffic()
