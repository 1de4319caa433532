"""Two processes build an image of one name. The docker client is a stub."""

from types import SimpleNamespace

import pytest

from straybit.backends.containers import building
from straybit.backends.containers.engine import EngineError

ENGINE = SimpleNamespace(version=lambda: {"Os": "linux", "Arch": "amd64"}, is_podman=lambda: False)
CONFLICT = 'ERROR: failed to solve: image "docker.io/library/proxy:1": already exists'


def fail_builds(monkeypatch, output, count):
    """Make the first `count` builds fail. Return a list that gets the context of each build."""
    contexts = []

    def ask_docker(_arguments, *, stdin, **_):
        contexts.append(stdin.read())
        if len(contexts) <= count:
            raise EngineError("the build failed", output=output)

    monkeypatch.setattr(building, "ask_docker", ask_docker)
    return contexts


def test_a_build_that_loses_the_race_is_repeated(monkeypatch):
    """The second attempt gets the whole context again."""
    contexts = fail_builds(monkeypatch, CONFLICT, 1)
    building.build_image(ENGINE, "proxy:1", b"context")
    assert contexts == [b"context"] * 2


@pytest.mark.parametrize(
    ("output", "attempts"), [(CONFLICT, building.MAX_BUILD_ATTEMPTS), ("ERROR: no space left", 1)]
)
def test_a_lasting_failure_is_reported(monkeypatch, output, attempts):
    """Only a conflict is retried, and only up to the limit."""
    contexts = fail_builds(monkeypatch, output, 99)
    with pytest.raises(EngineError, match=output):
        building.build_image(ENGINE, "proxy:1", b"context")
    assert len(contexts) == attempts
