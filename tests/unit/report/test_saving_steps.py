"""The steps that keep the data run in a real shell, with a `docker` that only logs its calls."""

import os
import subprocess

import pytest
from msgspec.structs import replace

from straybit.causes.changes import HostName, PinnedImage, RestartPolicy, StoreCommand
from straybit.causes.fix import Fix
from straybit.journal.unsaved import PendingUpdate, UnsavedData, UnsavedPath, UserContainer
from straybit.report.suite.saving_steps import (
    describe_steps,
    list_warnings,
    merge_unsaved,
    write_script,
)

DOCKER = """#!/bin/sh
(IFS='|'; printf '%s\\n' "$*" | head -n 1) >>calls
case "$*" in *"$FAILS"*) exit 1;; "cp "*" -"|"diff "*) echo "$CONTENT";; esac
"""


def unsaved(service, path, **facts):
    return UnsavedPath(service=service, container=f"shop-{service}-1", path=path, **facts)


TWO = UnsavedData(paths=(unsaved("web", "/srv/it's $(here)"), unsaved("auth", "/data")))
UPDATE = PendingUpdate(service="web", phrase="gives web the image $(new)", undoing_image="web:1")
OF_WEB = Fix((RestartPolicy("web"),))


def container(service, number=1, **facts):
    return UserContainer(service=service, name=f"shop-{service}-{number}", **facts)


SHOP = replace(TWO, containers=(container("web"), container("auth")), pending=())


@pytest.fixture
def run(tmp_path):
    """Run the commands, or a fix's script, and return the calls of `docker`. `fails` picks some."""
    (tmp_path / "docker").write_text(DOCKER)
    (tmp_path / "docker").chmod(0o755)

    def run(data, fix=None, *, fails="nothing", content="old", consent="", first=""):
        script = "\n".join(line for line in describe_steps(data) if line.startswith(" "))
        if fix:
            script = write_script(data, fix)
        path = f"{tmp_path}{os.pathsep}{os.defpath}"
        command = ["sh", "-c", script, "apply.sh", first]
        (tmp_path / "calls").write_text("")
        variables = {"PATH": path, "FAILS": fails, "CONTENT": content, "GO_AHEAD": consent}
        subprocess.run(command, cwd=tmp_path, env=variables, check=False)
        return (tmp_path / "calls").read_text().splitlines()

    return run


def test_all_is_saved_before_any_container_is_replaced(run):
    """Nothing runs meanwhile, and a path stays text."""
    assert run(TWO) == [
        "compose|stop|web|auth",
        "cp|shop-web-1:/srv/it's $(here)|-",
        "cp|shop-auth-1:/data|-",
        "compose|create|web|auth",
        "cp|-|shop-web-1:/srv",
        "cp|-|shop-auth-1:/",
        "compose|up|-d",
    ]


def test_nothing_is_replaced_after_a_failure_to_save(run):
    """The old containers still have the data."""
    assert run(TWO, fails="auth-1:/data")[-1] == "cp|shop-auth-1:/data|-"


def test_a_second_run_leaves_the_only_copy_alone(run, tmp_path):
    """The first has replaced the containers, and could not put the files back."""
    assert run(TWO, fails="cp - ")[-1] == "cp|-|shop-web-1:/srv"
    assert run(TWO, content="empty") == []
    assert [file.read_text() for file in tmp_path.glob("saved-data/*.tar")] == ["old\n"] * 2


def test_git_ignores_the_saved_data(run, tmp_path):
    """It has the user's uploads and databases."""
    run(TWO)
    assert (tmp_path / "saved-data/.gitignore").read_text() == "*\n"


def test_a_log_that_the_stop_has_removed_is_no_failure(run):
    """SQLite has moved its content into the database."""
    data = UnsavedData(paths=(unsaved("web", "/a.db-wal", may_vanish=True),))
    assert run(data, fails="-wal")[-1] == "compose|up|-d"


def test_a_service_with_a_profile_is_started_only_if_it_ran(run):
    """The other one may be a job that restores a backup."""
    calls = run(replace(TWO, with_profile=("auth", "debugger")))
    assert calls[-2:] == ["compose|up|-d", "compose|up|-d|auth"]


def test_a_tmpfs_is_saved_before_the_stop(run):
    """That empties it."""
    data = UnsavedData(paths=(unsaved("web", "/memory", tar_image="web:1"),))
    assert [call.split("|")[0] for call in run(data)][:2] == ["exec", "compose"]


def test_several_tests_share_one_list_of_steps(run):
    """A folder that one names takes the place of the paths inside it."""
    inner = UnsavedData(paths=(unsaved("auth", "/data/a"),), compose_options=("-f", "a b.yaml"))
    calls = run(merge_unsaved([inner, TWO, TWO]))
    assert calls[0] == "compose|-f|a b.yaml|stop|web|auth"
    assert len(calls) == 7


