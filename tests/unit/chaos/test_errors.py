"""The text of an error that means "no verdict"."""

import pickle

import pytest

from straybit.chaos.errors import InvalidTrial, Retry, TargetError


class UsersError(InvalidTrial):
    """A subclass in a user's program."""


@pytest.mark.parametrize("error_type", [InvalidTrial, UsersError])
@pytest.mark.parametrize("typed", ["", "INVALID: "])
def test_the_word_appears_once(error_type, typed):
    """Released programs type it themselves."""
    error = error_type(f"{typed}no leader\nWait longer.")
    assert str(error) == "INVALID: no leader\nWait longer."
    assert (error.reason, error.explanation) == ("no leader", "no leader\nWait longer.")


@pytest.mark.parametrize("text", ["no such file", "INVALID: no such file"])
def test_an_error_of_a_target_keeps_its_text(text):
    """It is also raised outside trials."""
    error = TargetError(text)
    assert (str(error), error.reason) == (text, "no such file")


def test_a_copy_has_the_same_text():
    """Pickle passes the finished message to the constructor."""
    error = pickle.loads(pickle.dumps(InvalidTrial("no leader", retry=Retry.AGAIN)))
    assert (str(error), error.retry) == ("INVALID: no leader", Retry.AGAIN)
