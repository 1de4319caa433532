"""`straybit.testing.check_target`: a target with a defect does not pass."""

import shlex

import msgspec
import pytest
from price import CLIENT, PRICE

from straybit.testing import check_target

DEAF = shlex.join(["sh", "-c", f"({CLIENT} SET price 19.99 && {CLIENT} GET price) >/dev/null"])
"""A client that sets and reads a price, and does not look at it."""


@pytest.mark.slow
def test_a_sound_target_passes(recwarn):
    """It causes no error and no warning."""
    check_target(PRICE)
    assert [str(warning.message) for warning in recwarn] == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "why"),
    [
        ({"client": "true"}, r"drive\('client:server'\) sends nothing over that link"),
        ({"state": f"{CLIENT} INCR asked"}, r"state\(\) changes although nothing is wrong"),
        (
            {"client": f"{CLIENT} APPEND price 9"},
            r"the system is not steady: .* printed ':\d+', but earlier ':\d+'",
        ),
    ],
    ids=["silent", "restless", "unsteady"],
)
def test_a_defect_is_named(changes, why):
    """The error says what is wrong with a target that sends nothing, or that changes by itself."""
    with pytest.raises(AssertionError, match=why):
        check_target(msgspec.structs.replace(PRICE, **changes))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "why"),
    [
        (
            {"state": ""},
            (
                r"SET price was changed from '19.99' to '\S+', and the target reported nothing: "
                r"return what is"
            ),
        ),
        (
            {"client": DEAF},
            (
                r"the reply to GET price was changed from '19.99' to '\S+', "
                r"and the target reported nothing: let drive"
            ),
        ),
    ],
    ids=["blind", "deaf"],
)
def test_a_target_that_would_miss_an_effect_causes_a_warning(changes, why):
    """`check_target` warns if a target ignores what is stored or what its client receives."""
    with pytest.warns(UserWarning, match=why):
        check_target(msgspec.structs.replace(PRICE, **changes))


class TwoLinks:
    """A target with two links, of which only the first is used."""

    def start(self, backend):
        system = PRICE.start(backend)
        backend.link("client:spare", ("127.0.0.1", backend.port()), "resp")
        return system


@pytest.mark.slow
def test_every_link_has_to_be_driven():
    """The error names the link that carries no traffic."""
    with pytest.raises(
        AssertionError, match=r"drive\('client:spare'\) sends nothing over that link"
    ):
        check_target(TwoLinks())
