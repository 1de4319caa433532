"""`straybit campaign`: flip the bits of one message, and report the dangerous ones."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from functools import partial
from pathlib import Path

import click
from rich.console import Console

from straybit.cli._campaigns import (
    backend_option,
    check_provoke,
    lanes_option,
    open_executor,
    print_reasons,
    provoke_option,
    stepped_options,
)
from straybit.cli._errors import one_line
from straybit.cli._options import (
    convert,
    emit,
    json_option,
    option,
    out_option,
    read_share,
    time_option,
)
from straybit.engine.experiment.baseline_file import (
    refuse_to_overwrite,
)
from straybit.journal.head import command_line, run_id
from straybit.journal.result import exit_code
from straybit.quoting import gate
from straybit.search.campaign.conduct import Tally, conduct, play_baseline_runs
from straybit.search.campaign.diff import check_comparable, map_file, read_map
from straybit.search.campaign.files import ALL_FILES, write_files
from straybit.search.campaign.map import Map
from straybit.search.campaign.map_words import map_text
from straybit.search.campaign.record import record_message as record_on_target
from straybit.search.campaign.reference.record import record_message
from straybit.search.campaign.space import Margin, Plan, RecordedMessage, census, sample
from straybit.search.campaign.spec import MessageSelector, Setup
from straybit.search.campaign.stop import Stop, read_stop
from straybit.search.campaign.store import Store, StoreError, journal_paths, read_campaign
from straybit.search.campaign.target_player import TargetPlayer
from straybit.targets.compose.target import Compose
from straybit.targets.reference.settings import format_defences
from straybit.targets.start import find_target


@click.command("campaign")
@click.argument("target", default="reference")
@option(
    "--census",
    "census_of",
    metavar="LINK/KIND",
    callback=convert(MessageSelector.parse),
    help="Flip every bit of this message.",
)
@option(
    "--sample",
    "sample_of",
    metavar="LINK/KIND",
    callback=convert(MessageSelector.parse),
    help="Flip a random sample of this message's bits.",
)
@option("--margin", default="5%", callback=convert(read_share), help="Margin of error of a sample.")
@option(
    "--confidence",
    default="95%",
    callback=convert(read_share),
    help="Confidence level of a sample.",
)
@option(
    "--field",
    "fields",
    multiple=True,
    metavar="NAME",
    help="Flip only this field; can be repeated.",
)
@option("--repair", is_flag=True, help="Correct the message's checksum after each flip.")
@provoke_option
@backend_option
@stepped_options
@lanes_option
@option("--scheduler", metavar="tcp://HOST:PORT", help="Run the trials on this Dask cluster.")
@option(
    "--stop-at",
    "stops",
    multiple=True,
    metavar="OUTCOME[=N]",
    help="Stop after N trials with this outcome (default: 1).",
)
@time_option
@option(
    "--resume",
    type=click.Path(path_type=Path),
    metavar="DIR",
    help="Continue the campaign in this folder.",
)
@option(
    "--baseline",
    type=click.Path(path_type=Path),
    metavar="MAP",
    help="Fail only for dangerous bits that this map.json does not list.",
)
@out_option
@json_option
def command(
    target: str,
    census_of: MessageSelector | None,
    sample_of: MessageSelector | None,
    margin: float,
    confidence: float,
    fields: tuple[str, ...],
    repair: bool,
    provoke: str | None,
    backend: str,
    setup: Setup,
    lanes: int,
    scheduler: str | None,
    stops: tuple[str, ...],
    time_s: float | None,
    resume: Path | None,
    baseline: Path | None,
    out: Path | None,
    as_json: bool,
) -> None:
    """Flip the bits of one message, one per trial, and report the dangerous ones.

    TARGET is your own system: a compose file, MODULE:ATTR, or the name of an entry point.
    The default is the reference cluster.
    All trials take the same steps and differ only in the flipped bit.
    One in ten is a control, in which no bit is flipped.

    The exit code is 1 if a bit is dangerous, or if a control raised a false alarm.
    It is 2 if there is no verdict:
    the campaign ended early, or more than 1% of its trials have no verdict.
    """
    with one_line():
        baseline_map = None if baseline is None else read_map(baseline)
        stop = read_stop(stops, time_s)
        if resume:
            folder = resume
            store = read_campaign(folder)
        else:
            selector = _choose_message(census_of, sample_of)
            check_provoke(provoke, target)
            if target == "reference":
                message = record_message(selector, setup)
            else:
                backend = "process"
                setup = Setup(
                    nodes=0,
                    rounds=0,
                    aftershock=setup.aftershock,
                    seed=setup.seed,
                    target=target,
                    provoke=provoke or "",
                )
                message = _record_target_message(
                    selector, setup, is_parallel=lanes > 1 or bool(scheduler)
                )
            make_plan = census if census_of else partial(sample, margin=Margin(margin, confidence))
            plan = make_plan(
                message, setup, repair=repair, fields=fields, ends_early=stop != Stop()
            )
            if baseline_map is not None:
                check_comparable(baseline_map, str(selector))
            folder = _make_folder(out, plan)
            store = Store(plan, backend)
        if baseline is not None:
            refuse_to_overwrite(map_file(baseline), folder, ALL_FILES)

        with (
            _write_files_on_error(folder, as_json=as_json),
            closing(open_executor(lanes, scheduler)) as executor,
            _show_progress(as_json=as_json) as progress,
        ):
            if store.done < len(store.plan.flips):
                play_baseline_runs(store.plan, executor, store.backend)
            tally = conduct(
                store,
                folder,
                executor,
                stop=stop,
                baseline=baseline_map,
                command=command_line(),
                progress=progress,
            )
        del store  # free the memory, because write_files loads the whole campaign again
        bit_map, result = write_files(folder)

    _print_map(bit_map, folder, tally, as_json=as_json)
    print_reasons(result, err=as_json)
    sys.exit(exit_code(result.verdict))


def _choose_message(
    census_of: MessageSelector | None, sample_of: MessageSelector | None
) -> MessageSelector:
    selector = census_of or sample_of
    if selector is None or (census_of and sample_of):
        raise ValueError(
            "use --census LINK/KIND for every bit of a message, or --sample LINK/KIND for some"
        )
    return selector


def _record_target_message(
    selector: MessageSelector, setup: Setup, *, is_parallel: bool
) -> RecordedMessage:
    if is_parallel and isinstance(find_target(setup.target), Compose):
        raise ValueError("a compose application runs only once; leave out --lanes and --scheduler")
    with closing(TargetPlayer()) as player:
        return record_on_target(player.system(setup.target, setup.seed), selector, setup.provoke)


def _make_folder(out: Path | None, plan: Plan) -> Path:
    """Create a folder for the campaign and return it.

    Raises StoreError if the folder already contains a campaign, or OSError if it cannot be created.
    """
    selector = plan.message.aimed
    name = f"campaign-{selector.link.replace(':', '+')}-{selector.kind}"
    defences = format_defences(plan.setup.defences)
    folder = out or Path("straybit-out") / run_id(name, plan.setup.seed, defences)
    if journal_paths(folder):
        raise StoreError(
            f"{folder} already contains a campaign: "
            f"continue it with --resume {folder}, or choose another folder"
        )
    folder.mkdir(parents=True, exist_ok=True)
    return folder


@contextmanager
def _write_files_on_error(folder: Path, *, as_json: bool) -> Iterator[None]:
    """Report the finished trials if the block raises an error, then re-raise the error."""
    try:
        yield
    except BaseException:
        # There may be no journal yet, or the disk may be full. Keep the original error.
        with suppress(StoreError, OSError):
            bit_map, _ = write_files(folder)
            _print_map(bit_map, folder, None, as_json=as_json)
        raise


@contextmanager
def _show_progress(*, as_json: bool) -> Iterator[Callable[[Tally], None]]:
    """Show a live status line on a terminal. Otherwise, print a line for every 10% of progress."""
    console = Console(stderr=as_json, highlight=False)
    printed_tenths: set[int] = set()

    def print_line(tally: Tally) -> None:
        tenth = 10 * tally.done // max(tally.planned, 1)
        if tenth not in printed_tenths:
            printed_tenths.add(tenth)
            console.print(tally.line(), soft_wrap=True)

    if not console.is_terminal:
        yield print_line
        return
    with console.status("") as status:
        yield lambda tally: status.update(tally.line())


def _print_map(bit_map: Map, folder: Path, tally: Tally | None, *, as_json: bool) -> None:
    """Print the map, and the run's statistics. `tally` is None if the run was aborted."""
    lines = map_text(bit_map).rstrip().split("\n")
    if tally is None:
        lines.append(f"stopped early; continue with --resume {folder}")
    else:
        if tally.played:
            rate = f"{tally.per_second:.1f}/s"
            lines.append(f"{tally.played} trials in {tally.elapsed_s:.1f} s: {rate}")
        left = tally.planned - tally.done
        if tally.stopped and left:
            lines.append(
                f"stopped: {tally.stopped}; {left} trials left, continue with --resume {folder}"
            )
    lines.append(f"map: {folder / 'map.html'}")

    if as_json:
        emit(bit_map)
    for line in lines:
        click.echo(gate.quote(line), err=as_json)
