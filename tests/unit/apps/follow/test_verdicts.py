"""Every verdict needs evidence: applications that were built to mislead `straybit follow`."""

import hashlib
import hmac
import json
import uuid
import zlib

import pytest

from straybit.apps.follow.errors import TraceError
from straybit.apps.follow.tracer import HopListener
from straybit.engine.experiment.runner import Failure
from straybit.target import Exit
from straybit_faults.wire import Direction

from .fakes import Network, Services, recorded, verdicts
from .orders import PRICE, crc, opened, sealed, store

pytestmark = pytest.mark.usefixtures("no_waits")


def queue_hops(handle, services=None):
    """Return the two hops of a sealed order through a queue.

    `handle` is the worker. It gets the network, the log, the price, and whether that is intact.
    """
    services = services or Services()

    def play(network):
        handle(network, services.lines, *opened(network.enqueue(sealed(PRICE))))

    hops = recorded(play, services).follow("19.99")
    return [hop for hop in hops if hop.message in ("LPUSH orders", "RPOP orders")]


def answers(hops):
    return {(hop.verdict, hop.reason) for hop in hops}


# -- a worker with a checksum ----------------------------------------------------------------------


def test_a_worker_that_refuses_a_wrong_checksum_protects_the_hops_before_it():
    """The evidence names the complaint, the missing write and the witness."""

    def handle(network, log, price, is_intact):
        if is_intact:
            store(network, price)
        else:
            log.append("checksum mismatch")

    hops = queue_hops(handle)
    assert answers(hops) == {("noticed", "checksum mismatch")}
    assert (hops[0].flips, hops[0].noticed) == (9, 9)
    assert hops[0].evidence == (
        'worker reacted to 99.99: "checksum mismatch"',
        "SET invoice from worker to db did not have the value",
        "worker reacted alike to the right value with a damaged check (value)",
    )


def test_a_worker_that_logs_and_stores_protects_nothing():
    def handle(network, log, price, is_intact):
        log += [] if is_intact else ["ERROR checksum mismatch"]
        store(network, price)

    hops = queue_hops(handle)
    assert answers(hops) == {("unnoticed", "logged, but used")}
    assert "SET invoice from worker to db had 99.99; db acknowledged the write" in hops[0].evidence


def test_a_worker_that_logs_and_keeps_the_value_out_of_sight_needs_a_state():
    """Without one, nothing shows whether it goes on. With one, it is seen to."""
    services = Services("worker")

    def handle(network, log, price, is_intact):
        log += [] if is_intact else ["checksum mismatch"]

    def handle_with_state(network, log, price, is_intact):
        handle(network, log, price, is_intact)
        services.rows.append(price)

    assert queue_hops(handle)[1].reason.endswith("may still use the value; add a `state`")
    assert {hop.verdict for hop in queue_hops(handle)}.isdisjoint({"noticed", "harmless"})
    assert answers(queue_hops(handle_with_state, services)) == {("unnoticed", "logged, but used")}


def test_a_worker_that_stores_the_wrong_value_one_run_later_protects_nothing():
    postponed = []

    def handle(network, log, price, is_intact):
        while postponed:
            store(network, postponed.pop())
        if is_intact:
            store(network, price)
        else:
            log.append("checksum mismatch, will try again")
            postponed.append(price)

    assert {hop.verdict for hop in queue_hops(handle)} == {"unnoticed"}


def test_a_worker_that_logs_and_bills_a_computed_total_protects_nothing():
    def handle(network, log, price, is_intact):
        log += [] if is_intact else ["checksum mismatch"]
        store(network, b"%.3f" % (float(price) * 1.19))

    assert answers(queue_hops(handle)) == {("unnoticed", "logged, but used")}


def test_a_dead_letter_queue_is_no_hole():
    """The worker uses no word that marks a complaint."""

    def handle(network, log, price, is_intact):
        if is_intact:
            store(network, price)
        else:
            network.write("worker:queue", b"LPUSH", b"dead", price)

    assert answers(queue_hops(handle)) == {("noticed", "sent LPUSH dead to queue")}


