"""The patch and the script of a fix, on containers that are hard to replace.

The changes are given, so no suite runs. Docker alone is the witness.
"""

import json
import shlex
from contextlib import closing

import pytest
from msgspec.structs import replace
from sqlite_notes import add_note, notes

from straybit.backends.containers.engine import find_engine
from straybit.causes.changes import CarryFolder, RestartPolicy
from straybit.causes.fix import Fix
from straybit.stores.catalog import facts_for
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.evidence.original_data import ServiceFolder
from straybit.targets.compose.evidence.original_reader import read_original
from straybit.targets.compose.evidence.volume_remedy import suggest_volumes
from straybit.targets.compose.patching.offer import PATCH, SCRIPT, prepare_offer

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

IDLE = {"image": "python:3.12-slim", "command": "sleep infinity", "init": True}
PASSWORD = "larch-7Qx2"


@pytest.fixture
def apply(project, monkeypatch):
    """Offer some changes and a volume for some folders, and do what the offer says."""
    monkeypatch.chdir(project.folder)

    def apply(*parts, folders=()):
        application = Application(engine)
        original = read_original(application)
        remedy = suggest_volumes([ServiceFolder(*folder) for folder in folders], original)
        fix = Fix.merge([*parts, Fix(remedy.changes, remedy.steps)])
        carried = [(one.service, one.path) for one in fix.steps if isinstance(one, CarryFolder)]
        unsaved = replace(original.find_unsaved(carried), pending=())
        offer = prepare_offer(application, fix, unsaved)
        assert not offer.patch.refused
        offer.save()
        project.run(f"sh -c {shlex.quote(offer.command)}")

    with closing(find_engine()) as engine:
        yield apply


def in_container(project, name, script):
    return project.run(f"docker exec {project.name}-{name} sh -c {shlex.quote(script)}")


def inspect(project, name):
    return json.loads(project.run(f"docker inspect {project.name}-{name}"))[0]


def test_all_files_are_kept_with_their_owners(project, apply):
    """The path of a mount in `linked` has an absolute link, for which `docker cp` may fail.

    The update of `other` stays pending.
    """
    services = {
        "web": notes("/srv/it's $HOME", depends_on=["other"]),
        "linked": notes("/srv/data", volumes=["sockets:/var/run/shop"]),
        "sessions": notes("/memory", read_only=True, tmpfs=["/memory"]),
        "worker": IDLE,
        "sidecar": IDLE | {"network_mode": "service:web", "dns": []},
        "other": IDLE,
    }
    project.run("git init -q")
    project.write(services, volumes={"sockets": {}})
    project.run("docker compose up --wait --scale worker=2")
    project.write(services | {"other": IDLE | {"user": "7"}}, volumes={"sockets": {}})
    with_notes = {"web": "/srv/it's $HOME", "linked": "/srv/data", "sessions": "/memory"}
    assert [add_note(project, service) for service in with_notes] == [1, 1, 1]
    with_report = ("linked-1", "worker-1", "worker-2", "sidecar-1")
    for number, name in enumerate(with_report):
        in_container(
            project, name, f"mkdir /opt/a; echo {name} >/opt/a/b; chown -R {number} /opt/a"
        )

    def list_reports():
        script = "stat -c '%u:%g %a' /opt/a /opt/a/b; cat /opt/a/b"
        return [in_container(project, name, script) for name in with_report]

    reports, other = list_reports(), inspect(project, "other-1")
    apply(Fix((RestartPolicy("worker"),)), folders=with_notes.items())

    assert list_reports() == reports
    assert inspect(project, "worker-2")["HostConfig"]["RestartPolicy"]["Name"] == "unless-stopped"
    assert inspect(project, "other-1")["State"]["StartedAt"] == other["State"]["StartedAt"]
    web = inspect(project, "web-1")["Id"]
    assert inspect(project, "sidecar-1")["HostConfig"]["NetworkMode"] == f"container:{web}"
    assert "straybit-fix" not in project.run("git status --short --untracked-files=all .")

    project.run("docker compose down --timeout=0")
    project.run("docker compose up --wait")
    assert [add_note(project, service) for service in with_notes] == [2, 2, 2]


def test_redis_keeps_its_keys_wherever_its_password_is(project, apply):
    """None of these servers has written a file. The script has no password."""
    (project.folder / "redis.conf").write_text(f'save ""\nrequirepass "{PASSWORD}"\n')
    forgetful = "redis-server --dir /data --save ''"
    commands = {
        "open": forgetful,
        "argument": f"{forgetful} --requirepass {PASSWORD} --port 7000",
        "file": "redis-server /etc/own.conf --dir /data",
    }
    mounts = ["./redis.conf:/etc/own.conf:ro"]
    health = {"test": "redis-cli ping || redis-cli -p 7000 ping", "interval": "1s"}
    server = {"image": "redis:7-alpine", "volumes": mounts, "healthcheck": health}
    project.write({name: server | {"command": one} for name, one in commands.items()})
    project.run("docker compose up --wait")
    login = f"--no-auth-warning -a {PASSWORD}"
    options = {"open": "", "argument": f"{login} -p 7000", "file": login}

    def ask_all(command):
        answers = (
            in_container(project, f"{n}-1", f"redis-cli {o} {command}") for n, o in options.items()
        )
        return [answer.strip() for answer in answers]

    assert ask_all("set price 19.99") == ["OK"] * 3
    weakness = next(one for one in facts_for("redis").weaknesses if one.is_in_memory)
    remedy = weakness.remedy_for(list(commands))
    apply(Fix(remedy.changes, remedy.steps))

    project.run("docker compose kill")
    project.run("docker compose up --wait")
    assert ask_all("get price") == ["19.99"] * 3
    assert PASSWORD not in SCRIPT.read_text()
    assert PATCH.stat().st_mode & 0o077 == 0


def test_files_that_are_newer_than_the_script_are_not_lost(project, monkeypatch):
    """A later file in a saved folder is kept. One in a new folder makes the script refuse."""
    monkeypatch.chdir(project.folder)
    project.write({"web": IDLE | {"volumes": ["data:/data"]}}, volumes={"data": {}})
    project.run("docker compose up --wait")
    in_container(project, "web-1", "mkdir '/opt/a (1)' && echo old >'/opt/a (1)/old'")
    with closing(find_engine()) as engine:
        application = Application(engine)
        unsaved = replace(read_original(application).find_unsaved(), pending=())
        offer = prepare_offer(application, Fix((RestartPolicy("web"),)), unsaved)
    offer.save()

    harmless = "'/opt/a (1)/new' /data/kept /tmp/server.pid"
    in_container(project, "web-1", f"mkdir /opt/avatars && touch /opt/avatars/one {harmless}")
    old = inspect(project, "web-1")["State"]
    refusal = project.run(f"sh -c {shlex.quote(f'! ({offer.command}) 2>&1')}")
    assert [line for line in refusal.splitlines() if line.startswith("  ")] == [
        f"  {project.name}-web-1:/opt/avatars/one"
    ]
    assert inspect(project, "web-1")["State"] == old

    in_container(project, "web-1", "rm -r /opt/avatars")
    project.run(f"sh {SCRIPT}")
    assert inspect(project, "web-1")["State"] != old
    assert in_container(project, "web-1", "ls '/opt/a (1)'").split() == ["new", "old"]
