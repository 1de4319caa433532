"""What flips on one hop mean together, and how the way of a value is shown."""

import re
from collections import Counter
from pathlib import Path

import msgspec
import pytest

from straybit.apps.follow.hops import (
    Hop,
    HopVerdict,
    Route,
    weigh_flips,
)
from straybit.apps.follow.report.advice import advise
from straybit.apps.follow.report.comparison import HopProtection, compare_routes, new_holes
from straybit.apps.follow.report.page import route_html, route_svg
from straybit.apps.follow.report.text import format_route, headline
from straybit.apps.follow.route.bits import choose_flips, order_flips
from straybit.engine.capture.message_names import general_name
from straybit.journal.result import RunResult

DOCS = Path(__file__).parents[4] / "docs"
UNNOTICED, TEST, NOTICED, HARMLESS, UNSEEN = HopVerdict


def hop(verdict=UNNOTICED, sender="web", receiver="queue", **rest):
    """One hop of 19.99."""
    defaults = {"message": "LPUSH orders", "value": "19.99", "became": "99.99", "flips": 2}
    return Hop(
        caller=sender,
        callee=receiver,
        sender=sender,
        receiver=receiver,
        verdict=verdict,
        **(defaults | rest),
    )


@pytest.mark.parametrize(
    ("hits", "verdict"),
    [
        ([UNNOTICED, NOTICED, NOTICED], UNNOTICED),
        ([UNNOTICED, TEST], UNNOTICED),
        ([NOTICED, TEST, UNSEEN], TEST),
        ([NOTICED, NOTICED, HARMLESS], NOTICED),
        ([HARMLESS, HARMLESS], HARMLESS),
        ([NOTICED, NOTICED, UNSEEN], UNSEEN),
        ([HARMLESS, HARMLESS, UNSEEN], UNSEEN),
        ([NOTICED], UNSEEN),
        ([], UNSEEN),
    ],
)
def test_the_worst_flip_decides(hits, verdict):
    """One wrong value that got through is a hole, and a good verdict needs at least two flips."""
    assert weigh_flips(Counter(hits)) is verdict


@pytest.mark.parametrize(
    ("verdicts", "answer"),
    [
        ([UNNOTICED, NOTICED], "19.99 could change on 1 of its 2 hops without anybody noticing."),
        ([UNNOTICED, TEST], "19.99 could change on both hops without any service noticing."),
        (
            [UNNOTICED, UNSEEN],
            "19.99 could change on the only hop with a verdict, without anybody noticing.",
        ),
        (
            [TEST, NOTICED],
            (
                "Only the test noticed when 19.99 changed on 1 of its 2 hops. "
                "In production, nobody would."
            ),
        ),
        ([NOTICED, NOTICED], "19.99 is protected on both hops."),
        (
            [NOTICED, UNSEEN],
            "No hole was found on the hops of 19.99: 1 protected, 1 without a verdict.",
        ),
        ([HARMLESS, HARMLESS], "No hole was found on the hops of 19.99: 2 harmless."),
    ],
)
def test_the_first_line_is_the_answer(verdicts, answer):
    """The headline counts the hops on which production would miss a change."""
    assert headline(Route("19.99", tuple(map(hop, verdicts)))) == answer


def lost_protection(before, now):
    return [hop for hop, kept in compare_routes(before, now) if kept is HopProtection.LOST]


@pytest.mark.parametrize(
    ("evidence", "noticed", "protection"),
    [
        ((), 9, HopProtection.UNPROVEN),
        ((), 8, HopProtection.LOST),
        (("a witness",), 9, HopProtection.LOST),
    ],
)
def test_only_an_old_baseline_passes_without_a_witness(evidence, noticed, protection):
    """Version 0.3 stored no evidence. Its hop must still refuse every flip."""
    before = Route("19.99", (hop(NOTICED, evidence=evidence),))
    now = Route("19.99", (hop(UNSEEN, flips=9, noticed=noticed),))
    assert compare_routes(before, now) == [(before.hops[0], protection)]


def test_a_queue_is_not_asked_to_verify_a_checksum():
    """SQS protects only its deliveries, so the consumer must verify the producer's checksum."""
    delivery = msgspec.structs.replace(hop(NOTICED, "sqs", "worker"), caller="worker", callee="sqs")
    (advice,) = advise([hop(UNNOTICED, "web", "sqs"), delivery])
    assert "verify it in worker. That closes hop 1." in advice


def test_holes_are_summed_up_as_advice():
    """A harmless hop does not interrupt a stretch of holes, but a protected one does."""
    hops = [
        hop(UNNOTICED, "test", "web"),
        hop(NOTICED, "web", "queue"),
        hop(UNNOTICED, "queue", "worker", reason="logged, but used"),
        hop(UNNOTICED, "worker", "db"),
        hop(HARMLESS, "db", "worker"),
        hop(TEST, "db", "web"),
    ]
    assert advise(hops) == [
        (
            "Compute a checksum in the client, keep it with the value, and verify it in web. "
            "That closes hop 1."
        ),
        "Reject the data instead of only logging its damage. That closes hop 3.",
        (
            "Compute a checksum in worker, keep it with the value, and verify it in web. "
            "That closes hops 4 and 6."
        ),
    ]


@pytest.mark.parametrize(
    ("count", "where"),
    [(1, "in db before it is stored."), (2, "in db before it is stored, and in web.")],
)
def test_a_stored_value_must_be_verified_before_it_is_stored(count, where):
    """A check by its reader would leave the wrong value in the database."""
    hops = [hop(UNNOTICED, "worker", "db", stored_in=("db",)), hop(UNNOTICED, "db", "web")]
    (advice,) = advise(hops[:count])
    assert f"and verify it {where} That closes" in advice


