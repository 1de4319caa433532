"""The judge and the rules of `straybit disrupt`, on applications whose defects are known."""

import random
from decimal import Decimal
from functools import cache, partial

import pytest
from simulated_application import PATIENCE_S, Simulation

from straybit.apps.disrupt.rules.rulings import judge_history


def comments_twice(app):
    app.step("posts")
    app.insert("post")
    app.step("comments")
    app.insert("comment", product=app.rename("mug"))
    if app.fault():
        app.insert("comment", product=app.rename("mug"))


def pays_twice(app, cents=1999):
    app.step("payments")
    app.insert("order")
    app.add("shop", cents)
    if app.fault():
        app.add("shop", cents)


def pays_a_sent_price_twice(app):
    price = random.Random(app.tag).randrange(1000, 9000)
    app.runs[-1].sent = {"price": Decimal(price)}
    pays_twice(app, round(price * 1.19))


def toggles_twice(app):
    app.step("entries")
    entry = app.insert("entries", starred="false")
    app.step("star")
    app.update("entries", entry, starred="true")
    if app.fault():
        app.update("entries", entry, starred="false")


def stays_open(app):
    app.step("orders")
    order = app.insert("order", status="offen")
    if not app.fault():
        app.update("order", order, status="bezahlt")


def drops_the_order(app):
    app.step("orders")
    if not app.fault():
        app.insert("order")


def bills_half(app):
    app.step("orders")
    app.insert("invoice", cents=1000 if app.fault() else 1999)


def forgets_the_receipt(app):
    app.step("orders")
    app.insert("invoice", receipt="" if app.fault() else f"r{next(app.ids)}")


def tears_a_transfer(app):
    app.step("transfers", "500" if app.is_hit else "200")
    app.add("ann", -1999)
    if not app.fault():
        app.add("bob", 1999)


DEFECTS = {
    comments_twice: ("duplicated", "comment: 2 new rows instead of 1"),
    pays_twice: ("duplicated", "account.cents (shop): +3998 instead of +1999"),
    pays_a_sent_price_twice: ("duplicated", "account.cents (shop): +"),
    toggles_twice: ("wrong", "entries.starred: false instead of true"),
    stays_open: ("partial", "order.status: offen instead of bezahlt"),
    drops_the_order: ("lost", "order: 0 new rows instead of 1"),
    bills_half: ("wrong", "invoice.cents: 1000 instead of 1999"),
    forgets_the_receipt: ("wrong", "invoice.receipt: no value instead of a value"),
    tears_a_transfer: ("partial", "account.cents (bob): 0 instead of +1999"),
}


@pytest.mark.parametrize("scenario", DEFECTS)
def test_a_defect_is_named_with_its_rows(scenario):
    """The evidence says what differs, and only rows without the run's data get a second trial."""
    ruling = Simulation(scenario).judge()
    verdict, evidence = DEFECTS[scenario]
    assert ruling.verdict == verdict
    assert ruling.evidence[0].startswith(evidence)
    assert ruling.is_reproduced == (True if evidence.startswith("account") else None)


NAMES = """
    transaction_log audit attempts cache session token password lock heartbeat metrics created_at
    updated_at version id order health login auth tmp history retry_count Größe
""".split()  # noqa: SIM905 - a literal list would take a line for each word


@pytest.mark.parametrize("seed", range(12))
def test_no_name_size_assertion_or_clean_up_hides_a_finding(seed):
    """A verdict is a property of the application, not of its words or of its test."""
    chance = random.Random(seed)

    def with_extras(scenario, asserts, cleans_up, app):
        scenario(app)
        if asserts and app.is_hit:
            app.runs[-1].failure = "AssertionError"
        if cleans_up == "always" or (cleans_up and not app.runs[-1].failure):
            app.clean_up()

    for scenario, (verdict, _) in DEFECTS.items():
        names = chance.sample(NAMES, len(NAMES))
        extras = chance.random() < 0.5, chance.choice(["", "if passed", "always"])
        app = Simulation(
            partial(with_extras, scenario, *extras),
            rename=cache(lambda _, names=names: names.pop()),
            scale=Decimal(10) ** chance.randrange(-2, 13),
        )
        assert app.judge().verdict == verdict, (scenario.__name__, extras, app.scale)


def test_a_doubled_write_into_noise_has_not_survived():
    """Money whose amount cannot be predicted looks like noise."""
    app = Simulation(lambda app: pays_twice(app, random.Random(app.tag).randrange(9000)))
    ruling = app.judge()
    assert ruling.verdict == "unclear"
    assert "executed twice, and account.cents changes differently" in ruling.reason


def test_a_write_that_is_safe_to_repeat_has_survived():
    """The second execution changes nothing, and noise in another table does not matter."""

    def scenario(app):
        app.step("orders")
        app.add("visits", random.Random(app.tag).randrange(9000))
        order = app.insert("order", status="new")
        app.update("order", order, status="paid")
        if app.fault():
            app.update("order", order, status="paid")

    assert Simulation(scenario).judge().verdict == "survived"


def test_a_fault_that_spoils_the_next_run_has_not_survived():
    """A cache keeps half a price. The column must not pass for noise without a word."""

    def scenario(app):
        app.step("orders")
        app.insert("invoice", cents=1999 if app.fault() or not app.faults else 19)

    ruling = Simulation(scenario).judge()
    assert ruling.verdict == "unclear"
    assert "invoice.cents: 19 instead of 1999" in ruling.reason


