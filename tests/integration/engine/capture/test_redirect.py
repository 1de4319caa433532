"""Connections are redirected although other libraries replace the same methods of sockets."""

import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from threading import Barrier

import pytest

from straybit.engine.capture.proxy_links import ProxyLinks, ProxyProcess
from straybit.engine.capture.redirect import Redirect

USUAL = socket.socket.connect


@pytest.fixture
def listening():
    """A server, to which every connection is redirected."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        yield server


@pytest.fixture
def redirect(listening):
    """All connections lead to the server."""
    redirect = Redirect(lambda host, port: listening.getsockname())
    redirect.install()
    yield redirect
    redirect.remove()


def peer():
    """Connect to a port that is bound but has no listener; return the port that was reached."""
    with socket.socket() as refusing, socket.socket() as client:
        refusing.bind(("127.0.0.1", 0))
        client.settimeout(5)
        client.connect(refusing.getsockname())
        return client.getpeername()[1]


def test_methods_that_a_plugin_restored_are_replaced_again(redirect, listening):
    """The redirect can be installed again after a plugin such
    as pytest-socket has restored the socket methods.
    """
    socket.socket.connect = USUAL
    assert not redirect.is_installed
    with pytest.raises(ConnectionRefusedError):
        peer()
    redirect.install()
    assert peer() == listening.getsockname()[1]


def test_another_class_of_sockets_keeps_its_own_methods(redirect, listening, monkeypatch):
    """A replacement socket class, like gevent's,
    is redirected through its own methods and then restored.
    """
    asked = []

    class Green(socket.socket):
        def connect(self, address):
            asked.append(address)
            USUAL(self, address)

    own = Green.connect
    monkeypatch.setattr(socket, "socket", Green)
    redirect.install()
    assert peer() == listening.getsockname()[1]
    assert asked == [listening.getsockname()]
    redirect.remove()
    assert Green.connect is own
    assert USUAL is Green.__base__.connect


def test_threads_that_connect_at_once_share_one_link(listening):
    """Only one of the first connections to a server creates its link."""
    thread_count = 8
    all_ready = Barrier(thread_count)
    with closing(ProxyProcess()) as proxy, ThreadPoolExecutor(thread_count) as pool:
        links = ProxyLinks(proxy.address)

        def link_address(_):
            all_ready.wait()
            return links.through(*listening.getsockname())

        assert len(set(pool.map(link_address, range(thread_count)))) == 1
        assert len(links.server.proxies()) == 1
