"""Derive from a recorded HTTP reply how a replay can tell that its request has succeeded."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from urllib.parse import unquote, urlsplit

from straybit.targets.compose.recording.exchanges import Exchange
from straybit.targets.compose.recording.learning.fields import placeholder
from straybit.targets.compose.recording.learning.seen import letters_of
from straybit_faults.visit.records import Expect
from straybit_faults.visit.templates import literal

_SUCCESS = re.compile(r'"(?:success|ok)": ?true|"(?:result|status)": ?"(?:success|ok|pass)"', re.I)
_FAILURES = ('"error":', '"errors":')
_HEADINGS = (r"<h1\b[^<>]*>([^<>]{4,80})</h1>", r"<title>([^<>]{4,80})</title>")


def expect_like(exchange: Exchange, sent: Mapping[str, str], new_words: Iterable[str]) -> Expect:
    """Derive from a recorded HTTP reply the conditions by which a replay recognises success.

    The status alone is not enough: a refused form may get 200, and a lost session a redirection.
    `new_words` are the texts that differ in each replay. `sent` has those that this request
    contains, by their placeholders' names.
    """
    if exchange.status // 100 == 3 and (location := exchange.reply_header("location")):
        return Expect(status=exchange.status, to=_generalize(urlsplit(location).path, new_words))
    if not exchange.may_change_data and exchange.status // 100 == 2:
        return Expect()
    if exchange.status != 200:
        return Expect(status=exchange.status)
    if not exchange.text.lstrip().startswith("{"):
        shown = [name for name, word in sent.items() if word in exchange.text]
        return Expect(status=200, shows=tuple(map(placeholder, shown[:1])))
    if success := _SUCCESS.search(exchange.text):
        return Expect(status=200, shows=(success[0],))
    return Expect(status=200, lacks=tuple(one for one in _FAILURES if one not in exchange.text))


def _generalize(path: str, new_words: Iterable[str]) -> str:
    """Turn a URL path into a pattern, with `*` for each segment that may differ in a replay.

    A segment may differ if it has a digit, or a text that each replay makes unique (`new_words`).
    Case and punctuation are ignored in that comparison.
    """
    letters = list(filter(None, map(letters_of, new_words)))
    segments = []
    for segment in (path or "/").split("/"):
        has_word = any(word in letters_of(unquote(segment)) for word in letters)
        segments.append("*" if has_word or re.search(r"\d", segment) else literal(segment))
    return "/".join(segments)


def expect_page(exchange: Exchange, passwords: Iterable[str]) -> Expect:
    """Return the text that a recorded web page must still show after a fault, such as its heading.

    For a reply in plain text, it is taken from the start of the body.
    """
    is_text = exchange.reply_header("content-type").startswith("text/plain")
    for pattern in (r"\A\s*(.{4,40})",) if is_text else _HEADINGS:
        if found := re.search(pattern, exchange.text):
            steady = max(re.split(r"\S*\d\S*|\n", found[1]), key=len).strip()  # without any count
            if any(one in found[1] for one in passwords):
                break
            return Expect(shows=(literal(steady),) if steady else ())
    return Expect()
