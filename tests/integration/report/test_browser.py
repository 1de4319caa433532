"""Reports in a real browser:
legible on a phone, accessible, and inert whatever a journal says (`make browser`).
"""

import shutil
from functools import cache
from itertools import pairwise

import msgspec
import pytest
from campaign_samples import PLAN, played
from check_samples import repetition, reply, shot
from report_samples import july_trial, started, write_demo, write_journal
from suite_samples import RED_SUITE, sample_test, stale_read, write_suite

from straybit.apps.follow.hops import Hop, HopVerdict, MarkedText, Route
from straybit.apps.follow.report.page import route_html
from straybit.apps.scan.judge import FlipResult
from straybit.apps.scan.report.files import write_files
from straybit.apps.scan.result import CheckResult, Skipped
from straybit.engine.capture.candidates import Candidate
from straybit.engine.experiment.runner import Failure
from straybit.journal.records import (
    Alarm,
    Detection,
    Error,
    Expectation,
    LogLine,
    Phase,
    RunEnded,
    Sample,
    Table,
)
from straybit.journal.result import RunResult
from straybit.report.values import ChangedValue
from straybit.report.write import write_reports
from straybit.search.campaign.map import draw_map
from straybit.search.campaign.map_page import write_map

pytestmark = pytest.mark.fetched

WIDE, PHONE = (1280, 800), (390, 844)
HOSTILE = (
    "\"'><script>window.pwned=1</script><img src=x onerror=pwned=1>{{ 7*7 "
    "}}\x1b[2J\x00\u202egnp.exe\u2066"
) + "W" * 300


@pytest.fixture(scope="module")
def browser():
    """The system's Chromium; nothing is downloaded."""
    from playwright.sync_api import sync_playwright

    path = shutil.which("chromium") or shutil.which("google-chrome")
    assert path, "there is no Chromium: install Debian's package chromium"
    with sync_playwright() as playwright:
        found = playwright.chromium.launch(executable_path=path, args=["--disable-gpu"])
        yield found
        found.close()


@pytest.fixture(scope="module")
def reports(tmp_path_factory):
    """The demo's folder. Its page has all kinds of runs, including one with markup in its texts."""
    folder = write_demo(tmp_path_factory.mktemp("runs") / "demo")
    trial = msgspec.structs.replace(
        july_trial(0, defended=True),
        id=HOSTILE,
        title=HOSTILE,
        why=HOSTILE,
        flips=(HOSTILE,),
        detected_by=(HOSTILE,),
        detections=(Detection(by=HOSTILE, service=HOSTILE, detail=HOSTILE),),
        reached=(HOSTILE,),
        believed_s={HOSTILE: 5.0},
        replay=HOSTILE,
    )
    records = [
        Phase(name=HOSTILE, at_s=0, until_s=2, note=HOSTILE),
        Alarm(name=HOSTILE, culprit=HOSTILE, at_s=1),
        Error(what=HOSTILE),
        Expectation(text=HOSTILE, met=False, detail=HOSTILE),
        Table(name=HOSTILE, columns=("a", HOSTILE), rows=((HOSTILE, HOSTILE),)),
        Sample(region=HOSTILE, at_s=0, ok=1, total=2),
        LogLine(
            at_s=1,
            service=HOSTILE,
            what=b"\xff\xfe no text".decode(errors="surrogateescape"),
            fields={HOSTILE: 1},
        ),
        trial,
    ]
    write_journal(folder / "hostile", [started("july-2008"), *records, RunEnded()])
    write_reports(folder / "hostile")
    write_reports(folder)
    write_map(draw_map(PLAN, played(PLAN, {"gossip-1.version": "SPREAD"}), backend="sim"), folder)
    write_files(checked(), folder / "check", started("check"))
    write_suite(folder / "suite", RED_SUITE)
    write_suite(folder / "mixed", [sample_test("test_a", "failed", data=(stale_read(),))])
    hostile = sample_test(HOSTILE, "failed", text=HOSTILE, data=(stale_read(HOSTILE),))
    write_suite(folder / "hostile-suite", [hostile])
    return folder


