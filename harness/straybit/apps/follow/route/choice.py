"""Choose the value to follow: what the test sends, and what gets furthest; pure."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import IntEnum
from functools import cached_property

from straybit.apps.follow.hops import HopVerdict, Route
from straybit.apps.follow.route.kinds import MessageKind, kind_of
from straybit.apps.follow.route.spelling import Excerpt
from straybit.apps.follow.route.value import (
    MIN_DISTINCTIVE_LENGTH,
    VaryingValue,
    find_matches,
    kinds_with,
    text_of,
    value_in_run,
)
from straybit.apps.follow.words import (
    ACCOUNT_NAME,
    AMOUNT_NAME,
    CREDENTIAL_NAME,
    DIGEST_NAME,
    ID_OR_TIME_NAME,
    OPTION_NAME,
    PASSWORD_NAME,
    STATUS_TEXT,
)
from straybit.engine.capture.logins import Conversations
from straybit.engine.capture.messages import Capture, CapturedMessage, is_setup
from straybit.engine.capture.run_index import replies_to
from straybit.quoting import gate
from straybit.quoting.patterns import is_secret_name
from straybit.targets.compose.network.traffic import TEST, ends_of, link_ends
from straybit_faults.values import Leaf

MIN_VALUE_LENGTH = 2
MIN_TOKEN_LENGTH = 16
MAX_CANDIDATES = 100
"""Number of values whose routes are compared. Those of the best sorts are taken."""
MAX_MESSAGES_PER_KIND = 50
"""Number of messages of one kind that are read to choose a value. Its route is found in all."""

_KOMBU_WRAPPER = ".__value__"
"""How Celery's JSON wraps a decimal number."""

_CHECKSUM_TEXT = re.compile(r"(?=.*\d)[\w+/=:-]+")
_GENERATED = re.compile(r"(?=.*\d)[\da-f-]{16,}|\d{4}-\d\d-\d\d.*|1\d{9}(?:\d{3}|\.\d+)?", re.I)


class _Sort(IntEnum):
    """Sorts of values, the most interesting one first."""

    AMOUNT = 0
    TEXT = 1
    INTEGER = 2
    UPLOAD = 3
    ID = 4


@dataclass(frozen=True)
class _Candidate:
    """A value, and the leaf of the last baseline run in which it was found."""

    value: str
    message: CapturedMessage
    leaf: Leaf

    @cached_property
    def sort(self) -> _Sort:
        leaf = self.leaf
        if isinstance(text_of(self.message, leaf), Excerpt):
            return _Sort.UPLOAD
        if leaf.type in ("uuid", "time") or ID_OR_TIME_NAME.search(leaf.name):
            return _Sort.ID
        if _GENERATED.fullmatch(leaf.text):
            return _Sort.ID
        if leaf.type != "number":
            return _Sort.TEXT
        is_amount = not leaf.text.lstrip("-").isdigit() or AMOUNT_NAME.search(leaf.name)
        return _Sort.AMOUNT if is_amount else _Sort.INTEGER


def values_of(runs: Sequence[Capture]) -> list[str]:
    """Return the values that can be followed in these baseline runs, the best one first.

    They are those that the test sends, or else those that it gets, if it sends no data.
    """
    logins = Conversations(runs)
    earlier, messages = (_sample(run.messages) for run in runs[-2:])
    with_test = [message for message in messages if TEST in ends_of(message)]
    token_requests = _token_requests(with_test, runs[-1].messages)
    accounts = {name for message in with_test for name in _account_names(message)}
    candidates = [
        candidate
        for candidate in _candidates(earlier, with_test)
        if _is_data(candidate, logins)
        and candidate.leaf.text not in accounts
        and (id(candidate.message) not in token_requests or candidate.sort is _Sort.AMOUNT)
    ]
    sent = [candidate for candidate in candidates if ends_of(candidate.message)[0] == TEST]
    sends_data = any(candidate.sort < _Sort.ID for candidate in sent)
    chosen = sorted(sent if sends_data else candidates, key=lambda candidate: candidate.sort)

    def rank(candidate: _Candidate) -> tuple[int, ...]:
        kinds = kinds_with(candidate.value, messages)
        services = {name for link, *_ in kinds for name in link_ends(link)}
        is_in_login = candidate.sort is not _Sort.AMOUNT and _has_password(candidate.message)
        stays = (is_in_login, len(kinds) < 2, candidate.sort is _Sort.ID, len(services) <= 2)
        comes_back = any(kind.receiver == TEST for kind in kinds)
        # A short constant, such as `all`, also stands in messages that have nothing to do with it.
        is_common = not isinstance(candidate.value, VaryingValue) and (
            len(candidate.value) < MIN_DISTINCTIVE_LENGTH
        )
        return *stays, candidate.sort, is_common, -len(services), not comes_back, -len(kinds)

    ranked = sorted(chosen[:MAX_CANDIDATES], key=rank)
    return list(dict.fromkeys(candidate.value for candidate in ranked))


def value_called(name: str, runs: Sequence[Capture]) -> str:
    """Return the value that `--follow NAME` means: that text if a value has it, else a member."""
    messages = [message for message in runs[-1].messages if not is_setup(message)]
    for message in messages:
        # The names of the members of a Redis hash are values, too.
        whole_values = (one.leaf for one in find_matches(name, message) if one.word is None)
        if any(leaf.name not in message.protocol.member_names for leaf in whole_values):
            return name
    messages.sort(key=lambda message: (ends_of(message)[0] != TEST, TEST not in ends_of(message)))
    for candidate in _candidates(runs[-2].messages, messages):
        leaf = candidate.leaf
        if name in (
            candidate.value,
            leaf.name.removesuffix(_KOMBU_WRAPPER),
            leaf.name.rpartition(".")[2],
            leaf.path,
        ):
            return candidate.value
    return name


