"""Applications that use a wrong value although something looks right. None may get an all-clear."""

import hmac
import itertools
import json
import random

import pytest

from straybit.apps.follow.hops import Route
from straybit.apps.follow.report.comparison import HopProtection, compare_routes
from straybit.engine.experiment.runner import Failure
from straybit_faults.wire import Direction

from .fakes import Network, Services, recorded, verdicts
from .orders import PRICE, crc, opened, sealed, store

pytestmark = pytest.mark.usefixtures("no_waits")

ALL_CLEAR = ("noticed", "harmless")


def first_verdict(play, services=None, **limits):
    return verdicts(play, services or Services(), **limits)[0].split()[2]


def charge(network, item, link="web:bank"):
    """Send an order to a service that verifies it, and return whether that accepts it."""
    _, is_intact = opened(network.request(link, item, b"/charges"))
    network.reply(link, status=201 if is_intact else 400)
    return is_intact


# What the worker does with the price that it got. Afterwards, it stores the right one.
SIDE_EFFECTS = {
    "an echo": lambda net, price: net.reply("worker:crm", net.request("worker:crm", price), 201),
    "a list that nobody reads": lambda net, price: net.write("worker:db", b"RPUSH", b"log", price),
    "a missing request": lambda net, price: price == PRICE and net.post("worker:post", b"ship"),
    "another request": lambda net, price: price != PRICE and net.post("worker:crm", b"suspend"),
    "a flag": lambda net, price: net.post(
        "worker:post", json.dumps({"id": next(net.ids), "free": float(price) > 50}).encode()
    ),
    "a running balance": lambda net, price: net.write(
        "worker:db", b"SET", b"balance", b"%.2f" % (next(net.ids) + float(price))
    ),
    "a mail": lambda net, price: net.post(
        "worker:mail", b"Order %d costs %.2f" % (next(net.ids), float(price) * 1.19)
    ),
    "a debit": lambda net, price: net.write("worker:db", b"SET", b"ledger", b"-" + price),
}


@pytest.mark.parametrize("effect", SIDE_EFFECTS)
def test_the_right_value_further_on_does_not_make_a_side_effect_harmless(effect):
    def play(network):
        SIDE_EFFECTS[effect](network, network.enqueue(PRICE))
        store(network, PRICE)

    assert first_verdict(play) not in ALL_CLEAR


@pytest.mark.parametrize("effect", ["an echo", "a list that nobody reads", "a running balance"])
def test_a_check_does_not_protect_what_happened_before_it(effect):
    def play(network):
        item = network.enqueue(sealed(PRICE))
        SIDE_EFFECTS[effect](network, opened(item)[0])
        charge(network, item, "worker:bank")

    assert first_verdict(play) not in ALL_CLEAR


def test_a_later_answer_with_the_right_value_may_come_from_elsewhere():
    def play(network):
        network.post("test:api", PRICE)
        network.get("test:api", PRICE)  # the catalogue

    assert first_verdict(play) not in ALL_CLEAR


def test_a_fallback_that_uses_the_wrong_value_is_no_dead_letter():
    services = Services()

    def play(network):
        price, is_intact = opened(network.enqueue(sealed(PRICE)))
        services.lines += [] if is_intact else ["checksum mismatch"]
        network.post("worker:bank", price, b"/verified" if is_intact else b"/charges")

    assert first_verdict(play, services) not in ALL_CLEAR


@pytest.mark.parametrize(
    ("status", "body"), [(202, b"{}"), (201, b'{"errors": [{"message": "checksum mismatch"}]}')]
)
def test_an_order_that_is_accepted_with_a_remark_was_not_refused(status, body):
    def play(network):
        _, is_intact = opened(network.request("test:api", sealed(PRICE)))
        network.reply("test:api", *((b"{}", 201) if is_intact else (body, status)))

    assert first_verdict(play) == "unnoticed"


def test_a_copy_that_was_not_tried_withholds_protection():
    def play(network):
        for _ in range(3):
            charge(network, sealed(PRICE))
        network.post("web:bank", sealed(PRICE), b"/charges")

    assert first_verdict(play) not in ALL_CLEAR


@pytest.mark.parametrize("first_turn", [0, 1])
def test_both_of_two_replicas_get_flips(first_turn):
    """They take turns, and only one of them verifies."""
    turns = itertools.count(first_turn)

    def play(network):
        if next(turns) % 2:
            charge(network, sealed(PRICE))
        else:
            network.post("web:bank", sealed(PRICE), b"/charges")

    assert first_verdict(play) == "unnoticed"


