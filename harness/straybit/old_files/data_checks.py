"""The checks of data in journals up to version 0.10, which had some amounts only in words."""

from __future__ import annotations

import re

from msgspec.structs import replace

from straybit.journal.data_checks import DataCheck
from straybit.journal.records import SuiteTest

_UNREAD = re.compile(r"(\d+) of \d+ acknowledged writes (?:is|are) unreadable")
_OWN_HARM = re.compile(r"(?:^|[;:] )your \w+ ")


def with_amounts(test: SuiteTest) -> SuiteTest:
    """Return a test whose checks have the members that later versions added."""
    return replace(test, data=tuple(map(_upgrade, test.data)))


def _upgrade(check: DataCheck) -> DataCheck:
    if check.own_compared is not None:
        return check
    return replace(
        check,
        unread=sum(map(int, _UNREAD.findall(check.summary))),
        own_compared={"item": check.own_intact} if check.own_intact else {},
        has_own_harm=bool(_OWN_HARM.search(check.summary)),
    )