def value_like(route: Route, runs: Sequence[Capture]) -> str | None:
    """Return the value of an earlier route. If the test has changed it, return its successor."""
    messages = [message for message in runs[-1].messages if not is_setup(message)]
    value = value_called(route.value, runs)
    if any(kind.sender == TEST for kind in kinds_with(value, messages)):
        return value
    protected = [hop for hop in route.hops if hop.verdict is HopVerdict.NOTICED]
    spots = {(hop.ends, hop.message, hop.field) for hop in protected or route.hops}
    successors = [
        candidate.value
        for candidate in _candidates(runs[-2].messages, messages)
        if (ends_of(candidate.message), kind_of(candidate.message).identity, candidate.leaf.path)
        in spots
    ]
    if successors and value not in successors:
        is_inside = any(value in successor for successor in successors)
        if not is_inside or not kinds_with(value, messages):
            return successors[0]
    return value if kinds_with(value, messages) else None


def _sample(run: Sequence[CapturedMessage]) -> list[CapturedMessage]:
    """Return the first messages of each kind. Later ones hardly change which value is best."""
    counts: Counter[MessageKind] = Counter()
    sample = []
    for message in run:
        kind = kind_of(message)
        counts[kind] += 1
        if counts[kind] <= MAX_MESSAGES_PER_KIND:
            sample.append(message)
    return sample


def _candidates(
    earlier_run: Sequence[CapturedMessage], messages: Sequence[CapturedMessage]
) -> Iterator[_Candidate]:
    """Yield the values in some messages of the last run that the run before it has as well."""
    earlier: dict[tuple[MessageKind, str], list[str]] = {}
    for message in earlier_run:
        for leaf in message.leaves:
            earlier.setdefault((kind_of(message), leaf.path), []).append(leaf.text)
    texts_by_spot = {spot: set(texts) for spot, texts in earlier.items()}
    constants = set().union(*texts_by_spot.values())

    counts: Counter[tuple[MessageKind, str]] = Counter()
    for message in messages:
        for leaf in message.leaves:
            spot = (kind_of(message), leaf.path)
            index = counts[spot]
            counts[spot] += 1
            text = text_of(message, leaf)
            if leaf.text in texts_by_spot.get(spot, constants):
                yield _Candidate(text, message, leaf)
            elif index < len(earlier.get(spot, ())):
                varying = VaryingValue.at(leaf.name.removesuffix(_KOMBU_WRAPPER), *spot, index)
                is_upload = isinstance(text, Excerpt)
                if is_upload and text == value_in_run(varying, earlier_run):  # the same size
                    varying = VaryingValue.at(text, *spot, index)
                yield _Candidate(varying, message, leaf)


def _has_password(message: CapturedMessage) -> bool:
    return any(PASSWORD_NAME.search(leaf.name) for leaf in message.leaves)


def _account_names(message: CapturedMessage) -> list[str]:
    """Return the values of a login that say who logs in.

    If their names do not tell, take the text before the password, or else the one after it.
    """
    if not _has_password(message):
        return []
    if named := [leaf.text for leaf in message.leaves if ACCOUNT_NAME.search(leaf.name)]:
        return named

    password = next(leaf for leaf in message.leaves if PASSWORD_NAME.search(leaf.name))
    position = message.leaves.index(password)
    before, after = message.leaves[:position], message.leaves[position + 1 :]
    for leaf in (*reversed(before), *after):
        if leaf.type == "text" and leaf.field == password.field:
            return [leaf.text]
    return []


def _token_requests(
    messages: Sequence[CapturedMessage], run: Sequence[CapturedMessage]
) -> set[int]:
    """Return the `id` of each message that asks for a token, which later requests send."""
    last_uses = {
        message.data[field.at : field.at + message.size_of(field)]: message.at
        for message in run
        if (field := message.field("header.authorization"))
    }

    def asks_for_token(message: CapturedMessage) -> bool:
        later_logins = [login for login, at in last_uses.items() if at > message.at]
        replies = replies_to(message, run) if later_logins else ()
        tokens = [
            leaf.text.encode(errors="replace")
            for reply in replies
            for leaf in reply.leaves
            if len(leaf.text) >= MIN_TOKEN_LENGTH
        ]
        return any(token in login for token in tokens for login in later_logins)

    return {id(message) for message in messages if asks_for_token(message)}


def _is_data(candidate: _Candidate, logins: Conversations) -> bool:
    """Return whether a value is the application's data, and may be shown."""
    message, leaf = candidate.message, candidate.leaf
    is_outside_data = leaf.field.startswith("header.") or leaf.path == "target"
    is_choice = leaf.text.isalpha() and leaf.field == "body" and ends_of(message)[0] == TEST
    is_too_short = len(leaf.text) < MIN_VALUE_LENGTH and not is_choice  # as in vote=b
    if is_outside_data or is_setup(message) or is_too_short:
        return False
    is_short_binary = leaf.type == "bytes" and candidate.sort is not _Sort.UPLOAD
    if is_short_binary or not any(map(str.isalnum, leaf.text)):
        return False
    if logins.is_login(message) and candidate.sort is not _Sort.AMOUNT:
        return False
    may_be_secret = CREDENTIAL_NAME.search(leaf.path) and candidate.sort is not _Sort.AMOUNT
    if may_be_secret or is_secret_name(leaf.name) or gate.mask(leaf.text) != leaf.text:
        return False
    is_checksum = DIGEST_NAME.search(leaf.name) and _CHECKSUM_TEXT.fullmatch(leaf.text)
    is_status = OPTION_NAME.search(leaf.name) or STATUS_TEXT.fullmatch(leaf.text)
    return not is_checksum and not is_status
