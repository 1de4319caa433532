"""`straybit diff`: compare two maps, and report what got worse."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from pathlib import Path

import click

from straybit.cli._errors import one_line
from straybit.cli._options import emit_or_print, json_option
from straybit.search.campaign.diff import Diff, compare, read_map
from straybit.search.campaign.map_words import headline


@click.command("diff")
@click.argument("old", type=click.Path(path_type=Path))
@click.argument("new", type=click.Path(path_type=Path))
@click.option("--bits", is_flag=True, help="List every bit that changed.")
@json_option
def command(old: Path, new: Path, bits: bool, as_json: bool) -> None:
    """Compare two maps of the same kind of message.

    OLD and NEW are folders of campaigns, or their map.json.
    The exit code is 1 if a bit became dangerous.
    Otherwise it is 2 if one of the campaigns ended early.
    """
    with one_line():
        before = read_map(old)
        after = read_map(new)
        diff = compare(before, after)
    lines = [f"old  {headline(before)}", f"new  {headline(after)}", *_describe(diff, bits=bits)]
    emit_or_print(diff, lines, as_json=as_json)
    if diff.worse:
        sys.exit(1)
    sys.exit(0 if before.complete and after.complete else 2)


def _describe(diff: Diff, *, bits: bool) -> Iterator[str]:
    for change in diff.changes:
        yield str(change)
        if bits:
            yield from (f"  {bit}" for bit in change.bits)
    if not diff.changes:
        yield "no bit changed"
    yield from diff.partial
