"""`straybit snapshot`: deal with the snapshot that a killed run left behind."""

from __future__ import annotations

from contextlib import closing

import click

from straybit.backends.containers.engine import EngineError, find_engine
from straybit.targets.compose.containers.image import proxy_image
from straybit.targets.compose.disks.snapshot import VolumeSnapshot


@click.command("snapshot")
@click.argument("action", type=click.Choice(["restore", "discard"]))
@click.argument("project")
def command(action: str, project: str) -> None:
    """Restore or discard the snapshot that a killed run of 0.6 to 0.10 left of a compose PROJECT.

    `restore` puts all volumes back, and restarts the containers that are running on them.
    Whatever was written since the snapshot is lost.
    `discard` keeps the volumes as they are, with any damage.
    """
    with closing(find_engine()) as engine:
        snapshot = VolumeSnapshot.find(engine, project)
        if snapshot is None:
            raise EngineError(f"there is no snapshot of a compose project called {project}")
        snapshot.require_abandoned()
        if action == "restore":
            snapshot.restore_abandoned(proxy_image(engine, click.echo))
            click.echo(f"Restored {', '.join(snapshot.contents)}.")
        else:
            snapshot.discard()
            click.echo(f"Discarded the snapshot of {project}.")
