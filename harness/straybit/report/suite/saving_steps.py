"""The steps that apply any change to an application without losing its data. No I/O.

Every change makes `up` replace containers, and a new container has only its image and its mounts.
So the steps save all that is outside the mounts, replace the containers, and put it back.
They are the same with and without a new volume, since the files return to the same paths.

They are one chain of `&&`, so that nothing is replaced unless all is saved.
The chain begins with `mkdir`, so a second run cannot overwrite what the first has saved.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Iterator
from pathlib import PurePosixPath

from msgspec.structs import replace

from straybit.journal.unsaved import UnsavedData, UnsavedPath

TITLE = "Before the next `up`"
FOLDER = "saved-data"


def merge_unsaved(parts: Iterable[UnsavedData]) -> UnsavedData:
    """Return all that several tests have found in one application."""
    parts = list(parts)
    return replace(
        parts[0] if parts else UnsavedData(),
        paths=tuple(dict.fromkeys(path for part in parts for path in part.paths)),
        precautions=tuple(dict.fromkeys(line for part in parts for line in part.precautions)),
    )


def describe_steps(unsaved: UnsavedData) -> list[str]:
    """Return the lines that follow `TITLE`, if there is anything to lose. Commands are indented."""
    paths = [one for one in unsaved.paths if not any(_covers(o, one) for o in unsaved.paths)]
    if not paths:
        return list(unsaved.precautions)
    *earlier, last = _list_commands(replace(unsaved, paths=tuple(paths)))
    return [
        *unsaved.precautions,
        "A new container loses what the old one has outside volumes. "
        "So make your changes, build your images, and then run this instead of `up`:",
        *(f"    {command} &&" for command in earlier),
        f"    {last}",
        f"If a step fails, go on from that step. Keep {FOLDER} until you have seen your data.",
    ]


def _covers(outer: UnsavedPath, inner: UnsavedPath) -> bool:
    is_below = PurePosixPath(outer.path) in PurePosixPath(inner.path).parents
    is_same_storage = (outer.container, outer.tar_image) == (inner.container, inner.tar_image)
    return is_below and is_same_storage


def _list_commands(unsaved: UnsavedData) -> Iterator[str]:
    """`docker cp` keeps owners only in an archive, and `compose cp` cannot tell replicas apart."""
    paths = unsaved.paths
    compose = shlex.join(["docker", "compose", *unsaved.compose_options])
    services = dict.fromkeys(one.service for one in paths)
    files = {one: f"{FOLDER}/{one.service}-{number}.tar" for number, one in enumerate(paths, 1)}

    yield f"mkdir -m 700 {FOLDER}"
    yield from (_save_tmpfs(one, file) for one, file in files.items() if one.tar_image)
    yield f"{compose} stop {' '.join(services)}"
    yield from (_save(one, file) for one, file in files.items() if not one.tar_image)
    yield f"{compose} create {' '.join(services)}"
    yield from (_put_back(one, file) for one, file in files.items())
    yield f"{compose} up -d"
    if left_down := [name for name in unsaved.with_profile if name in services]:
        yield f"{compose} up -d {' '.join(left_down)}"


def _save(unsaved: UnsavedPath, file: str) -> str:
    command = f"docker cp {shlex.quote(f'{unsaved.container}:{unsaved.path}')} - > {file}"
    return f"({command} || test ! -s {file})" if unsaved.may_vanish else command


def _save_tmpfs(unsaved: UnsavedPath, file: str) -> str:
    relative = shlex.quote(f".{unsaved.path}")
    return f"docker exec {unsaved.container} tar -cf - -C / {relative} > {file}"


def _put_back(unsaved: UnsavedPath, file: str) -> str:
    """A container with a tmpfs often is `read_only`, and then refuses `docker cp`."""
    if unsaved.tar_image:
        run = f"docker run --rm -i -u 0 --network none --volumes-from {unsaved.container}"
        return f"{run} --entrypoint tar {unsaved.tar_image} -xpf - -C / < {file}"
    parent = PurePosixPath(unsaved.path).parent
    return f"docker cp - {shlex.quote(f'{unsaved.container}:{parent}')} < {file}"
