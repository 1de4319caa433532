"""The check of a cluster's images."""

from types import SimpleNamespace

import docker.errors
import pytest

from straybit.backends import BackendError
from straybit.backends.containers.engine import Engine
from straybit.backends.containers.images import require_images


def test_a_missing_image_is_reported_with_advice(monkeypatch):
    """The error says how to get the image, instead of quoting the engine."""

    def inspect_image(name):
        raise docker.errors.NotFound(name)

    monkeypatch.setenv("STRAYBIT_IMAGE", "straybit:none")
    engine = Engine(SimpleNamespace(inspect_image=inspect_image), "fake")
    with pytest.raises(BackendError, match="^there is no image straybit:none: make it with"):
        require_images(engine)
