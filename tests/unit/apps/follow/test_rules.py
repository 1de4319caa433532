"""The table of rules: what words may do in it, and how many runs it needs."""

import hashlib

import pytest

from straybit.apps.follow.hops import Route
from straybit.apps.follow.report.text import format_route
from straybit.apps.follow.tracer import HopListener
from straybit.engine.experiment.runner import OutOfTimeError

from .fakes import Services, recorded
from .orders import PRICE, opened, sealed, store

pytestmark = pytest.mark.usefixtures("no_waits")

PHOTO = hashlib.shake_128(b"a photo").digest(400)


def first_hop(play, services=None):
    """Judge the first hop of 19.99, and no other."""
    tracer = recorded(play, services or Services())
    hops = []

    class Listener(HopListener):
        def judged(self, hop_id, result):
            hops.append(result.hop)
            raise OutOfTimeError

    tracer.follow("19.99", Listener())
    return hops[0]


def test_a_hop_that_shows_nothing_gets_few_runs():
    """Its three copies get seven runs in all, and the report names the rule."""
    runs = []

    def play(network):
        runs.append([network.read("indexer:db", b"GET", b"price", PRICE) for _ in range(3)])

    tracer = recorded(play)
    runs.clear()
    hops = tracer.follow("19.99")

    assert len(runs) == 7
    assert list(format_route(Route("19.99", tuple(hops))))[2].endswith("[route-ends]")


def test_a_hop_that_flips_keep_missing_is_given_up():
    """The message stops coming after the first flip."""
    prices = []

    def play(network):
        is_cached = len(set(prices)) > 1
        prices.append(PRICE if is_cached else network.get("worker:web", PRICE))
        store(network, PRICE)

    assert first_hop(play).rule == "too-few-flips"
    assert len(prices) <= 11


@pytest.mark.parametrize(
    ("keeps", "rule"),
    [("the retry", "checked"), ("both", "state-grew"), ("the first", "state-grew")],
)
def test_a_checksum_with_a_retry_is_detected(keeps, rule):
    """Unless the refused upload leaves a record, too."""
    services = Services("store")

    def upload(network):
        _, is_intact = opened(network.request("web:store", sealed(PRICE)))
        network.reply("web:store", status=200 if is_intact else 400)
        return is_intact

    def play(network):
        rows = [PRICE]
        if not upload(network):
            upload(network)
            rows = {"the retry": [PRICE], "both": [b"paid", PRICE], "the first": [b"paid"]}[keeps]
        services.rows += [b"%d %s" % (next(network.ids), row) for row in rows]

    assert first_hop(play, services).rule == rule


@pytest.mark.parametrize(
    "shrink",
    [lambda photo: photo, lambda photo: b"%d" % (photo == PHOTO), lambda photo: photo[::200]],
    ids=["each flip differently", "all flips alike", "only one flip"],
)
def test_a_thumbnail_that_flips_change_is_a_hole(shrink):
    """The worker passes on no byte of the photo itself."""

    def play(network):
        photo = network.get("worker:files", network.post("test:files", PHOTO))
        network.post("worker:files", hashlib.shake_128(shrink(photo)).digest(64), b"/thumbnails")

    tracer = recorded(play, Services())
    hops = tracer.follow(tracer.values()[0])

    assert (hops[1].ends, hops[1].verdict) == (("files", "worker"), "unnoticed")


def test_a_login_name_is_not_chosen():
    """It travels further than the post, and its field has no telling name."""

    def play(network):
        network.post("test:web", b'{"log": "annabel", "pwd": "only-for-this"}', b"/login")
        network.read("web:db", b"GET", b"user", b"annabel")
        network.post("test:web", b'{"title": "A trip", "by": "annabel"}', b"/posts")

    assert recorded(play).values() == ["A trip"]


def test_a_request_is_no_dead_letter_by_its_name():
    """The worker charges the wrong price at a path with the word `failed`."""
    services = Services()

    def play(network):
        price, is_intact = opened(network.get("worker:web", sealed(PRICE)))
        services.lines += [] if is_intact else ["checksum mismatch"]
        network.post("worker:bank", price, b"/charge" if is_intact else b"/charge-failed-check")

    assert first_hop(play, services).rule == "side-way"


@pytest.mark.parametrize(
    ("member", "rule"),
    [(b'"overtime": %d.5', "new-amount"), (b'"carbon_offset": %d', "running-sum")],
)
def test_no_name_excuses_a_number_that_is_computed_from_the_value(member, rule):
    """These names end like those of a duration and of a counter."""
    cents = []

    def play(network):
        cents.append(round(float(network.get("worker:web", PRICE)) * 700))
        network.post("worker:crm", b"{%s}" % (member % sum(cents)))
        store(network, PRICE)

    assert first_hop(play).rule == rule


def test_a_counter_does_not_count_against_a_check():
    """Every refusal moves it by the same step."""
    steps = []

    def play(network):
        _, is_intact = opened(network.request("test:api", sealed(PRICE)))
        steps.append(3 if is_intact else 2)
        network.post("api:audit", b'{"position": %d}' % sum(steps))
        network.reply("test:api", status=201 if is_intact else 400)

    assert first_hop(play).rule == "checked"


def test_scripts_are_named_as_not_searched():
    """One of them may have the value."""

    def play(network):
        network.send("test:web", b"GET /price.js HTTP/1.1\r\n\r\n")
        network.reply("test:web", b"show(19.99)")
        store(network, PRICE)

    (unread,) = recorded(play).baseline.unread
    assert str(unread) == "test:web: scripts, style sheets and fonts are not searched"