def test_a_worker_that_repairs_from_the_source_has_noticed():
    def handle(network, log, price, is_intact):
        store(network, price if is_intact else network.get("worker:web", PRICE))

    hops = queue_hops(handle)
    assert answers(hops) == {("noticed", "sent GET /next to web")}
    assert "SET invoice from worker to db had the right value" in hops[0].evidence


def test_a_silent_drop_has_no_verdict():
    def handle(network, log, price, is_intact):
        if is_intact:
            store(network, price)

    assert answers(queue_hops(handle)) == {("unseen", "worker dropped it and logged no error")}


def test_an_exit_counts_as_a_refusal():
    services = Services()

    def handle(network, log, price, is_intact):
        if not is_intact:
            services.exited.append(Exit(service="worker", status=1, t=0.0))

    assert answers(queue_hops(handle, services)) == {("noticed", "exited")}


def test_a_complaint_that_comes_again_without_a_flip_proves_nothing():
    """The worker retries a damaged order during the next run."""
    retries = []

    def handle(network, log, price, is_intact):
        if is_intact:
            store(network, price)
        else:
            retries[:] = ["wrong checksum"] * 2
        log += [retries.pop()] if retries else []

    (verdict, reason), *others = answers(queue_hops(handle))
    assert (verdict, others) == ("unseen", [])
    assert reason.startswith('worker also reported "wrong checksum" without a flip')


def test_a_checksum_that_is_only_logged_is_no_witness_for_a_price_list():
    def handle(network, log, price, is_intact):
        log += [] if is_intact else ["checksum mismatch"]
        if price == PRICE:
            store(network, price)

    assert {hop.verdict for hop in queue_hops(handle)}.isdisjoint({"noticed", "harmless"})


def test_a_second_consumer_without_a_check_leaves_the_hop_open():
    services = Services()

    def play(network):
        item = network.write("web:queue", b"PUBLISH", b"orders", sealed(PRICE))
        price, is_intact = opened(network.read("worker:queue", b"RPOP", b"orders", item))
        if is_intact:
            store(network, price)
        else:
            services.lines.append("checksum mismatch")
        unchecked, _ = opened(network.read("mailer:queue", b"RPOP", b"orders", item))
        network.post("mailer:post", unchecked)

    assert verdicts(play, services)[:2] == ["web queue unnoticed", "queue worker noticed"]


@pytest.mark.parametrize(("has_copy", "verdict"), [(False, "noticed"), (True, "unnoticed")])
def test_a_checksum_protects_a_value_through_a_database(has_copy, verdict):
    """But not a second copy, which is stored where nobody verifies it."""
    services = Services()

    def play(network):
        item = network.post("test:web", sealed(PRICE))
        if has_copy:
            network.write("web:db", b"SET", b"audit", item)
        item = network.write("web:db", b"SET", b"order", item)
        price, is_intact = opened(network.read("worker:db", b"GET", b"order", item))
        if is_intact:
            network.post("worker:bank", price)
        else:
            services.lines.append("checksum mismatch")

    assert verdicts(play, services)[0] == f"test web {verdict}"


# -- witnesses -------------------------------------------------------------------------------------


def request_hop(order, is_accepted, error=b""):
    """Return the hop of an order to an API that answers 422 unless it accepts it."""

    def play(network):
        got = json.loads(network.request("test:api", json.dumps(order()).encode()))
        network.reply("test:api", *((b"", 201) if is_accepted(got) else (error, 422)))

    (hop,) = recorded(play).follow("19.99")
    return hop


def signature_of(price):
    return hmac.digest(b"key", price.encode(), "sha256").hex()


@pytest.mark.parametrize(
    ("name", "function"),
    [
        ("crc", lambda price: crc(price.encode()).decode()),
        ("x", lambda price: zlib.crc32(price.encode())),
        ("y", lambda price: hashlib.sha1(price.encode()).hexdigest()),
        ("proof", signature_of),
        ("signature", lambda price: signature_of(price)[:10]),
        ("total", lambda price: f"{float(price) * 3:.2f}"),
    ],
)
def test_checksums_signatures_and_totals_are_witnesses(name, function):
    hop = request_hop(
        lambda: {"price": "19.99", "count": 3, name: function("19.99")},
        lambda got: got[name] == function(got["price"]),
        {"proof": b"bad signature", "signature": b"tampered", "total": b"wrong total"}.get(
            name, b""
        ),
    )
    assert hop.verdict == "noticed"
    assert hop.evidence[-1].endswith(f"with a damaged check (body/{name})")


