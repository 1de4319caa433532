"""Find the end of the login on a connection whose protocol is unknown.

A login must not be flipped, since that might select another database.

This module does no I/O.
"""

from __future__ import annotations

import base64
import re
from collections import defaultdict
from collections.abc import Iterator, Sequence

from straybit.engine.capture.messages import Capture, CapturedMessage
from straybit.quoting import gate
from straybit_faults.wire import Direction

UNKNOWN = "turns"
"""The wire for unknown protocols."""

MAX_LOGIN_MESSAGES = 8
"""Number of messages at the start of a connection that are searched for the steps of a login."""

MAX_NEGOTIATION_MESSAGES = 32
"""Number of messages at the start of a connection that are searched for credentials."""

MAX_LOGIN_BYTES = 4_096
"""A longer request is not searched for credentials."""

ConnectionKey = tuple[str, int]
"""A link, and the index of a connection among those that a test uses on it.

Connections are ordered by their first messages.
"""

_WORD = re.compile(rb"[A-Za-z][\w:.-]{2,20}")
_LOGIN_COMMAND = re.compile(
    rb"(?:\w*\d\w* )?(?:auth|authenticate|authinfo|login|pass|password|sasl) [ -~]+\s*",
    re.IGNORECASE,
)
"""A login in SMTP, IMAP (after a tag), POP3, FTP, NNTP or IRC."""
_PROMPT = re.compile(rb"^(?:334|\+)(?: \S*)?\s*$|pass(?:word|phrase)\W{0,4}$", re.IGNORECASE)
"""An answer that asks for a credential: SASL's challenge (RFC 4954, RFC 9051), or a prompt."""
_BASE64 = re.compile(rb"[A-Za-z0-9+/]{6,}={0,2}")


class Conversations:
    """The connections with an unknown protocol in the last of several runs.

    In a login with several steps, the client answers a random challenge, so its request
    differs in each run. Servers answer each step of a login, and each setting, with the same few
    bytes. So the login ends no later than the first answer that has a different size than the
    first answer. If there is no such answer, as on a connection with one request, the login ends
    with the first answer.

    A negotiation, such as SMTP's EHLO, gets answers of any size before the login begins.
    So a login also lasts until the answer to the last request that has a credential.
    These credentials are registered for redaction.
    """

    def __init__(self, runs: Sequence[Capture]) -> None:
        *earlier_runs, last_run = map(connections_in, runs)
        self._messages: dict[tuple[str, int], list[CapturedMessage]] = {}
        self._login_ends: dict[tuple[str, int], int] = {}
        self._credential_turns: dict[tuple[str, int], set[int]] = {}
        for key, messages in last_run.items():
            connection = (messages[0].link, messages[0].connection)
            counterparts = [run[key] for run in earlier_runs if key in run]
            self._messages[connection] = messages
            login_end = _first_turn_after_login(messages, counterparts)
            credentials = {step.turn: step for step in _requests_with_credentials(messages)}
            for turn, step in credentials.items():
                next_request = turn + 2
                login_end = max(login_end, next_request)
                if next_request not in credentials:  # earlier steps have the name of the user
                    _learn_password(step.data)
            self._login_ends[connection] = login_end
            self._credential_turns[connection] = set(credentials)

    def is_login(self, message: CapturedMessage) -> bool:
        """Return whether a message may belong to a login."""
        login_end = self._login_ends.get((message.link, message.connection), 0)
        return message.wire == UNKNOWN and message.turn < login_end

    def label(self, message: CapturedMessage) -> str:
        """Return the first word of the request that a message belongs to.

        Messages of an unknown protocol have no other name. A credential is never used as one.
        """
        connection = (message.link, message.connection)
        for other in reversed(self._messages.get(connection, ())):
            if other.direction is Direction.UP and other.turn <= message.turn:
                if other.turn in self._credential_turns[connection]:
                    return ""
                word = _WORD.search(other.data)
                return "" if word is None else word[0].decode()
        return ""


