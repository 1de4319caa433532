"""The questions of a survey, which each driver answers for its own node."""

from __future__ import annotations

from collections.abc import Iterable

from straybit.chaos.history.survey import Dataset

OWN_PREFIX = "straybit_"
"""That of the data of this run, and of what earlier runs have left."""
MAX_DATASETS = 200
"""A survey keeps this many of the user's datasets, apart from those that are `exempt`."""
MAX_LISTED = 20_000
MAX_DATABASES = 20

Setting = tuple[str, object]
"""A name and a value, both as the store's manual spells them."""


class Surveyor:
    """Knows nothing. Methods change nothing, consume no message, and raise OSError.

    What a generator has yielded before its error counts, so it asks for privileged things last.
    """

    def version(self) -> str:
        """Return the server's version."""
        return ""

    def upstream(self) -> str:
        """Return the host that the node says it follows. The default is the store's leader."""
        return ""

    def is_sharded(self) -> bool | None:
        """Return whether a node may show only some of straybit's writes."""
        return None

    def settings(self) -> Iterable[Setting]:
        """Yield those that the store's weaknesses name, as they apply to straybit's data."""
        return ()

    def filters(self) -> Iterable[str]:
        """Yield each setting that leaves data out of the replication, as `NAME=VALUE`."""
        return ()

    def datasets(self) -> Iterable[Dataset]:
        """Yield the user's, apart from internal, exclusive and self-deleting ones."""
        return ()

    def new_dataset(self) -> Dataset | None:
        """Return what an application gets that chooses no settings, where it has a choice."""
        return None


class ReplicaSurveyor(Surveyor):
    """For a store in which every node shows every key."""

    def is_sharded(self) -> bool:
        """See Surveyor."""
        return False
