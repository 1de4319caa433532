"""What it means that the engine refuses the archive of a container."""

from types import SimpleNamespace

import pytest
from docker.errors import NotFound

from straybit.backends.containers.engine import Engine, EngineError
from straybit.targets.compose.copying.archives import ContainerArchives


class RefusingClient:
    """The reply to a HEAD request has no reason."""

    base_url = api_version = ""
    timeout = 1

    def head(self, url, **_):
        return SimpleNamespace(headers={})

    def inspect_container(self, id):
        raise NotFound(f"No such container: {id}")


def test_a_container_that_has_vanished_is_an_error():
    """It is not taken for one whose mount leads through an absolute link."""
    with pytest.raises(EngineError, match="No such container: 1"):
        ContainerArchives(Engine(RefusingClient(), ""), "1")


def test_a_container_that_still_exists_is_exported():
    """That is the engine's defect."""
    engine = Engine(RefusingClient(), "")
    engine.inspect = lambda id, what: SimpleNamespace(id=id)
    assert ContainerArchives(engine, "1").must_export
