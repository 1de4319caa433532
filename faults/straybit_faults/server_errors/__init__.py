"""The errors that servers send in their own protocols, for the toxic `server_error`.

A wire from another package supplies its own in the attribute `errors`.
"""

from __future__ import annotations

from collections.abc import Collection

from straybit_faults.server_errors import mysql, postgres, resp, s3
from straybit_faults.server_errors.model import ErrorRecipe, StandIn
from straybit_faults.wires import find_wire

__all__ = ["ErrorRecipe", "StandIn", "errors_of"]

_BUILT_IN = {
    "http1": s3.ERRORS,
    "mysql": mysql.ERRORS,
    "postgres": postgres.ERRORS,
    "resp": resp.ERRORS,
}


def errors_of(wire: str) -> dict[str, ErrorRecipe]:
    """Return the errors of a wire by name. Raises UnknownWireError."""
    recipes: Collection[ErrorRecipe] | None = find_wire(wire).errors
    if recipes is None:
        recipes = _BUILT_IN.get(wire, ())
    return {recipe.name: recipe for recipe in recipes}
