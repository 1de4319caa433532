"""Signs that a service reacted to damage: exits, log lines, error replies and unusual requests.

Signs are compared between runs, so they leave out what varies, and the value itself.
This module does no I/O.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator
from enum import IntEnum
from typing import NamedTuple

from straybit.apps.follow.model import RunObservation
from straybit.apps.follow.words import (
    ERROR_CODE_NAME,
)
from straybit.engine.capture.message_names import general_name
from straybit.engine.capture.messages import CapturedMessage, is_setup
from straybit.engine.capture.replies import refusal_in
from straybit.engine.capture.witness import without_tokens
from straybit.quoting.complaints import Complaint
from straybit.targets.compose.network.traffic import ends_of
from straybit_faults.wire import Direction


class SignType(IntEnum):
    """The types of signs. A report quotes the first type that a service showed."""

    EXIT = 0
    LOG = 1
    REFUSAL = 2
    """An error in the answer to the flipped request, or on the way to that answer."""
    ERROR_REPLY = 3
    FAILURE = 4
    """The test's command failed."""
    REQUEST = 5
    """A request that runs without a flip do not send, or send less often."""
    CHANGE = 6
    """A field that is otherwise constant has other content, whatever the wrong value is."""


class Sign(NamedTuple):
    """A sign, in a form that is equal for its repetitions."""

    service: str
    type: SignType
    text: str


class SignCounts(NamedTuple):
    """How often each sign occurred in a run, and the words with which a report quotes it."""

    counts: Counter[Sign]
    words: dict[Sign, str]


def count_signs(run: RunObservation, right: str, wrong: str = "") -> SignCounts:
    """Return everything in a run that may be a sign. `right` and `wrong` are the value's texts."""
    signs = SignCounts(Counter(), {})
    for sign, words in _signs_in(run, Normaliser(right, wrong)):
        signs.counts[sign] += 1
        signs.words.setdefault(sign, words)
    return signs


class Normaliser:
    """Removes the value, numbers and tokens from texts."""

    def __init__(self, *values: str) -> None:
        self._values = [str(value) for value in values if value]

    def __call__(self, text: str) -> str:
        """Return what a text has in common with its repetitions."""
        for value in self._values:
            text = re.sub(rf"(?<!\w){re.escape(value)}(?!\w)", "0", text)
        return without_tokens(text)


def _signs_in(run: RunObservation, normalise: Normaliser) -> Iterator[tuple[Sign, str]]:
    for complaint in run.complaints:
        yield _sign_of_complaint(complaint, normalise), complaint.brief
    for message in run.messages:
        sender, receiver = ends_of(message)
        if refusal := refusal_in(message):
            yield sign_of_reply(message, SignType.ERROR_REPLY, normalise), refusal
        elif message.direction is Direction.UP and not is_setup(message):
            request = f"{receiver} {message.kind} {normalise(general_name(message.identity))}"
            yield Sign(sender, SignType.REQUEST, request), f"sent {message.identity} to {receiver}"


def _sign_of_complaint(complaint: Complaint, normalise: Normaliser) -> Sign:
    type = SignType.EXIT if complaint.is_exit else SignType.LOG
    return Sign(complaint.service, type, complaint.detector.kind_of(normalise(complaint.words)))


def sign_of_reply(reply: CapturedMessage, type: SignType, normalise: Normaliser) -> Sign:
    """Return an error reply as a sign. Two errors are equal if their codes and their texts are."""
    texts = [
        f"{leaf.name} {leaf.text if ERROR_CODE_NAME.search(leaf.name) else normalise(leaf.text)}"
        for leaf in reply.leaves
        if not leaf.field.startswith("header.")
    ]
    about = " ".join([normalise(general_name(reply.identity)), *texts])
    return Sign(ends_of(reply)[0], type, f"{refusal_in(reply)} {about}")
