"""No request of a recording reaches the original. A server on the original's port is the witness."""

import http.client
import json
import os
import socket
import sys
from contextlib import closing

import pytest
import requests
from notebook import Handler, running_notebook

from straybit.targets.compose.recording import command
from straybit.targets.compose.recording import proxy as proxy_module
from straybit.targets.compose.recording.command import run_command
from straybit.targets.compose.recording.exchanges import Obstacle, RecordingError, Refusal
from straybit.targets.compose.recording.proxy import RecordingProxy

IGNORES_PROXIES = """
import http.client, sys
connection = http.client.HTTPConnection(sys.argv[1], int(sys.argv[2]))
connection.request("GET", "/login")
assert connection.getresponse().status == 200
"""
USES_PROXIES = """
import sys, urllib.request
urllib.request.urlopen(f"http://{sys.argv[1]}:{sys.argv[2]}/login").close()
"""


@pytest.fixture
def original():
    with running_notebook() as notebook:
        yield notebook
    assert notebook.connection_count == 0


@pytest.fixture
def copy():
    with running_notebook() as notebook:
        yield notebook


@pytest.fixture
def proxy(original, copy):
    ports = {original.server_port: copy.server_address}
    with closing(RecordingProxy(ports, names=["wiki.test"], welcome="Welcome")) as proxy:
        yield proxy


@pytest.fixture
def without_namespaces(monkeypatch):
    monkeypatch.setattr(command, "start_isolated", lambda *_: None)


def send(proxy, method, target, body=None, **headers):
    with closing(http.client.HTTPConnection(proxy.address)) as connection:
        connection.request(method, target, body, headers)
        reply = connection.getresponse()
        return reply.status, reply.read().decode()


def run(proxy, script, host, port, *, original_ports):
    words = [sys.executable, "-c", script, host, str(port)]
    return run_command(words, proxy, environment=os.environ, original_ports=original_ports)


@pytest.mark.parametrize("host", ["localhost", "127.0.0.1", "[::1]", "a.localhost", "wiki.test"])
def test_each_address_of_the_original_leads_to_the_copy(proxy, original, copy, host):
    """The copy gets the request as it was sent, with the original's address."""
    address = f"{host}:{original.server_port}"
    assert send(proxy, "POST", f"http://{address}/a%2Fb/../c?d=%20", b"\xff")[0] == 302
    ((_, path, headers, body),) = copy.requests
    assert (path, headers["Host"], body) == ("/a%2Fb/../c?d=%20", address, b"\xff")
    (exchange,) = proxy.recording().exchanges
    assert (exchange.target, exchange.body, exchange.status) == (path, body, 302)


def test_another_address_is_refused(proxy, copy):
    """That holds for another port of this machine, too."""
    with running_notebook() as other:
        status, page = send(proxy, "GET", f"{other.url}/login")
    assert (status, other.connection_count, copy.connection_count) == (403, 0, 0)
    assert "not an address of the application" in page


def test_a_websocket_is_refused_by_name(proxy, original):
    """A browser asks for a tunnel, and other clients for an upgrade."""
    host = f"localhost:{original.server_port}"
    assert send(proxy, "CONNECT", host)[0] == 403
    assert send(proxy, "GET", f"http://{host}/", Upgrade="websocket")[0] == 403
    assert proxy.recording().refusals == (Refusal(host, Obstacle.WEBSOCKET),)


def test_a_body_beyond_the_limit_is_refused(proxy, original, monkeypatch):
    """One at the limit passes."""
    monkeypatch.setattr(proxy_module, "MAX_BODY_BYTES", 10)
    assert send(proxy, "POST", original.url, b"x" * 10)[0] == 302
    assert send(proxy, "POST", original.url, b"x" * 11)[0] == 403


def test_the_start_page_warns_a_browser_that_bypasses_the_proxy(proxy):
    """Only a browser that uses the proxy for localhost gets the links."""
    assert "Welcome" in send(proxy, "GET", proxy.start_page)[1]
    assert "Do not go on" in send(proxy, "GET", "/")[1]


