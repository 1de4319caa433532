"""The table of clients in README.md, against real servers and clients."""

import json
import re
import sys
from contextlib import closing
from decimal import Decimal
from pathlib import Path

import pytest
from client_programs import CLIENTS

from straybit.engine.capture.proxy_links import ProxyLinks, ProxyProcess
from straybit.engine.capture.recording import generalise
from straybit.engine.capture.unread import unread_in
from straybit_faults.values import values_in
from straybit_faults.wire import Direction

pytestmark = [pytest.mark.fetched, pytest.mark.timeout(300)]

PAGE = Path(__file__).with_name("README.md")
STRAYBIT = str(Path(sys.executable).with_name("straybit"))
SERVER = re.compile(r"127\.0\.0\.1:(\d+)")
COLUMNS = {Direction.UP: "request", Direction.DOWN: "reply"}
LARGEST_CHANGE = 0


def read_table():
    """Return the rows of the table by their clients. Each row maps the headings to its cells."""
    lines = [line for line in PAGE.read_text().splitlines() if line.startswith("| ")]
    headings, *rows = [[cell.strip() for cell in line.split("|")[1:-1]] for line in lines]
    return {row[0]: dict(zip(headings, row, strict=True)) for row in rows}


TABLE = read_table()
TLS_SETTINGS = {
    name: row["without TLS"].strip("`") for name, row in TABLE.items() if row["without TLS"]
}


def promised(name, direction):
    """Return the message and the result that the table has for a client and a direction."""
    return re.fullmatch(r"`(.+)`: (changed|refused)", TABLE[name][COLUMNS[direction]]).groups()


def default_address(request, name):
    """Start a client's server, and return the value for the client's variable."""
    client = CLIENTS[name]
    return request.getfixturevalue(client.server)[client.variable]


def without_tls(name, address):
    """Add the table's setting to an address, if the client needs one."""
    if name not in TLS_SETTINGS:
        return address
    separator = "&" if "?" in address else "?"
    return address + separator + TLS_SETTINGS[name]


def proxied(links, address):
    """Return an address that leads to the same server through the proxy."""
    server = SERVER.search(address)
    host, port = links.through("127.0.0.1", int(server[1]))
    return address.replace(server[0], f"{host}:{port}")


def printed(run):
    """Return the amounts that a client printed after `sent` and `got`."""
    lines = re.findall(r"^(sent|got) (\S+)$", run.stdout, re.MULTILINE)
    return {word: Decimal(amount) for word, amount in lines}


def find_amount(capture, amount, direction, identity):
    """Return the first message of that kind with the amount, and the amount's path in it."""
    seen = []
    for message in capture.messages:
        if message.direction is direction and generalise(message.identity) == identity:
            for leaf in values_in(message.wire, message):
                if leaf.type == "number" and Decimal(leaf.text) == amount:
                    return message, leaf.path
                seen.append(f"{leaf.path}={leaf.text}")
    pytest.fail(f"{amount} is not in the {COLUMNS[direction]} {identity}, which has {seen}")


def follow(name, address, out):
    """Run `straybit follow` on a client, without telling it which value to follow."""
    client = CLIENTS[name]
    options = ["--through", client.variable, "--out", str(out), "--json"]
    return client.run(address, STRAYBIT, "follow", *options, "--")


@pytest.fixture
def links():
    with closing(ProxyProcess()) as proxy:
        yield ProxyLinks(proxy.address)


def test_the_table_has_a_row_for_each_client():
    assert list(TABLE) == list(CLIENTS)


@pytest.mark.parametrize("name", TABLE)
def test_a_random_amount_is_flipped_in_both_directions(name, request, links):
    """The place of one run's amount is flipped in later runs, with the effect on the receipt."""
    client = CLIENTS[name]
    address = proxied(links, without_tls(name, default_address(request, name)))
    baseline = client.run(address)
    capture = links.exchange(since=0)
    assert baseline.returncode == 0, baseline.stderr
    amount = printed(baseline)["sent"]
    assert printed(baseline)["got"] == amount
    assert unread_in([capture]) == []

    for direction in COLUMNS:
        identity, result = promised(name, direction)
        message, path = find_amount(capture, amount, direction, identity)
        place = {"wire": message.wire, "message": message.kind, "identity": identity, "path": path}
        links.arm_at(message.link, direction, {**place, "choice": LARGEST_CHANGE})
        run = client.run(address)
        links.exchange(since=0)
        receipt = links.receipt()

        assert receipt is not None, f"no flip was delivered at {place}: {run}"
        ((_, before, after),) = receipt.bytes
        assert (before ^ after).bit_count() == 1
        was = Decimal(receipt.was)
        if result == "changed":
            assert receipt.refused_by == ""
            assert Decimal(receipt.became) != was
            assert printed(run) == {"sent": was, "got": Decimal(receipt.became)}, run.stderr
        else:
            assert "checksum" in receipt.refused_by
            assert printed(run) == {"sent": was}
            assert run.returncode != 0


@pytest.mark.parametrize("name", TLS_SETTINGS)
def test_the_advice_for_tls_names_the_setting_that_works(name, request, links):
    """The client chooses TLS, and straybit advises the setting that the other tests paste."""
    run = CLIENTS[name].run(proxied(links, default_address(request, name)))
    assert run.returncode == 0, run.stderr

    (unread,) = unread_in([links.exchange(since=0)])
    assert "TLS" in unread.reason
    assert TLS_SETTINGS[name] in unread.advice.split()


def test_follow_prints_the_advice_for_tls(request, tmp_path):
    """If the client chooses TLS, there is no verdict, and the error names the setting."""
    run = follow("pgx", default_address(request, "pgx"), tmp_path)
    assert run.returncode == 2
    assert TLS_SETTINGS["pgx"] in run.stderr.split()


@pytest.mark.parametrize("name", ["pgx", "go-sql-driver"])  # they start fastest
def test_follow_chooses_the_random_amount(name, request, tmp_path):
    """Both hops are open, and each shows two numbers."""
    run = follow(name, without_tls(name, default_address(request, name)), tmp_path)
    assert run.returncode == 0, run.stderr

    hops = json.loads(run.stdout)["hops"]
    messages = [promised(name, direction)[0] for direction in COLUMNS]
    assert [hop["message"] for hop in hops] == messages
    for hop in hops:
        assert (hop["field"], hop["verdict"]) == ("price", "unnoticed")
        became, was = map(Decimal, hop["became"].split(" instead of "))
        assert became != was