def test_a_cursor_may_jump_over_a_gap_in_a_sequence():
    """A rollback uses up an id, and the cursor follows the new row."""

    def scenario(app):
        app.step("events")
        if app.fault():
            next(app.ids)
        event = app.insert("event")
        app.tables["cursor"].setdefault("1", {})
        app.update("cursor", "1", position=event)

    assert Simulation(scenario).judge().verdict == "survived"


@pytest.mark.parametrize(
    ("left", "on_retry", "status", "has_key", "expected"),
    [
        ("", "", "200", False, ("failed", None)),
        ("user", "profile", "200", False, ("interrupted", "heals")),
        ("user profile", "user profile", "200", False, ("interrupted", "doubles")),
        ("user", "", "409", False, ("interrupted", "refused")),
        ("user", "", "200", False, ("partial", "incomplete")),
        ("user profile", "user profile", "200", True, ("duplicated", "doubles")),
    ],
)
def test_a_failed_step_that_left_work_is_sent_again(left, on_retry, status, has_key, expected):
    """That is a note, unless the retry is accepted and incomplete, or ignores its key."""

    def scenario(app):
        answer, tables = (status, on_retry) if app.is_retry else ("200", "user profile")
        app.step("users", "500" if app.is_hit else answer, has_idempotency_key=has_key)
        for table in (left if app.fault() else tables).split():
            app.insert(table)

    ruling = Simulation(scenario).judge()
    assert (ruling.verdict, ruling.retry) == expected


def test_an_error_in_a_reply_with_the_usual_status_is_no_success():
    """The stable fields of the reply decide, as in GraphQL."""

    def scenario(app):
        app.step("graphql", fields={"ok": str(not app.is_hit)})
        if not app.fault():
            app.insert("order")

    assert Simulation(scenario).judge().verdict == "failed"


def shop(app, *, billed_after=(0.0,), refuses_s=0.0, sleeps_s=0.0, starts_s=0.0, **cells):
    """After a fault, the front door `refuses_s`, the worker `sleeps_s`, and the test `starts_s`."""
    app.wait(starts_s if app.faults else 0.0)
    if app.now < app.fault_at + refuses_s and not app.is_hit:
        app.step("orders", "503")
        return
    app.step("orders")
    for delay_s in billed_after if app.fault() else [app.fault_at + sleeps_s - app.now]:
        app.insert("invoice", after_s=delay_s, **cells)


@pytest.mark.parametrize("cells", [{}, {"tag": "the same"}], ids=["generated", "constant"])
@pytest.mark.parametrize(
    ("settings", "verdict"),
    [
        ({}, "survived"),
        ({"billed_after": (4.0,)}, "survived"),
        ({"billed_after": ()}, "lost"),
        ({"billed_after": (0.0, 4.0)}, "duplicated"),
        ({"billed_after": (10.0,)}, "slow"),
        ({"billed_after": (10.0,), "sleeps_s": 10.0}, "slow"),
        ({"sleeps_s": 1e6}, "stuck"),
        ({"refuses_s": 2.0}, "survived"),
        ({"refuses_s": 13.0}, "slow"),
        ({"refuses_s": 1e6}, "stuck"),
        ({"starts_s": 9.0}, "survived"),
    ],
    ids=str,
)
def test_late_work_and_recovery(settings, verdict, cells):
    """The verdict is the same whether or not a row shows which run it belongs to."""
    app = Simulation(partial(shop, **settings, **cells), has_workers=True)
    assert app.judge().verdict == verdict


def test_suspects_share_one_wait():
    """Five lost orders take little longer than one."""
    app = Simulation(drops_the_order)
    app.judge(faults=5)
    assert [ruling.verdict for ruling in judge_history(app.history).values()] == ["lost"] * 5
    assert app.now - app.history.trials[0].began < 2 * PATIENCE_S


def test_work_is_not_lost_before_its_time_is_over():
    """An aborted run has no verdict on its suspects."""
    app = Simulation(drops_the_order)
    app.judge()
    app.history.until -= 5
    assert [ruling.verdict for ruling in judge_history(app.history).values()] == ["unclear"]


def test_damage_that_came_once_is_reported_and_marked():
    """It is in the database, whether or not a second trial repeats it."""

    def scenario(app):
        shop(app, billed_after=(0, 0) if app.faults == 1 else (0,), tag="the same")

    ruling = Simulation(scenario).judge()
    assert (ruling.verdict, ruling.is_reproduced) == ("duplicated", False)
    assert "only once" in ruling.reason


def test_a_restarted_service_gets_time_to_start():
    """A quick test fails many times before a service without a health check listens again."""
    broken_at = [-1e9]

    def scenario(app):
        app.fault()
        if app.fault_at > 0:
            broken_at.append(app.now)
        is_up = app.now > broken_at[-1] + 12
        app.step("orders", "200" if is_up else "500")
        if is_up:
            app.insert("order")

    app = Simulation(scenario)
    assert app.judge().verdict == "stuck"
    assert not app.results[0].breakdown


def test_an_application_that_does_not_come_back_ends_the_run():
    """Restarts have not helped."""

    def scenario(app):
        app.step("orders", "500" if app.faults else "200")
        if not app.fault() and not app.faults:
            app.insert("order")

    app = Simulation(scenario)
    assert app.judge().verdict == "stuck"
    assert app.results[0].breakdown == "HTTP 500"
