"""The commands that replace containers without losing their data. No I/O.

Every change makes `up` replace containers, and a new container has only its image and its mounts.
So the commands save all that is outside the mounts, replace the containers, and put it back.
They are the same with and without a new volume, since the files return to the same paths.

Each may only run if all before it have succeeded, so that nothing is replaced unless all is saved.
They begin with `mkdir`, so a second run cannot overwrite what the first has saved.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from functools import cached_property
from pathlib import PurePosixPath
from typing import NamedTuple

from straybit.causes.changes import StoreCommand
from straybit.causes.fix import Fix
from straybit.journal.unsaved import UnsavedData, UnsavedPath
from straybit.stores.catalog import facts_for

FOLDER = "saved-data"
STORE_TIMEOUT_S = 900
"""How long a store may take to write its data in another form."""

_MAKE_FOLDER = (f"mkdir -m 700 {FOLDER}", f"echo '*' > {FOLDER}/.gitignore")
_TAR = "docker run --rm -i -u 0 --network none --entrypoint tar"
_UNPACKING = "--numeric-owner -xpf - -C /"
_LIST_ARGUMENTS = "docker inspect -f '{{range .Args}}{{println .}}{{end}}'"
_LIST_MOUNTS = "docker inspect -f '{{range .Mounts}}{{println .Destination}}{{end}}'"


class Stage(Enum):
    """What a command is for. The old containers have all their data until `REPLACE`."""

    PREPARE = auto()
    SAVE = auto()
    REPLACE = auto()
    RESTORE = auto()
    START = auto()


class Command(NamedTuple):
    """The `text` of a command for `sh`, which needs no variable of an earlier one."""

    text: str
    stage: Stage


def list_commands(unsaved: UnsavedData, fix: Fix) -> list[Command]:
    """Return the commands that apply a fix, once the files have it. Other services are spared."""
    if not (services := find_replaced(unsaved, fix)):
        return []
    move = _Move(unsaved, services, _outermost(p for p in unsaved.paths if p.service in services))
    requests = (step for step in fix.steps if isinstance(step, StoreCommand))
    running = [name for name in services if any(c.is_running for c in unsaved.containers_of(name))]
    start = [move.up_alone(running, "-d", "--no-recreate")] if running else []
    return move.arrange(
        prepare=[command for request in requests for command in _send(request, unsaved)],
        replace=[move.up_alone(services, "--no-start")],
        start=start,
    )


def list_update_commands(unsaved: UnsavedData) -> list[Command]:
    """Return the commands that take the place of a plain `up`, if that would lose any files."""
    if not (paths := _outermost(unsaved.paths)):
        return []
    services = list(dict.fromkeys(one.service for one in paths))
    move = _Move(unsaved, services, paths)
    start = [move.compose("up", "-d")]
    if left_down := [name for name in unsaved.with_profile if name in services]:
        start.append(move.compose("up", "-d", *left_down))
    replace = [move.compose("create", *services)]
    if any(len(unsaved.containers_of(name)) > 1 for name in services):
        # A replica may have become a service, which can only take its name once that is free.
        replace.append(move.compose("create"))
    return move.arrange(prepare=[], replace=replace, start=start)


def find_replaced(unsaved: UnsavedData, fix: Fix) -> list[str]:
    """Return the services whose containers a fix replaces, or deprives of what they borrow."""
    services = [name for name in fix.services if unsaved.containers_of(name)]
    for lender in services:
        borrowers = (one.service for one in unsaved.containers if lender in one.lenders)
        services += [name for name in dict.fromkeys(borrowers) if name not in services]
    return services


def _outermost(paths: Iterable[UnsavedPath]) -> list[UnsavedPath]:
    paths = list(paths)
    return [inner for inner in paths if not any(_covers(outer, inner) for outer in paths)]


def _covers(outer: UnsavedPath, inner: UnsavedPath) -> bool:
    is_below = PurePosixPath(outer.path) in PurePosixPath(inner.path).parents
    is_same_storage = (outer.container, outer.tar_image) == (inner.container, inner.tar_image)
    return is_below and is_same_storage


def _send(request: StoreCommand, unsaved: UnsavedData) -> Iterator[str]:
    """Yield a command for each server. It finds the password itself, so that none is written."""
    answer_has = " && ".join(f'echo "$answer" | grep -qF "{text}"' for text in request.until)
    for one in unsaved.containers_of(request.service):
        lines = [facts_for(one.store).send.strip() if one.store else "", f"send {request.command}"]
        if request.query:
            lines[-1] += " || exit"
            lines += [
                f"for _ in $(seq {STORE_TIMEOUT_S}); do",
                f"  answer=$(send {request.query}) || exit",
                f"  {answer_has} && exit",
                "  sleep 1",
                "done",
                'echo "$answer"; exit 1',
            ]
        script = shlex.quote("\n".join(["", *lines]))
        yield f"{_LIST_ARGUMENTS} {one.name} | docker exec -i {one.name} sh -c {script}"


@dataclass(frozen=True)
class _Move:
    """The move of some `paths` into the new containers of some `services`.

    `docker cp` keeps owners only in an archive, and `compose cp` cannot tell replicas apart.
    """

    unsaved: UnsavedData
    services: Sequence[str]
    paths: Sequence[UnsavedPath]

    def compose(self, *arguments: str) -> str:
        return shlex.join(["docker", "compose", *self.unsaved.compose_options, *arguments])

    def up_alone(self, services: Sequence[str], *options: str) -> str:
        """Return an `up` for only these services, which keeps the number of their replicas."""
        counts = {name: len(self.unsaved.containers_of(name)) for name in services}
        scales = (f"--scale={name}={count}" for name, count in counts.items() if count > 1)
        return self.compose("up", *options, "--no-deps", *scales, *services)

    def arrange(self, *, prepare: list[str], replace: list[str], start: list[str]) -> list[Command]:
        """Return all commands in their order."""
        stages = {
            Stage.PREPARE: [*_MAKE_FOLDER, *prepare] if self.paths else prepare,
            Stage.SAVE: list(self._save()),
            Stage.REPLACE: replace,
            Stage.RESTORE: [self._put_back(one) for one in self.paths],
            Stage.START: [*start, *self._put_back_late()],
        }
        return [Command(text, stage) for stage, texts in stages.items() for text in texts]

    @cached_property
    def _files(self) -> dict[UnsavedPath, str]:
        numbered = enumerate(self.paths, 1)
        return {one: f"{FOLDER}/{one.service}-{number}.tar" for number, one in numbered}

    def _refuses_copy(self, path: UnsavedPath) -> bool:
        return any(c.refuses_copy for c in self.unsaved.containers if c.name == path.container)

    def _save(self) -> Iterator[str]:
        on_disk = [one for one in self.paths if not one.tar_image]
        for one in self.paths:
            if one.tar_image:
                yield f"docker exec {one.container} tar {_packing(one)} > {self._files[one]}"
        yield self.compose("stop", *self.services)
        for container in dict.fromkeys(one.container for one in on_disk):
            yield from self._save_layer([one for one in on_disk if one.container == container])

    def _save_layer(self, paths: Sequence[UnsavedPath]) -> Iterator[str]:
        """Yield the commands for one container. A path may only fail if it is gone."""
        container, needs_image = paths[0].container, self._refuses_copy(paths[0])
        listing, image_id = f"{FOLDER}/{container}.diff", f"{FOLDER}/{container}.id"
        if any(one.may_vanish for one in paths):
            yield f"docker diff {container} > {listing}"
        if needs_image:
            yield f"docker commit {container} > {image_id}"
        for one in paths:
            command = f"docker cp {shlex.quote(f'{container}:{one.path}')} -"
            if needs_image:
                command = f'{_TAR} "$(cat {image_id})" {_packing(one)} < /dev/null'
            command += f" > {self._files[one]}"
            is_listed = f"grep -qxF {_patterns(f'{kind} {one.path}' for kind in 'AC')} {listing}"
            yield f"({command} || ! {is_listed})" if one.may_vanish else command
        if needs_image:
            yield f'docker rmi --no-prune "$(cat {image_id})"'

    def _put_back(self, one: UnsavedPath) -> str:
        """Return the command for one path.

        A container with a tmpfs often is `read_only`, and then refuses `docker cp`.
        Another container can write to its volumes.
        """
        if one.tar_image or self._refuses_copy(one):
            image = f"\"$(docker inspect -f '{{{{.Image}}}}' {one.container})\""
            command = f"{_TAR} --volumes-from {one.container} {image} {_UNPACKING}"
        else:
            parent = PurePosixPath(one.path).parent
            command = f"docker cp - {shlex.quote(f'{one.container}:{parent}')}"
        return self._with_archive(command, one)

    def _put_back_late(self) -> Iterator[str]:
        """Without `docker cp`, only a running container takes files outside its volumes."""
        late = [one for one in self.paths if self._refuses_copy(one) and not one.tar_image]
        running = [one.name for one in self.unsaved.containers if one.is_running]
        for container in running:
            own = [one for one in late if one.container == container]
            for one in own:
                around = map(str, [one.path, *PurePosixPath(one.path).parents][:-1])
                is_mounted = f"{_LIST_MOUNTS} {container} | grep -qxF {_patterns(around)}"
                unpack = f"docker exec -i -u 0 {container} tar {_UNPACKING}"
                yield f"({is_mounted} || {self._with_archive(unpack, one)})"
            if own:
                yield f"docker restart {container}"

    def _with_archive(self, command: str, one: UnsavedPath) -> str:
        command += f" < {self._files[one]}"
        return f"(test ! -s {self._files[one]} || {command})" if one.may_vanish else command


def _packing(one: UnsavedPath) -> str:
    return f"-cf - -C / {shlex.quote(f'.{one.path}')}"


def _patterns(texts: Iterable[str]) -> str:
    return " ".join(f"-e {shlex.quote(text)}" for text in texts)
