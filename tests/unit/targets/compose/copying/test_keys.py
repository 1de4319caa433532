"""Only the keys that straybit knows get into a copy, and a hook is held to the same rules."""

import os
from pathlib import PurePosixPath

import pytest

from straybit.chaos.errors import TargetError
from straybit.targets.compose.copying import keys
from straybit.targets.compose.copying.model import CopyModel, Seal, ServiceFacts, networks_of
from straybit.targets.compose.copying.mounts import MountPlan, list_uses
from straybit.targets.compose.copying.ways_out import find_ways_out, with_borrowers
from straybit_faults.disk.copy_agent import _inspect
from straybit_faults.disk.copy_protocol import SourceFacts

FOLDER = SourceFacts(kind="folder")
RUNNING = ServiceFacts(image="id", container_names=["old"])


def plan_of(model, facts=FOLDER):
    uses = list_uses(model, {})
    all_facts = {use.source: facts for use in uses}
    return MountPlan(model, uses, all_facts, stores=(), folder=PurePosixPath("/shop"))


def copy_of(web, facts=RUNNING, **more):
    model = {"services": {"web": web}, **more}
    plan = plan_of(model)
    networks = {key: f"new-{key}" for key in networks_of(web)}
    gates = dict.fromkeys(networks, "10.9.0.1")
    return CopyModel(
        original=model,
        project="copy",
        facts={"web": facts},
        wanted=["web"],
        plan=plan,
        volumes={part.key: f"copy_{part.key}" for part in plan.parts.values()},
        files={},
        seal=Seal(networks=networks, gates=gates, subnets={}, labels={"run": "copy"}),
    ).build()


@pytest.mark.parametrize(
    ("model", "path"),
    [
        ({"new": {}}, "new"),
        ({"services": {"web": {"new": 1}}}, "services.web.new"),
        ({"services": {"web": {"build": {"new": 1}}}}, "services.web.build.new"),
        ({"services": {"x-a": {"pre_start": [{"new": 1}]}}}, "services.x-a.pre_start.new"),
        ({"services": {"a": {"volumes": [{"bind": {"new": 1}}]}}}, "services.a.volumes.bind.new"),
        ({"services": {"a": {"networks": {"b": {"new": 1}}}}}, "services.a.networks.b.new"),
        ({"secrets": {"token": {"new": 1}}}, "secrets.token.new"),
    ],
)
def test_an_unknown_key_is_named(model, path):
    """That holds at each level of the file."""
    with pytest.raises(TargetError, match=f"does not know `{path}`"):
        keys.require_known_keys(model)


def test_extensions_and_names_are_no_keys():
    """An extension is accepted, and stays out of the copy."""
    web = {"x-mine": 1, "environment": {"NEW": "1"}, "deploy": {"x-mine": 1}}
    web["networks"] = {"default": None}
    keys.require_known_keys({"x-mine": {"new": 1}, "services": {"web": web}})
    assert "x-mine" not in str(copy_of(web))


def test_what_would_touch_the_original_is_dropped():
    """The rest of the service stays."""
    mount = {"type": "bind", "source": "/srv", "target": "/srv", "read_only": True}
    web = {
        "cgroup_parent": "shop.slice",
        "security_opt": ["no-new-privileges:true", "systempaths=unconfined"],
        "volumes": [mount | {"bind": {"recursive": "writable"}}],
        "mem_limit": "64m",
    }
    copied = copy_of(web)["services"]["web"]
    assert "cgroup_parent" not in copied
    assert copied["security_opt"] == ["no-new-privileges:true"]
    assert copied["volumes"] == [mount | {"bind": {}}]
    assert copied["mem_limit"] == "64m"