def test_a_read_that_only_fills_a_cache_is_listed():
    cache = []

    def play(network):
        cache[:] = cache or [network.get("web:pricing", PRICE)]
        charge(network, sealed(cache[0]))

    assert verdicts(play) == ["web bank noticed", "pricing web unseen"]


@pytest.mark.parametrize("spelled", [b"$1,299.99", b"1.299,99 EUR", b"1299.98999023", b"-0129999"])
def test_a_formatted_or_rounded_amount_is_a_hop(spelled):
    def play(network):
        charge(network, sealed(b"1299.99"))
        network.get("test:web", b'{"total": "%s"}' % spelled)

    assert len(recorded(play).follow("1299.99")) == 2


def test_a_state_that_changes_seconds_later_is_waited_for(monkeypatch):
    services, late = Services("web"), []

    def play(network):
        item = network.request("test:web", sealed(PRICE))
        late.append(opened(item)[0])
        network.reply("test:web", status=201 if charge(network, item) else 400)

    def sleep(seconds):
        if seconds >= 3:
            services.rows += late
        late.clear()

    monkeypatch.setattr("time.sleep", sleep)
    assert first_verdict(Network(play), services, late_s=5) == "unnoticed"


def test_one_query_is_a_hop_for_each_request_that_causes_it():
    def play(network):
        for target in (b"/cart", b"/list"):
            network.request("test:web", b"", target)
            network.reply("test:web", network.read("web:db", b"GET", b"price", PRICE))

    hops = recorded(play).follow("19.99")
    assert [(hop.message, hop.during) for hop in hops] == [
        ("GET price", "POST /cart"),
        ("POST /cart", ""),
        ("GET price", "POST /list"),
        ("POST /list", ""),
    ]


def test_a_service_that_verifies_its_own_write_protects_it():
    """This guards against the opposite mistake."""
    services = Services()

    def play(network):
        item = network.write("worker:db", b"SET", b"order", sealed(PRICE))
        price, is_intact = opened(network.read("worker:db", b"GET", b"order", item))
        if is_intact:
            network.post("worker:bank", price)
        else:
            services.lines.append("checksum mismatch")

    assert first_verdict(play, services) == "noticed"


def test_a_baseline_follows_the_value_on_its_protected_hop():
    """The test now orders something else, and the old price is still in the catalogue."""

    def shop(price):
        def play(network):
            network.get("test:shop", b'[{"cost": 19.99}, {"cost": 24.99}]')
            charge(network, sealed(price), "test:shop")

        return recorded(play)

    before = Route("19.99", tuple(shop(PRICE).follow("19.99")))
    tracer = shop(b"24.99")
    now = Route("24.99", tuple(tracer.follow(tracer.value_like(before))))
    assert [protection for _, protection in compare_routes(before, now)] == [HopProtection.KEPT]


def test_a_bare_copy_beside_the_verified_one_withholds_protection():
    services = Services()

    def play(network):
        item = network.post("test:web", sealed(PRICE))
        row = json.dumps({"price": opened(item)[0].decode(), "order": item.decode()})
        row = json.loads(network.write("web:db", b"SET", b"order", row.encode()))
        _, is_intact = opened(network.read("worker:db", b"GET", b"order", row["order"].encode()))
        if is_intact:
            network.post("worker:bank", PRICE)
        else:
            services.lines.append("checksum mismatch")

    assert first_verdict(play, services) not in ALL_CLEAR


def test_the_checksum_of_an_attachment_is_no_witness():
    """The API knows the price, and refuses everything in the same words."""

    def play(network):
        order = b'{"price": 19.99, "file": "a receipt", "checksum": "%s"}' % crc(b"a receipt")
        is_same = network.request("test:api", order) == order
        network.reply("test:api", status=201 if is_same else 400)

    assert first_verdict(play) not in ALL_CLEAR


def test_a_service_that_reads_twice_may_verify_only_once():
    services = Services()

    def play(network):
        item = network.write("web:db", b"SET", b"order", sealed(PRICE))
        network.read("worker:db", b"GET", b"order", item)  # for an export to a file
        price, is_intact = opened(network.read("worker:db", b"GET", b"order", item))
        if is_intact:
            network.post("worker:bank", price)
        else:
            services.lines.append("checksum mismatch")

    assert first_verdict(play, services) not in ALL_CLEAR


