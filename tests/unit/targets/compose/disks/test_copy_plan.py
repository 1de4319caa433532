"""A primary must not return to the user's folder while its replica keeps later writes."""

import pytest

from straybit.stores.roles import store_in
from straybit.targets.compose.description.hints import Hints
from straybit.targets.compose.disks.copy_plan import CopyPlan

FOLDER = {"type": "bind", "source": "/shop/data", "target": "/data"}
VOLUME = {"type": "volume", "source": "plain", "target": "/data"}
EXTERNAL = VOLUME | {"source": "shared"}
BOUND = VOLUME | {"source": "bound"}
LISTED = {"db": ("/data",)}


def bind(name, **options):
    return {"type": "bind", "source": f"/shop/{name}", "target": f"/{name}", **options}


def plan_of(services, *, programs={}, earlier=(), **hints):  # noqa: B006 - it is only read
    """Each service has its mounts, and an image of its own."""
    return CopyPlan(
        model={
            "services": {name: {"volumes": mounts} for name, mounts in services.items()},
            "volumes": {
                "plain": {"name": "shop_plain"},
                "shared": {"name": "shared", "external": True},
                "bound": {"name": "shop_bound", "driver_opts": {"o": "bind", "device": "/shop"}},
            },
        },
        hints=Hints(**hints),
        images={name: name for name in services},
        guesses={name: store_in([program]) for name, program in programs.items()},
        earlier_volumes=earlier,
    )


@pytest.mark.parametrize(
    ("program", "mount", "earlier", "reason"),
    [
        ("postgres", VOLUME, ["unrelated"], ""),
        ("postgres", VOLUME, ["shop_plain"], "the volume plain of other outlasts this run"),
        ("postgres", EXTERNAL, [], "the volume shared of other outlasts this run"),
        ("postgres", BOUND, [], "the volume bound of other outlasts this run"),
        ("etcd", VOLUME, ["shop_plain"], "the volume plain of other outlasts this run"),
        ("mongod", VOLUME, ["shop_plain"], ""),
    ],
)
def test_data_that_may_belong_together_is_discarded_together(program, mount, earlier, reason):
    """That goes for a replica and a coordinator, and not for another store."""
    programs = {"db": "postgres", "other": program}
    services = {"db": [FOLDER], "other": [mount]}
    plan = plan_of(services, programs=programs, earlier=earlier, read=programs, copy_mounts=LISTED)
    assert plan.why_not("db") == reason


def test_a_copy_reaches_every_folder_that_its_data_can_reach():
    """A service that shares a folder follows, unless it keeps data of its own."""
    services = {
        "db": [FOLDER, bind("spool"), bind("settings", read_only=True)],
        "replica": [bind("standby")],
        "shipper": [bind("spool", read_only=True), bind("archive")],
        "keeper": [bind("spool"), EXTERNAL],
        "web": [bind("settings"), bind("app")],
    }
    plan = plan_of(services, copy_mounts=LISTED, groups={"nodes": ("db", "replica")})
    chosen = plan.with_companions(["db"])
    assert chosen == {"db", "replica", "shipper"}
    names = ["data", "spool", "standby", "archive"]
    assert plan.sources(plan.writable_points(chosen)) == [f"/shop/{name}" for name in names]


def test_a_backup_that_lasts_must_not_be_taken_of_a_copy():
    """It only reads the listed folder."""
    services = {"db": [FOLDER], "backup": [FOLDER | {"read_only": True}, BOUND]}
    assert "bound of backup" in plan_of(services, copy_mounts=LISTED).why_not("db")


@pytest.mark.parametrize(("earlier", "chosen"), [([], {"db"}), (["shop_plain"], set())])
def test_a_node_whose_volume_is_discarded_gets_copies_without_being_listed(earlier, chosen):
    """A client does not, and neither does a node that has only folders."""
    services = {"db": [VOLUME, bind("archive")], "web": [VOLUME, bind("app")], "cache": [FOLDER]}
    plan = plan_of(services, earlier=earlier, groups={"a": ("db",), "b": ("cache",)})
    assert plan.on_temporary_volumes() == chosen
