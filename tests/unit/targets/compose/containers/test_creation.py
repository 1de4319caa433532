"""What the engine says about a container that is to be created again."""

from types import SimpleNamespace

from straybit.targets.compose.containers.creation import inspect_with_network_names

FRONT, BACK = "a" * 64, "b" * 64


def test_networks_get_their_names():
    """This is how compose 2.26 leaves a container in two external networks, before its start."""
    place = {"Aliases": ["db"]}
    reply = {
        "HostConfig": {"NetworkMode": FRONT},
        "NetworkSettings": {"Networks": {"front": place, BACK: place}},
    }
    networks = {FRONT: {"Name": "front"}, BACK: {"Name": "back"}}
    api = SimpleNamespace(inspect_container=lambda _: reply, inspect_network=networks.get)
    assert inspect_with_network_names("db", api) == {
        "HostConfig": {"NetworkMode": "front"},
        "NetworkSettings": {"Networks": {"front": place, "back": place}},
    }
