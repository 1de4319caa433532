"""The ids of the user as whom a container starts."""

from __future__ import annotations

from contextlib import suppress

from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.engine import Engine
from straybit.backends.containers.files import read_file


def user_ids(engine: Engine, container: ContainerDetails) -> tuple[str, str] | None:
    """Return the ids of the user and of a group of theirs, or None if the image lacks the name."""
    user, _, group = container.config.user.partition(":")
    own_group = "0"
    with suppress(OSError):
        _, accounts = read_file(engine, container, "/etc/passwd")
        for line in accounts.decode(errors="replace").splitlines():
            match line.split(":"):
                case [name, _, user_id, group_id, *_] if user in (name, user_id):
                    user, own_group = user_id, group_id
                    break
    if not user.isdigit():
        return None
    return user, group if group.isdigit() else own_group
