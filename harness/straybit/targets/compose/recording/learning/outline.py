"""The requests of one candidate for a visit, and where each of their values comes from."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial

from msgspec import to_builtins
from msgspec.structs import replace

from straybit.quoting.patterns import is_secret_name, looks_random
from straybit.targets.compose.recording.exchanges import Exchange, RecordingError
from straybit.targets.compose.recording.learning.credentials import (
    BY_HAND,
    Variables,
    basic_login,
    is_signature,
    is_token,
    unused_name,
)
from straybit.targets.compose.recording.learning.evidence import is_positional
from straybit.targets.compose.recording.learning.expectations import expect_like, expect_page
from straybit.targets.compose.recording.learning.fields import (
    CONTEXT_HEADERS,
    Field,
    Place,
    cookies_of,
    placeholder,
    rewrite,
)
from straybit.targets.compose.recording.learning.parts import values_in
from straybit.targets.compose.recording.learning.passwords import Passwords
from straybit.targets.compose.recording.learning.sources import Source, Sources
from straybit.targets.compose.recording.learning.story import Story
from straybit.targets.compose.recording.learning.takes import cookies_set_by
from straybit_faults.visit.records import ID, NAME, Request, Section, Take, Visit, texts_in
from straybit_faults.visit.templates import fill, literal, placeholders_in

MIN_KEY_LENGTH = 20
"""The shortest user name in HTTP Basic that may really be an API key, with a dummy password."""

_ORDINARY_ACCEPT = ("*/*", "text/html", "image/")


@dataclass(frozen=True, kw_only=True)
class Style:
    """The options with which a recording is turned into HTTP requests to replay.

    With `is_thorough`, the replay fetches new tokens for each write, takes as many values as it can
    from earlier replies, and keeps the requests that are seldom needed. With `has_context`, it
    keeps the headers that a browser adds, such as `Referer`. With `renames`, it makes up new names
    for the things that the user has created.
    """

    is_thorough: bool = False
    has_context: bool = False
    renames: bool = True


class Outline:
    """Chooses the recorded HTTP requests that a replay needs to log in, write and read back.

    The result is one candidate for a recorded visit. Raises RecordingError.
    """

    def __init__(
        self,
        story: Story,
        read: Exchange,
        style: Style,
        *,
        passwords: Passwords,
        variables: Variables,
    ) -> None:
        self._story = story
        self._style = style
        self._passwords = passwords
        self._variables = variables
        self._words = story.new_words(renames=style.renames)
        self._sources = Sources(story, self._words, is_thorough=style.is_thorough)
        self._requests: dict[Section, dict[Exchange, Request]] = defaultdict(dict)
        self._takes: dict[tuple[Section, Exchange], dict[str, Take]] = defaultdict(dict)

        for exchange in story.login(is_thorough=style.is_thorough):
            self._add("login", exchange)
        for exchange in story.writes_before(read, is_thorough=style.is_thorough):
            self._add("write", exchange)
        self._add("read", read)
        for exchange in story.pages():
            self._add("pages", exchange)

    @property
    def exchanges(self) -> set[Exchange]:
        """The recorded HTTP requests that a replay repeats."""
        return {exchange for requests in self._requests.values() for exchange in requests}

    def visit(self) -> Visit:
        """Assemble the chosen HTTP requests into a recorded visit: login, write, read and pages."""
        write, read = self._list("write"), self._list("read")
        templates = (text for request in (*write, *read) for text in request.sent_templates())
        used = {one.name for text in templates for one in placeholders_in(text)}
        return Visit(
            address=f"http://{self._story.mark.write.host}",
            basic_auth=self._basic_auth(),
            invent={name: kind for name, kind in self._words.kinds.items() if name in used},
            login=self._list("login"),
            write=write,
            read=read,
            pages=self._list("pages"),
        )

    def _list(self, section: Section) -> tuple[Request, ...]:
        """Return the HTTP requests of a visit's section, such as `login`, in order, each once."""
        requests: list[Request] = []
        for exchange in sorted(self._requests[section], key=lambda one: one.began):
            take = self._takes[section, exchange]
            request = replace(self._requests[section][exchange], take=take)
            if request not in requests:
                requests.append(request)
        return tuple(requests)

    # -- requests ----------------------------------------------------------------------------------

    def _add(self, section: Section, exchange: Exchange) -> None:
        """Add a recorded HTTP request to the visit being built, with the requests that it needs.

        Those supply its cookies, tokens and ids.
        """
        if exchange in self._requests[section]:
            return
        translate = partial(self._translate, section, exchange)
        is_of_write = section in ("write", "read")
        link = self._sources.find_link(exchange) if is_of_write else None
        target = self._take(section, link, "link") if link else ""
        request = rewrite(exchange, translate, target=target)

        headers = {name: text for name, text in request.headers.items() if self._keeps(name, text)}
        if self._story.shared_login:
            headers.pop("authorization", None)
        if cookies := self._own_cookies(section, exchange):
            headers["cookie"] = cookies
        if referer := headers.get("referer"):
            field = Field(Place.HEADER, "referer", fill(referer, {}))
            headers["referer"] = _substitute(field.value, dict(self._passwords_in(exchange, field)))
        sent = self._words.sent_by(exchange) if is_of_write else {}
        unsteady = [*self._words.texts.values(), *self._passwords.private]
        expect = expect_like(exchange, sent, unsteady)
        if section == "pages":
            expect = expect_page(exchange, self._passwords.private)
        if expect != request.expect:  # the file leaves only the default itself out
            request = replace(request, expect=expect)
        request = self._requests[section][exchange] = replace(request, headers=headers)
        self._passwords.refuse_leak(exchange, _texts_of(request))

        for cookie in cookies_of(exchange):
            if setter := self._story.find_setter(cookie.name, exchange):
                self._add("login", setter)

    def _keeps(self, name: str, text: str) -> bool:
        if name == "accept" and not text.startswith(_ORDINARY_ACCEPT):
            return True
        return self._style.has_context or name not in CONTEXT_HEADERS

    def _own_cookies(self, section: Section, exchange: Exchange) -> str:
        """Return an explicit `cookie` header for a replayed HTTP request, or "" if it needs none.

        It needs one if the browser itself has put a token into a cookie. The replay's cookie jar
        handles all cookies that the server sets.
        """
        earlier = (one for one in self._story.exchanges if one.precedes(exchange))
        of_server = {name for one in earlier for name in cookies_set_by(one)}
        cookies = list(cookies_of(exchange))
        if not any(is_token(one) and one.name not in of_server for one in cookies):
            return ""
        pairs = ((one.name, self._translate(section, exchange, one)) for one in cookies)
        return "; ".join(f"{literal(name)}={value}" for name, value in pairs)

    def _basic_auth(self) -> str:
        user, colon, password = self._story.shared_login.partition(":")
        if not colon:
            return ""
        if not password or (looks_random(user) and len(user) >= MIN_KEY_LENGTH and "@" not in user):
            return self._secret(self._story.shared_login, "LOGIN", "USER:PASSWORD of the login")
        return f"{literal(user)}:{self._secret(password, 'PASSWORD', f'the password of {user}')}"

    def _own_basic_auth(self, login: str, origin: str) -> str:
        """Return the placeholder for HTTP Basic credentials that only some recorded requests send.

        One example is a request that fetches a token.
        """
        if self._story.shared_login:
            return ""
        return self._secret(login, "LOGIN", f"USER:PASSWORD of {origin}", "|base64")

    # -- values ------------------------------------------------------------------------------------

    def _translate(self, section: Section, exchange: Exchange, field: Field) -> str:
        is_of_write = section in ("write", "read")
        origin = f"`{field.name}` in {self._passwords.describe(exchange)}"
        if field.data:
            return placeholder(ID) if is_of_write else ""
        if field.name == "authorization" and (login := basic_login(exchange)):
            return self._own_basic_auth(login, origin)
        if self._passwords.is_password(field):
            return self._password(field.value)

        patterns = dict(self._passwords_in(exchange, field))
        patterns |= self._arguments_in(section, exchange, field)
        if is_of_write:
            patterns |= self._words.patterns_for(field)
        if source := None if patterns else self._sources.find_value(exchange, field):
            return self._take(section, source, _name_for(field))
        if is_signature(exchange, field):
            raise RecordingError(
                f"{self._passwords.describe(exchange)} is signed, in `{field.name}`, and straybit "
                f"cannot sign a request with another body. {BY_HAND}"
            )
        if is_token(field) and not patterns and _is_worth_hiding(field):
            return self._secret(field.value, "TOKEN", origin)
        return _substitute(field.value, patterns)

    def _passwords_in(self, exchange: Exchange, field: Field) -> Iterator[tuple[str, str]]:
        """Yield a regex for each password in a request's field, with its placeholder."""
        for pattern, password, encoding in self._passwords.inside(exchange, field):
            yield pattern, self._password(password, f"|{encoding}" if encoding else "")

    def _arguments_in(
        self, section: Section, exchange: Exchange, field: Field
    ) -> Iterator[tuple[str, str]]:
        """Find the tokens among the unnamed arguments of an HTTP request, as in XML-RPC.

        Yield a regex for each, and the placeholder that replaces it in a replay.
        """
        for part in values_in(field):
            is_inner = part != field and is_positional(part) and looks_random(part.value)
            if is_inner and (source := self._sources.find_value(exchange, part)):
                yield re.escape(part.value), self._take(section, source, "token")

    def _password(self, value: str, encoding: str = "") -> str:
        kind, origin = self._passwords.kind_of(value), self._passwords.origin_of(value)
        return self._secret(value, kind, origin, encoding)

    def _secret(self, value: str, kind: str, origin: str, encoding: str = "") -> str:
        return f"${{{self._variables.name(value, kind, origin)}{encoding}}}"

    def _take(self, user: Section, source: Source, name: str) -> str:
        """Make a replay extract a value from an earlier HTTP reply; return the value's placeholder.

        `user` is the section of the recorded visit that needs the value, such as `read`.
        """
        section = self._section_for(user, source)
        takes = self._takes[section, source.exchange]
        known = next((known for known, take in takes.items() if take == source.take), None)
        if known is None:
            self._passwords.refuse_leak(source.exchange, [source.take.pattern, source.take.json])
            taken = {one for others in self._takes.values() for one in others}
            known = unused_name(name, {ID, NAME, *self._words.kinds, *taken})
            takes[known] = source.take
        self._add(section, source.exchange)
        return placeholder(known)

    def _section_for(self, user: Section, source: Source) -> Section:
        """Return the section of a recorded visit, such as `login`, that fetches a token or an id.

        `user` is the section that needs the value. A token belongs to one session, so the section
        `read` cannot use one that `write` has fetched. The id of a saved item comes from `write`.
        """
        story, exchange = self._story, source.exchange
        if user in ("login", "pages") or story.is_of_login(exchange):
            return "login"
        if not source.is_token:
            return "write"
        if story.is_before_write(exchange) and not self._words.occur_in(exchange):
            if exchange.may_change_data and source.is_in_header:
                return "login"
            if not (exchange.may_change_data or self._style.is_thorough):
                return "login"
        return "write" if exchange.may_change_data else user


