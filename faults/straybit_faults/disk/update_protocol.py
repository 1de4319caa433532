"""The requests to the agent that watches the volumes of a copy during an update.

A path begins with the name of its volume.
"""

from __future__ import annotations

import msgspec


class Commits(msgspec.Struct, frozen=True, kw_only=True):
    """The `count` of the commits to a database since a watch began.

    `since_schema_change` counts from the first commit that has changed the schema or its version.
    """

    path: str
    count: int = 0
    since_schema_change: int = 0


class _Request(msgspec.Struct, frozen=True, tag=True):
    pass


class FindDatabases(_Request, frozen=True):
    """Return the paths of the SQLite databases in some volumes."""

    volumes: list[str]


class ListChanged(_Request, frozen=True):
    """Return those of some volumes in which anything was written since the agent started."""

    volumes: list[str]


class WatchCommits(_Request, frozen=True):
    """Begin to count the commits to some databases, from 0."""

    paths: list[str]


class SetLimit(_Request, frozen=True, kw_only=True):
    """Block the writers of the first database that has had so many `commits`, or none if 0.

    In the paths that are `starting`, every commit counts. In all others, only those since a
    change of the schema do. A database that is blocked already is released.
    """

    commits: int
    starting: list[str] = []


class AwaitLimit(_Request, frozen=True):
    """Return the `Commits` of the blocked database, or None after `timeout_s`."""

    timeout_s: float


class CountCommits(_Request, frozen=True):
    """Return the `Commits` of each database. This releases one that is blocked."""


class CheckRoom(_Request, frozen=True):
    """Refuse if the volumes have more than `max_bytes`, or if there is no room to save them."""

    max_bytes: int


class SaveVolumes(_Request, frozen=True):
    """Copy all volumes, which nobody may write meanwhile."""


class LoadVolumes(_Request, frozen=True):
    """Make all volumes as they were at `SaveVolumes`."""


UpdateRequest = (
    FindDatabases
    | ListChanged
    | WatchCommits
    | SetLimit
    | AwaitLimit
    | CountCommits
    | CheckRoom
    | SaveVolumes
    | LoadVolumes
)
