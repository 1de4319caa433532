"""A flip during an ordinary network fault: a defence must detect flips on a bad link too.

If a real Toxiproxy runs in front of straybit's proxy, it applies the network's toxics;
ours only flips bits.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import partial

from straybit.journal import records
from straybit.outcome import DANGEROUS, Outcome
from straybit.scenarios.run import Run
from straybit.scenarios.scenario import Scenario
from straybit.targets.reference.network_toxics import Shown
from straybit.targets.reference.probe import wait_steady
from straybit.trial.flips import BitFlip
from straybit.trial.steady import NotSteadyError
from straybit_faults.flip import Flip

LINK = "gossip-1:gossip-2"
LATENCY_MS = 200
SLOW_MS, JITTER_MS = 20, 10
"""Latency on every link at once.

A request crosses a dozen links in turn, and its client waits for one second.
"""
SHOWN = 3
"""Maximum number of rows in a table of toxics; on all links they are the same."""
SLOW_BUDGET = 2.0
"""How many times as long a restore may take over slow links as over fast ones."""

_STATE_FLIP = BitFlip(LINK, message="state", field="version", bit=62)
_DIGEST_FLIP = BitFlip(LINK, message="digest", field="gossip-1.version", bit=62)
_GENERATION_FLIP = BitFlip(LINK, message="state", field="generation", bit=40)


def _record_toxics(run: Run, shown: Sequence[Shown], links: Iterable[str]) -> None:
    """Record which toxics were active, as reported by the server that applied them.

    It must list every link.
    """
    server = (
        f"Toxiproxy {run.cluster.network.version()}"
        if run.cluster.fronted
        else "straybit's own proxy"
    )
    columns = ("link", "toxic", "stream", "attributes")
    run.record(
        records.Table(name=f"toxics of {server}", columns=columns, rows=tuple(shown[:SHOWN]))
    )
    wanted = set(links)
    met = {link for link, *_ in shown} == wanted
    run.expect(
        f"{server} itself lists a toxic on each bad link", met, f"{len(shown)} of {len(wanted)}"
    )


def _play_flip(flip: Flip, kind: str, attributes: dict[str, int], stream: str, run: Run) -> None:
    trial = run.trial("t1", flip, title=f"a flip beside {kind}", drive=True)
    with run.phase("trial"):
        # on a healthy cluster; in rare cases a message meets the flip before the toxic is active
        trial.begin()
        with run.cluster.toxic(kind, LINK, stream=stream, **attributes) as shown:  # type: ignore[arg-type]
            _record_toxics(run, shown, [LINK])
            trial.settle()
            trial.revert()
        trial.recover()
    record = trial.finish()
    run.record(record)
    if record.outcome is not Outcome.INVALID:
        run.expect(
            "the flip is not dangerous",
            record.outcome not in DANGEROUS,
            f"{record.outcome}: {record.why}",
        )
        by = ", ".join(record.detected_by) or "nobody"
        run.expect(
            "a defence detects it", record.outcome is Outcome.DETECTED and not record.by_luck, by
        )


def _play_restore(run: Run) -> None:
    trial = run.trial("t1", _GENERATION_FLIP, title="before the restore", drive=True)
    with run.phase("flip"):
        trial.begin()
        trial.settle()
        trial.revert()
    links = [link.name for link in run.topology.links()]
    with (
        run.phase("restore over slow links"),
        run.cluster.toxic("latency", *links, latency=SLOW_MS, jitter=JITTER_MS) as shown,
    ):
        _record_toxics(run, shown, links)
        restored, began_s = run.restore("staged", budget_s=SLOW_BUDGET * run.budgets["staged"])
        took_s = run.now() - began_s
        run.expect(
            "the staged restore finishes while every link is slow", restored, f"{took_s:.1f} s"
        )
        run.expect(
            "every server's state is correct while the links are still slow", not trial.look()
        )
    with run.phase("fast links"):
        run.expect("every request succeeds, and every server's state is correct", *_steady(run))
    trial.recover()
    run.record(trial.finish())


def _steady(run: Run) -> tuple[bool, str]:
    try:
        wait_steady(run.cluster, budget_s=run.budgets["recovered"])
    except NotSteadyError as error:
        return False, str(error)
    return True, ""


def _scenario(name: str, title: str, flip: Flip, play: Callable[[Run], None], gap: str) -> Scenario:
    return Scenario(
        name=name,
        title=title,
        incident="",
        plan=lambda *_: (str(flip),),
        play=play,
        not_tested=(gap,),
    )


FLIP_UNDER_LATENCY = _scenario(
    "flip-under-latency",
    f"a bit flips in a state message on a link with {LATENCY_MS} ms of latency",
    _STATE_FLIP,
    partial(_play_flip, _STATE_FLIP, "latency", {"latency": LATENCY_MS, "jitter": 0}, "upstream"),
    "links so slow that gossip gives up",
)
FLIP_DURING_RESET = _scenario(
    "flip-during-reset",
    "a bit flips in a request, and a connection reset cuts off the reply",
    _DIGEST_FLIP,
    partial(_play_flip, _DIGEST_FLIP, "reset_peer", {"timeout": 0}, "downstream"),
    "a reset in the middle of the flipped message",
)
RESTORE_OVER_SLOW_LINKS = _scenario(
    "restore-over-slow-links",
    f"a staged restore with {SLOW_MS} ms of latency on every link",
    _GENERATION_FLIP,
    _play_restore,
    "links that lose data",
)
