"""The client never races with the server for a connection that is about to be closed."""

from types import SimpleNamespace

from straybit_faults import client
from straybit_faults.proxy.api import PATIENCE_S


def test_an_idle_connection_is_replaced_before_the_server_closes_it(proxy, monkeypatch):
    """Otherwise, a call after a pause of exactly the server's limit could be cut off."""
    clock = SimpleNamespace(now=0.0)
    monkeypatch.setattr(client, "time", SimpleNamespace(monotonic=lambda: clock.now))
    server = client.ProxyServer(proxy.host, proxy.port)

    def pool_after(pause_s):
        clock.now += pause_s
        server.version()
        return server._http.connection_from_host(proxy.host, proxy.port)

    first = pool_after(0)
    assert pool_after(1) is first
    assert pool_after(PATIENCE_S - 1) is not first
