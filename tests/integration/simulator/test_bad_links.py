"""The scenarios on bad links, on virtual time. A fake proxy server reports which toxics were on."""

from contextlib import contextmanager
from types import SimpleNamespace

import pytest

from straybit import BitFlip
from straybit.chaos.steady import NotSteadyError
from straybit.journal.records import Verdict
from straybit.search.scenarios import bad_links, find_scenario
from straybit.search.scenarios.run import Run

from .conftest import SMALL

LISTED = "straybit's own proxy itself lists a toxic on each bad link"


@pytest.fixture
def toxics(monkeypatch):
    """What was set on which links, as (kind, attributes, links, stream).

    `hidden` are links that are not listed.
    """
    asked = []
    hidden = set()

    @contextmanager
    def network_toxic(_, kind, attributes, links, *, stream="upstream"):
        links = list(links)
        asked.append((kind, attributes, links, stream))
        yield tuple((link, kind, stream, "") for link in links if link not in hidden)
        asked.append("off")

    monkeypatch.setattr("straybit.chaos.network.network_toxic", network_toxic)
    return SimpleNamespace(asked=asked, hidden=hidden)


def unmet(result):
    return [expectation.text for expectation in result.expectations if not expectation.met]


@pytest.mark.parametrize(
    ("name", "flip", "toxic"),
    [
        (
            "flip-under-latency",
            "state/0/version/62",
            ("latency", {"latency": 200, "jitter": 0}, [bad_links.LINK], "upstream"),
        ),
        (
            "flip-during-reset",
            "digest/0/gossip-1.version/62",
            ("reset_peer", {"timeout": 0}, [bad_links.LINK], "downstream"),
        ),
        (
            "restore-over-slow-links",
            "state/0/generation/40",
            (
                "latency",
                {"latency": 20, "jitter": 10},
                [link.name for link in SMALL.links()],
                "upstream",
            ),
        ),
    ],
)
def test_defended_they_hold(play, toxics, name, flip, toxic):
    """Every expectation is met, the toxic was on the links that the scenario is about,
    and it was taken away.
    """
    result = play(name, defences="2008", topology=SMALL)
    assert (result.verdict, unmet(result)) == (Verdict.MET, [])
    assert len(result.expectations) == (4 if result.restore else 3)
    if result.restore:
        took_s = result.restore[-1].until_s - result.restore[0].at_s
        assert result.expectations[1].detail == f"{took_s:.1f} s"
    else:
        assert result.expectations[2].detail == "gossip-crc"
    assert toxics.asked == [toxic, "off"]
    assert [trial.outcome for trial in result.trials] == ["DETECTED"]
    assert result.trials[0].phases.reverted_s
    assert result.trials[0].at_s < 1  # traffic brought the message, not chance
    assert len(result.tables[0].rows) == min(3, len(toxic[2]))
    assert (
        find_scenario(name).plan(SMALL, 0)
        == result.trials[0].flips
        == (f"1/{bad_links.LINK}/up/{flip}",)
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "missed"),
    [
        ("flip-under-latency", ["the flip is not dangerous", "a defence detects it"]),
        ("flip-during-reset", ["a defence detects it"]),
    ],
)
def test_undefended_nobody_notices(play, toxics, name, missed):
    """The wrong version spreads, and the wrong request is answered like any other."""
    assert unmet(play(name, topology=SMALL, budgets={"recovered": 0.5})) == missed


@pytest.mark.slow
def test_a_flip_that_never_came_is_neither_dangerous_nor_detected(play, toxics, monkeypatch):
    """Nothing can be expected of it, and the run has no verdict."""
    late = BitFlip(bad_links.LINK, message="state", field="version", bit=62, ordinal=10_000)
    trial = Run.trial
    monkeypatch.setattr(Run, "trial", lambda run, id, _, **options: trial(run, id, late, **options))
    result = play("flip-under-latency", defences="2008", topology=SMALL)
    assert (result.verdict, [each.text for each in result.expectations]) == (
        Verdict.NO_VERDICT,
        [LISTED],
    )


@pytest.mark.slow
def test_a_toxic_that_its_server_does_not_list_is_missed(play, toxics):
    """The scenario fails if a link did not have its toxic, whatever the outcome of the flip."""
    toxics.hidden.add(bad_links.LINK)
    for name in ("flip-under-latency", "restore-over-slow-links"):
        assert unmet(play(name, defences="2008", topology=SMALL, folder=name)) == [LISTED]


@pytest.mark.slow
def test_a_restore_that_does_not_end_is_missed(play, toxics):
    """A gate that stays shut while every link is slow fails the scenario."""
    result = play(
        "restore-over-slow-links", defences="2008", topology=SMALL, budgets={"staged": 0.001}
    )
    assert "the staged restore finishes while every link is slow" in unmet(result)
    assert [stage.ok for stage in result.restore][-1] is False


@pytest.mark.slow
def test_a_cluster_that_stays_unsteady_after_a_restore_is_missed(play, toxics, monkeypatch):
    """Although the restore passed every gate."""

    def wait_steady(_, budget_s):
        raise NotSteadyError(budget_s, ("put through lb-1 failed",))

    monkeypatch.setattr(bad_links, "wait_steady", wait_steady)
    result = play("restore-over-slow-links", defences="2008", topology=SMALL)
    assert unmet(result) == ["every request succeeds, and every server's state is correct"]


@pytest.mark.parametrize(
    ("fronted", "server"),
    [(True, "Toxiproxy 2.12.0"), (False, "straybit's own proxy")],
    ids=["in front", "alone"],
)
def test_the_server_that_applied_the_toxics_is_named(fronted, server):
    """In containers, Toxiproxy is in front."""
    tables, texts = [], []
    network = SimpleNamespace(version=lambda: "2.12.0")
    run = SimpleNamespace(
        cluster=SimpleNamespace(fronted=fronted, network=network),
        record=tables.append,
        expect=lambda text, *_: texts.append(text),
    )
    bad_links._record_toxics(run, [(bad_links.LINK, "latency", "upstream", "")], [bad_links.LINK])
    assert [table.name for table in tables] == [f"toxics of {server}"]
    assert texts == [f"{server} itself lists a toxic on each bad link"]