@pytest.mark.parametrize(
    "extra",
    [
        {},
        {"sku": "a1b2c3d4"},
        {"order_id": "d41d8cd98f00b204e9800998ecf8427e"},
        {"cart": "6fa459ea0e8a4ca4894edb77e160355e"},
        {"revision": "da39a3ee5e6b4b0d3255bfef95601890afd80709"},
        {"etag": "d41d8cd98f00b204e9800998ecf8427e"},
        {"count": 3, "total": "59.97"},
        {"password": "5f4dcc3b5aa765d61d8327deb882cf99"},
    ],
)
def test_a_rule_of_the_business_has_no_verdict(extra):
    """The API refuses any change, also of an id or a password, because it knows the order."""
    order = {"price": "19.99", **extra}
    hop = request_hop(lambda: order, lambda got: got == order)
    assert (hop.verdict, hop.flips, hop.noticed) == ("unseen", 9, 9)
    assert hop.reason.endswith("perhaps by a rule of the business")


def test_a_checksum_in_a_binary_frame_is_a_witness():
    def play(network):
        for _ in range(2):  # the first messages of an unknown protocol may be a login
            network.send("test:api", b"\x01\x02")
            network.send("test:api", b"\x01", Direction.DOWN)
        frame = b"\x00\xff19.99\x00"
        got = network.send("test:api", frame + zlib.crc32(frame).to_bytes(4))
        if zlib.crc32(got[:-4]).to_bytes(4) != got[-4:]:
            services.exited.append(Exit(service="api", status=1, t=0.0))

    services = Services()
    assert verdicts(play, services) == ["test api noticed"]


def test_a_later_request_that_is_refused_protects_nothing():
    """The API stores any price. It refuses a payment that differs from it."""

    def play(network):
        price = network.post("test:api", PRICE)
        is_paid = network.request("test:api", PRICE, b"/payments") == price
        network.reply("test:api", status=201 if is_paid else 422)
        return None if is_paid else Failure(what="assert 422 == 201")

    assert verdicts(play) == ["test api test", "test api unseen"]


@pytest.mark.parametrize("is_bad_request_first", [False, True])
def test_a_test_of_a_bad_request_hides_no_check(is_bad_request_first):
    """Both are refused in the same words, and the test ends at the first surprise."""

    def call(network, item):
        _, is_intact = opened(network.request("test:api", item))
        network.reply("test:api", status=201 if is_intact else 400)
        return is_intact

    def play(network):
        if is_bad_request_first:
            call(network, b'00000000 {"price": 19.99}')
        if not call(network, sealed(PRICE)):
            return Failure(what="assert 400 == 201")
        call(network, b"00000000 {}")
        return None

    assert verdicts(play) == ["test api noticed"]


@pytest.mark.parametrize(
    "error", [b'{"errors": [{"message": "no: %s"}]}', b'{"ok": false, "x": %s}']
)
def test_an_error_in_a_reply_with_status_200_is_a_refusal(error):
    def play(network):
        price, is_intact = opened(network.request("test:api", sealed(PRICE)))
        network.reply("test:api", b"{}" if is_intact else error % price)

    assert verdicts(play) == ["test api noticed"]


def test_a_front_door_passes_a_refusal_on():
    """The error quotes the wrong value, which does not mean that anybody used it."""

    def play(network):
        price, is_intact = opened(network.request("door:api", network.request("test:door", item)))
        for link in ("door:api", "test:door"):
            network.reply(link, *((b"", 201) if is_intact else (b"not " + price, 400)))

    item = sealed(PRICE)
    hops = recorded(play).follow("19.99")
    assert [hop.noticed_by for hop in hops] == ["api: rejected with HTTP 400"] * 2


# -- complaints ------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "line",
    [
        '{"level": "info", "customer": "%s", "error": null}',
        '{"customer": "%s", "error": null}',
        "WARNING no discount for %s",
    ],
)
def test_a_routine_line_that_quotes_the_value_is_no_complaint(line):
    services = Services()

    def play(network):
        name = network.enqueue(b"annabel")
        store(network, name)
        services.lines.append(line % name.decode())

    hops = recorded(play, services).follow("annabel")
    assert answers(hops) == {("unnoticed", "no service complained")}


