"""The passwords of a recording that a name, an `input` or a header declares as such."""

from __future__ import annotations

import re
from collections.abc import Iterable

from straybit.targets.compose.recording.exchanges import Exchange
from straybit.targets.compose.recording.learning.credentials import SWITCHES, basic_login
from straybit.targets.compose.recording.learning.fields import Field, Place, fields_of
from straybit.targets.compose.recording.learning.parts import values_of

PASSWORD_INPUT = re.compile(r"""<input\b[^<>]{0,500}?type=["']?password[^<>]*>""", re.I)
_PASSWORD_NAME = re.compile(r"pass(word|wd|phrase)|(?<![a-z])(pass|pwd|pw|pin)(?![a-z])", re.I)
_INPUT_NAME = re.compile(r"""\sname=["']?([^"'\s>]+)""")


class NamedPasswords:
    """Finds the passwords in recorded HTTP requests whose field or header is named as such.

    That includes those inside another value, such as JSON in a form.
    """

    def __init__(self, exchanges: Iterable[Exchange]) -> None:
        self._input_names: set[str] = set()
        self.by_request: dict[Exchange, list[Field]] = {}
        self.logins: list[Exchange] = []
        """The requests with a password in a field, in order."""
        for exchange in exchanges:
            named = list(filter(self.is_password, (*fields_of(exchange), *values_of(exchange))))
            if any(one.place in (Place.BODY, Place.QUERY, Place.HEADER) for one in named):
                self.logins.append(exchange)
            if password := basic_login(exchange).partition(":")[2]:
                named.append(Field(Place.HEADER, "authorization", password))
            self.by_request[exchange] = named
            for tag in PASSWORD_INPUT.findall(exchange.text):
                self._input_names.update(_INPUT_NAME.findall(tag))

    def is_password(self, one: Field) -> bool:
        """Return whether a field of an HTTP request is a password, judging by its name."""
        if one.place in (Place.PATH, Place.FILE_NAME) or one.value in SWITCHES:
            return False
        return one.name in self._input_names or bool(_PASSWORD_NAME.search(one.name))
