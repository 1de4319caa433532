"""The steps that keep the data run in a real shell, with a `docker` that only logs its calls."""

import os
import subprocess

import pytest
from msgspec.structs import replace

from straybit.journal.unsaved import UnsavedData, UnsavedPath
from straybit.report.suite.saving_steps import describe_steps, merge_unsaved

DOCKER = """#!/bin/sh
(IFS='|'; echo "$*") >>calls
case "$*" in *"$FAILS"*) exit 1;; "cp "*" -") echo "$CONTENT";; esac
"""


def unsaved(service, path, **facts):
    return UnsavedPath(service=service, container=f"shop-{service}-1", path=path, **facts)


TWO = UnsavedData(paths=(unsaved("web", "/srv/it's $(here)"), unsaved("auth", "/data")))


@pytest.fixture
def run(tmp_path):
    """Run the commands, and return the calls of `docker`. Those that contain `fails` fail."""
    (tmp_path / "docker").write_text(DOCKER)
    (tmp_path / "docker").chmod(0o755)

    def run(data, *, fails="nothing", content="old"):
        script = "\n".join(line for line in describe_steps(data) if line.startswith(" "))
        path = f"{tmp_path}{os.pathsep}{os.defpath}"
        (tmp_path / "calls").write_text("")
        variables = {"PATH": path, "FAILS": fails, "CONTENT": content}
        subprocess.run(["sh", "-c", script], cwd=tmp_path, env=variables, check=False)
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
    assert [file.read_text() for file in (tmp_path / "saved-data").iterdir()] == ["old\n"] * 2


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
