"""A flip during an ordinary network fault: a defence must detect flips on a bad link too.

If a real Toxiproxy runs in front of straybit's proxy, Toxiproxy applies the network faults,
and straybit's proxy only flips bits.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import partial

from straybit.chaos.faults.flips import BitFlip
from straybit.chaos.network_toxics import ListedToxic
from straybit.chaos.steady import NotSteadyError
from straybit.journal import records
from straybit.outcome import DANGEROUS, Outcome
from straybit.search.scenarios.run import Run
from straybit.search.scenarios.scenario import Scenario
from straybit.targets.reference.probe import wait_steady
from straybit_faults.flip import Flip

LINK = "gossip-1:gossip-2"
LATENCY_MS = 200
JITTER_MS = 10
SLOW_LINK_MS = 20
"""Latency on every link at once.

Kept low, because a request crosses a dozen links and its client times out after one second.
"""
MAX_TABLE_ROWS = 3
"""Maximum number of rows in a table of toxics. The toxic is the same on every link."""
SLOW_BUDGET_FACTOR = 2.0
"""How many times as long a restore may take over slow links as over fast ones."""

_STATE_FLIP = BitFlip(LINK, message="state", field="version", bit=62)
_DIGEST_FLIP = BitFlip(LINK, message="digest", field="gossip-1.version", bit=62)
_GENERATION_FLIP = BitFlip(LINK, message="state", field="generation", bit=40)


def _record_toxics(run: Run, toxics: Sequence[ListedToxic], links: Iterable[str]) -> None:
    """Record which toxics were active, as reported by the server that applied them.

    Also expect that server to list a toxic on each of `links`.
    """
    server = "straybit's own proxy"
    if run.cluster.fronted:
        server = f"Toxiproxy {run.cluster.network.version()}"
    columns = ("link", "toxic", "stream", "attributes")
    rows = tuple(toxics[:MAX_TABLE_ROWS])
    run.record(records.Table(name=f"toxics of {server}", columns=columns, rows=rows))

    expected_links = set(links)
    listed_links = {link for link, *_ in toxics}
    run.expect(
        f"{server} itself lists a toxic on each bad link",
        listed_links == expected_links,
        f"{len(toxics)} of {len(expected_links)}",
    )


def _run_flip(flip: Flip, kind: str, attributes: dict[str, int], stream: str, run: Run) -> None:
    trial = run.trial("t1", flip, title=f"a flip together with {kind}", drive=True)
    with run.phase("trial"):
        # A trial must begin on a healthy cluster, so the toxic comes second.
        # In rare cases, the flip hits a message before the toxic is active.
        trial.begin()
        with run.cluster.toxic(kind, LINK, stream=stream, **attributes) as toxics:  # type: ignore[arg-type]
            _record_toxics(run, toxics, [LINK])
            trial.settle()
            trial.revert()
        trial.recover()
    record = trial.finish()
    run.record(record)
    if record.outcome is not Outcome.INVALID:
        run.expect(
            "the flip is not dangerous",
            record.outcome not in DANGEROUS,
            f"{record.outcome.words}: {record.why}",
        )
        is_detected = record.outcome is Outcome.DETECTED and not record.by_luck
        run.expect("a defence detects it", is_detected, ", ".join(record.detected_by) or "nobody")


def _run_restore(run: Run) -> None:
    trial = run.trial("t1", _GENERATION_FLIP, title="before the restore", drive=True)
    with run.phase("flip"):
        trial.begin()
        trial.settle()
        trial.revert()
    links = [link.name for link in run.topology.links()]
    with (
        run.phase("restore over slow links"),
        run.cluster.toxic("latency", *links, latency=SLOW_LINK_MS, jitter=JITTER_MS) as toxics,
    ):
        _record_toxics(run, toxics, links)
        restored, began_s = run.restore(
            "staged", budget_s=SLOW_BUDGET_FACTOR * run.budgets["staged"]
        )
        took_s = run.now() - began_s
        run.expect(
            "the staged restore finishes while every link is slow", restored, f"{took_s:.1f} s"
        )
        run.expect(
            "every server's state is correct while the links are still slow", not trial.look()
        )
    with run.phase("fast links"):
        is_steady, problem = _wait_for_recovery(run)
        run.expect(
            "every request succeeds, and every server's state is correct", is_steady, problem
        )
    trial.recover()
    run.record(trial.finish())


def _wait_for_recovery(run: Run) -> tuple[bool, str]:
    """Wait for the cluster to recover. Return whether it did, and the problem if it did not."""
    try:
        wait_steady(run.cluster, budget_s=run.budgets["recovered"])
    except NotSteadyError as error:
        return False, str(error)
    return True, ""


def _scenario(
    name: str, title: str, flip: Flip, play: Callable[[Run], None], not_tested: str
) -> Scenario:
    return Scenario(
        name=name,
        title=title,
        incident="",
        plan=lambda *_: (str(flip),),
        play=play,
        not_tested=(not_tested,),
    )


FLIP_UNDER_LATENCY = _scenario(
    "flip-under-latency",
    f"a bit flips in a state message on a link with {LATENCY_MS} ms of latency",
    _STATE_FLIP,
    partial(_run_flip, _STATE_FLIP, "latency", {"latency": LATENCY_MS, "jitter": 0}, "upstream"),
    "links so slow that gossip gives up",
)
FLIP_DURING_RESET = _scenario(
    "flip-during-reset",
    "a bit flips in a request, and a connection reset cuts off the reply",
    _DIGEST_FLIP,
    partial(_run_flip, _DIGEST_FLIP, "reset_peer", {"timeout": 0}, "downstream"),
    "a reset in the middle of the flipped message",
)
RESTORE_OVER_SLOW_LINKS = _scenario(
    "restore-over-slow-links",
    f"a staged restore with {SLOW_LINK_MS} ms of latency on every link",
    _GENERATION_FLIP,
    _run_restore,
    "links that lose data",
)
