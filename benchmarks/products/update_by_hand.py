"""Update a real product with plain `docker compose up`, and ask it for its data. No straybit."""

from __future__ import annotations

import re
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from product import CommandFailed, Product, Write, build_client_and_stores
from update_images import Release, build_release, image_name
from update_recipes import Recipe

START_TIMEOUT_S = 60
POLL_S = 2
MAX_RESTARTS = 2
"""A container that has exited more often does not start."""


@dataclass(frozen=True, kw_only=True)
class Witness:
    """What the product itself has shown of the writes that were made before its update."""

    migrations: int
    writes: int
    shown_after_update: int | None
    """None, here and below, if the product has not started."""
    shown_after_rollback: int | None


class Update:
    """A running product, and two of its releases."""

    def __init__(self, product: Product, old: Release, new: Release) -> None:
        self.product = product
        self.old = old
        self.new = new

    def name_new_image(self) -> None:
        """Edit the compose file as a user does before the update."""
        self._replace_image(self.old, self.new)

    def carry_out(self) -> Witness:
        """Run `up` on the edited file, and then again with the old image."""
        product = self.product
        shown_after_update = self.count_shown_after_up()
        migrations = re.findall(product.facts["migration"], product.compose("logs"))

        self._replace_image(self.new, self.old)
        return Witness(
            migrations=len(migrations),
            writes=len(product.old_writes),
            shown_after_update=shown_after_update,
            shown_after_rollback=self.count_shown_after_up(),
        )

    def count_shown_after_up(self) -> int | None:
        """Run `up`, and count the old writes that are shown. Return None if it does not start."""
        try:
            self.product.compose("up", "--detach")
        except CommandFailed:
            return None
        if not self._becomes_ready():
            return None
        return sum(self._is_shown(write) for write in self.product.old_writes)

    def _replace_image(self, current: Release, wanted: Release) -> None:
        file = self.product.folder / "compose.yaml"
        current_image = image_name(self.product.name, current.tag)
        wanted_image = image_name(self.product.name, wanted.tag)
        file.write_text(file.read_text().replace(current_image, wanted_image))

    def _becomes_ready(self) -> bool:
        product = self.product
        deadline = time.monotonic() + START_TIMEOUT_S
        while time.monotonic() < deadline:
            with suppress(CommandFailed):
                product.visit(product.facts["ready"])
                return True
            restarts = product.run("docker", "inspect", "--format={{.RestartCount}}", product.front)
            if int(restarts) > MAX_RESTARTS:
                return False
            time.sleep(POLL_S)
        return False

    def _is_shown(self, write: Write) -> bool:
        with suppress(CommandFailed):
            return write.id in self.product.read(write)
        return False


@contextmanager
def before_update(recipe: Recipe) -> Iterator[Update]:
    """Yield the update of a product that runs its old release with data. Remove it afterwards."""
    build_client_and_stores(recipe.folder)
    build_release(recipe.folder, recipe.old)
    build_release(recipe.folder, recipe.new)
    with tempfile.TemporaryDirectory() as folder:
        product = Product(recipe.folder, Path(folder))
        try:
            product.start()
            yield Update(product, recipe.old, recipe.new)
        finally:
            product.remove()
