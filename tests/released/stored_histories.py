"""Compare the histories that a released version has stored with what today's reader makes of them."""

import json

import msgspec
from shapes import lacking

from straybit.chaos.history.file import read_as_stored

MOVED_MEMBERS = ("stores", "hot_keys", "topics", "transactions", "callers")


def dropped_from(path):
    """Return what a program can no longer find in these histories under its earlier name."""
    stored = [json.loads(line) for line in path.read_text().splitlines()]
    for history in stored:
        del history["schema"]
    return lacking(stored, list(map(_with_earlier_names, read_as_stored(path))))


def _with_earlier_names(history):
    members = _as_json(history) | {name: _as_json(getattr(history, name)) for name in MOVED_MEMBERS}
    for probes, shown in zip(history.probes, members["probes"], strict=True):
        for result, shown_result in zip(probes.results, shown["results"], strict=True):
            shown_result.update(problems=list(result.problems), caller=result.caller)
    return members


def _as_json(value):
    return json.loads(msgspec.json.encode(value))
