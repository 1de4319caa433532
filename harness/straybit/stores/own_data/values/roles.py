"""Tell the user's data from keys, counters and the records of frameworks. No I/O."""

from __future__ import annotations

import re
from collections.abc import Sequence
from enum import Enum, auto

from straybit.stores.own_data.values.tables import Column


class Role(Enum):
    """What a column is for."""

    VALUE = auto()
    LINK = auto()
    """It refers to other rows, which an update may number anew. Only fewer of them are a loss."""
    KEY = auto()
    """It has generated ids, which are not compared."""
    BOOKKEEPING = auto()
    """It has times, counters or a framework's own records, which are not compared."""


_RECORDS = (
    # Django, Rails, Laravel, Knex, Prisma, TypeORM, Sequelize, Drizzle, Diesel, SQLx and others
    r"(\w*_)?migrations?(_(lock|log|history|versions?|state))?",
    r"django_content_type|auth_permission|ar_internal_metadata|typeorm_metadata|sequelizemeta",
    r"__efmigrationshistory|south_migrationhistory|migratehistory|_yoyo_\w+|yoyo_lock",
    # Alembic, Flyway, Liquibase, goose, Atlas, Synapse, Gitea and MediaWiki
    r"(\w*_)?(alembic|schema|db|database|migrate)_?(versions?|info|history|revisions)(_\w+)?",
    r"databasechangelog(lock)?|schema_compat_version|applied_(schema_deltas|module_schemas)",
    r"background_updates|version|updatelog",
)
_IS_RECORD = re.compile("|".join(_RECORDS), re.IGNORECASE).fullmatch
_HAS_SETTINGS = re.compile("config|setting|option|meta|system|propert|param|info", re.I).search
_IS_SETTING_NAME = re.compile(r"(\w*_)?(key|name)|(config|setting)key|id", re.I).fullmatch
_NAMES_VERSION = re.compile(
    r"(\w*[_.-])?(schema|db|database|app|installed|initial_database)[_.-]?version|version"
    r"|(_site)?_transient_.*",  # WordPress's cache
    re.IGNORECASE,
).fullmatch

_WORD_START = re.compile(r"(?<=[a-z])(?=[A-Z])")
_NAMES_TIME = re.compile(
    r"(^|_)(at|ts|unix|time|timestamp|date|created|updated|modified|expires|expiry)(_ms)?$"
).search
_MAY_NAME_TIME = re.compile(
    r"last|next|seen|since|until|time|date|stamp|expir|(^|_)(on|ts|ms)$"
).search
_NAMES_OWN_TIME = re.compile(
    "last|next|lock|creat|updat|modif|expir|seen|sync|heartbeat|login|check|retry", re.IGNORECASE
).search
_IS_EPOCH = re.compile(r"[12]\d{9}(\.\d+|(\d{3}){0,3})").fullmatch
"""A time between 2001 and 2065, in seconds or their fractions."""
_NAMES_COUNTER = re.compile(
    r"^num_|(^|_)(count|counter|hits|views|seq|sequence|version|revision|stream_(id|ordering))$"
).search
_NAMES_KEY = re.compile(r"_?(id|pk|uuid|guid|rowid)").fullmatch
_NAMES_LINK = re.compile(r"_(id|uuid)$").search
_IS_NUMBER = re.compile(r"-?\d+(\.\d+)?([eE][+-]?\d+)?").fullmatch
_IS_ID = re.compile(r"-?\d+|[\da-f]{32}").fullmatch


def is_record_of_framework(table: str) -> bool:
    """Return whether a table has a framework's record of its migrations or its models."""
    return bool(_IS_RECORD(table))


def find_setting_names(table: str, columns: Sequence[Column]) -> list[int]:
    """Return the positions of the columns that name a setting, if the table has settings."""
    if not _HAS_SETTINGS(table):
        return []
    return [index for index, column in enumerate(columns) if _IS_SETTING_NAME(column.name)]


def names_version(setting: str) -> bool:
    """Return whether a setting is the application's record of its own version."""
    return bool(_NAMES_VERSION(setting))


def names_own_time(column: str) -> bool:
    """Return whether a column's name says that the application sets its times by itself."""
    return bool(_NAMES_OWN_TIME(column))


def are_numbers(values: Sequence[str]) -> bool:
    """Return whether all values are numbers."""
    return all(map(_IS_NUMBER, values))


def choose_role(column: Column, sample: Sequence[str]) -> Role:
    """Return the role of a column with these values. A name alone excuses no text."""
    name = _WORD_START.sub("_", column.name).lower()
    are_ids = all(map(_IS_ID, sample))
    if column.is_generated or (are_ids and _NAMES_KEY(name) and not column.is_reference):
        return Role.KEY
    if are_numbers(sample) and (_NAMES_TIME(name) or _NAMES_COUNTER(name)):
        return Role.BOOKKEEPING
    if _MAY_NAME_TIME(name) and all(map(_IS_EPOCH, sample)):
        return Role.BOOKKEEPING
    if are_ids and (column.is_reference or _NAMES_LINK(name)):
        return Role.LINK
    return Role.VALUE
