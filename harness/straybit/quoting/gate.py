"""The gate: sanitize text from other programs before it is output.

Each process has one set of known secrets, learned from env files, commands and traffic.
Compare text unmasked, and mask it only when you write it: more secrets may be learned in between.

Journals, pages and Markdown are masked automatically. Use `quote` for the terminal.
All functions are thread-safe, and it is safe to mask text more than once.
"""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Iterable, Sequence
from functools import lru_cache
from typing import Any, TypeVar, cast

import msgspec

from straybit.quoting.patterns import COMMON_WORDS, MASK, is_secret_name
from straybit.quoting.private_values import ReadableNames, find_secret_parts, is_public
from straybit.quoting.secrets import Secrets
from straybit_faults.receipt import Receipt
from straybit_faults.text import printable

T = TypeVar("T")

MAX_CACHED_LENGTH = 500
"""Texts up to this length are cached: the journal of a campaign repeats them thousands of times."""

_WORD_SEPARATOR = "\x1f"
"""Joins the words of a command. Regular expressions treat it as white space."""

_LOGIN_WITHOUT_SCHEME = re.compile(r"^([\w.-]*):(?![\w:]*//|\d+/)\S*@")

_secrets = Secrets()


# -- learning --------------------------------------------------------------------------------------


def learn(name: str, value: str | bytes) -> None:
    """Learn from a variable, a header or a field of a message. Most of them hold no secret."""
    _secrets.learn(name, _as_text(value))


def learn_environment(pairs: Iterable[tuple[str, str]]) -> None:
    """Learn from the names and values of a program's environment."""
    for name, value in pairs:
        learn(name, value)


def learn_from_text(text: str | bytes) -> None:
    """Learn the secrets found in a text, such as a URL or the head of an HTTP request."""
    _secrets.learn_from_text(_as_text(text))


def learn_secret(secret: str | bytes) -> None:
    """Learn a value that is known to be a credential, such as the argument of Redis's AUTH."""
    _secrets.add(_as_text(secret))


def learn_private_values(
    values: Iterable[str], declared: Iterable[str], names: ReadableNames
) -> None:
    """Learn the values of private files such as `.env`, except for those that are plain.

    A value that is `declared` to be a secret may be as short as a password.
    """
    declared = set(declared)
    secrets = {value for value in declared if not is_public(value, names)}
    for value in declared.union(values):
        secrets |= find_secret_parts(value, names)
    _secrets.add_public_words(names)
    for secret in secrets:
        _secrets.add_private(secret)


def learn_public_names(names: Iterable[str]) -> None:
    """Learn names that stay readable even if one is also a password, such as those of services."""
    _secrets.add_public(names)


def learn_command(words: Sequence[str]) -> None:
    """Learn the secrets in a command line."""
    learn_from_text(_WORD_SEPARATOR.join(words))


def learn_shell_command(command: str) -> None:
    """Learn the secrets in a shell's command, as written and as its programs receive them."""
    learn_from_text(command)
    lexer = shlex.shlex(command, posix=True, punctuation_chars=True)
    lexer.whitespace_split = True
    lexer.commenters = ""  # a password may contain `#`
    try:
        words = list(lexer)
    except ValueError:  # an open quote, as in a comment
        words = command.split()
    mask_command(words)  # unlike `learn_command`, this learns whole values with spaces


def known_secrets() -> list[str]:
    """Return all secrets, to pass them to `learn_secret` in another process. Never store them."""
    return sorted(_secrets.values)


def forget() -> None:
    """Forget everything except this process's environment."""
    global _secrets  # noqa: PLW0603 - there is one gate in a process
    _secrets = Secrets()
    learn_environment(os.environ.items())


def _as_text(value: str | bytes) -> str:
    return value if isinstance(value, str) else value.decode(errors="replace")


# -- text ------------------------------------------------------------------------------------------


def mask(text: str) -> str:
    """Return the text with `***` for each secret."""
    if len(text) > MAX_CACHED_LENGTH:
        return _secrets.mask(text)
    return _mask_cached(text, _secrets, _secrets.revision)


@lru_cache(maxsize=4096)
def _mask_cached(text: str, secrets: Secrets, _revision: int) -> str:
    return secrets.mask(text)


def mask_known(text: str) -> str:
    """Like `mask`, but only for secrets whose value is known. That leaves source code as it is."""
    return _secrets.mask_known(text)


def quote(text: str) -> str:
    """Return the text as one line, with secrets masked and control characters escaped."""
    return printable(mask(text))


def quote_lines(text: str) -> str:
    """Like `quote`, but keep line breaks."""
    return "\n".join(printable(line) for line in mask(text).split("\n"))


