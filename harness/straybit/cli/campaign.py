"""`straybit campaign`: flip all or some bits of one message,
and draw a map of the dangerous ones.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path

import click
from rich.console import Console

from straybit.campaign.conduct import Tally, conduct, play_golden_runs
from straybit.campaign.diff import check_comparable, newly_dangerous, read_map
from straybit.campaign.map import Map, draw_map
from straybit.campaign.map_page import write_map
from straybit.campaign.map_words import map_text
from straybit.campaign.reference.record import record_message
from straybit.campaign.space import Margin, Plan, census, sample
from straybit.campaign.spec import MessageSelector, Setup
from straybit.campaign.stop import Stop, read_stop
from straybit.campaign.store import Store, StoreError, journal_paths, read_campaign
from straybit.campaign.target_player import TargetPlayer
from straybit.campaign.target_player import record_message as record_on_target
from straybit.cli._campaigns import (
    INVALID_SHARE,
    backend_option,
    lanes_option,
    open_executor,
    stepped_options,
)
from straybit.cli._errors import one_line
from straybit.cli._options import convert, emit, json_option, option, out_option, read_share
from straybit.compat.commands import rebuild_option
from straybit.journal.head import command_line, run_id
from straybit.targets.compose.target import Compose
from straybit.targets.reference.settings import defences_word, describe_defences
from straybit.targets.start import find_target


@click.command("campaign")
@click.argument("target", default="reference")
@option(
    "--census",
    "every",
    metavar="LINK/KIND",
    callback=convert(MessageSelector.parse),
    help="Flip every bit of this message.",
)
@option(
    "--sample",
    "some",
    metavar="LINK/KIND",
    callback=convert(MessageSelector.parse),
    help="Flip a random selection of its bits.",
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
@backend_option
@stepped_options
@lanes_option
@option("--scheduler", metavar="tcp://HOST:PORT", help="Run the trials on this Dask cluster.")
@option(
    "--stop-at",
    "stops",
    multiple=True,
    metavar="OUTCOME[=N]",
    help="Stop at the first, or the N-th, trial with this outcome.",
)
@option("--time", "within", metavar="DURATION", help="Stop after this time, such as 90s, 5m or 1h.")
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
    help="Fail only for bits that are not dangerous in this map.",
)
@rebuild_option
@out_option
@json_option
def command(
    target: str,
    every: MessageSelector | None,
    some: MessageSelector | None,
    margin: float,
    confidence: float,
    fields: tuple[str, ...],
    repair: bool,
    backend: str,
    setup: Setup,
    lanes: int,
    scheduler: str | None,
    stops: tuple[str, ...],
    within: str | None,
    resume: Path | None,
    baseline: Path | None,
    rebuild: Path | None,
    out: Path | None,
    as_json: bool,
) -> None:
    """Flip the bits of one message, one per trial, and draw a map of the dangerous ones.

    TARGET is your own system: a compose file, MODULE:ATTR, or the name of an entry point.
    The default is the reference cluster.
    All trials take the same steps and differ only in the flipped bit.
    One in ten is a control, in which no bit is flipped.

    The exit code is 1 if a bit is dangerous, or if a control raised a false alarm.
    It is 2 if there is no verdict:
    the campaign ended early, or more than 1% of its trials are INVALID.
    """
    with one_line():
        before = None if baseline is None else read_map(baseline)
        stop = Stop(within_s=0.0) if rebuild else read_stop(stops, within)
        if old := resume or rebuild:
            folder, store = old, read_campaign(old)
        else:
            aimed = every or some
            if aimed is None or (every and some):
                raise ValueError(
                    "use --census LINK/KIND for every bit of a message, "
                    "or --sample LINK/KIND for some"
                )
            if target == "reference":
                message = record_message(aimed, setup)
            else:
                if (lanes > 1 or scheduler) and isinstance(find_target(target), Compose):
                    raise ValueError(
                        "a compose application runs only once; leave out --lanes and --scheduler"
                    )
                backend = "process"
                setup = Setup(
                    nodes=0, rounds=0, aftershock=setup.aftershock, seed=setup.seed, target=target
                )
                with closing(TargetPlayer()) as player:
                    message = record_on_target(player.system(target, setup.seed), aimed)
            make_plan = census if every else partial(sample, margin=Margin(margin, confidence))
            plan = make_plan(
                message, setup, repair=repair, fields=fields, ends_early=stop != Stop()
            )
            if before is not None:
                check_comparable(before, str(plan.message.aimed))
            folder, store = _make_folder(out, aimed, plan), Store(plan, backend)
        with (
            closing(open_executor(lanes, scheduler)) as executor,
            _show_progress(as_json=as_json) as progress,
        ):
            if store.done < len(store.plan.flips) and not rebuild:
                play_golden_runs(store.plan, executor, store.backend)
            ended = conduct(
                store, folder, executor, stop=stop, command=command_line(), progress=progress
            )
        words = describe_defences(store.plan.setup.defences)
        found = draw_map(store.plan, store.trials(), backend=store.backend, defended=words)
        page = write_map(found, folder)
    if as_json:
        emit(found)
    click.echo(_summarise(found, ended, page), err=as_json)
    worse = bool(newly_dangerous(before, found)) or found.detected.control_detected > 0
    if not worse and (doubt := _explain_no_verdict(before, found)):
        click.echo(f"no verdict: {doubt}", err=as_json)
        sys.exit(2)
    sys.exit(int(worse))


def _make_folder(out: Path | None, aimed: MessageSelector, plan: Plan) -> Path:
    """Create a folder for the campaign and return it.

    Raises OSError, and StoreError if it has a campaign already.
    """
    link = aimed.link.replace(":", "+")
    name = run_id(
        f"campaign-{link}-{aimed.kind}", plan.setup.seed, defences_word(plan.setup.defences)
    )
    folder = out or Path("straybit-out") / name
    if journal_paths(folder):
        raise StoreError(
            f"{folder} already contains a campaign: "
            f"continue it with --resume {folder}, or choose another folder"
        )
    folder.mkdir(parents=True, exist_ok=True)
    return folder


@contextmanager
def _show_progress(*, as_json: bool) -> Iterator[Callable[[Tally], None]]:
    """Show the progress: in a live line on a terminal,
    elsewhere in a line for each tenth of the plan.
    """
    console = Console(stderr=as_json, highlight=False)
    tenths: set[int] = set()

    def plain(tally: Tally) -> None:
        if (tenth := 10 * tally.done // max(tally.planned, 1)) not in tenths:
            tenths.add(tenth)
            console.print(tally.line(), soft_wrap=True)

    if not console.is_terminal:
        yield plain
        return
    with console.status("") as status:
        yield lambda tally: status.update(tally.line())


def _summarise(found: Map, ended: Tally, page: Path) -> str:
    lines = [map_text(found).rstrip()]
    if ended.played:
        lines.append(f"{ended.played} trials in {ended.elapsed_s:.1f} s: {ended.per_second:.1f}/s")
    if ended.stopped and (left := ended.planned - ended.done):
        lines.append(
            f"stopped: {ended.stopped}; {left} trials left, continue with --resume {page.parent}"
        )
    return "\n".join([*lines, f"map: {page}"])


def _explain_no_verdict(before: Map | None, found: Map) -> str:
    """Return why a campaign that found nothing (newly) dangerous has no verdict,
    or an empty string if it has one.
    """
    invalid = found.invalid + found.controls_invalid
    done = found.tried + found.controls + invalid
    if done < found.planned:
        return (
            f"{found.planned - done} of {found.planned} trials are missing, "
            "and their bits may be dangerous"
        )
    if invalid > INVALID_SHARE * done:
        return f"{invalid} of {done} trials are INVALID"
    if before is None or before.complete or not newly_dangerous(None, found):
        return ""
    return (
        f"the baseline tried only {before.tried} of {before.bits} bits, "
        "and others are dangerous now"
    )
