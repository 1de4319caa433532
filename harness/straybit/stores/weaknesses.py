"""Decide from a survey whether a store has a weakness. This module does no I/O."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from enum import Enum, auto

from straybit.chaos.history.survey import StoreSurvey
from straybit.stores.facts import Weakness


class Presence(Enum):
    """What a survey says about a weakness."""

    SHOWN = auto()
    POSSIBLE = auto()
    RULED_OUT = auto()


@dataclass(frozen=True)
class Assessment:
    """`evidence` quotes the values that decide, or says what is unknown."""

    weakness: Weakness
    presence: Presence
    evidence: str = ""


def assess(weakness: Weakness, survey: StoreSurvey | None) -> Assessment:
    """One node is enough to show a weakness. To rule it out, all must have told their settings."""
    if not weakness.when:
        return Assessment(weakness, Presence.POSSIBLE)
    if survey is None:
        return _unread(weakness, weakness.when)
    in_force = {name: survey.described | node.settings for name, node in survey.nodes.items()}
    if weak := [node for node, settings in in_force.items() if is_met(weakness, settings)]:
        return Assessment(
            weakness, Presence.SHOWN, _quote(survey, dict.fromkeys(weak, weakness.when))
        )

    safe = {node: _safe_among(weakness, settings) for node, settings in in_force.items()}
    # A node that has told all its settings may lack one, as a primary lacks those of a standby.
    undecided = [node for node in in_force if not safe[node]]
    silent = [node for node in undecided if "settings" in survey.nodes[node].unseen]
    if silent or len(undecided) == len(in_force):
        told = in_force[(silent or undecided)[0]]
        return _unread(weakness, [name for name in weakness.when if name not in told])
    return Assessment(weakness, Presence.RULED_OUT, _quote(survey, safe))


def is_met(weakness: Weakness, settings: Mapping[str, str]) -> bool:
    """Return whether some settings show a weakness."""
    is_told = bool(weakness.when) and weakness.when.keys() <= settings.keys()
    return is_told and not _safe_among(weakness, settings)


def quote_setting(name: str, value: str) -> str:
    """Return a phrase such as "`fsync` is off"."""
    return f"`{name}` is {value or 'empty'}"


def _safe_among(weakness: Weakness, settings: Mapping[str, str]) -> list[str]:
    told = (name for name in weakness.when if name in settings)
    return [name for name in told if not re.fullmatch(weakness.when[name], settings[name])]


def _unread(weakness: Weakness, names: Iterable[str]) -> Assessment:
    listed = " or ".join(f"`{name}`" for name in names)
    return Assessment(weakness, Presence.POSSIBLE, f"straybit could not read {listed}")


def _quote(survey: StoreSurvey, names_by_node: Mapping[str, Iterable[str]]) -> str:
    nodes_by_phrase: dict[str, list[str]] = defaultdict(list)
    for node, names in names_by_node.items():
        for name in names:
            if name in survey.described:
                origin = survey.origins.get(name)
                place = f"as for {origin}" if origin else "in the description"
                nodes_by_phrase[f"{quote_setting(name, survey.described[name])} {place}"] = []
            else:
                nodes_by_phrase[quote_setting(name, survey.nodes[node].settings[name])].append(node)
    return ", and ".join(_with_place(phrase, nodes) for phrase, nodes in nodes_by_phrase.items())


def _with_place(phrase: str, nodes: list[str]) -> str:
    if not nodes:
        return phrase
    preposition = "for" if phrase.lower().endswith(" on") else "on"
    return f"{phrase} {preposition} {', '.join(nodes)}"
