"""The compose file of a copy, and the check of its containers."""

from pathlib import PurePosixPath

import pytest

from straybit.chaos.errors import TargetError
from straybit.targets.compose.copying.model import CopyModel, Seal, ServiceFacts
from straybit.targets.compose.copying.mounts import MountPlan, Source, list_uses
from straybit.targets.compose.copying.separation import Belongings
from straybit.targets.compose.copying.ways_out import find_ways_out
from straybit.targets.compose.description.description import Description, description_in
from straybit.targets.compose.description.reach import AllowedHost, parse_hosts
from straybit_faults.disk.copy_protocol import SourceFacts

FOLDER = SourceFacts(kind="folder")
WITH_SOCKET = SourceFacts(kind="folder", has_socket=True, has_special_file=True)


def bind(source, target, *, read_only=False):
    return {"type": "bind", "source": source, "target": target, "read_only": read_only}


def volume(key, target, *, read_only=False):
    return {"type": "volume", "source": key, "target": target, "read_only": read_only}


def plan_of(model, facts=(), stores=()):
    uses = list_uses(model, {})
    all_facts = {use.source: dict(facts).get(use.source.name, FOLDER) for use in uses}
    return MountPlan(model, uses, all_facts, stores=stores, folder=PurePosixPath("/shop"))


def copy_of(services, *, wanted=None, stores=(), **more):
    model = {"services": services, **more}
    plan = plan_of(model, stores=stores)
    return CopyModel(
        original=model,
        project="copy",
        facts={
            name: ServiceFacts(image="id", container_names=[f"old-{name}"]) for name in services
        },
        wanted=wanted or services,
        plan=plan,
        volumes={part.key: f"copy_{part.key}" for part in plan.parts.values()},
        files={},
        seal=Seal(
            networks={"default": "new"}, gates={"default": "10.9.0.1"}, subnets={}, labels={}
        ),
    ).build()


def sources_of(model, service):
    return {mount["target"]: mount["source"] for mount in model["services"][service]["volumes"]}


@pytest.mark.parametrize(
    "declared",
    [
        {"name": "shop_data"},
        {"name": "shared", "external": True},
        {"name": "nfs", "driver_opts": {"type": "nfs", "device": ":/export"}},
        {"name": "shop_data", "driver_opts": {"type": "none", "o": "bind", "device": "/srv"}},
    ],
)
def test_every_written_volume_becomes_a_plain_new_one(declared):
    """Its name or its options would lead to the original's."""
    model = copy_of({"db": {"volumes": [volume("data", "/data")]}}, volumes={"data": declared})
    outlasts_down = declared != {"name": "shop_data"}
    settings = {"external": True} if outlasts_down else {"labels": {}}
    assert model["volumes"] == {"data": {"name": "copy_data", **settings}}


def test_a_volume_that_nobody_writes_is_shared_but_not_owned():
    """`down --volumes` spares it, and the engine does not fill it."""
    services = {"web": {"volumes": [volume("keys", "/keys", read_only=True)]}}
    model = copy_of(services, volumes={"keys": {"name": "shop_keys"}})
    assert model["volumes"] == {"keys": {"name": "shop_keys", "external": True}}
    assert model["services"]["web"]["volumes"][0]["volume"] == {"nocopy": True}


def test_nested_folders_show_the_same_files():
    """Only the project's own folder does not show those of a store."""
    services = {
        "app": {"volumes": [bind("/shop", "/app")]},
        "db": {"volumes": [bind("/shop/data/db", "/data")]},
        "backup": {"volumes": [bind("/shop/data", "/all", read_only=True)]},
    }
    model = copy_of(services, stores=["db"])
    assert sources_of(model, "backup")["/all/db"] == sources_of(model, "db")["/data"]
    assert sources_of(model, "app")["/app/data"] == sources_of(model, "backup")["/all"]
    assert "/app/data/db" not in sources_of(model, "app")
    outer = plan_of({"services": services}).parts[Source("/shop", is_volume=False)]
    assert set(outer.excluded) == {"data", "data/db"}


def test_the_project_shows_the_settings_of_a_store():
    """They are the application's migrations, too."""
    db = {"volumes": [bind("/shop/migrations", "/initdb")]}
    app = {"volumes": [bind("/shop", "/app")]}
    plan = plan_of({"services": {"app": app, "db": db}}, (), ["db"])
    plan.with_settings = {Source("/shop/migrations", is_volume=False)}
    assert "/app/migrations" in [mount["target"] for mount in plan.mounts_of(app, {})]


def test_a_private_label_is_not_put_on_the_original():
    """With SELinux, the user's container could no longer read its own settings."""
    mount = bind("/shop/conf", "/conf", read_only=True) | {"bind": {"selinux": "Z"}}
    (copied,) = copy_of({"web": {"volumes": [mount]}})["services"]["web"]["volumes"]
    assert copied["type"] == "volume"