@pytest.mark.slow
@pytest.mark.linux("namespaces")
@pytest.mark.parametrize("host", ["localhost", "127.0.0.1"])
def test_localhost_is_the_copy_for_a_command_that_ignores_proxies(proxy, original, host):
    """It reaches no other port of this machine."""
    port = original.server_port
    assert run(proxy, IGNORES_PROXIES, host, port, original_ports=[port]) == 0
    assert [one.target for one in proxy.recording().exchanges] == ["/login"]
    with running_notebook() as other:
        assert run(proxy, IGNORES_PROXIES, host, other.server_port, original_ports=[port]) == 1
    assert other.connection_count == 0


@pytest.mark.slow
@pytest.mark.linux("Landlock")
@pytest.mark.usefixtures("without_namespaces")
@pytest.mark.parametrize(("script", "code"), [(USES_PROXIES, 0), (IGNORES_PROXIES, 1)])
def test_without_namespaces_a_command_must_use_the_proxy(proxy, original, script, code):
    """The kernel refuses it the original's port."""
    port = original.server_port
    assert run(proxy, script, "localhost", port, original_ports=[port]) == code
    assert len(proxy.recording().exchanges) == 1 - code


@pytest.mark.usefixtures("without_namespaces")
def test_without_any_safeguard_no_command_runs_beside_the_original(proxy, original, monkeypatch):
    """The message says what to do."""

    def refuse(_):
        raise OSError

    monkeypatch.setattr(command, "ConfinedThread", refuse)
    port = original.server_port
    with pytest.raises(RecordingError, match="docker compose stop"):
        run(proxy, IGNORES_PROXIES, "localhost", port, original_ports=[port])


@pytest.mark.usefixtures("without_namespaces")
def test_the_proxy_takes_the_port_of_an_original_that_has_stopped(copy):
    """Then any client works, on any system."""
    with running_notebook() as stopped:
        port = stopped.server_port
    with closing(RecordingProxy({port: copy.server_address})) as proxy:
        assert run(proxy, IGNORES_PROXIES, "127.0.0.1", port, original_ports=[]) == 0
    assert [one.target for one in proxy.recording().exchanges] == ["/login"]


@pytest.fixture
def client():
    with requests.Session() as session:
        session.trust_env = False
        yield session


@pytest.mark.parametrize("host", ["127.0.0.1", "127.1"], ids=["its usual name", "another name"])
def test_a_side_door_never_leads_on_to_the_original(proxy, original, client, monkeypatch, host):
    """A redirection comes back to the door, and so does a link in a header or in the body."""
    reply, link = Handler.reply, f"http://{host}:{original.server_port}/login"

    def link_to_original(handler, status, _, headers=None):
        links = {"Location": link, "Link": f'<{link}>; rel="next"'}
        reply(handler, status, json.dumps({"url": link}).replace("/", r"\/"), links)

    monkeypatch.setattr(Handler, "reply", link_to_original)
    door = f"http://{proxy.open_side_door(original.server_port)}"
    page = client.get(f"{door}/notes")
    for address in (page.url, page.links["next"]["url"], page.json()["url"]):
        assert client.get(address).url == f"{door}/login"


@pytest.mark.parametrize("header", [{"User-Agent": "Mozilla/5.0"}, {"Sec-Fetch-Dest": "document"}])
def test_a_side_door_refuses_a_browser(proxy, original, copy, client, header):
    """That holds for one that gives another name, too."""
    door = f"http://{proxy.open_side_door(original.server_port)}"
    assert client.get(door, headers=header).status_code == 403
    assert copy.connection_count == 0


def test_a_stream_that_its_client_has_left_ends_with_the_proxy():
    """It is recorded, and no task of it remains for asyncio to complain about."""
    with socket.create_server(("127.0.0.1", 0)) as copy:
        proxy = RecordingProxy({8000: copy.getsockname()})
        with closing(http.client.HTTPConnection(proxy.address)) as client:
            client.request("GET", "http://localhost:8000/events")
            stream, _ = copy.accept()
            stream.recv(4096)
            stream.sendall(b"HTTP/1.1 200 OK\r\n\r\ndata: 1\n")
            with client.getresponse() as reply:
                reply.readline()
        send(proxy, "GET", proxy.start_page)  # by now, the proxy has seen the client leave
        with stream:
            proxy.close()
    assert [one.reply for one in proxy.recording().exchanges] == [b"data: 1\n"]
