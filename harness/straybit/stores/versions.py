"""The versions of stores, as their programs and the tags of their images name them. No I/O."""

from __future__ import annotations

import re

_VERSION = re.compile(r"(?<![\w.])v?(\d+(?:\.\d+)+)")
_NUMBER_IN_TAG = re.compile(r"(?:v|pg|RELEASE\.)?(\d+(?:\.\d+)*)(?![a-zA-Z\d])")
_LATEST = "latest"


def find_version(output: str) -> str:
    """Return the version in what a program prints for `--version`, or an empty string."""
    match = _VERSION.search(output)
    return match[1] if match else ""


def split_image(image: str) -> tuple[str, str]:
    """Return the repository of an image, and its tag. The port of a registry is no tag."""
    repository, colon, tag = image.partition("@")[0].rpartition(":")
    return (repository, tag) if colon and "/" not in tag else (image.partition("@")[0], _LATEST)


def version_in_tag(image: str) -> str:
    """Return the version in the tag of an image, such as `16` for `postgres:16-alpine`, or "".

    The number in `alpine3.20` is not that of the store.
    """
    matches = map(_NUMBER_IN_TAG.match, split_image(image)[1].split("-"))
    return next((match[1] for match in matches if match), "")


def is_pinned(image: str) -> bool:
    """Return whether a pull cannot move an image to another major version."""
    return "@" in image or bool(version_in_tag(image))


def major_of(version: str) -> str:
    """Return the part of a version on which the format of the data may depend.

    That is 16 for PostgreSQL 16.4, and 8.4 for MySQL 8.4.2.
    """
    parts = version.split(".")
    return ".".join(parts[:2] if len(parts) > 2 else parts[:1])