def checked():
    """A check that found something in a hostile message,
    whose field names and values are hostile too.
    """
    of = shot(HOSTILE)
    sent = reply("GET order:7", HOSTILE.encode("utf-8", "surrogateescape"))
    wrong = repetition(
        FlipResult.RETURNED,
        of=of,
        failure=Failure(what=HOSTILE),
        change=ChangedValue(about=HOSTILE, before=HOSTILE, after=HOSTILE),
    )
    noticed = repetition(
        FlipResult.NOTICED, of=msgspec.structs.replace(of, bit=80), wire=(HOSTILE,)
    )
    return CheckResult(
        seed=1,
        targets=(Candidate(test=of.test, kind=HOSTILE, ordinal=0, sent=sent),),
        repetitions=(wrong, noticed),
        skipped=(Skipped(HOSTILE, HOSTILE),),
    )


@pytest.fixture(scope="module")
def show(browser, reports):
    """Open the report of a run.

    `errors` collects what must not happen: dialogs, script errors and requests.
    """

    @cache  # a new tab costs more than most tests
    def tab(scripts):
        page = browser.new_page(java_script_enabled=scripts)
        page.on("dialog", lambda dialog: (page.errors.append(dialog.message), dialog.dismiss()))
        page.on("pageerror", lambda error: page.errors.append(str(error)))
        page.on("request", lambda request: page.errors.append(request.url))
        return page

    def show(name="report.html", size=PHONE, *, scripts=True):
        page = tab(scripts)
        page.errors = []
        page.set_viewport_size({"width": size[0], "height": size[1]})
        page.emulate_media(media="screen", color_scheme="light")
        page.goto((reports / name).as_uri())
        page.errors.remove(page.url)
        return page

    return show


@pytest.mark.parametrize(
    ("name", "wide", "phone"),
    [
        ("report.html", "light", "dark"),  # four runs, with all that a page can have
        ("july-2008-none/report.html", "dark", "light"),
        ("map.html", "light", "dark"),
        ("check/report.html", "dark", "light"),
        ("suite/report.html", "light", "dark"),
        ("mixed/report.html", "dark", "light"),
    ],
)
def test_a_report_is_accessible_and_fits(show, name, wide, phone):
    """On a wide screen and on a phone, axe finds WCAG AA met with everything unfolded,
    and nothing scrolls sideways.
    """
    from axe_playwright_python.base import AXE_SCRIPT
    from axe_playwright_python.sync_playwright import Axe

    page = show(name, WIDE)
    page.evaluate("document.querySelectorAll('details').forEach(each => each.open = true)")
    page.evaluate(AXE_SCRIPT)
    for (width, height), scheme in ((WIDE, wide), (PHONE, phone)):
        page.set_viewport_size({"width": width, "height": height})
        page.emulate_media(color_scheme=scheme)
        found = Axe(axe_script="null").run(page)  # the page has the script already
        assert found.violations_count == 0, f"{width} pixels, {scheme}: {found.generate_report()}"
        assert page.evaluate("document.documentElement.scrollWidth") == width


@pytest.mark.parametrize("text", ["a long complaint " * 9, "W" * 150, "\u8acb\u6c42\u66f8" * 40])
def test_the_picture_of_a_route_is_not_clipped_on_a_phone(show, reports, text):
    """Long names and reasons are wrapped."""
    ends = {"caller": text, "callee": "db", "sender": text, "receiver": "db"}
    marked = MarkedText(text, "19.99", text)
    hop = Hop(**ends, message=text, value="19.99", verdict=HopVerdict.UNSEEN, excerpt=marked)
    route = Route("19.99", (hop.without_verdict(text),))
    (reports / "route.html").write_text(route_html(route, RunResult(command="straybit follow")))
    page = show("route.html")
    overhang = """texts => Math.max(...texts.map(text => {
        const box = text.getBBox(), view = text.ownerSVGElement.viewBox.baseVal;
        return Math.max(box.x + box.width - view.width, box.y + box.height - view.height);
    }))"""
    assert page.locator("svg text").evaluate_all(overhang) <= 0
    assert page.evaluate("document.documentElement.scrollWidth") == PHONE[0]


@pytest.mark.parametrize("size", [WIDE, PHONE])
def test_the_first_screen_says_what_happened(show, size):
    """The sentence comes first, the picture is visible without scrolling,
    and its labels are legible.
    """
    page = show("july-2008-none/report.html", size, scripts=False)
    assert (
        page.locator("h1")
        .inner_text()
        .startswith("Six flipped bits took the cluster down in both regions.")
    )
    picture = page.locator("svg.picture").bounding_box()
    assert picture["y"] + picture["height"] <= size[1]
    assert all(
        label.bounding_box()["height"] >= 11
        for label in page.locator("svg.picture text.name").all()
    )


