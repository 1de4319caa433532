"""The real updates that `make updates` measures.

Each folder in updates/ is a product. Its compose.yaml names the old image.
Its product.yaml is described in product.py, but has these keys instead of `version`:

store      the kind of its database, for the table
old, new   the fields of a `Release`
migration  a pattern that its log has once for each step of a migration
accepts    the names for `accept_gaps`, each with the reason why that change is intended

With a planted.Dockerfile, a product is also updated to a release that loses data.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from ruamel.yaml import YAML
from update_images import UPDATES, Release


@dataclass(frozen=True, kw_only=True)
class Recipe:
    """One update of the product in `folder`."""

    folder: Path
    product: str
    store: str
    old: Release
    new: Release
    accepts: Sequence[str] = ()

    @property
    def label(self) -> str:
        label = f"{self.product} {self.old.version} to {self.new.version}, on {self.store}"
        return f"{label}, with a planted loss" if self.new.is_planted else label


def read_recipes() -> Iterator[tuple[str, Recipe]]:
    """Yield each update with its name for the command line."""
    for file in sorted(UPDATES.glob("*/product.yaml")):
        facts = YAML(typ="safe").load(file)
        recipe = Recipe(
            folder=file.parent,
            product=facts["name"],
            store=facts["store"],
            old=Release(**facts["old"]),
            new=Release(**facts["new"]),
            accepts=list(facts.get("accepts", ())),
        )
        yield recipe.folder.name, recipe
        if file.with_name("planted.Dockerfile").exists():
            planted = replace(recipe.new, is_planted=True)
            yield f"{recipe.folder.name}-planted", replace(recipe, new=planted)


RECIPES = dict(read_recipes())
