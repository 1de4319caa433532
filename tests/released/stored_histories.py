"""Compare the histories that a released version has stored with what today's reader makes of them."""

import json

import msgspec
from shapes import lacking

from straybit.causes.kinds import CauseKind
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
    for name in ("faults", "side_faults"):
        for period, shown in zip(getattr(history, name), members[name], strict=True):
            shown["diagnosis"] = _as_diagnosis(period.diagnosis)
            shown["obstacle"] = _as_diagnosis(period.obstacle)
    return members


def _as_diagnosis(cause):
    """Return a cause as the formats up to 3 had it."""
    return cause and {
        "cause": cause.evidence,
        "remedy": cause.remedy.text,
        "services": list(cause.services),
        "has_left_data": cause.kind is CauseKind.DATA_LEFT_BEHIND,
    }


def _as_json(value):
    return json.loads(msgspec.json.encode(value))
