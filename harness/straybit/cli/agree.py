"""`straybit agree`: run the same flips on two backends, and report how many outcomes agree."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import click
import msgspec

from straybit.campaign.executors import Lanes
from straybit.campaign.reference.agreement import Agreement, agreement, choose_trials
from straybit.campaign.spec import TrialSpec
from straybit.cli._campaigns import INVALID_SHARE, lanes_option, open_executor
from straybit.cli._errors import one_line
from straybit.cli._options import (
    convert,
    emit,
    fresh_folder,
    json_option,
    option,
    out_option,
    read_share,
    seed_option,
)
from straybit.cli._screen import busy
from straybit.journal.file import JOURNAL, Journal
from straybit.journal.head import command_line, describe_run, run_id
from straybit.journal.records import RunEnded, Trial
from straybit.targets.reference.backends import BACKENDS
from straybit.targets.reference.settings import defences_word, describe_cluster
from straybit_nodes.topology import Topology


def read_backends(text: str) -> tuple[str, ...]:
    """Parse names that are separated by commas; a name may occur twice. Raises ValueError."""
    names = tuple(name for name in text.split(",") if name)
    unknown = sorted(set(names) - BACKENDS.keys())
    if unknown or len(names) < 2:
        raise ValueError(
            f"{text!r} is not two backends or more, as sim,process; there are {', '.join(BACKENDS)}"
        )
    return names


@click.command("agree")
@option("--backends", default="sim,process", callback=convert(read_backends))
@option("--sample", "size", type=click.IntRange(1), default=200, help="Number of flips.")
@option(
    "--times",
    type=click.IntRange(1, 1000),
    default=1,
    help="Number of times to repeat each flip on the last backend.",
)
@option("--nodes", type=click.IntRange(3, 100), default=3, help="Number of gossip nodes.")
@seed_option
@lanes_option
@option(
    "--at-least",
    default="99%",
    callback=convert(read_share),
    help="Share of flips that must have the same outcome.",
)
@out_option
@json_option
def command(
    backends: tuple[str, ...],
    size: int,
    times: int,
    nodes: int,
    seed: int,
    lanes: int,
    at_least: float,
    out: Path | None,
    as_json: bool,
) -> None:
    """Compare the outcomes of the same flips on two or more backends.

    Half of the flips are tried without defences.
    Without the simulator, half of them are in requests and replies of clients.

    The exit code is 1 if too few outcomes agree.
    It is 2 if more than 1% of the trials are INVALID, or more than 60% have the same outcome.
    """
    folder = fresh_folder(out, run_id("agree", seed, *backends))
    with one_line(), busy(f"trying {size} flips on {', '.join(backends)}"):
        specs = choose_trials(size, nodes=nodes, seed=seed, served="sim" not in backends)
        played: dict[str, dict[str, Trial]] = {}
        for name, backend in _name_passes((*backends, *backends[-1:] * (times - 1))):
            with closing(open_executor(lanes)) as executor:
                played[name] = _play(name, backend, specs, executor, folder)
            click.echo(f"{name}: {len(specs)} trials done", err=as_json)
        found = agreement(specs, played)
        (folder / "agreement.json").write_bytes(
            msgspec.json.format(msgspec.json.encode(found), indent=2)
        )
    if as_json:
        emit(found)
    click.echo("\n".join([*_describe(found), f"journals: {folder}"]), err=as_json)
    sys.exit(_exit_code(found, at_least))


def _name_passes(backends: tuple[str, ...]) -> Iterator[tuple[str, str]]:
    """Yield the folder name and the backend of each pass over the flips."""
    for number, backend in enumerate(backends):
        taken = backends[:number].count(backend)
        yield (f"{backend}-{taken + 1}" if taken else backend), backend


def _play(
    name: str, backend: str, specs: tuple[TrialSpec, ...], executor: Lanes, folder: Path
) -> dict[str, Trial]:
    """Play every spec on one backend, and write each attempt to a journal."""
    place = folder / name
    place.mkdir()
    found: dict[str, Trial] = {}
    setup = specs[0].setup
    head = describe_run(
        "agree",
        command=command_line(),
        id=f"{folder.name}-{name}",
        backend=backend,
        seed=setup.seed,
        **describe_cluster(Topology.gossip_only(setup.nodes), ()),
    )
    with Journal(place / JOURNAL) as journal:
        journal.write(head)
        with closing(executor.run(backend, specs)) as ended:
            for attempts in ended:
                for trial in attempts:
                    journal.write(trial)
                found[attempts[-1].id] = attempts[-1]
        journal.write(RunEnded())
    return found


def _describe(found: Agreement) -> Iterator[str]:
    yield (
        f"{' and '.join(found.backends[:6])}: "
        f"{_format_share(found.overall.same, found.overall.flips)} ended alike"
    )
    for row in (*found.rows, found.overall):
        yield (
            f"  {row.name:<9} {_format_share(row.same, row.flips)} ({100 * row.low:.1f} to "
            f"{100 * row.high:.1f})"
        )
    yield (
        f"  {found.undefended} of {found.overall.flips} without defences, {found.invalid} INVALID, "
        "not counted"
    )
    for each in found.differing:
        yield f"{each.flip} with {defences_word(each.defences)}:"
        for backend, trial in each.trials.items():
            yield f"  {backend:<9} {trial.outcome}: {trial.why}"
    if found.lopsided:
        yield (
            f"no verdict: {found.lopsided}, so agreeing proves little; "
            "take another seed or a larger sample"
        )


def _format_share(same: int, flips: int) -> str:
    return f"{same} of {flips}, {100 * same / flips:.1f}%" if flips else "none"


def _exit_code(found: Agreement, at_least: float) -> int:
    if found.overall.flips and found.share < at_least:
        return 1
    tried = found.overall.flips + found.invalid
    return (
        2
        if found.lopsided or found.invalid > INVALID_SHARE * tried or not found.overall.flips
        else 0
    )
