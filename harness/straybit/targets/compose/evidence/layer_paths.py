"""Choose a few paths that hold all that a container has written outside its mounts. No I/O."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection
from pathlib import PurePosixPath

from straybit.journal.unsaved import DISPOSABLE
from straybit.targets.compose.containers.layer import Layer

MAX_SEPARATE = 4
"""How many new entries of a folder are saved one by one. With more, it is saved as a whole."""


def choose_paths(
    layer: Layer, *, mounts: Collection[str], code_folder: str, is_folder: Callable[[str], bool]
) -> list[str]:
    """Choose a few paths to archive, to save all that a container has written outside its mounts.

    A whole folder is safer than its files, since more may appear in it before it is saved. But an
    archive of a folder also has what is mounted below it, and the files of the image. Putting those
    back would overwrite a volume, or the code of a new image.
    """
    around_mounts = {parent for point in mounts for parent in PurePosixPath(point).parents}
    around_code = {PurePosixPath(code_folder or "/"), *PurePosixPath(code_folder or "/").parents}
    new = set(map(PurePosixPath, layer.added)) - around_mounts

    by_parent: dict[PurePosixPath, set[str]] = defaultdict(set)
    for file in map(PurePosixPath, layer.files):
        if not (DISPOSABLE.search(str(file)) or any(map(file.is_relative_to, mounts))):
            outermost = [file, *(parent for parent in file.parents if parent in new)][-1]
            by_parent[outermost.parent].add(str(outermost))

    paths: list[str] = []
    for parent, entries in by_parent.items():
        is_root = parent == parent.parent
        if is_root or parent in around_mounts:
            is_whole = False
        elif len(entries) > MAX_SEPARATE:
            is_whole = True
        else:
            is_whole = parent not in around_code and not all(map(is_folder, entries))
        paths += [str(parent)] if is_whole else entries
    return sorted(paths)