def test_a_test_that_ends_early_does_not_turn_a_log_line_into_a_refusal():
    """The order would have come back with the wrong price."""
    services = Services()

    def play(network):
        price, is_intact = opened(network.request("test:worker", sealed(PRICE)))
        services.lines += [] if is_intact else ["checksum mismatch"]
        network.reply("test:worker", status=201 if is_intact else 202)
        if not is_intact:
            return Failure(what="assert 202 == 201")
        return network.get("test:worker", price)

    assert first_verdict(play, services) not in ALL_CLEAR


def test_a_refusal_that_the_caller_ignores_protects_nothing():
    def play(network):
        charge(network, network.request("test:web", sealed(PRICE)), "web:validator")
        network.reply("test:web", status=201)

    assert first_verdict(play) not in ALL_CLEAR


def test_a_conflict_with_an_earlier_order_is_no_check():
    """The API verifies nothing. It only knows this order with other content."""

    def play(network):
        is_same = network.request("test:api", sealed(PRICE)) == sealed(PRICE)
        network.reply("test:api", status=200 if is_same else 409)

    assert first_verdict(play) == "unseen"


def test_errors_with_different_codes_are_different_reactions():
    """The signature only says who is calling. A price list refuses the price."""

    def play(network):
        order = json.loads(network.request("test:api", b'{"price": 19.99, "sig": "0a1b2c3d"}'))
        code = 1022 if order["sig"] != "0a1b2c3d" else 2010 if order["price"] != 19.99 else 0
        network.reply("test:api", b'{"code": %d}' % code, 400 if code else 201)

    assert first_verdict(play) == "unseen"


def test_a_computed_amount_behind_a_check_is_listed():
    def play(network):
        if charge(network, sealed(PRICE), "test:api"):
            network.post("api:bank", b'{"gross": 23.79}')

    assert verdicts(play) == ["test api noticed", "api bank unseen"]


@pytest.mark.parametrize(
    "row", [lambda price: b"free" if price > 50 else b"paid", lambda price: b"%d" % (price * 300)]
)
def test_a_state_shows_what_was_decided_or_computed(row):
    services = Services()

    def play(network):
        price = float(network.enqueue(PRICE))
        services.rows.append(b"%d|%s" % (next(network.ids), row(price)))
        store(network, PRICE)

    assert first_verdict(play, services) not in ALL_CLEAR


def test_damage_that_lasts_is_not_taken_for_noise():
    """One high price makes a gold customer for good."""
    prices = []

    def play(network):
        prices.append(float(network.enqueue(PRICE)))
        network.post("worker:crm", b"gold" if max(prices) > 50 else b"base")
        store(network, PRICE)

    assert first_verdict(play) not in ALL_CLEAR


def add_to_wallet(network, services, total):
    network.post("worker:crm", b'{"wallet": %d}' % total)


def add_to_state(network, services, total):
    services.rows[:] = [b"ann|%d" % total]


@pytest.mark.parametrize("publish", [add_to_wallet, add_to_state])
@pytest.mark.parametrize("is_verified_later", [False, True])
def test_a_running_sum_shows_that_the_wrong_value_was_added(publish, is_verified_later):
    services, cents = Services(), [100_000]

    def play(network):
        item = network.enqueue(sealed(PRICE))
        cents.append(round(float(opened(item)[0]) * 100))
        publish(network, services, sum(cents))
        if is_verified_later:
            charge(network, item, "worker:bank")
        else:
            store(network, PRICE)

    assert first_verdict(play, services) not in ALL_CLEAR


def test_a_sum_of_the_right_values_withholds_no_verdict():
    orders = []

    def play(network):
        if charge(network, sealed(PRICE), "test:api"):
            orders.append(PRICE)
        network.post("api:crm", b'{"wallet": %d}' % (700 * len(orders)))

    assert first_verdict(play) == "noticed"


def test_a_request_that_only_high_prices_cause_is_no_part_of_the_refusal():
    def play(network):
        price, is_intact = opened(network.request("test:api", sealed(PRICE)))
        if float(price) > 30:
            network.post("api:crm", b"ann", b"/vouchers")
        network.reply("test:api", status=201 if is_intact else 400)

    assert first_verdict(play) not in ALL_CLEAR


def test_an_amount_that_is_billed_in_the_next_run_withholds_the_verdict():
    services, postponed = Services(), []

    def play(network):
        price, is_intact = opened(network.enqueue(sealed(PRICE)))
        due, postponed[:] = [*postponed], [] if is_intact else [price]
        for amount in [*due, price] if is_intact else due:
            network.post("worker:bank", b'{"total": %.2f}' % (float(amount) * 1.19))
        if is_intact:
            store(network, price)
        else:
            services.lines.append("checksum mismatch, will try again")

    assert first_verdict(play, services) not in ALL_CLEAR


