"""Whether a page answers as it did before."""

import pytest

from straybit.quoting import gate
from straybit.targets.compose.callers.answers import PageAnswer, PageBaseline
from straybit.targets.compose.evidence.recent_logs import without_repetitions


def page(title, status=200):
    return PageAnswer.of_reply(status, "", f"<title>{title}</title><svg><title>Logo</title></svg>")


def redirection(target):
    return PageAnswer.of_reply(302, target, "")


@pytest.mark.parametrize(
    ("before", "now", "change"),
    [
        (page("Inbox (3)"), page("Inbox (4)"), ""),
        (page("Shop"), page("Shop", 429), ""),
        (page(""), page("", 204), ""),
        (redirection("/login?state=a"), redirection("http://localhost/login?state=b"), ""),
        (page("Shop"), page("Shop", 503), "status 503 instead of status 200"),
        (page("", 401), page("", 404), "status 404 instead of status 401"),
        (page("Shop"), page("Set-up"), 'the title "Set-up" instead of the title "Shop"'),
        (redirection("/login"), redirection("/install"), "a redirection to /install instead of"),
    ],
)
def test_only_another_page_is_a_change(before, now, change):
    """Counts, tokens and a limit on the rate are none."""
    described = PageBaseline(before, before).describe_change(now)
    assert described.startswith(change)
    assert bool(described) == bool(change)


def test_a_title_that_varies_may_change():
    """The status still counts."""
    baseline = PageBaseline(page("Apples"), page("Pears"))
    assert not baseline.describe_change(page("Plums"))
    assert baseline.describe_change(page("Plums", 500))


def test_a_broken_page_is_read_as_far_as_possible():
    """Its links are those that a visitor can click on."""
    html = '<link href="/style.css"><a href="/a">a</a><a name="b"><![oops[ <a href="/c">'
    assert PageAnswer.of_reply(200, "http://[", html).links[:1] == ("/a",)


def test_the_probes_do_not_push_an_error_out_of_the_quote():
    """Lines that differ only in numbers are one."""
    lines = ["no such table", *(f"12:00:{second} GET / 500" for second in range(40))]
    assert without_repetitions(lines) == ["no such table", "12:00:39 GET / 500"]


def test_a_long_title_is_masked_before_it_is_cut():
    """The cut would leave the beginning of the secret."""
    gate.learn_secret("old-plum-tree")
    assert "plum" not in page(f"{'x' * 90} old-plum-tree").describe_traits()["title"]
