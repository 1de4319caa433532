"""Where the proxies end TLS between a service and real PostgreSQL, and where they give up."""

import subprocess
from contextlib import closing

import pytest
from tls_shop import FOLDER, ORDER, project

from straybit.backends.containers.engine import find_engine
from straybit.chaos.errors import TargetError
from straybit.targets.compose.attach.tls import TlsMode
from straybit.targets.compose.attach.tls_keys import read_pem
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.description.description import Description, TlsSettings
from straybit.targets.compose.network.traffic import ComposeTraffic
from straybit.targets.compose.session import behind_proxies, command_as_test

pytestmark = [pytest.mark.docker, pytest.mark.timeout(400)]

INSERT = "INSERT INTO invoice"


@pytest.fixture(scope="module")
def start(docker_engine):
    with project("postgres.yaml", MODE="doubling", SSLMODE="require", BINDING="prefer") as start:
        yield start


def record(mode, description=None, *, test=ORDER, also=lambda _: None):
    """Return what the user is told, the links inside TLS, and whether the INSERT was read."""
    said = []
    with closing(find_engine()) as engine:
        application = Application(engine, [str(FOLDER / "postgres.yaml")])
        options = {"say": said.append, "show_progress": print, "tls": mode}
        with behind_proxies(
            application, description or Description(), command_as_test(test), **options
        ) as app:
            traffic = ComposeTraffic(app.proxies.server)

            def run_once():
                traffic.exchange()
                subprocess.run(ORDER, check=True)
                return traffic.exchange().messages

            identities = {message.identity for message in app.repeat_if_excused(run_once)}
            also(app.services)
            return " ".join(said), app.links_inside_tls(), INSERT in identities


def test_tls_is_ended_also_if_it_first_shows_in_the_baseline(start):
    """The user is told, and the baseline is recorded again."""
    start()
    said, links, is_read = record(TlsMode.ALL, test=["true"])
    assert "ends TLS between web and db with a throwaway certificate" in said
    assert (links, is_read) == ({"web:db"}, True)


def test_trials_leave_tls_alone(start):
    """Without `tls`, the link passes unread."""
    start()
    assert record(TlsMode.NAMED) == ("", set(), False)


@pytest.mark.parametrize("mode", ["optional", "doubling"])
def test_a_link_that_refuses_at_its_login_passes_unread(start, mode):
    """The setting that helps is named, whether the test notices the lost database or not."""
    start(MODE=mode, BINDING="require")
    said, links, is_read = record(TlsMode.ALL)
    assert "TLS between web and db passes unread" in said
    assert "--tls db=CERTIFICATE,KEY" in said
    assert "Restarting" not in said
    assert (links, is_read) == (set(), False)


def test_channel_binding_works_with_the_servers_certificate(start):
    """Files are also read from a tmpfs and through a link, and a wrong path is explained."""

    def try_wrong_paths(services):
        for path, error in [("/none", "cannot be read"), ("/mnt", "not a PEM"), ("", "both")]:
            with pytest.raises(TargetError, match=error):
                read_pem(services, "db", TlsSettings("/tmp/data/server.crt", path))

    start(BINDING="require")
    description = Description(tls={"db": TlsSettings("/dev/shm/server.crt", "/tmp/data/link.key")})
    said, links, is_read = record(TlsMode.ALL, description, also=try_wrong_paths)
    assert "with its own certificate" in said
    assert (links, is_read) == ({"web:db"}, True)