def quote_address(address: str) -> str:
    """Like `quote`, for text that is meant as an address. It may be `user:password@host`."""
    return quote(_LOGIN_WITHOUT_SCHEME.sub(rf"\1:{MASK}@", address))


def mask_command(words: Sequence[str]) -> tuple[str, ...]:
    """Return the words of a command with secrets masked, and learn those secrets."""
    masked = []
    for previous, word in zip(("", *words), words, strict=False):
        option, equals, value = word.partition("=")
        # Mask option values word by word, so that a value with spaces is masked completely.
        if _is_secret_option(previous) and not word.startswith("-"):
            learn_secret(word)
            masked.append(MASK)
        elif value and _is_secret_option(option):
            learn_secret(value)
            masked.append(f"{option}{equals}{MASK}")
        else:
            masked.append(word.replace(_WORD_SEPARATOR, printable(_WORD_SEPARATOR)))
    learn_command(words)
    if not words:
        return ()
    masked_line = mask(_WORD_SEPARATOR.join(masked))
    return tuple(masked_line.split(_WORD_SEPARATOR))


def _is_secret_option(word: str) -> bool:
    is_option = word.startswith("--") and "=" not in word
    return is_option and not word.startswith("--no-") and is_secret_name(word)


def quote_command(words: Sequence[str]) -> str:
    """Return a command as one line for a shell, with secrets masked."""
    return " ".join(_shell_word(word) for word in mask_command(words))


def _shell_word(word: str) -> str:
    if word.isprintable():
        return shlex.quote(word)
    # Inside $'...', a shell turns the escapes back into the characters.
    escaped = word.replace("\\", "\\\\").replace("'", "\\'")
    return f"$'{printable(escaped)}'"


# -- bytes and records -----------------------------------------------------------------------------


def mask_bytes(data: bytes) -> bytes:
    """Return a message with `*` for each byte of a secret, so that offsets stay the same."""
    return _secrets.mask_bytes(data)


def mask_data(data: T) -> T:
    """Return a copy of structs, dictionaries, lists and tuples with all secrets masked.

    Enums, numbers, field names and dictionary keys that are identifiers are not changed.
    """
    return cast("T", _mask_value(data))


def _mask_value(value: Any) -> object:  # noqa: ANN401 - any member of a record
    kind = type(value)
    if kind is str:
        return mask(value)
    if kind is bytes:
        return mask_bytes(value)
    if kind is tuple or kind is list:
        return kind(map(_mask_value, value))
    if kind is dict:
        return _mask_dictionary(value)
    if isinstance(value, msgspec.Struct):
        return _mask_struct(value)
    return value


def _mask_struct(struct: msgspec.Struct) -> msgspec.Struct:
    changes: dict[str, object] = {}
    for name in struct.__struct_fields__:
        if name == "context" and isinstance(struct, Receipt):
            changes[name] = _mask_context(struct)
            continue
        value = getattr(struct, name)
        if value and (masked := _mask_value(value)) != value:
            changes[name] = masked
    if isinstance(struct, Receipt) and "was" in changes:
        changes["became"] = changes["was"]  # it differs from the secret in one character
    return msgspec.structs.replace(struct, **changes) if changes else struct


def _mask_dictionary(dictionary: dict[Any, Any]) -> dict[Any, Any]:
    masked = {}
    for key, value in dictionary.items():
        is_member_name = isinstance(key, str) and key.isidentifier()
        if not is_member_name:
            masked[_mask_value(key)] = _mask_value(value)
        elif type(value) is str and value and is_secret_name(key) and value not in COMMON_WORDS:
            masked[key] = MASK
        else:
            masked[key] = _mask_value(value)
    if dictionary.keys() >= {"context", "context_at", "link", "direction"}:
        masked["context"] = _mask_context(msgspec.convert(dictionary, Receipt))
    return masked


def _mask_context(receipt: Receipt) -> str:
    """Return a receipt's hex context with secrets masked, except for the flipped bytes."""
    try:
        sent = bytes.fromhex(receipt.context)
    except ValueError:
        return receipt.context
    # A secret is recognised by its bytes before the flip.
    original = bytearray(sent)
    flipped = []
    for offset, before, _ in receipt.bytes:
        index = offset - receipt.context_at
        if 0 <= index < len(sent):
            original[index] = before
            flipped.append(index)
    masked = bytearray(_secrets.mask_bytes(bytes(original), is_excerpt=True))
    for index in flipped:
        masked[index] = sent[index]
    return masked.hex()


forget()
