"""A command that refuses every flip protects a value only if a check is behind the refusal."""

import hashlib
import json
import sys
import threading
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from straybit.apps.scan.session import CheckSession
from straybit.apps.scan.values import judge_values
from straybit.engine.capture.proxy_links import ProxyLinks, ProxyProcess
from straybit.engine.experiment.command import CommandRunner

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]

PRICE = "19.99"
MD5 = hashlib.md5(PRICE.encode()).hexdigest()
ORDER = {"price": PRICE, "md5": MD5, "customer": "0badc0de", "note": "bad CRC on the invoice"}

CLIENT = f"""
import json, socket, sys
from _md5 import md5

def call(path, **body):
    data = json.dumps(body).encode()
    head = b"POST /%b HTTP/1.0\\r\\nContent-Type: application/json\\r\\nContent-Length: %d\\r\\n\\r\\n"
    with socket.create_connection(("127.0.0.1", int(sys.argv[1]))) as server:
        server.sendall(head % (path.encode(), len(data)) + data)
        head, _, reply = server.makefile("rb").read().partition(b"\\r\\n\\r\\n")
    if b" 200 " not in head:
        sys.exit("refused")
    return json.loads(reply)

def is_intact(order):
    return md5(order.get("price", "").encode()).hexdigest() == order.get("md5")

ORDER = {ORDER!r}
"""


class Shop(BaseHTTPRequestHandler):
    """Refuses requests in the same words, whatever the reason."""

    wbufsize = -1

    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        is_accepted, reply = True, {}
        match self.path:
            case "/verify":
                is_accepted = hashlib.md5(body["price"].encode()).hexdigest() == body["md5"]
            case "/rules":
                is_accepted = (body["price"], body["customer"]) == (PRICE, ORDER["customer"])
            case "/store":
                self.server.price = body["price"]
            case "/checkout":
                is_accepted = self.server.price == PRICE
            case "/order":
                reply = ORDER if body.get("key", "apples") == "apples" else {}
            case "/index":
                reply = {"key": "apples"}
        data = json.dumps(reply).encode()
        self.send_response_only(200 if is_accepted else 422)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)


@pytest.fixture(scope="module")
def verdict():
    """Check a client of the shop, and return the verdict on the value with that name."""
    with ThreadingHTTPServer(("127.0.0.1", 0), Shop) as server, closing(ProxyProcess()) as proxy:
        thread = threading.Thread(target=server.serve_forever)
        thread.start()

        def check(code, name, *, is_test=False):
            links = ProxyLinks(proxy.address, brief=True)
            _, port = links.through(*server.server_address)
            command = [sys.executable, "-S", "-c", CLIENT + code, str(port)]
            session = CheckSession(links, CommandRunner(command, is_test=is_test, limit_s=120))
            session.driver._limit_s = lambda _: 120
            session.record(["client"])
            session.run(20, only=lambda key: key[-1] == name)
            (verdict,) = {value.verdict for value in judge_values(session.repetitions)}
            return verdict

        yield check
        server.shutdown()
        thread.join()


@pytest.mark.parametrize(
    ("code", "name"),
    [
        pytest.param("call('rules', **ORDER)", "price", id="beside a checksum that nobody reads"),
        pytest.param("call('rules', **ORDER)", "customer", id="foreign key"),
        pytest.param("call('store', **ORDER); call('checkout')", "price", id="later request"),
        pytest.param(
            "order = call('order'); order == ORDER or sys.exit(f'unknown order: {order}')",
            "customer",
            id="error that quotes the data",
        ),
        pytest.param(
            "is_intact(call('order', **call('index'))) or sys.exit('checksum mismatch')",
            "key",
            id="checksum of a missing record",
        ),
        pytest.param(
            "is_intact(call('order')) or print('checksum mismatch', file=sys.stderr)",
            "price",
            id="check that only warns",
        ),
    ],
)
def test_a_refusal_without_a_check_of_the_value_is_unclear(verdict, code, name):
    """Each of these commands complains about every flip, and none can be relied on."""
    assert verdict(code, name) == "unclear"


@pytest.mark.parametrize(
    ("code", "name"),
    [
        ("call('verify', **ORDER)", "price"),
        ("call('verify', **ORDER)", "md5"),
        ("is_intact(call('order')) or sys.exit(1)", "price"),
    ],
)
def test_a_checksum_is_recognised_by_its_witness(verdict, code, name):
    """No message names the check, but a wrong checksum gets the same reaction as a wrong value."""
    assert verdict(code, name) == "protected"


def test_of_a_test_suite_only_the_server_can_be_a_witness(verdict):
    """A test may compare the checksum of a reply itself."""
    assert verdict("call('verify', **ORDER)", "price", is_test=True) == "protected"
    compares = "is_intact(call('order')) or sys.exit('checksum mismatch')"
    assert verdict(compares, "price", is_test=True) == "unclear"


@pytest.mark.parametrize(
    ("code", "expected"),
    [
        pytest.param("assert is_intact(order) and order['price']", "unclear", id="verified"),
        pytest.param("assert order['price'] == ORDER['price']", "through", id="never verified"),
        pytest.param("assert is_intact(order), order['price']", "through", id="quoted"),
    ],
)
def test_a_failed_assertion_is_unclear_if_a_check_may_have_dropped_the_value(
    verdict, code, expected
):
    """That takes a failure without the wrong value, and a checksum whose flip fails the test."""
    assert verdict(f"order = call('order'); {code}", "price", is_test=True) == expected
