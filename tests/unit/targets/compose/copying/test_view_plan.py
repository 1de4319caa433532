"""Which services get a view of the engine, and what it says about them."""

import json
from pathlib import PurePosixPath

import pytest

from straybit.backends.containers.details import parse_details
from straybit.targets.compose.copying.created_mounts import VolumeKeys, mounts_as_created
from straybit.targets.compose.copying.model import CopyModel, Seal, ServiceFacts
from straybit.targets.compose.copying.mounts import MountPlan, list_uses
from straybit.targets.compose.copying.separation import Belongings
from straybit.targets.compose.copying.view.appearance import Appearance
from straybit.targets.compose.copying.view.refused import choose_left_out
from straybit.targets.compose.copying.view.sockets import uses_engine
from straybit.targets.compose.copying.ways_out import find_ways_out

SOCKET = "/var/run/docker.sock"
VIEW = "/volumes/view/0.sock"


def mounting(source=SOCKET, target=SOCKET, **settings):
    return {"volumes": [{"type": "bind", "source": source, "target": target}], **settings}


def copy_of(service):
    model = {"services": {"proxy": service}}
    plan = MountPlan(model, list_uses(model, {}), {}, stores=(), folder=PurePosixPath("/shop"))
    assert not plan.parts
    assert not [*plan.ways_out, *find_ways_out(service)]
    return CopyModel(
        original=model,
        project="copy",
        facts={"proxy": ServiceFacts(image="id", view_socket=VIEW)},
        wanted=["proxy"],
        plan=plan,
        volumes={},
        files={},
        seal=Seal(
            networks={"default": "new"}, gates={"default": "10.9.0.1"}, subnets={}, labels={}
        ),
    ).build()["services"]["proxy"]


@pytest.mark.parametrize(
    ("service", "point"),
    [
        (mounting(), SOCKET),
        (mounting(target="/tmp/docker.sock"), "/tmp/docker.sock"),
        (mounting("/run/user/1000/podman/podman.sock", "/engine"), "/engine"),
        (mounting("/srv/engine.sock"), SOCKET),
        ({"use_api_socket": True}, SOCKET),
        (mounting(image="tecnativa/docker-socket-proxy:0.3", privileged=True), SOCKET),
    ],
)
def test_the_view_takes_the_place_of_the_socket(service, point):
    """No key remains with which compose would add the real one."""
    copied = copy_of(service)
    assert copied["volumes"] == [
        {"type": "bind", "source": VIEW, "target": point, "read_only": True}
    ]
    assert not copied.keys() & {"use_api_socket", "privileged"}


def test_a_hook_gets_the_view_too():
    """Its service need not have the socket."""
    service = {"pre_start": [mounting()]}
    assert uses_engine(service)
    assert copy_of(service)["pre_start"][0]["volumes"][0]["source"] == VIEW


def test_another_socket_or_a_masked_one_gets_no_view():
    """The original does not reach the engine there."""
    assert not uses_engine(mounting("/dev/null"))
    assert not uses_engine(mounting("/run/mysqld.sock", "/run/mysqld.sock"))


@pytest.mark.parametrize(
    "settings",
    [
        {"image": "containrrr/watchtower"},
        {"image": "portainer/portainer-ce:2.21"},
        {"image": "traefik", "privileged": True},
        {"image": "tecnativa/docker-socket-proxy", "pid": "host"},
    ],
)
def test_a_manager_and_a_service_with_another_way_out_are_left_out(settings):
    """The view does not excuse those."""
    assert len(list(find_ways_out(mounting(**settings)))) == 1


def test_the_socket_that_compose_adds_is_no_missed_data():
    """The compose file has no mount for it."""
    mount = {"Type": "bind", "Source": SOCKET, "Destination": SOCKET, "RW": True}
    container = parse_details({"Mounts": [mount]})
    assert not mounts_as_created({"use_api_socket": True}, container, {}, VolumeKeys({}))


@pytest.mark.parametrize(
    ("source", "point", "is_breach"),
    [
        (SOCKET, SOCKET, True),
        ("/run/host-services/docker.proxy.sock", SOCKET, True),
        ("/srv/engine/api", "/api", True),
        ("/srv/engine", "/engine", True),
        ("/var/run", "/host", True),
        ("/", "/host", True),
        (VIEW, SOCKET, False),
        ("/srv/settings", "/settings", False),
    ],
)
def test_the_real_socket_is_a_breach_even_if_it_is_read_only(source, point, is_breach):
    """So is a folder that has it."""
    belongings = Belongings(
        volumes=[],
        paths=[VIEW],
        special_points=[point],
        earlier_volumes=[],
        networks=[],
        engine_host="unix:///srv/engine/api",
    )
    mount = {"Type": "bind", "Source": source, "Destination": point, "RW": False}
    container = {"Mounts": [mount], "NetworkSettings": {"Networks": {}}, "HostConfig": {}}
    assert bool(list(belongings.find_breaches(container, lambda id: False))) == is_breach


def test_a_container_appears_as_that_of_the_original():
    """It has the copy's address and health, and nothing that names the copy or the host."""
    web = {
        "labels": {"rule": "Path(`/a$$`)"},
        "ports": [{"target": 80, "published": "8080", "protocol": "tcp"}],
    }
    appearance = Appearance(
        project="shop",
        model={"services": {"web": web}, "networks": {"front": {"name": "shop_front"}}},
        image_configs={"web": {"Labels": {"maker": "us"}}},
        network_keys={"copy-net": "front"},
    )
    compose = {"com.docker.compose.service": "web", "com.docker.compose.container-number": "2"}
    of_copy = {"com.docker.compose.project": "copy", "maker": "", "traefik.enable": "false"}
    actual = {
        "Name": "/copy-web-2",
        "LogPath": "/copy/log",
        "State": {"Running": True, "Health": {"Status": "starting", "Log": ["copy"]}},
        "Config": {"Image": "web", "Labels": compose | of_copy, "ExposedPorts": {"9/tcp": {}}},
        "HostConfig": {"NetworkMode": "copy-net", "Binds": ["/copy:/data"]},
        "Mounts": [{"Source": "/copy", "Destination": "/data"}],
        "NetworkSettings": {"Networks": {"copy-net": {"IPAddress": "10.9.0.2"}}},
    }

    shown = appearance.describe_container(actual)

    assert "copy" not in json.dumps(shown)
    assert shown["Name"] == "/shop-web-2"
    assert shown["State"]["Health"] == {"Status": "starting"}
    own = {"com.docker.compose.project": "shop", "maker": "us", "rule": "Path(`/a$`)"}
    assert shown["Config"]["Labels"] == compose | own
    assert shown["NetworkSettings"] == {
        "Ports": {"9/tcp": None, "80/tcp": [{"HostIp": "0.0.0.0", "HostPort": "8080"}]},
        "Networks": {"shop_front": {"IPAddress": "10.9.0.2"}},
    }


def test_a_refused_service_stays_while_others_need_it():
    """One that has failed is of no use to its callers."""
    services = {
        "front": {
            "ports": [{"target": 80}],
            "command": ["--providers.docker.endpoint=tcp://socket:2375"],
            "networks": {"default": None},
        },
        "socket": {"networks": {"default": None}},
        "named-in-a-file": mounting(image="wollomatic/socket-proxy:1"),
        "described": {},
        "updater": {},
    }
    refusals = dict.fromkeys(services, "it sent a request")

    def left_out(*failed):
        model = {"services": services}
        return set(choose_left_out(refusals, model, needed=["described"], failed=failed))

    assert left_out() == {"updater"}
    assert left_out("socket", "described") == {"updater", "socket"}
