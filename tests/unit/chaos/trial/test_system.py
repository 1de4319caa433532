"""The defaults of a user-defined system, which claim nothing."""

from types import SimpleNamespace

import pytest

from straybit import environment, target
from straybit.target import Answer, Notice, System


class Shop(System):
    """A system without any method."""


@pytest.mark.parametrize(
    ("call", "error", "says"),
    [
        (lambda shop: shop.steady(), NotImplementedError, r"Shop needs a method steady\(\)"),
        (lambda shop: shop.drive("a:b"), NotImplementedError, r"Shop needs a method drive\(link\)"),
        (lambda shop: shop.trial(), RuntimeError, "Shop was not started by straybit"),
    ],
)
def test_what_is_required_is_named(call, error, says):
    """One line says which method is missing, or what to use instead."""
    with pytest.raises(error, match=says):
        call(Shop())


def test_everything_else_may_be_left_out():
    """By default a system has no state and no notices,
    and cannot tell whether a message was read.
    """
    shop = Shop()
    shop.steady = lambda: ("closed",)
    assert shop.prepare(()) == ("closed",)
    assert (
        shop.state(),
        shop.golden(),
        shop.felt(None),
        shop.came("a:b"),
        shop.replay_command((), {}),
    ) == (
        {},
        {},
        None,
        "",
        "",
    )
    assert [*shop.notices(), *shop.lost(), *shop.reread(), *shop.aftershock()] == []
    assert (shop.is_stepped, shop.is_own, shop.drives_after) == (False, False, 0)
    assert Answer(request="GET /a") == Answer(
        request="GET /a", wrong="", noticed_by="", lost=False, link="", at=None
    )
    notice = Notice(by="md5", service="till", at=1.0)
    assert (notice.about, notice.is_damage, notice.is_sure) == ("", False, False)


def test_trials_are_made_by_whoever_started_the_system():
    """An aftershock takes time, and only comes if it was asked for."""
    shop = Shop()
    shop.trials = lambda *flips, **how: (flips, how)
    assert shop.trial("flip") == (("flip",), {"title": "", "aftershock": False})
    assert shop.trial("flip", title="t", aftershock=True) == (
        ("flip",),
        {"title": "t", "aftershock": True},
    )


@pytest.mark.parametrize(("look_s", "total_s"), [(0.0, 1.0), (0.1, 1.0), (0.3, 1.4)])
def test_damage_has_a_second_to_spread(look_s, total_s):
    """The state is looked at five times meanwhile.

    Only looks that take longer than a fifth of a second prolong it.
    """
    seconds = [0.0]
    shop = Shop()
    shop.backend = SimpleNamespace(
        clock=SimpleNamespace(now=lambda: sum(seconds), pause=seconds.append)
    )
    ends = []
    for _ in shop.go_on():
        ends.append(sum(seconds))
        seconds.append(look_s)
    assert len(ends) == 5
    assert ends[-1] == pytest.approx(total_s)


def test_an_answer_is_about_what_was_asked_for():
    """`about` is the request without its method, if it has one."""
    assert (Answer(request="GET /a/b").about, Answer(request="SELECT").about) == ("/a/b", "SELECT")


def test_every_class_that_a_target_needs_is_exported():
    """Users import all of them from `straybit.target`,
    and type checkers accept only what it exports.
    """
    modules = (target, environment)
    classes = {
        name
        for one in modules
        for name, it in vars(one).items()
        if getattr(it, "__module__", "") == one.__name__
    }
    internal = {"Managed", "ErrorSource", "LoggingBackend", "OwnBackend", "seed_of"}
    assert classes - {*target.__all__} == internal
