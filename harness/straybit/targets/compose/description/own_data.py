"""The key `own_data` of a description: the services whose files and SQLite are compared."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from fnmatch import fnmatchcase

import msgspec

from straybit.targets.compose.description.errors import DescriptionError, shown
from straybit_faults.disk.conventions import is_named

EXAMPLE = "{web: {exempt: [/app/cache]}}"


class OwnDataSettings(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The description's `own_data` settings for one service: which data it is allowed to lose.

    `exempt` has files, folders and tables (`FILE:TABLE`) that may be lost, or patterns. `keep` has
    files, folders or patterns that must survive, although they look disposable.
    """

    exempt: tuple[str, ...] = ()
    keep: tuple[str, ...] = ()

    @property
    def patterns(self) -> tuple[str, ...]:
        """The user's patterns for the files and tables that a service is allowed to lose.

        Any trailing slash is removed.
        """
        return tuple(pattern.rstrip("/") or pattern for pattern in self.exempt)

    def must_keep(self, path: str) -> bool:
        """Return whether the user has listed a file, or its folder, as one that must survive."""
        return is_named(path, self.keep)

    def is_exempt(self, name: str) -> bool:
        """Return whether the user has listed a table as one that may be lost."""
        return any(name == pattern or fnmatchcase(name, pattern) for pattern in self.exempt)


def find_mistakes(
    own_data: Mapping[str, OwnDataSettings], *, is_copy: bool
) -> Iterator[DescriptionError]:
    """Yield an error for each mistake in the description's `own_data` section."""
    if own_data and not is_copy:
        message = (
            "own_data: straybit reads these files only in a copy. "
            "Remove either that key or `copy: false`."
        )
        yield DescriptionError(message, ["own_data"])
    for service, settings in own_data.items():
        for key, patterns in {"exempt": settings.patterns, "keep": settings.keep}.items():
            for pattern in patterns:
                if not pattern.startswith(("/", "*")):
                    message = (
                        f"own_data.{service}.{key}: write {shown(pattern)!r} as a whole path in "
                        "the container, such as /app/cache, or as a pattern, such as `*.log`."
                    )
                    yield DescriptionError(message, ["own_data", service, key])
