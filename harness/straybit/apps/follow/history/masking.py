"""Mask the secrets in messages before they are stored.

A judge asks whether bytes are the same in two runs. So hidden bytes are replaced by an alias of
the same length: the start of a keyed hash, followed by asterisks. The key is never stored.
Bytes that cannot be searched for secrets, such as compressed ones, are hidden as a whole.
Their decoded values are kept, and masked one by one.

This module does no I/O.
"""

from __future__ import annotations

import hmac
import re
from collections.abc import Iterable, Iterator

import msgspec

from straybit.apps.follow.history.messages import StoredMessage
from straybit.apps.follow.route.kinds import MessageKind
from straybit.apps.follow.words import CREDENTIAL_NAME, PASSWORD_NAME
from straybit.engine.capture.messages import CapturedMessage, is_setup
from straybit.quoting import gate
from straybit.quoting.patterns import is_secret_name
from straybit_faults.values import Leaf
from straybit_faults.wire import Field

ALIAS_DIGITS = 8

_MASKED = re.compile(rb"\*+")
_PRINTABLE = re.compile(rb"[ -~]*")


def mask_text(text: str) -> str:
    """Return a text without secrets, and without lone surrogates, which JSON cannot hold."""
    return gate.mask(text.encode(errors="replace").decode())


def mask_kind(kind: MessageKind) -> MessageKind:
    """Return the kind that such messages have in a history."""
    return kind._replace(identity=mask_text(kind.identity))


def learn_passwords(messages: Iterable[CapturedMessage]) -> None:
    """Register the secrets among decoded values, so that logs and states lose them, too."""
    for message in messages:
        for leaf in message.leaves:
            if leaf.type == "text" and _has_secret_name(leaf):
                gate.learn_secret(leaf.text)


class MessageMasker:
    """Masks the messages of one history. `key` must be random."""

    def __init__(self, key: bytes) -> None:
        self._key = key

    def mask(self, message: CapturedMessage, *, is_login: bool = False) -> StoredMessage:
        """Return a message to store. Of a login or another set-up, only the name is kept."""
        stored = StoredMessage.of(message)
        resource = mask_text(stored.operation.resource)
        stored = msgspec.structs.replace(
            stored,
            identity=mask_text(stored.identity),
            main_identity=mask_text(stored.main_identity),
            error=mask_text(stored.error),
            statement=b"",
            stored_operation=msgspec.structs.replace(stored.operation, resource=resource),
            stored_part=gate.mask_data(stored.stored_part),
        )
        if is_login or is_setup(message):
            data = self._alias(message.data)
            return msgspec.structs.replace(stored, data=data, fields=(), stored_leaves=())

        masked = bytearray(self._mask_bytes(message.data))
        for start, length in sorted(set(_hidden_spans(message))):
            masked[start : start + length] = self._alias(message.data[start : start + length])
        fields = map(_without_context, message.fields)
        leaves = (self._mask_leaf(leaf, message) for leaf in message.leaves)
        return msgspec.structs.replace(
            stored, data=bytes(masked), fields=tuple(fields), stored_leaves=tuple(leaves)
        )

    def _mask_leaf(self, leaf: Leaf, message: CapturedMessage) -> Leaf:
        hide = self._alias if _is_secret(leaf, message) else self._mask_bytes
        text = hide(leaf.text.encode(errors="replace"))
        return msgspec.structs.replace(
            leaf,
            name=mask_text(leaf.name),
            path=mask_text(leaf.path),
            former="",
            text=text.decode(errors="replace"),
            raw=hide(leaf.raw),
            context=b"",
            steps=tuple(step._replace(context=b"") for step in leaf.steps),
        )

    def _mask_bytes(self, data: bytes) -> bytes:
        masked = gate.mask_bytes(data) if data else data
        if masked == data:
            return data
        return _MASKED.sub(lambda secret: self._alias(data[slice(*secret.span())]), masked)

    def _alias(self, data: bytes) -> bytes:
        digits = hmac.digest(self._key, data, "sha256").hex()[:ALIAS_DIGITS]
        return f"x{digits}".encode().ljust(len(data), b"*")[: len(data)]


def _without_context(field: Field) -> Field:
    """A context has earlier plain text of a compressed stream."""
    return msgspec.structs.replace(field, context=b"") if field.context else field


def _hidden_spans(message: CapturedMessage) -> Iterator[tuple[int, int]]:
    """Yield the start and the length of the bytes that are hidden whatever they hold."""
    for field in message.fields:
        if _is_hidden_header(field, message):
            yield field.at, message.size_of(field)
    for leaf in message.leaves:
        if leaf.steps or _is_secret(leaf, message):
            yield leaf.at, leaf.length


def _has_secret_name(leaf: Leaf) -> bool:
    return is_secret_name(leaf.name) or PASSWORD_NAME.search(leaf.name) is not None


def _is_secret(leaf: Leaf, message: CapturedMessage) -> bool:
    if leaf.unread or _has_secret_name(leaf):
        return True
    field = message.field(leaf.field)
    return field is not None and _is_hidden_header(field, message)


def _is_hidden_header(field: Field, message: CapturedMessage) -> bool:
    if not field.name.startswith(("header.", "trailer.")):
        return False
    is_compressed = not _PRINTABLE.fullmatch(
        message.data, field.at, field.at + message.size_of(field)
    )
    is_credential = CREDENTIAL_NAME.search(field.name) or field.name.endswith("authorization")
    return is_compressed or bool(is_credential)