def test_no_image_of_the_user_is_replaced():
    """Only a missing image is built, and under no other name."""
    build = {"context": "/shop", "tags": ["shop:stable"], "cache_to": ["type=local,dest=/c"]}
    web = {"image": "shop", "build": build, "pull_policy": "build"}
    present = copy_of(web, ServiceFacts(image="shop", image_config={"Cmd": []}))["services"]["web"]
    assert "build" not in present
    assert present["pull_policy"] == "never"
    missing = copy_of(web, ServiceFacts(image="shop"))["services"]["web"]
    assert missing["build"] == {"context": "/shop", "additional_contexts": {}}


def test_a_hook_gets_the_mounts_and_networks_of_the_copy():
    """It gains no key, since compose fills those in from the service."""
    hook = {
        "command": ["backup"],
        "volumes": [
            {"type": "bind", "source": "/shop/backups", "target": "/backups"},
            {"type": "volume", "source": "old", "target": "/old"},
        ],
        "networks": {"admin": None},
        "labels": {"traefik.enable": "true"},
        "dns": ["192.0.2.53"],
    }
    model = copy_of({"pre_start": [hook]}, volumes={"old": {"name": "shop_old"}})
    (copied,) = model["services"]["web"]["pre_start"]
    assert copied.keys() == hook.keys()
    names = [model["volumes"][mount["source"]]["name"] for mount in copied["volumes"]]
    assert names == ["copy_straybit-mount-0", "copy_old"]
    assert [mount["source"] for mount in copied["volumes"]] == names  # compose may take the key
    assert model["networks"]["admin"]["name"] == "new-admin"
    labels = {"run": "copy", "traefik.enable": "false"}
    assert (copied["labels"], copied["dns"]) == (labels, ["10.9.0.1"])


@pytest.mark.parametrize(
    "settings",
    [
        {"pid": "host"},
        {"privileged": True},
        {"cap_add": ["SYS_TIME"]},
        {"cap_add": ["OF_A_LATER_KERNEL"]},
        {"volumes": [{"type": "npipe", "source": "engine", "target": "/engine"}]},
        {"gpus": [{"driver": "cdi", "device_ids": ["example.com/disk=all"]}]},
    ],
)
def test_a_way_out_counts_in_a_hook_too(settings):
    """Either leaves the service out."""
    assert len(list(find_ways_out(settings))) == 1
    assert len(list(find_ways_out({"pre_start": [settings]}))) == 1


def test_harmless_settings_are_no_way_out():
    """Such a service is copied."""
    service = {
        "uts": "host",
        "userns_mode": "host",
        "runtime": "nvidia",
        "privileged": False,
        "gpus": [{"device_ids": ["0", "nvidia.com/gpu=all"]}],
        "volumes": [{"type": "image", "source": "assets", "target": "/assets"}],
    }
    assert not list(find_ways_out(service))


def test_a_service_goes_with_what_its_hook_borrows():
    """The hook could not start without that."""
    services = {"vpn": {}, "web": {"pre_start": [{"network_mode": "service:vpn"}]}}
    assert "web" in with_borrowers({"vpn": "it has `devices`"}, services)


def test_a_secret_with_a_driver_is_a_way_out():
    """The copy's file does not have it."""
    secrets = {"token": {"driver": "vault"}, "key": {"file": "/shop/key"}}
    model = {"services": {"web": {"secrets": [{"source": "token"}]}}, "secrets": secrets}
    assert "secrets.token" in plan_of(model).ways_out["web"]
    assert copy_of({}, secrets=secrets)["secrets"] == {"key": {"file": "/shop/key"}}


@pytest.mark.linux("/proc")
def test_a_read_only_folder_with_a_pipe_is_copied(tmp_path):
    """A folder with only files and links is shared."""
    mount = {"type": "bind", "source": "/srv/control", "target": "/c", "read_only": True}
    model = {"services": {"web": {"volumes": [mount]}}}
    (tmp_path / "inner").mkdir()
    (tmp_path / "file").touch()
    (tmp_path / "link").symlink_to("file")
    assert not plan_of(model, _inspect(tmp_path)).parts
    os.mkfifo(tmp_path / "inner" / "commands")
    plan = plan_of(model, _inspect(tmp_path))
    assert plan.parts
    assert not plan.ways_out
