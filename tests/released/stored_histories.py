"""Compare the histories that a released version has stored with what today's reader makes of them."""

import json

import msgspec
from shapes import lacking

from straybit.chaos.history.file import read_histories
from straybit.chaos.history.operations import DataModel

LISTS_OF_FORMAT_2 = {
    "stores": DataModel.ONCE,
    "hot_keys": DataModel.MIXED,
    "topics": DataModel.MESSAGES,
    "transactions": DataModel.TRANSACTIONS,
}


def dropped_from(path):
    """Return what these histories have in the file, but no longer after they are read."""
    stored = [json.loads(line) for line in path.read_text().splitlines()]
    for history in stored:
        del history["schema"]
    return lacking(stored, list(map(_with_earlier_names, read_histories(path))))


def _with_earlier_names(history):
    """Return a history as JSON, with its moved members also where format 2 had them."""
    members = _as_json(history)
    members["callers"] = members["dependents"]
    for name, model in LISTS_OF_FORMAT_2.items():
        members[name] = _as_json(history.layouts_of(model))
    for probes, shown in zip(history.probes, members["probes"], strict=True):
        for result, shown_result in zip(probes.results, shown["results"], strict=True):
            shown_result.update(problems=list(result.problems), caller=result.dependent)
    return members


def _as_json(value):
    return json.loads(msgspec.json.encode(value))
