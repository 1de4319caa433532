"""Stored histories: they are masked, and can be judged without their application."""

import base64
import gzip
import tomllib
from pathlib import Path

import pytest

from straybit.apps.follow.history.file import HistoryWriter, read_history
from straybit.apps.follow.history.replay import judge_history
from straybit.apps.follow.rules.table import RULES
from straybit.apps.follow.tracer import HopListener
from straybit_faults.identity import matches

from .fakes import Services, recorded
from .orders import PRICE, opened, sealed, store

pytestmark = pytest.mark.usefixtures("no_waits")

HISTORIES = Path(__file__).with_name("histories")
APPLICATIONS = Path(__file__).parents[3] / "applications"


@pytest.fixture
def path(tmp_path):
    return tmp_path / "history.ndjson.gz"


def follow_into(path, play, services=None):
    """Follow 19.99, store the history, and return the hops."""
    writer, listener = HistoryWriter(path), HopListener()
    listener.began, listener.observed = writer.begin, writer.add
    return recorded(play, services).follow("19.99", listener)


def answers(hops):
    return [(hop.id, hop.verdict, hop.rule, hop.flips, hop.evidence) for hop in hops]


def test_the_shop_is_judged_from_its_history():
    """The checksum protects the two hops through the queue."""
    route = judge_history(HISTORIES / "shop.ndjson.gz")

    assert [(hop.message, hop.verdict, hop.rule) for hop in route.hops] == [
        ("POST /orders", "unnoticed", "delivered"),
        ("LPUSH orders", "noticed", "checked"),
        ("BRPOP orders", "noticed", "checked"),
        ("INSERT INTO invoice", "unnoticed", "delivered"),
        ("SELECT ... FROM invoice", "unnoticed", "delivered"),
        ("GET /orders/*", "unnoticed", "delivered"),
    ]


@pytest.mark.parametrize(("name", "count"), [("gitea", 8), ("parse-server", 4), ("synapse", 5)])
def test_a_real_application_is_judged_from_its_history(name, count):
    """The hops are those that its recipe expects."""
    expected = tomllib.loads((APPLICATIONS / name / "route.toml").read_text())["hops"]

    route = judge_history(HISTORIES / f"{name}.ndjson.gz")

    judged = [hop for hop in route.hops if hop.finished]
    for hop, row in zip(judged, expected[:count], strict=True):
        assert matches(row.pop("message"), hop.message)
        assert {column: getattr(hop, column) for column in row} == row


def test_a_changed_rule_changes_the_verdict_on_a_history(path, monkeypatch):
    """It gives no all-clear for which the stored runs are too few."""
    services = Services()

    def play(network):
        price, is_intact = opened(network.get("worker:web", sealed(PRICE)))
        network.post("worker:crm", price)
        if is_intact:
            store(network, price)
        else:
            services.lines.append("checksum mismatch")

    live = follow_into(path, play, services)
    assert answers(judge_history(path).hops) == answers(live)

    lenient = [rule for rule in RULES if rule.name != "delivered"]
    monkeypatch.setattr("straybit.apps.follow.rules.verdicts.RULES", lenient)
    assert (live[0].verdict, judge_history(path).hops[0].verdict) == ("unnoticed", "unseen")


@pytest.mark.parametrize("pack", [bytes, gzip.compress, base64.b64encode])
def test_a_history_has_no_secrets(path, pack):
    """They are masked in logins, headers, encoded bodies, logs and states."""
    services = Services()
    body = pack(b'{"price": 19.99, "password": "sesame-one", "pwd": "sesame-two"}')
    head = b"POST /orders?token=sesame-three HTTP/1.1\r\nX-Auth: sesame-four\r\n"

    def play(network):
        network.write("web:db", b"AUTH", b"shop", b"sesame-five")
        network.send("test:web", head + b"Content-Length: %d\r\n\r\n%s" % (len(body), body))
        network.reply("test:web")
        services.lines.append("error: sesame-five is weak, and so are sesame-one and sesame-two")
        services.rows[:] = [b"sesame-three"]

    live = follow_into(path, play, services)

    baseline, places = read_history(path)
    assert "sesame" not in repr((baseline, places))
    assert not any(body[-30:] in message.data for message in baseline.runs[0].messages)
    assert [hop.rule for hop in judge_history(path).hops] == [hop.rule for hop in live]


def test_a_hop_that_masking_hides_is_still_listed(path):
    """The value is in a cookie."""

    def play(network):
        store(network, PRICE)
        network.send("test:bank", b"GET /pay HTTP/1.1\r\nCookie: due=19.99\r\n\r\n")

    follow_into(path, play)
    assert [hop.receiver for hop in judge_history(path).hops] == ["db", "bank"]


def test_hops_beyond_the_limit_of_a_history_have_no_verdict(path, monkeypatch):
    """The live run is not affected."""
    monkeypatch.setattr("straybit.apps.follow.history.file.MAX_MESSAGES", 24)

    live = follow_into(path, lambda network: store(network, network.post("test:worker", PRICE)))

    route = judge_history(path)
    assert [hop.verdict for hop in live] == ["unnoticed", "unnoticed"]
    assert ([hop.verdict for hop in route.hops], route.finished) == (["unnoticed", "unseen"], False)


@pytest.mark.parametrize(
    "data",
    [b"", b"{}", gzip.compress(b"{}"), gzip.compress(b"{}")[:-9]],
    ids=["empty", "plain", "other", "cut"],
)
def test_a_damaged_history_is_refused(path, data):
    """The error names the file."""
    path.write_bytes(data)
    with pytest.raises(ValueError, match="history.ndjson.gz is not a history"):
        judge_history(path)