@pytest.mark.parametrize(
    "use",
    [
        lambda net, name: net.post(
            "worker:mail", b"Order %d for %s" % (next(net.ids), b", ".join(name.split()[::-1]))
        ),
        lambda net, name: net.write(
            "worker:db",
            b"SET",
            b"secret",
            hmac.digest(random.randbytes(8), name, "md5").hex().encode(),
        ),
    ],
    ids=["one word of it", "a salted hash"],
)
def test_a_text_that_is_used_in_another_form_is_not_harmless(use):
    def play(network):
        use(network, network.get("worker:web", b"Annabel Smith"))
        store(network, b"Annabel Smith")

    hops = list(recorded(play, Services()).follow("Annabel Smith"))
    assert hops[0].verdict not in ALL_CLEAR


@pytest.mark.parametrize(("status", "verdict"), [(400, "unseen"), (401, "noticed")])
def test_a_signature_may_only_identify_the_caller(status, verdict):
    """A price list and a signature of the user would also answer 400 to both flips."""
    signature = hmac.digest(b"key", b"anything", "sha256").hex()
    body = json.dumps({"price": "19.99", "signature": signature}).encode()

    def play(network):
        is_known = network.request("test:api", body) == body
        network.reply("test:api", status=201 if is_known else status)

    assert first_verdict(play) == verdict


def test_an_error_for_each_read_of_a_damaged_row_is_protection():
    def play(network):
        item = network.write("web:db", b"SET", b"order", sealed(PRICE))
        for _ in range(2):
            network.request("test:web", b"", b"/order")
            _, is_intact = opened(network.read("web:db", b"GET", b"order", item))
            network.reply("test:web", status=200 if is_intact else 500)

    assert verdicts(play) == ["web db noticed", "db web noticed"]


def test_a_bank_that_refuses_protects_the_hops_before_it():
    def play(network):
        charge(network, network.enqueue(sealed(PRICE)), "worker:bank")

    assert [line.split()[2] for line in verdicts(play)] == ["noticed"] * 3


@pytest.mark.parametrize(
    ("acknowledges_damage", "expected"),
    [(True, ["noticed", "noticed"]), (False, ["unseen", "noticed"])],
)
def test_a_refused_job_that_stays_in_its_queue_is_not_protected(acknowledges_damage, expected):
    """Other code may claim it after the run. If only the delivery was damaged, that is a repair."""
    services = Services()

    def play(network):
        price, is_intact = opened(network.enqueue(sealed(PRICE)))
        if is_intact:
            store(network, price)
        else:
            services.lines.append("checksum mismatch")
        if is_intact or acknowledges_damage:
            network.write("worker:queue", b"XACK", b"orders", b"1-0")

    assert [hop.split()[2] for hop in verdicts(play, services)[:2]] == expected


@pytest.mark.parametrize(("writes_again", "verdict"), [(False, "noticed"), (True, "unseen")])
def test_only_a_row_from_before_the_flip_does_not_count_against_a_check(writes_again, verdict):
    services = Services()

    def write(network, link):
        row = network.write(link, b"RPUSH", b"events", b"event %d" % next(network.ids))
        services.rows.append(row)

    def play(network):
        write(network, "web:db")
        price, is_intact = opened(network.enqueue(sealed(PRICE)))
        if is_intact:
            network.post("worker:bank", price)
        else:
            services.lines.append("checksum mismatch")
        if writes_again:
            write(network, "worker:db")

    assert first_verdict(play, services) == verdict


def test_a_database_that_refuses_a_wrong_checksum_closes_its_hop():
    """As the advice says. It has stored another row of this order before."""
    services = Services()

    def play(network):
        event = network.write("web:db", b"RPUSH", b"events", b"event %d" % next(network.ids))
        services.rows.append(event)
        row = sealed(PRICE)
        request = b"*3\r\n$3\r\nSET\r\n$6\r\nledger\r\n$%d\r\n%s\r\n" % (len(row), row)
        row = network.send("worker:db", request)[-len(row) - 2 : -2]
        _, is_intact = opened(row)
        services.rows += [row] * is_intact
        reply = b":1\r\n" if is_intact else b"-ERR checksum mismatch\r\n"
        network.send("worker:db", reply, Direction.DOWN)

    assert verdicts(play, services) == ["worker db noticed"]
