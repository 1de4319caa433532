"""The records of containers, from replies in the shapes that different engines send."""

from unittest.mock import Mock

import pytest

from straybit.backends.containers.details import ContainerDetails, parse_details, parse_summary
from straybit.backends.containers.engine import Engine, EngineError


def test_null_is_the_same_as_a_missing_member():
    """Engines send either for what is empty, and members that straybit does not know."""
    reply = {
        "State": {"Health": None},
        "Config": dict.fromkeys(("Env", "Cmd", "Entrypoint", "Healthcheck", "ExposedPorts")),
        "HostConfig": dict.fromkeys(("PortBindings", "Tmpfs", "Mounts", "RestartPolicy")),
        "NetworkSettings": {"Ports": {"80/tcp": None}, "Networks": None},
        "Mounts": None,
        "Platform": "linux",
    }
    assert parse_details(reply) == parse_details({}) == ContainerDetails()


def test_members_with_irregular_names_are_read():
    """A misspelled one would silently get its default."""
    network = {"IPAddress": "10.0.0.2", "GlobalIPv6Address": "fd00::2", "Aliases": None}
    details = parse_details(
        {
            "Name": "/web",
            "State": {"OOMKilled": True},
            "Config": {"Healthcheck": {"Timeout": 5}},
            "Mounts": [{"Type": "volume", "Name": "data", "RW": True}],
            "NetworkSettings": {"Networks": {"inner": network, "outer": None}},
        }
    )
    assert (details.name, details.addresses) == ("web", {"10.0.0.2", "fd00::2"})
    assert list(details.network_settings.networks) == ["inner", "outer"]
    assert details.state.oom_killed
    assert details.config.healthcheck.timeout_ns == 5
    assert details.mounts[0].is_writable


def test_a_string_is_one_word_of_a_command():
    """Podman describes an entry point so, and a stop signal by its number."""
    config = {"Entrypoint": "start.sh", "Cmd": ["-v"], "StopSignal": 15}
    assert parse_details({"Config": config}).config.command == ("start.sh", "-v")


def test_a_link_is_not_the_name_of_a_container():
    """It may come first in the list."""
    assert parse_summary({"Names": ["/web/db", "/db"]}).name == "db"


def test_a_reply_of_another_shape_is_an_error_of_the_engine():
    """The message names the member."""
    api = Mock(**{"inspect_container.return_value": {"State": "up"}})
    with pytest.raises(EngineError, match=r"web cannot be inspected: .*\$\.State"):
        Engine(api, "").inspect("web", "web cannot be inspected")