def test_everything_can_be_read_without_scripts_or_mouse(show):
    """Folded sections can be reached and opened with the keyboard."""
    page = show("june-2008-2008/report.html", scripts=False)
    folded = page.locator("details.rest li").first
    assert not folded.is_visible()
    for _ in range(20):
        page.keyboard.press("Tab")
        if page.locator("details.rest > summary:focus").count():
            break
    page.keyboard.press("Enter")
    assert folded.is_visible()


def test_the_first_screen_of_a_suite_answers_three_questions(show):
    """Did it pass, what caught each fault, and how close is each recovery to its budget?"""
    page = show("suite/report.html", WIDE, scripts=False)
    assert page.locator("h1").inner_text() == "1 failed, 1 passed, 1 skipped, 1 error"
    for selector in (".problems a", ".catch", ".gauge"):
        box = page.locator(selector).last.bounding_box()
        assert box["y"] + box["height"] <= WIDE[1]
    assert page.locator(".test .command code").first.inner_text() == "pytest test_a.py::test_late"


def test_the_tests_of_a_suite_can_be_filtered(show):
    """By status and by words. A link opens its test even if the filter has hidden it."""
    page = show("suite/report.html", WIDE)
    names = page.locator(".test:visible .name b")
    page.get_by_role("searchbox").fill("GOSSIP-CRC quick")
    assert names.all_inner_texts() == ["test_quick"]
    page.get_by_role("searchbox").fill("")
    page.locator("label", has_text="failed").click()
    assert names.all_inner_texts() == ["test_late"]
    page.locator(".problems a").last.click()
    assert page.locator(".test[data-status=error] .message").is_visible()
    assert page.errors == []


@pytest.mark.parametrize("scripts", [True, False])
def test_a_late_story_of_a_long_suite_opens(show, reports, scripts):
    """It is parsed only then, and markup in its texts stays text."""
    write_suite(reports / "long", [sample_test(n, "failed", text=HOSTILE) for n in range(31)])
    page = show("long/report.html", scripts=scripts)
    assert page.locator(".story").count() == (30 if scripts else 31)
    page.locator("#test-31 > summary").press("Enter")
    assert "<script>window.pwned" in page.locator("#test-31 .message").text_content()
    assert (page.errors, page.locator("img").count()) == ([], 0)


@pytest.mark.parametrize("size", [WIDE, PHONE])
def test_a_violation_shows_order_and_overlap_at_any_scale(show, size):
    """A millisecond is visible beside 30 s, and a write with an unknown result outlasts all."""
    page = show("mixed/report.html", size, scripts=False)
    fault, unknown, write, read = page.locator(".violation .bar").evaluate_all(
        "bars => bars.map(bar => bar.getBoundingClientRect().toJSON())"
    )
    edges = [fault["left"], unknown["left"], write["left"], write["right"]]
    edges += [fault["right"], read["left"], read["right"], unknown["right"]]
    assert all(after - before >= 10 for before, after in pairwise(edges))
    assert fault["bottom"] < unknown["top"]
    assert page.locator(".violation .end").all_inner_texts() == ["at 1.0 s", "at 31.0 s"]


def test_paper_has_what_is_folded(show):
    """A printout shows every trial."""
    page = show("june-2008-2008/report.html")
    folded = page.locator("details.rest li").first
    page.emulate_media(media="print")
    assert folded.is_visible()


@pytest.mark.parametrize(
    "name", ["hostile/report.html", "check/report.html", "hostile-suite/report.html"]
)
@pytest.mark.parametrize("scripts", [True, False])
def test_hostile_data_stays_inert(show, name, scripts):
    """Tags, quotes, templates, control and bidi characters and binary data are displayed,
    not interpreted.
    """
    page = show(name, scripts=scripts)
    assert page.errors == []
    assert page.evaluate("window.pwned") is None
    assert page.locator("script, img").count() == ("suite" in name)  # its own script
    text = page.locator("body").inner_text()
    assert "<script>window.pwned=1</script>" in text
    assert "{{ 7*7 }}" in text
    assert not set(text) & set("\x00\x1b\u202e\u2066")
    assert "\\u202egnp.exe" in text
    assert page.evaluate("document.documentElement.scrollWidth") == PHONE[0]