def _texts_of(request: Request) -> Iterator[str]:
    """Yield the literal parts of a recorded visit's HTTP request, without its placeholders."""
    for template in texts_in(to_builtins(request)):
        yield fill(template, defaultdict(lambda: "\0"))


def _is_worth_hiding(field: Field) -> bool:
    """Return whether an HTTP request's field that is named like a token really holds a secret.

    A field such as `session_name` does not.
    """
    is_named = is_secret_name(field.name) or field.place in (Place.HEADER, Place.COOKIE)
    return is_named or looks_random(field.value)


def _name_for(field: Field) -> str:
    if is_token(field):
        return "csrf" if re.search("[cx]srf", field.name, re.IGNORECASE) else "token"
    if field.place is Place.PATH:
        return f"{field.last_word.removesuffix('s')}_id".lstrip("_")
    words: Sequence[str] = re.findall(r"[A-Za-z]+", field.name)
    return "_".join(words[-2:]).lower() or "value"


def _substitute(value: str, templates: Mapping[str, str]) -> str:
    """Turn a recorded value into a template, replacing each match of a regex by a placeholder.

    `templates` has the placeholder for each regex.
    """
    if not templates:
        return literal(value)
    patterns = sorted(templates, key=len, reverse=True)
    parts, done = [], 0
    for found in re.finditer("|".join(f"({pattern})" for pattern in patterns), value):
        assert found.lastindex is not None
        parts += [literal(value[done : found.start()]), templates[patterns[found.lastindex - 1]]]
        done = found.end()
    return "".join(parts) + literal(value[done:])
