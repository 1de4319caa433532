"""Shrink the history of a run of `straybit follow`, so that a test can keep it.

    python tests/applications/shrink_history.py RUN_FOLDER tests/unit/apps/follow/histories/NAME.ndjson.gz

What stays is the name, operation and status of each call, and the values that have the test's data.
Statements, pages, headers and all other values are removed. The verdicts must not change.
"""

import sys
from collections import Counter
from pathlib import Path

from msgspec.structs import replace

from straybit.apps.follow.files import ROUTE_FILE, read_route
from straybit.apps.follow.history.file import HISTORY_FILE, append_record, read_history
from straybit.apps.follow.history.messages import StoredCallPart
from straybit.apps.follow.history.replay import judge_history
from straybit.apps.follow.route.kinds import kind_of
from straybit.apps.follow.route.value import find_matches, value_in_run
from straybit.engine.capture.messages import is_setup
from straybit.engine.capture.run_index import index_of
from straybit_faults.values import Leaf
from straybit_faults.wire import Field

MAX_TEXT_LENGTH = 80
"""Of a longer text, only the test's data is kept."""


def data_in(message, texts):
    """Return the leaves that have one of the texts."""
    leaves = {}
    for text in texts:
        for match in find_matches(text, message):
            is_short = len(match.whole.text) <= MAX_TEXT_LENGTH
            leaf = match.whole if is_short else replace(match.whole, text=match.leaf.text)
            leaves[match.whole] = leaf
    return list(leaves.values())


def with_only(message, leaves, call_number):
    """Return a message that consists of these leaves."""
    data, fields, moved = b"", [], []
    for leaf in leaves:
        text = leaf.text.encode()
        place = (leaf.field, len(data), len(text))
        fields.append(Field(*place))
        moved.append(
            Leaf(leaf.name, *place, path=leaf.path, type=leaf.type, text=leaf.text, row=leaf.row)
        )
        data += text
    return replace(
        message,
        data=data,
        fields=tuple(fields),
        stored_leaves=tuple(moved),
        stored_part=StoredCallPart(key=str(call_number)),
        at=round(message.at, 6),
        offset=0,
    )


def shrink_messages(messages, texts):
    """Keep the calls with the data, all that are no reads, and the first read of each kind."""
    calls = [call for connection in index_of(messages).connections() for call in connection.calls]
    calls.sort(key=lambda call: call.head.at)
    counts = Counter()
    kept = []
    for number, call in enumerate(calls):
        parts = [message for message in (*call.requests, *call.replies) if not is_setup(message)]
        leaves = {message.turn: data_in(message, texts) for message in parts}
        counts[kind_of(call.head)] += 1
        is_repeated_read = counts[kind_of(call.head)] > 1 and not call.operation.kind.may_write
        if is_repeated_read and not any(leaves.values()):
            continue
        for message in parts:
            is_at_an_end = message is call.head or message is parts[-1]
            if is_at_an_end or message.error or leaves[message.turn]:
                kept.append(with_only(message, leaves[message.turn], number))
    return tuple(sorted(kept, key=lambda message: (message.at, message.turn)))


def shrink_run(run, value):
    right = value_in_run(value, run.messages) or value
    texts = [right]
    if run.receipt is not None and run.receipt.became:
        texts += [run.receipt.became, right.replace(run.receipt.was, run.receipt.became, 1)]
    return replace(run, messages=shrink_messages(run.messages, texts))


def verdicts_of(route):
    return [
        (hop.ends, hop.message, hop.field, hop.verdict, hop.rule, hop.flips) for hop in route.hops
    ]


def main(folder, target):
    head, places = read_history(folder / HISTORY_FILE)
    value = head.value.restore()
    runs = tuple(shrink_run(run, value) for run in head.runs)

    target.unlink(missing_ok=True)
    append_record(target, replace(head, runs=runs, idle=shrink_messages(head.idle, [value])))
    for place in places:
        steps = tuple(replace(step, run=shrink_run(step.run, value)) for step in place.steps)
        append_record(target, replace(place, steps=steps))

    live, stored = verdicts_of(read_route(folder / ROUTE_FILE)), verdicts_of(judge_history(target))
    if live != stored:
        sys.exit(f"Shrinking changed the verdicts: {sorted(set(live) ^ set(stored))}")


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:]))
