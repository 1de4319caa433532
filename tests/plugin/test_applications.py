"""`pytest --straybit-check` in the suites of applications, which have threads and frozen clocks."""

import json
from textwrap import dedent

import pytest

SHOP = """
import contextlib, os, queue, redis

def connect():
    return redis.Redis.from_url(os.environ["REDIS_URL"], socket_timeout=60, decode_responses=True)

def round_trip():
    with connect() as db:
        db.set("-", "1999")  # a key without a plausible flip
        return db.get("-")

def is_right():
    return round_trip() == "1999"

def wait_for_work():
    with contextlib.suppress(queue.Empty):
        queue.Queue().get(timeout=0)

def run_hidden(function):
    __tracebackhide__ = True  # as in anyio, which runs asynchronous endpoints
    return function()

def serve():
    "Like a web framework, turn the exception of a check that straybit can't see into a status."
    try:
        price = round_trip()
        if sum(map(int, price)) != 28:
            raise ArithmeticError
    except ArithmeticError:
        return 500
    return 200
"""


@pytest.fixture
def verdicts(pytester, run_pytest, server):
    """Check a project, and return the verdicts on the price in the request and in the reply."""

    def check(**modules):
        pytester.makepyfile(shop=SHOP, **modules)
        options = ("--straybit-check", "--straybit-flips=2", "--straybit-time=10m")
        assert run_pytest(*options, REDIS_URL=server.connection_url).ret == 0
        run = json.loads((pytester.path / "straybit-out/check/result.json").read_text())
        rows = next(table for table in run["tables"] if table["name"] == "values")["rows"]
        return [row[2] for row in rows]

    return check


THREAD = """
    import pytest, shop
    from concurrent.futures import ThreadPoolExecutor

    def start():
        pool = ThreadPoolExecutor(1)
        pool.submit(int).result()
        return pool

    AT_IMPORT = start()

    @pytest.fixture(scope={scope!r})
    def thread():
        return {thread}

    def test_checked(thread):
        assert thread.submit(shop.run_hidden, shop.serve).result() == 200
"""


@pytest.mark.parametrize(
    ("scope", "thread"), [("function", "start()"), ("session", "start()"), ("session", "AT_IMPORT")]
)
def test_an_exception_in_a_thread_that_was_already_running_is_seen(verdicts, scope, thread):
    """The application refuses the price in a thread like that of a test client."""
    assert verdicts(test_shop=THREAD.format(scope=scope, thread=thread)) == ["unclear"] * 2


def test_a_thread_that_waits_for_work_refuses_nothing(verdicts):
    """The timeouts of a background thread do not hide that only the test noticed."""
    test = """
        import shop
        from concurrent.futures import ThreadPoolExecutor

        def test_price():
            if not shop.is_right():
                ThreadPoolExecutor(1).submit(shop.wait_for_work).result()
                assert False
    """
    assert verdicts(test_shop=test) == ["through"] * 2


FREEZE = {
    "freezegun": "from freezegun import freeze_time as freeze",
    "time_machine": "from time_machine import travel as freeze",
}
FROZEN_BY = {
    "decorator": "test_price = freeze('2024-01-01')(test_price)",
    "fixture": """
        @pytest.fixture(autouse=True)
        def frozen():
            with freeze('2024-01-01'):
                yield
    """,
    "module": "freeze('2024-01-01').start()",
}
FROZEN_TEST = """
import datetime, pytest, shop

def test_price():
    assert datetime.date.today().year <= 2024
    assert shop.round_trip() == "1999"
"""


@pytest.mark.slow
@pytest.mark.parametrize("style", FROZEN_BY)
@pytest.mark.parametrize("library", FREEZE)
def test_a_frozen_clock_hides_no_traffic(verdicts, library, style):
    """The price is flipped, and the clock stays frozen for the test."""
    test = "\n".join((FREEZE[library], FROZEN_TEST, dedent(FROZEN_BY[style])))
    assert verdicts(test_shop=test) == ["through"] * 2


def test_a_flip_on_a_link_of_the_test_works_with_a_frozen_clock(pytester, run_pytest, server):
    """`straybit_link` finds the message that it flipped."""
    pytester.makepyfile(
        """
        import os, time, redis

        def test_price(straybit_link, monkeypatch):
            monkeypatch.setattr(time, "monotonic", lambda: 1704067200.0)
            link = straybit_link(os.environ["REDIS_URL"])
            with redis.Redis.from_url(link.url, socket_timeout=60) as db:
                flip = link.flip("SET price", field="arg2")
                with flip:
                    db.set("price", "19.99")
            assert b"19.99" in flip.sent.data
        """
    )
    run_pytest(REDIS_URL=server.connection_url).assert_outcomes(passed=1)