@pytest.mark.parametrize(
    ("failure", "verdict"),
    [
        (Failure(what="RuntimeError: checksum mismatch", notices=True), "noticed"),
        (Failure(what="RuntimeError: unknown price", notices=True), "unseen"),
        (Failure(what="AssertionError: got None"), "unseen"),
    ],
)
def test_an_application_inside_the_command_may_notice(failure, verdict):
    def play(network):
        _, is_intact = opened(network.get("test:store", sealed(PRICE)))
        return None if is_intact else failure

    assert verdicts(play) == [f"store test {verdict}"]


@pytest.mark.parametrize(("verifies", "verdict"), [(True, "noticed"), (False, "test")])
def test_a_client_that_verifies_what_it_reads_back_protects_every_hop(verifies, verdict):
    """This is what the advice asks for. The value passes `web` twice."""

    def play(network):
        order = network.request("test:web", sealed(PRICE))
        stored = network.write("web:db", b"RPUSH", b"order", order)
        network.reply("test:web")
        network.send("test:web", b"GET /next HTTP/1.1\r\n\r\n")
        order = network.read("web:db", b"LINDEX", b"order", stored)
        price, is_intact = opened(network.reply("test:web", order))
        if verifies and not is_intact:
            return Failure(what="WrongChecksum: checksum mismatch", notices=True)
        return None if price == PRICE else Failure(what="AssertionError")

    hops = ["test web", "web db", "db web", "web test"]
    assert verdicts(play, Services()) == [f"{hop} {verdict}" for hop in hops]


def test_a_checksum_that_the_command_ignores_does_not_excuse_the_test():
    def play(network):
        price, _ = opened(network.get("test:store", sealed(PRICE)))
        return None if price == PRICE else Failure(what="AssertionError")

    assert verdicts(play) == ["store test test"]


# -- harmless --------------------------------------------------------------------------------------


def test_a_value_that_the_receiver_replaces_is_harmless():
    """Also on the hops that only take it there."""

    def play(network):
        network.enqueue(PRICE)
        store(network, PRICE)

    hops = recorded(play).follow("19.99")
    assert answers(hops[:2]) == {("harmless", "worker went on with the right value")}
    assert hops[1].evidence == ("SET invoice from worker to db had the right value",)


def test_a_consumer_at_the_end_of_the_route_has_no_verdict():
    hops = recorded(lambda network: network.enqueue(PRICE)).follow("19.99")
    assert [hop.verdict for hop in hops] == ["unnoticed", "unseen"]
    assert hops[1].reason.startswith("the route ends at worker")


def test_a_write_that_is_never_read_is_not_harmless():
    """The database returns the right value, but from another place."""

    def play(network):
        network.write("web:db", b"SET", b"audit", PRICE)
        price = network.write("web:db", b"SET", b"order", PRICE)
        network.get("test:web", network.read("web:db", b"GET", b"order", price))

    assert verdicts(play)[0] == "web db unnoticed"


def test_a_request_whose_value_is_never_read_is_not_harmless():
    def play(network):
        price = network.post("test:api", PRICE)
        network.post("test:api", PRICE, b"/audit")
        network.get("test:api", price)

    assert verdicts(play)[:2] == ["test api unnoticed"] * 2


def test_a_service_that_only_ignores_large_changes_is_not_harmless():
    def play(network):
        price = network.enqueue(PRICE)
        store(network, price if abs(float(price) - 19.99) < 0.05 else PRICE)

    assert verdicts(play)[:2] == ["web queue unnoticed", "queue worker unnoticed"]


def test_a_total_that_differs_in_each_run_is_not_called_harmless():
    def play(network):
        total = float(network.enqueue(PRICE)) * next(network.ids)
        network.post("worker:bank", b'{"total": %.2f, "list_price": 19.99}' % total)

    assert verdicts(play)[1] == "queue worker unseen"


def test_a_value_that_may_leave_through_tls_is_not_harmless():
    def play(network):
        network.enqueue(PRICE)
        network.send("worker:vault", b"\x16\x03\x01\x00\x01\x01\x17\x03\x03\x00\x04abcd")
        store(network, PRICE)

    assert "queue worker unseen" in verdicts(play)


