"""Classify the SQL requests of a migration by their effect. This module does no I/O."""

from __future__ import annotations

import re
from dataclasses import dataclass
from enum import IntEnum, auto

from straybit.engine.capture.messages import CapturedMessage


class Effect(IntEnum):
    """What an SQL statement may do, such as change the schema or commit.

    A request with several statements has the highest of their effects.
    """

    NONE = auto()
    ROLLBACK = auto()
    COMMIT = auto()
    REPEATABLE = auto()
    """A change that does nothing the second time, so that a service may send it at each start."""
    DATA = auto()
    SCHEMA = auto()


_PATTERNS = {
    r"ROLLBACK\b(?!.*\bTO\b)|ABORT\b": Effect.ROLLBACK,
    r"(?:COMMIT|END)\b": Effect.COMMIT,
    r"CREATE (?:OR REPLACE|TEMP|TEMPORARY)\b": Effect.REPEATABLE,
    r"(?:CREATE|ALTER)\b.*\bIF NOT EXISTS\b": Effect.REPEATABLE,
    r"INSERT IGNORE\b|INSERT\b.*\bDO NOTHING\b": Effect.REPEATABLE,
    r"(?:CREATE|ALTER|DROP|RENAME)\b": Effect.SCHEMA,
    r"(?:INSERT|UPDATE|DELETE|REPLACE|MERGE|TRUNCATE|CALL|DO)\b": Effect.DATA,
    r"WITH\b.*\b(?:INSERT|(?<!FOR )UPDATE|DELETE)\b|COPY\b.*\bFROM STDIN\b": Effect.DATA,
}
"""The effect of each kind of statement. The first pattern that matches decides."""


def effect_of(sql: str) -> Effect:
    """Classify SQL text by its strongest effect, such as a change of data or of the schema.

    The text must be one line, without literals and comments.
    """
    effects = [Effect.NONE]
    for statement in sql.upper().split(";"):
        matching = (one for text, one in _PATTERNS.items() if re.match(text, statement.strip()))
        effects.append(next(matching, Effect.NONE))
    return max(effects)


@dataclass(frozen=True, kw_only=True)
class Request:
    """A client's request that runs SQL on a database.

    Its `name` is a summary with only a verb and a table.
    """

    link: str
    connection: int
    name: str
    effect: Effect

    @classmethod
    def of(cls, message: CapturedMessage) -> Request:
        """Return the SQL request in a captured message."""
        return cls(
            link=message.link,
            connection=message.connection,
            name=message.main_identity or message.identity,
            effect=effect_of(message.protocol.query_text(message)),
        )