def connections_in(capture: Capture) -> dict[ConnectionKey, list[CapturedMessage]]:
    """Return the messages of each connection whose protocol is unknown."""
    indexes_by_link: dict[str, dict[int, int]] = defaultdict(dict)
    connections: dict[ConnectionKey, list[CapturedMessage]] = defaultdict(list)
    for message in capture.messages:
        if message.wire == UNKNOWN:
            indexes = indexes_by_link[message.link]
            index = indexes.setdefault(message.connection, len(indexes))
            connections[message.link, index].append(message)
    return dict(connections)


def _requests_with_credentials(messages: Sequence[CapturedMessage]) -> Iterator[CapturedMessage]:
    """Yield the login commands, the replies to prompts, and the requests with a known secret."""
    is_prompted = False
    for message in messages[:MAX_NEGOTIATION_MESSAGES]:
        data = message.data
        if len(data) > MAX_LOGIN_BYTES:
            is_prompted = False
        elif message.direction is Direction.DOWN:
            is_prompted = _PROMPT.search(data) is not None
        elif is_prompted or _LOGIN_COMMAND.fullmatch(data) or _has_known_secret(data):
            yield message


def _has_known_secret(request: bytes) -> bool:
    """Return whether a request has a secret, such as one from the environment, also in base64."""
    spellings = [request, *map(_from_base64, _BASE64.findall(request))]
    return any(gate.mask_bytes(spelling) != spelling for spelling in spellings)


def _learn_password(request: bytes) -> None:
    """Register the password in the last step of a login: its last word, which may be in base64."""
    words = request.split()
    is_bare = len(words) == 1 and request.strip().decode(errors="replace").isprintable()
    if not (is_bare or _LOGIN_COMMAND.fullmatch(request)):
        return
    password = words[-1].strip(b'"')
    gate.learn_secret(password)
    decoded = _from_base64(password).rpartition(b"\0")[2]  # RFC 4616: user NUL password
    if decoded.isascii():
        gate.learn_secret(decoded)


def _from_base64(word: bytes) -> bytes:
    """Decode a word. Return no bytes if it is not base64."""
    try:
        return base64.b64decode(word, validate=True)
    except ValueError:
        return b""


def _first_turn_after_login(
    messages: Sequence[CapturedMessage], counterparts: Sequence[Sequence[CapturedMessage]]
) -> int:
    """Return the turn of the first message that certainly follows the login.

    `counterparts` are the messages of the same connection in other runs.
    """
    if messages[0].turn > 1:
        return 0  # the connection was opened before the test began
    later = messages[_count_login_steps(messages, counterparts) :]
    request_turns = (message.turn for message in later if message.direction is Direction.UP)
    first_request = next(request_turns, 0)
    answers = [
        message
        for message in later
        if message.direction is Direction.DOWN and message.turn > first_request
    ]
    if not answers:
        return messages[-1].turn + 1
    for answer in answers:
        if len(answer.data) != len(answers[0].data):
            return answer.turn
    return answers[0].turn


def _count_login_steps(
    messages: Sequence[CapturedMessage], counterparts: Sequence[Sequence[CapturedMessage]]
) -> int:
    """Return the number of messages up to the answer to the last step of a login.

    Return 0 if the login has a single step. A later step is a request that differs between runs.
    Timing decides how a client's bytes are split into messages, so a request is also compared
    with the bytes at the same offset in the other runs.
    """
    other_streams = [_client_bytes(counterpart) for counterpart in counterparts]
    steps = 0
    start = 0
    for index, message in enumerate(messages[:MAX_LOGIN_MESSAGES]):
        if message.direction is not Direction.UP:
            continue
        stop = start + len(message.data)
        differs = any(
            index < len(other) and message.data not in (other[index].data, stream[start:stop])
            for other, stream in zip(counterparts, other_streams, strict=True)
        )
        if start > 0 and differs:
            steps = index + 2  # this request and its answer
        start = stop
    return steps


def _client_bytes(messages: Sequence[CapturedMessage]) -> bytes:
    return b"".join(message.data for message in messages if message.direction is Direction.UP)
