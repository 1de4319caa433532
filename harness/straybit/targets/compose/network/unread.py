"""Describe the traffic of an application that the proxy could not read. This module does no I/O."""

from __future__ import annotations

from collections.abc import Iterable

from straybit.engine.capture.unread import Unread
from straybit.targets.compose.network.traffic import link_ends


def describe_unread(unread: Iterable[Unread]) -> list[str]:
    """Return a sentence for each kind of traffic that the proxy could not read."""
    sentences = []
    for traffic in unread:
        caller, callee = link_ends(traffic.link)
        advice = f"; {traffic.advice}" if traffic.advice else ""
        sentences.append(f"Not read between {caller} and {callee}: {traffic.reason}{advice}.")
    return list(dict.fromkeys(sentences))
