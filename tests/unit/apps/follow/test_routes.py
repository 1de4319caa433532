"""Hops that are easy to miss: other spellings, polls, and messages that only one run has."""

import json
import uuid

import pytest

from straybit.apps.follow.hops import HopVerdict
from straybit.apps.follow.planner import IRREGULAR, LOOKS_ALIKE
from straybit.apps.follow.route.places import find_lookalikes
from straybit.apps.follow.tracer import HopListener
from straybit_faults.wire import Direction

from .fakes import Network, Services, recorded, verdicts
from .orders import PRICE, opened, sealed


def as_json(**members):
    return json.dumps(members).encode()


def hop_to(receiver, hops):
    (hop,) = (hop for hop in hops if hop.receiver == receiver)
    return hop


class Progress(HopListener):
    def __init__(self):
        self.hops = []

    def progressed(self, line):
        hop = line.partition(":")[0]
        if hop not in self.hops:
            self.hops.append(hop)


# -- separators ------------------------------------------------------------------------------------


@pytest.mark.parametrize("separator", ["_", "-"])
@pytest.mark.parametrize("is_constant", [True, False])
def test_a_text_is_followed_with_another_separator(separator, is_constant):
    """A title that is stored without its spaces is flipped there, and recognised afterwards."""

    def play(network):
        title = "Grand Hotel" if is_constant else f"Hotel {next(network.ids)}"
        title = json.loads(network.request("test:wiki", as_json(title=title)))["title"]
        network.write("wiki:db", b"SET", b"page", title.replace(" ", separator).encode())
        network.reply("test:wiki")

    tracer = recorded(play)
    hops = tracer.follow(tracer.values()[0])
    assert [hop.verdict for hop in hops] == [HopVerdict.UNNOTICED] * 2
    assert "db acknowledged the write" in hop_to("wiki", hops).evidence[-1]
    assert separator not in hop_to("db", hops).became


def test_a_name_that_only_selects_data_is_listed_without_a_flip():
    """A wiki looks a title up in a dozen tables, and each flip costs several runs."""

    def play(network):
        network.request("test:wiki", as_json(title="Grand Hotel"))
        network.read("wiki:db", b"GET", b"Grand_Hotel", None)
        network.reply("test:wiki")

    lookup = hop_to("db", recorded(play).follow("Grand Hotel"))
    assert (lookup.flips, lookup.reason) == (0, "the value only selects data here")


# -- polls -----------------------------------------------------------------------------------------


class Dashboard(Network):
    """A board that polls the number of votes for each choice, also while no test runs.

    The test sees the outcome of each poll if `shows_each_poll` is true, or else only of the last.
    """

    def __init__(self, *, shows_each_poll):
        super().__init__(Dashboard.vote)
        self.counts = {"blue": 1}
        self.shows_each_poll = shows_each_poll

    def poll(self):
        rows = [{"vote": vote, "votes": count} for vote, count in self.counts.items()]
        return self.get("board:db", json.dumps(rows).encode())

    def vote(self):
        self.poll()
        vote = json.loads(self.post("test:db", as_json(vote="blue")))["vote"]
        self.counts[vote] = self.counts.get(vote, 0) + 1
        polls = [self.poll(), self.poll()]
        self.get("test:board", polls[0 if self.shows_each_poll else 1])

    def exchange(self):
        if not self._passages:
            self.poll()
        return super().exchange()


def test_a_poll_is_flipped_in_the_row_that_the_test_changed():
    """It is flipped first, before other flips have left rows behind, and keeps its number."""
    progress = Progress()
    hops = recorded(Dashboard(shows_each_poll=True)).follow("blue", progress)
    assert hop_to("board", hops).verdict is HopVerdict.UNNOTICED
    assert progress.hops == [
        "hop 2 of 3, db -> board",
        "hop 1 of 3, test -> db",
        "hop 3 of 3, board -> test",
    ]


def test_a_poll_is_not_harmless_because_the_next_one_replaces_it():
    """Between two polls, the board would have shown the wrong value."""
    hop = hop_to("board", recorded(Dashboard(shows_each_poll=False)).follow("blue"))
    assert hop.verdict is HopVerdict.UNNOTICED


# -- hops that cannot be flipped -------------------------------------------------------------------


def hops_behind_a_check(pass_on):
    """Return the hops of an API that verifies a price, and then calls `pass_on`."""

    def play(network):
        target = b"/carts/%d/pay" % next(network.ids)
        _, is_intact = opened(network.request("test:api", sealed(PRICE), target))
        if is_intact:
            pass_on(network)
        network.reply("test:api", status=201 if is_intact else 400)

    return recorded(play, Services()).follow("19.99")


@pytest.mark.parametrize(
    "request_",
    [
        b"GET /pay HTTP/1.1\r\nCookie: total=19.99\r\n\r\n",
        b'POST /pay HTTP/1.1\r\nContent-Length: 33\r\n\r\n{"units": 19, "nanos": 990000000}',
        b"POST /pay HTTP/1.1\r\nContent-Length: 22\r\n\r\n<b>19<sup>99</sup></b>",
    ],
    ids=["cookie", "units and nanos", "markup"],
)
def test_an_amount_that_cannot_be_flipped_is_a_hop(request_):
    """Otherwise, the price would be protected on its only hop."""

    def pay(network):
        network.send("api:bank", request_)
        network.reply("api:bank")

    assert hop_to("bank", hops_behind_a_check(pay)).reason == LOOKS_ALIKE


@pytest.mark.parametrize("body", [b'{"a": 119, "b": 99}', b'{"a": 19, "b": 991}', b"[19, 99]"])
def test_other_numbers_are_no_split_amount(body):
    """Both parts must be whole numbers, with a name or a tag between them."""
    runs = recorded(lambda network: network.post("test:api", body)).baseline.runs
    assert find_lookalikes("19.99", runs) == []


@pytest.mark.parametrize(
    ("link", "request_"),
    [
        ("api:tax", b"GET /rate?net=19.99 HTTP/1.1\r\n\r\n"),
        ("test:api", b'POST /products HTTP/1.1\r\nContent-Length: 16\r\n\r\n{"price": 19.99}'),
    ],
    ids=["cached lookup", "set-up"],
)
def test_a_request_that_only_the_first_run_sends_is_a_hop(link, request_):
    """Its verb may be that of a request with a generated name."""
    unsent = [request_]

    def send_once(network):
        if unsent:
            network.send(link, unsent.pop())
            network.reply(link)

    assert [hop.reason for hop in hops_behind_a_check(send_once)][1:] == [IRREGULAR]


# -- progress --------------------------------------------------------------------------------------


def test_progress_counts_the_hops_that_are_not_flipped():
    """The numbers are those of the table."""

    def play(network):
        network.post("test:api", as_json(name="Annabel"))
        network.post("api:bank", as_json(name="ANNABEL"))

    progress = Progress()
    hops = recorded(play).follow("Annabel", progress)
    assert progress.hops == [f"hop 1 of {len(hops)}, test -> api"]
    assert len(hops) == 2


def test_a_value_in_a_hash_field_with_a_generated_name_is_flipped():
    def play(network):
        price = network.enqueue(PRICE)
        tag = str(uuid.uuid4()).encode()
        request = b"*4\r\n$4\r\nHSET\r\n$7\r\nunacked\r\n$36\r\n%s\r\n$5\r\n%s\r\n"
        network.send("worker:db", request % (tag, price))
        network.send("worker:db", b":1\r\n", Direction.DOWN)

    assert verdicts(play)[-1] == "worker db unnoticed"