def test_what_only_a_left_out_service_mounts_is_not_read():
    """It may be large, or never rest."""
    agent = [bind("/srv/metrics", "/data"), bind("/srv/web/keys", "/keys")]
    services = {"agent": {"volumes": agent}, "web": {"volumes": [bind("/srv/web", "/web")]}}
    needed = plan_of({"services": services}).needed(["agent"])
    assert {part.source.name for part in needed} == {"/srv/web", "/srv/web/keys"}


@pytest.mark.parametrize(
    ("source", "facts", "leads_out"),
    [
        ("/run/dbus/system_bus_socket", SourceFacts(kind="special"), True),
        ("/var/run", WITH_SOCKET, True),
        ("/dev/null", SourceFacts(kind="special", is_harmless=True), False),
        ("/shop/tmp", WITH_SOCKET, False),
    ],
)
def test_a_socket_leads_out_even_if_it_is_read_only(source, facts, leads_out):
    """A folder of the project is copied instead."""
    model = {"services": {"web": {"volumes": [bind(source, "/x", read_only=True)]}}}
    plan = plan_of(model, {source: facts})
    assert ("web" in plan.ways_out) == leads_out
    assert bool(plan.parts) == (source == "/shop/tmp")


def test_a_service_keeps_its_names_and_loses_what_leads_outside():
    """A finished job does not hold it up."""
    web = {
        "container_name": "front",
        "ports": [{"target": 80, "published": "80"}],
        "labels": {"traefik.enable": "true"},
        "logging": {"driver": "fluentd"},
        "dns": ["192.0.2.53"],
        "extra_hosts": ["host.docker.internal=host-gateway"],
        "depends_on": {"migrate": {"condition": "service_completed_successfully"}},
        "build": {"context": "/shop"},
    }
    model = copy_of({"web": web, "migrate": {}}, wanted=["web"])
    assert model["networks"] == {"default": {"name": "new", "external": True}}
    assert {key: value for key, value in model["services"]["web"].items() if value} == {
        "image": "id",
        "pull_policy": "never",
        "deploy": {"replicas": 1},
        "labels": {"traefik.enable": "false"},
        "logging": {"driver": "json-file"},
        "networks": {"default": {"aliases": ["old-web", "front"]}},
        "dns": ["10.9.0.1"],
        "dns_search": ["."],
    }


@pytest.mark.parametrize(
    "service",
    [
        {"network_mode": "host"},
        {"ipc": "container:other"},
        {"volumes_from": ["container:other:ro"]},
        {"privileged": True},
        {"post_start": [{"command": "true", "privileged": True}]},
        {"pre_start": [{"use_api_socket": True}]},
        {"cap_add": ["cap_sys_admin"]},
    ],
)
def test_each_way_out_is_found(service):
    """An ordinary capability, or the network of another service, is none."""
    assert len(list(find_ways_out(service))) == 1
    assert not list(find_ways_out({"cap_add": ["IPC_LOCK"], "network_mode": "service:vpn"}))


BELONGINGS = Belongings(
    volumes=["copy_data"], paths=[], special_points=[], earlier_volumes=["a" * 64], networks=["new"]
)


def container(mount=(), network="new", **config):
    own = {"Type": "volume", "Name": "copy_data", "Source": "/x", "Destination": "/d", "RW": True}
    return {
        "Mounts": [own | dict(mount)],
        "NetworkSettings": {"Networks": {network: {}}},
        "HostConfig": config,
    }


@pytest.mark.parametrize(
    "breached",
    [
        container({"Name": "shop_data"}),
        container({"Name": "a" * 64}),
        container({"Type": "bind", "Name": ""}),
        container(network="shop_default"),
        container(NetworkMode="container:original"),
        container(PortBindings={"80/tcp": [{}]}),
        container(Privileged=True),
    ],
)
def test_each_breach_is_found(breached):
    """A new anonymous volume, a read-only mount and a namespace of the copy are none."""
    assert len(list(BELONGINGS.find_breaches(breached, {"own"}.__contains__))) == 1
    for mount in ({"Name": "b" * 64}, {"Name": "shop_data", "RW": False}):
        assert not list(
            BELONGINGS.find_breaches(
                container(mount, PidMode="container:own"), {"own"}.__contains__
            )
        )


def test_may_call_has_names_and_ports():
    """A URL and an address are mistakes."""
    hosts = parse_hosts(["API.example", "mail.example:587", "mail.example:25"])
    assert hosts == [AllowedHost("api.example", (80, 443)), AllowedHost("mail.example", (25, 587))]
    mistakes = {"https://a.example": "a name and a port", "192.0.2.1:25": "only by name"}
    for entry, words in mistakes.items():
        with pytest.raises(TargetError, match=words):
            description_in({"services": {}, "x-straybit": {"may_call": [entry]}}, Description())
