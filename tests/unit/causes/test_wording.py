"""The lines of a cause are made from its fields, and those of a remedy from its changes."""

import msgspec
import pytest
from msgspec.structs import replace
from ruamel.yaml import YAML

from straybit.causes import starts, stops, volumes
from straybit.causes.changes import Dependency, InitProcess, PinnedImage, RestartPolicy, Tmpfs
from straybit.causes.records import Cause, Remedy
from straybit.causes.wording import NOT_TRIED, describe_advice


def early_start(*, exit_status=1, follows_depends_on=False):
    return starts.starts_too_early(
        "web", ["db"], exit_status=exit_status, policy="no", follows_depends_on=follows_depends_on
    )


@pytest.mark.parametrize(
    ("cause", "changes"),
    [
        (starts.no_restart_policy(["db", "web"]), (RestartPolicy("db"), RestartPolicy("web"))),
        (starts.clean_exit_is_final(["web"]), (RestartPolicy("web"),)),
        (early_start(), (RestartPolicy("web"),)),
        (early_start(exit_status=None), ()),
        (early_start(follows_depends_on=True), (Dependency("web", "db", "service_healthy"),)),
        (
            starts.calls_old_address(["proxy"], "web", has_nginx=True),
            (Dependency("proxy", "web", "service_started", restarts=True),),
        ),
        (
            stops.signal_not_handled("web", "web#2", signal="SIGTERM", program="node"),
            (InitProcess("web"),),
        ),
    ],
)
def test_a_remedy_keeps_its_changes_in_a_file(cause, changes):
    """No policy helps a service that never exits."""
    stored = msgspec.json.decode(msgspec.json.encode(cause), type=Cause)
    assert stored.remedy.changes == changes


@pytest.mark.parametrize(
    ("change", "model"),
    [
        (RestartPolicy("web"), {"restart": "unless-stopped"}),
        (InitProcess("web"), {"init": True}),
        (Tmpfs("web", "/run/a: $b"), {"tmpfs": ["/run/a: $$b"]}),
        (PinnedImage("db", "postgres:17"), {"image": "postgres:17"}),
        (
            Dependency("proxy", "web", "service_started", restarts=True),
            {"depends_on": {"web": {"condition": "service_started", "restart": True}}},
        ),
    ],
)
def test_a_setting_can_be_pasted(change, model):
    """It is YAML, in which compose reads no variable."""
    assert YAML(typ="safe").load(change.setting) == model


def test_a_remedy_for_several_folders_is_told_once():
    """It follows the last of them."""
    remedy = Remedy("add these:\n    volumes")
    causes = [
        volumes.data_in_no_volume("web", folder, place="in no volume", remedy=remedy)
        for folder in ("/a", "/b")
    ]
    assert list(describe_advice([*causes, "A remark."])) == [
        "Likely cause: web keeps data in /a, which is in no volume.",
        "Likely cause: web keeps data in /b, which is in no volume.",
        "To prevent it: add these:",
        "    volumes",
        NOT_TRIED,
        "A remark.",
    ]


@pytest.mark.parametrize(("exit_status", "is_marked"), [(None, True), (1, False)])
def test_only_advice_without_a_typed_change_is_marked_as_not_tried(exit_status, is_marked):
    """A service that never exits needs other code, and one that exits only needs a policy."""
    assert (NOT_TRIED in describe_advice([early_start(exit_status=exit_status)])) == is_marked


def test_the_identity_of_a_cause_has_none_of_its_words():
    """Another service has another cause."""
    cause = starts.no_restart_policy(["web"])
    assert replace(cause, evidence="other words", remedy=None).key == cause.key
    assert starts.no_restart_policy(["db"]).key != cause.key
