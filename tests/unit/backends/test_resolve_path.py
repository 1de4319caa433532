"""The real path of a mount in a container."""

import pytest

from straybit.backends.containers.files import resolve_path

LINKS = {"/lib": "usr/lib", "/var/run": "/run", "/run/shm": "../dev/shm", "/loop": "loop"}


@pytest.mark.parametrize(
    ("path", "real"),
    [
        ("/lib/app.conf", "/usr/lib/app.conf"),
        ("/var/run", "/run"),
        ("/var/run/shm/data/", "/dev/shm/data"),
        ("/srv/missing", "/srv/missing"),
        ("/loop/file", "/loop/file"),
    ],
)
def test_links_are_followed_inside_the_container(path, real):
    """A link that never ends stays."""
    assert resolve_path(path, LINKS.get) == real
