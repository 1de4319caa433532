"""Logins are never flipped, even in unknown protocols."""

from check_samples import exchange, reply, sent

from straybit.apps.scan.pytest.answers import answers_in, without_logins
from straybit.engine.capture.recording import record


def conversation(*texts):
    """Messages in turns.

    The server begins if the first text is an answer, which is written `<...`.
    """
    return [
        (reply if text.startswith("<") else sent)("data", text.encode(), wire="turns")
        for text in texts
    ]


def flipped(**tests):
    """What may be flipped in each test. Its runs are given in order, the usual one first."""
    recordings = {
        test: record(test, [(exchange(*run), 0.1) for run in runs]) for test, runs in tests.items()
    }
    earlier = {test: answers_in(exchange(*runs[0])) for test, runs in tests.items()}
    found = without_logins(recordings, earlier)
    return {test: [one.sent.data.decode() for one in found[test].targets] for test in tests}


def test_everything_before_the_first_answer_that_depends_on_the_test_is_left_alone():
    """The greeting has a new salt each time; the first query of both tests gets the same answer."""
    runs = {
        test: [
            conversation(f"<salt {test}{run}", "root", "<ok", "begin", "<ok", query, answer)
            for run in range(3)
        ]
        for test, query, answer in (("price", "price?", "<19.99"), ("stock", "stock?", "<250"))
    }
    assert flipped(**runs) == {"price": ["<19.99"], "stock": ["<250"]}


def test_a_time_or_a_counter_in_the_greeting_does_not_depend_on_the_test():
    """All tests run once before any is repeated,
    so what is constant in one test was the same in the other.
    """
    ticks = {"one": ("<9:00", "<9:01", "<9:01"), "two": ("<9:00", "<9:02", "<9:02")}
    runs = {
        test: [conversation(time, "root", "<ok") for time in times] for test, times in ticks.items()
    }
    assert flipped(**runs) == {"one": [], "two": []}


def test_a_single_test_shows_nothing_about_logins():
    """With a single test, the end of the login cannot be found, so nothing is flipped."""
    assert flipped(one=[conversation("<hello", "root", "<ok")] * 3) == {"one": []}
