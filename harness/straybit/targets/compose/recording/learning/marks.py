"""Find the saved text that a replay replaces by an id, and the names that it must make unique."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from straybit.quoting.patterns import looks_random
from straybit.targets.compose.recording.exchanges import Exchange
from straybit.targets.compose.recording.learning.credentials import is_token
from straybit.targets.compose.recording.learning.fields import Field, Place, fields_of
from straybit.targets.compose.recording.learning.named import NamedPasswords
from straybit.targets.compose.recording.learning.seen import Before, has_word, letters_of

MAX_WORDS_PER_FIELD = 40
MIN_WORD_LENGTH = 4

_PHRASE = re.compile(r"[^\W\d_][\w ,!?'-]{1,200}\.?")
_WORD = re.compile(r"(?<![\w<\\/])[^\W\d_][^\W_]{3,}(?![\w=]|\\?\"?:)")
"""Matches a word in a text, apart from the names of tags, attributes and properties."""
_NAMING = frozenset({"title", "name", "slug", "subject", "key", "label", "filename", "identifier"})
_TYPED = _NAMING | {
    *("", "body", "text", "content", "message", "summary", "description", "comment", "note"),
    *("value", "notes", "caption"),
}


@dataclass(frozen=True)
class Word:
    """A text in recorded HTTP requests, such as a title, that a replay may replace by a new one.

    If it `is_new`, it is distinctive enough to be replaced wherever it occurs. Otherwise it is an
    ordinary word, which may also occur by chance. If it `ignores_case`, the application has changed
    its case, as a wiki does with a file's name.
    """

    text: str
    is_new: bool
    ignores_case: bool = False

    @property
    def pattern(self) -> str:
        """A regular expression that finds a text which the user typed, in an HTTP request's field.

        If that text is an ordinary word, it only matches the whole value, or a file's name without
        its extension.
        """
        text = re.escape(self.text)
        if self.ignores_case:
            text = f"(?i:{text})"
        if self.is_new:
            return rf"(?<![A-Za-z0-9]){text}(?![A-Za-z0-9])"
        return rf"^{text}(?=\s*$|\.\w{{1,5}}$)"


@dataclass(frozen=True, kw_only=True)
class Mark:
    """A text that the user saved during a recording, which a replay replaces by a unique id.

    The HTTP request `write` has sent it in `field`, and the replies in `shown_by` show it. For an
    uploaded binary file, `word` is None, and the id is appended to the file instead.
    """

    write: Exchange
    field: Field
    word: Word | None
    shown_by: Sequence[Exchange]


def find_marks(
    exchanges: Sequence[Exchange], passwords: NamedPasswords, suggested: str
) -> list[Mark]:
    """Find the texts that the user may have saved: sent in a request, and shown in a later reply.

    The likeliest comes first, and each field of a recorded HTTP request gives at most one.
    `suggested` is a word that the user was asked to save.
    """
    login_path = passwords.logins[0].path if passwords.logins else None
    ranked: dict[str | bytes, tuple[tuple[int, ...], Mark]] = {}
    for write in exchanges:
        is_login = write in passwords.logins and write.path == login_path
        if not write.may_change_data or write.status >= 400:
            continue
        before = Before(exchanges, write)
        later = [one for one in exchanges if write.precedes(one) and one.status // 100 == 2]
        for field in fields_of(write):
            if is_token(field) or passwords.is_password(field):
                continue
            if is_login and not (suggested and suggested in field.value):
                continue
            marks = _find_in_field(write, field, before, later, suggested)
            scored = [(_rank(mark, before, suggested), mark) for mark in marks]
            if not scored:
                continue
            rank, mark = max(scored, key=lambda pair: pair[0])
            text = mark.word.text if mark.word else field.data
            is_better = text in ranked and ranked[text][1].write is write and rank > ranked[text][0]
            if text not in ranked or is_better:
                ranked[text] = rank, mark
    return [mark for _, mark in sorted(ranked.values(), key=lambda pair: pair[0], reverse=True)]


def _find_in_field(
    write: Exchange, field: Field, before: Before, later: Sequence[Exchange], suggested: str
) -> Iterator[Mark]:
    if field.data:
        if shown_by := [one for one in later if one.reply == field.data]:
            yield Mark(write=write, field=field, word=None, shown_by=shown_by)
        return
    if field.place not in (Place.BODY, Place.FILE, Place.FILE_NAME, Place.QUERY):
        return
    for text in _texts_in(field, suggested):
        word = Word(text, is_new=not before.has(text))
        if not re.search(word.pattern, field.value):
            continue
        if before.is_in_pages(text) and field.last_word not in _TYPED:
            continue  # it was chosen from a list
        if shown_by := [one for one in later if _shows(one, text)]:
            yield Mark(write=write, field=field, word=word, shown_by=shown_by)


def _shows(exchange: Exchange, text: str) -> bool:
    is_program = exchange.is_asset and text not in exchange.target
    return not is_program and has_word(exchange.text, text)


def _texts_in(field: Field, suggested: str) -> list[str]:
    value = stem_of(field.value) if field.place is Place.FILE_NAME else field.value.strip()
    if suggested and suggested in value:
        return [suggested]
    is_generated = looks_random(value) and " " not in value and field.last_word not in _TYPED
    if is_generated:
        return []
    if _PHRASE.fullmatch(value):
        return [value]
    return list(dict.fromkeys(_WORD.findall(value)))[:MAX_WORDS_PER_FIELD]


def stem_of(filename: str) -> str:
    """Return the name of a file without its extension."""
    return re.sub(r"\.\w{1,5}$", "", filename)


def _rank(mark: Mark, before: Before, suggested: str) -> tuple[int, ...]:
    """Return a sort key that is highest for the recorded text that the user most likely saved.

    An uploaded file's content ranks above its name, and a later request above an earlier one.
    """
    field, text = mark.field, mark.word.text if mark.word else ""
    return (
        field.place is Place.FILE and not (text and before.has(text)),
        bool(text) and text == suggested,
        not (text and before.is_in_pages(text)),
        not (text and before.has(text)),
        field.last_word in _TYPED,
        field.place is not Place.QUERY,
        mark.write.began,
        field.place is not Place.FILE_NAME,
        not text.isupper(),
        len(text),
    )


def find_names(writes: Sequence[Exchange], before: Before) -> Iterator[Word]:
    """Yield the names of the files and items that recorded HTTP requests have created.

    A replay may have to make those names unique.
    """
    for write in writes:
        fields = fields_of(write)
        segments = [one for one in fields if one.place is Place.PATH and one.value]
        for field in fields:
            is_named = field.place in (Place.BODY, Place.QUERY) and field.last_word in _NAMING
            is_target = write.method in ("PUT", "MKCOL", "MKCALENDAR") and [field] == segments[-1:]
            stem = stem_of(field.value)
            if not stem or is_token(field):
                continue
            if field.place is Place.FILE_NAME or (
                (is_named or is_target) and not before.is_in_pages(stem) and not stem.isdigit()
            ):
                is_new = len(stem) >= MIN_WORD_LENGTH and not before.has(stem)
                spelling = _find_spelling(field, fields)
                yield Word(spelling, is_new=is_new, ignores_case=spelling != stem)
            elif is_named and field.place is Place.QUERY and _was_asked_for(stem, before):
                yield Word(stem, is_new=True)


def _find_spelling(name: Field, fields: Sequence[Field]) -> str:
    """Return the name of an uploaded file or a new item as the application will store it.

    The extension is removed. If a form repeats a file's name in another case, that spelling is
    used.
    """
    if name.place is Place.FILE_NAME:
        for field in fields:
            if field.place is Place.BODY and field.value.lower() == name.value.lower():
                return stem_of(field.value)
    return stem_of(name.value)


def _was_asked_for(name: str, before: Before) -> bool:
    """Return whether the recorded browser sent a name before any HTTP reply contained it.

    Such a name is the user's own invention, even if a reply repeats it: a wiki shows the name of a
    page that does not exist yet, after a search or in its empty form. A URL may have the name with
    other characters for its spaces.
    """
    letters = letters_of(name)
    if len(letters) < MIN_WORD_LENGTH or letters.isdigit():
        return False
    for request in before.exchanges:
        for field in fields_of(request):
            if letters_of(field.value) == letters:
                seen = Before(before.exchanges, request)
                return not (seen.has(name) or seen.has(field.value))
    return False
