"""Files from outside the packages that are included in the wheel, as listed in pyproject.toml."""

from __future__ import annotations

from pathlib import Path

_PACKAGE = Path(__file__).parents[1]


def bundled_path(path: str) -> Path:
    """Return the file or folder that has this path in the repository.

    An editable install reads the checkout.
    """
    in_wheel = _PACKAGE / "_bundled"
    root = in_wheel if in_wheel.is_dir() else _PACKAGE.parents[1]
    return root / path