# -- without a reset -------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "row", [b'{"ref": "%(ref)s", "price": %(price)s}', b'{"price": %(price)s}']
)
def test_a_growing_list_is_open_on_every_hop(row):
    """There are more hops than wrong values, so the later hops have to use leftovers."""
    rows = []
    chain = ["test:a", "a:b", "b:c", "c:store"]

    def play(network):
        order = row % {b"ref": uuid.uuid4().hex.encode(), b"price": PRICE}
        for link in chain:
            order = network.post(link, order)
        rows.append(order)
        listed = b"[%s]" % b", ".join(rows)
        for link in reversed(chain):
            listed = network.get(link, listed)

    assert [verdict.split()[2] for verdict in verdicts(play)] == ["unnoticed"] * 8


def test_a_growing_state_needs_no_reset():
    """A wrong value counts only in the run that added it."""
    services = Services("worker")

    def play(network):
        services.rows.append(network.post("test:worker", PRICE))
        network.get("worker:catalogue", PRICE)

    hops = recorded(play, services).follow("19.99")
    assert [hop.verdict for hop in hops] == ["unnoticed", "harmless"]
    assert hops[0].evidence == ("the state of worker has 99.99",)


def test_a_conflict_with_a_leftover_proves_nothing():
    """The API refuses each wrong price that it already has."""
    known = set()

    def play(network):
        price = network.request("web:api", network.request("test:web", PRICE))
        for link in ("web:api", "test:web"):
            network.reply(link, status=409 if price in known else 201)
        known.update({price} - {PRICE})

    assert verdicts(play) == ["test web unnoticed", "web api unnoticed"]


def test_a_test_that_stays_broken_keeps_its_hole_and_names_a_reset():
    prices, routes = set(), []

    class Listener(HopListener):
        route_changed = routes.append

    def play(network):
        prices.add(network.write("web:db", b"SET", b"seat", PRICE))
        return Failure(what="the seat is taken") if len(prices) > 1 else None

    with pytest.raises(TraceError, match='the seat is taken.*--reset "db=redis-cli flushdb"'):
        recorded(play, Services()).follow("19.99", Listener())
    assert [hop.verdict for hop in routes[-1].hops] == ["test"]


# -- late work -------------------------------------------------------------------------------------


@pytest.mark.parametrize("delay_s", [0.3, 3, 12])
def test_a_worker_that_acts_seconds_later_is_waited_for(monkeypatch, delay_s):
    """As long as an order waits in a queue, straybit is more patient."""
    jobs = []

    def play(network):
        price = network.write("web:queue", b"LPUSH", b"orders", network.post("test:web", PRICE))
        jobs.append((network.now + delay_s, price))

    def sleep(seconds):
        end = network.now + seconds
        while jobs and jobs[0][0] <= end:
            network.now, price = jobs.pop(0)
            store(network, network.read("worker:queue", b"RPOP", b"orders", price))
        network.now = max(network.now, end)

    network = Network(play)
    monkeypatch.setattr("time.sleep", sleep)
    assert verdicts(network, Services(), late_s=5) == [
        f"{ends} unnoticed" for ends in ("test web", "web queue", "queue worker", "worker db")
    ]


@pytest.mark.parametrize(
    ("is_read", "is_in_state", "stored_in"),
    [(True, False, ()), (True, True, ("db",)), (False, False, ("db",))],
)
def test_a_hole_names_the_store_that_no_reader_can_protect(is_read, is_in_state, stored_in):
    services = Services()

    def play(network):
        price = store(network, PRICE)
        services.rows += [price] * is_in_state
        if is_read:
            network.read("test:db", b"GET", b"invoice", price)

    assert recorded(play, services).follow("19.99")[0].stored_in == stored_in


def test_of_several_complaints_the_one_about_the_checksum_is_quoted():
    services = Services()
    error = 'ERROR: new row violates check constraint "checksum_mismatch"'

    def play(network):
        price, is_intact = opened(network.enqueue(sealed(PRICE)))
        if is_intact:
            store(network, price)
        else:
            services.lines += [error, "DETAIL: Failing row contains (7)"]

    assert recorded(play, services).follow("19.99")[0].noticed_by == f"worker: {error}"