def test_without_data_outside_volumes_there_are_no_steps():
    """A plain `up` is safe then."""
    assert describe_steps(UnsavedData()) == []


def test_a_log_that_is_there_must_be_saved(run):
    """It may have the last commits."""
    data = UnsavedData(paths=(unsaved("web", "/a.db-wal", may_vanish=True),))
    assert run(data, fails="-wal", content="A /a.db-wal")[-1] == "cp|shop-web-1:/a.db-wal|-"


def test_the_commands_apply_a_pending_update_only_with_consent(run):
    """The suite may have found it red."""
    data = replace(TWO, pending=(UPDATE,))
    assert UPDATE.phrase in describe_steps(data)[0]
    assert run(data) == []
    assert run(data, consent="yes")[-1] == "compose|up|-d"


# -- the script of a fix ---------------------------------------------------------------------------


def test_the_script_spares_the_other_services(run):
    """Their pending updates stay pending."""
    data = replace(SHOP, pending=(replace(UPDATE, service="auth"),))
    assert run(data, OF_WEB) == [
        "diff|shop-web-1",
        "compose|stop|web",
        "cp|shop-web-1:/srv/it's $(here)|-",
        "compose|up|--no-start|--no-deps|web",
        "cp|-|shop-web-1:/srv",
        "compose|up|-d|--no-recreate|--no-deps|web",
    ]


@pytest.mark.parametrize(
    ("facts", "warning"),
    [
        ({"pending": (UPDATE,)}, "which gives web the image $(new)."),
        ({"pending": None}, "any change of yours to web"),
        ({"is_unread": True}, "could not list"),
        ({"containers": (container("web", is_in_memory=True),)}, "would empty it"),
        ({"containers": (container("web", needed_host_name="a1"),)}, "another host name"),
    ],
)
def test_the_script_does_nothing_else_without_consent(run, capfd, facts, warning):
    """It says what that would be."""
    data = replace(SHOP, **facts)
    assert run(data, OF_WEB) == []
    assert warning in capfd.readouterr().err
    assert run(data, OF_WEB, consent="yes")[-1].startswith("compose|up|-d")


def test_a_fix_can_remove_the_reason_for_a_warning():
    """It takes the new image back, keeps the host name, and lets the store write its data."""
    web = container("web", is_in_memory=True, needed_host_name="a1")
    data = replace(SHOP, containers=(web,), pending=(UPDATE,))
    fix = Fix((PinnedImage("web", "web:1"), HostName("web", "a1")), (StoreCommand("web", "SAVE"),))
    assert list_warnings(data, fix) == []


def test_the_script_keeps_replicas_and_stopped_services_as_they_are(run):
    """A service in the network of a replaced one gets a new container, too."""
    others = (container("web", 2), container("vpn", lenders=("web",), is_running=False))
    calls = run(replace(SHOP, containers=(*SHOP.containers, *others)), OF_WEB)
    assert calls[:3] == ["diff|shop-web-1", "diff|shop-web-2", "diff|shop-vpn-1"]
    assert calls[5] == "compose|up|--no-start|--no-deps|--scale=web=2|web|vpn"
    assert calls[-1] == "compose|up|-d|--no-recreate|--no-deps|--scale=web=2|web"


@pytest.mark.parametrize(
    ("fails", "last", "advice"),
    [
        ("exec", "exec|-i|shop-web-1|sh|-c|", "Nothing is stopped or replaced."),
        ("stop", "compose|stop|web", "Nothing is replaced"),
        ("cp shop", "cp|shop-web-1:/srv/it's $(here)|-", "Nothing is replaced"),
        ("--no-start", "compose|up|--no-start|--no-deps|web", "the only copy"),
        ("cp - ", "cp|-|shop-web-1:/srv", "the only copy"),
    ],
)
def test_the_script_ends_at_a_failed_step(run, capfd, fails, last, advice):
    """It says where the data is then, and how to go on. A second run cannot overwrite that."""
    data = replace(SHOP, containers=(container("web", store="redis"),))
    fix = Fix(OF_WEB.changes, (StoreCommand("web", "SAVE"),))
    calls = [call for call in run(data, fix, fails=fails) if not call.startswith("inspect")]
    assert calls[-1] == last
    message = capfd.readouterr().err
    assert advice in message
    assert run(data, fix) == ["diff|shop-web-1"]
    resumed = run(data, fix, first=message.rpartition("go on with: sh apply.sh ")[2].strip())
    first, *_, final = (call for call in resumed if not call.startswith(("inspect", "diff")))
    assert (first, final) == (last, "compose|up|-d|--no-recreate|--no-deps|web")