def test_a_late_complaint_is_not_left_out():
    route = Route("19.99", (hop(TEST, reason="web complained only afterwards"),))
    lines = list(format_route(route))
    assert lines[0] == "19.99 could change on its only hop and still be used."
    assert lines[2].endswith("web complained only afterwards: 99.99")


def test_a_single_word_is_quoted_in_the_headline():
    assert headline(Route("All", (hop(),))).startswith('"All" could change')


def test_leftovers_are_flipped_last():
    """Large and small changes alternate, so that two flips get past a check of the range."""
    plausible = [(bit, str(9 - bit)) for bit in range(6)]
    ordered = order_flips(plausible, 0, lambda wrong: wrong == "9")
    assert [bit for bit, _ in ordered] == [1, 5, 2, 4, 3, 0]


def test_a_hop_that_lost_its_check_is_found_by_its_ends_and_message():
    """Only hops that lost their protection are reported,
    not new hops or those that never had any.
    """
    before = Route("19.99", (hop(NOTICED), hop(UNNOTICED, "queue", "worker")))
    now = Route(
        "20.99", (hop(TEST), hop(UNNOTICED, "queue", "worker"), hop(UNNOTICED, "worker", "db"))
    )
    assert lost_protection(before, now) == [before.hops[0]]
    assert lost_protection(before, before) == []


@pytest.mark.parametrize(
    ("now", "is_lost"),
    [
        ([], True),
        ([hop(UNSEEN)], True),
        ([hop(message="XADD orders")], True),
        ([hop(NOTICED, message="XADD")], False),
    ],
)
def test_protection_must_be_seen_again(now, is_lost):
    """A hop that has vanished, or is open under another name, does not pass."""
    assert (
        bool(lost_protection(Route("19.99", (hop(NOTICED),)), Route("19.99", tuple(now))))
        is is_lost
    )


def test_a_way_without_a_verdict_has_its_own_reason():
    """A way without a verdict reports its actual reason, which need not be encryption."""
    way = Route("19.99", (hop(UNSEEN, noticed_by="the message was not sent again"),))
    assert headline(way) == "No verdict on the route of 19.99: the message was not sent again."


def test_text_of_the_application_stays_text():
    """Text from the application is escaped in the picture and on the page."""
    way = Route(
        "<b>&", (hop(NOTICED, "a<i>", message="GET /<script>", noticed_by="web: <img src=x>"),)
    )
    for page in (route_svg(way), route_html(way, RunResult(command="straybit follow -- '<u>'"))):
        assert re.findall("<(b|i|u|img|script)>", page) == []
        assert "&lt;script&gt;" in page


def test_the_picture_in_the_documentation_is_what_straybit_draws():
    """The documentation's picture is what straybit draws from the way it found in examples/shop."""
    way = msgspec.json.decode((Path(__file__).parent / "shop.json").read_bytes(), type=Route)
    assert route_svg(way) == (DOCS / "applications/follow.svg").read_text()
    assert "4 of its 6 hops" in next(format_route(way))


@pytest.mark.parametrize(
    ("verdict", "answer"),
    [
        (UNNOTICED, "19.99 could change on at least 2 hops without anybody noticing."),
        (NOTICED, "No hole was found on the hops of 19.99: 2 protected."),
    ],
)
def test_an_unfinished_run_never_speaks_of_all_hops(verdict, answer):
    """Even if every known hop has a verdict, flips might have revealed more."""
    route = Route("19.99", (hop(verdict), hop(verdict)), finished=False)
    assert headline(route) == f"{answer} Not every hop was tried."


@pytest.mark.parametrize("count", [0, 1, 6, 9, 12, 13, 40])
def test_the_default_seed_flips_the_largest_and_the_smallest_changes(count):
    """Six of each are tried, and none twice."""
    plausible = [(bit, str(bit)) for bit in range(count)]
    assert choose_flips(plausible) == plausible[:6] + plausible[6:][-6:]


def test_another_seed_flips_other_bits_but_keeps_the_smallest_changes():
    """A seed always gives the same bits, and a range check cannot notice all of them."""
    plausible = [(bit, str(bit)) for bit in range(40)]
    chosen = choose_flips(plausible, 1)
    assert chosen == choose_flips(plausible, 1)
    assert set(choose_flips(plausible)) != set(chosen) != set(choose_flips(plausible, 2))
    assert (len(set(chosen)), chosen[-2:]) == (12, plausible[-2:])


def test_a_hole_in_a_new_message_is_named():
    """It does not fail a baseline, because only the test may have changed."""
    before = Route("19.99", (hop(NOTICED), hop(UNNOTICED, "queue", "worker")))
    now = Route("19.99", (*before.hops, hop(message="XADD refunds")))
    assert new_holes(before, now) == [now.hops[-1]]


@pytest.mark.parametrize(("earlier", "is_new"), [(UNSEEN, False), (UNNOTICED, True)])
def test_a_hole_inside_tls_is_not_new_if_its_link_was_unread(earlier, is_new):
    """Version 0.4 gave no verdict on an encrypted link."""
    before = Route("19.99", (hop(earlier, message="record"),))
    now = Route("19.99", (hop(inside_tls=True),))
    assert bool(new_holes(before, now)) == is_new


@pytest.mark.parametrize("id", ["-BVdIUrmbAlso1l2d7bREGSjBfbsTFv3VEu3UDDsWHA", "XW-jX" * 8 + "_"])
def test_an_id_in_base64_may_have_separators_anywhere(id):
    assert general_name(f"PUT /rooms/!{id}/send") == "PUT /rooms/*/send"
