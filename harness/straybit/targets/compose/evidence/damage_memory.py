"""Remember the damage that tests leave in containers, so that it never becomes normal.

A later run learns its baseline from the same containers. If that baseline has a wrong line,
or lacks a lost one, the same damage could happen again and change nothing.
Only digests of lines are stored, because `state` may print secrets.
"""

from __future__ import annotations

import hashlib
import os
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from tempfile import gettempdir

import msgspec

from straybit.backends import BackendError
from straybit.backends.containers.containers import service_of
from straybit.disk import replace_file
from straybit.quoting import gate
from straybit.targets.announce import announce
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.disks.volumes import keeps_creation_times


class _LeftDamage(msgspec.Struct, frozen=True):
    """Damage that a test has left in a container, as digests of the lines of its `state` output.

    `wrong` are the lines that should not be there, and `lost` those that are missing.
    """

    wrong: frozenset[str] = frozenset()
    lost: frozenset[str] = frozenset()


_DECODER = msgspec.json.Decoder(_LeftDamage)


def remember_damage(services: ComposeServices) -> None:
    """Save the damage in each container's `state` output, so that later runs can recognise it."""
    for name, baseline in services.baseline_states.items():
        try:
            lines = _digests(services.read_state(name))
            expected = _digests(baseline.lines)
            if lines == expected:
                continue
            path = _path_of(services, name)
            earlier = _load(path)
            wrong = earlier.wrong | (lines - expected - earlier.lost)
            lost = earlier.lost | (expected - lines - earlier.wrong)
            replace_file(path, msgspec.json.encode(_LeftDamage(wrong, lost)))
        except BackendError:
            continue  # it does not tell its state
        except OSError as error:
            announce(f"Later runs will not know of the damage in {name}: {error}")


def find_earlier_damage(services: ComposeServices) -> str:
    """Describe damage that an earlier run left in the data and that is still there, or return "".

    Raises BackendError.
    """
    for name, baseline in services.baseline_states.items():
        path = _path_of(services, name)
        earlier = _load(path)
        if wrong := [line for line in baseline.lines if _digest(line) in earlier.wrong]:
            damage = f"still holds a wrong line from an earlier test ({gate.mask(wrong[0])})"
        elif earlier.lost - _digests(baseline.lines):
            damage = "still lacks a line that it lost in an earlier test"
        else:
            with suppress(OSError):
                path.unlink()
            continue
        return (
            f"{name} {damage}, so the same damage would not show. Add a `reset` to x-straybit, "
            f"or start with new data. If the data is right, delete {path}"
        )
    return ""


def _path_of(services: ComposeServices, name: str) -> Path:
    """Return the path of the file that remembers the damage left in a container's data.

    The path stays the same for as long as the container's volumes, or else the container, exist.
    """
    container = services.inspect(name)
    volumes = sorted(container.volumes)
    places = [_identify_volume(services, volume) for volume in volumes] or [container.id]
    key = _digest("\n".join([name, services.description.state[service_of(name)], *places]))
    return Path(gettempdir(), f"straybit-{os.getuid()}-damage-{key}.json")


def _identify_volume(services: ComposeServices, name: str) -> str:
    engine = services.application.engine
    if not keeps_creation_times(engine):
        return name
    volume = engine.ask(lambda api: api.inspect_volume(name), f"{name} cannot be inspected")
    return f"{name} {volume.get('CreatedAt')}"


def _load(path: Path) -> _LeftDamage:
    try:
        return _DECODER.decode(path.read_bytes())
    except (OSError, msgspec.DecodeError):
        return _LeftDamage()


def _digests(lines: Iterable[str]) -> frozenset[str]:
    return frozenset(map(_digest, lines))


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode(errors="replace")).hexdigest()[:24]
