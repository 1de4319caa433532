"""What a copy has of the original's files, and what happens if it cannot start with them."""

import json
import os
from ipaddress import IPv4Network

import pytest
from outside import docker

from straybit.backends.clock import LIVE
from straybit.backends.containers.engine import EngineError
from straybit.chaos.errors import TargetError
from straybit.targets.compose.copying import seed

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]

COPY = {"x-straybit": {"copy": True}}
IMAGE = "python:3.12-slim"
EXEC = "docker compose exec -T"


def service(script="", **settings):
    command = ["sh", "-c", f"{script}\nexec sleep 600"]
    return {"image": IMAGE, "command": command, "init": True, **settings}


def await_file(project, name, path):
    project.run(f"{EXEC} {name} sh -c 'until [ -e {path} ]; do sleep 0.1; done'")


def test_each_kind_of_place_is_copied_and_stays_what_it_is(project, copy_of):
    """The copy then overwrites all of them, and tries to take its volumes down with it."""
    for folder in ("bind/inner", "device", "settings"):
        (project.folder / folder).mkdir(parents=True)
    (project.folder / "single").write_text("")
    mounts = ["plain:/plain", "named:/named", "device:/device", "/anonymous", "./bind:/bind"]
    mounts += ["./single:/single", "./settings:/settings:ro"]
    device = {"type": "none", "o": "bind", "device": str(project.folder / "device")}
    volumes = {
        "plain": {},
        "named": {"name": f"{project.name}-x"},
        "device": {"driver_opts": device},
    }
    services = {
        "app": service(volumes=mounts, container_name=f"{project.name}-app"),
        "reader": service(volumes=["./bind/inner:/inner:ro"]),
    }
    project.write(services, volumes=volumes, **COPY)
    project.run("docker compose up --detach")
    files = "/plain/f /named/f /device/f /anonymous/f /bind/inner/f /single /srv/new/f /etc/motd"
    project.run(f"{EXEC} app sh -c 'mkdir /srv/new; echo mine | tee {files}; chown 7 /srv/new/f'")
    read = f"{EXEC} app cat {files}"
    host_name = project.run(f"{EXEC} app hostname")

    with copy_of():
        assert project.run(read) == "mine\n" * 8
        assert project.run(f"{EXEC} app stat -c %u /srv/new/f") == "7\n"
        assert project.run(f"{EXEC} app hostname") == host_name
        project.run(f"{EXEC} reader getent hosts {project.name}-app")
        project.run(f"{EXEC} app sh -c 'echo other | tee {files}'")
        assert project.run(f"{EXEC} reader cat /inner/f") == "other\n"
        (project.folder / "settings" / "new").write_text("shared\n")
        assert project.run(f"{EXEC} app cat /settings/new") == "shared\n"

        project.run("docker compose up --detach")
        assert project.run(read) == "other\n" * 8
        project.run("docker compose down --timeout=0")
        project.run("docker compose up --detach")
        kept = project.run(f"{EXEC} app grep -ls other {files}", exit_codes=[2]).split()
        assert kept == ["/plain/f", "/named/f", "/device/f", "/bind/inner/f", "/single"]
        assert project.run(f"{EXEC} app hostname") != host_name
        refusal = project.run("docker compose down --volumes --timeout=0", exit_codes=[1])
        assert "device or resource busy" in refusal  # a private disk is mounted there

    assert project.run(read) == "mine\n" * 8


def test_it_runs_what_the_original_runs(project, copy_of):
    """The tag has moved, a service was scaled, a job has finished, and a variable is gone."""
    tag = f"{project.name}:floating"
    docker("tag", IMAGE, tag)
    job = {
        "image": IMAGE,
        "command": ["sh", "-c", "echo run >>/data/runs"],
        "volumes": ["data:/data"],
    }
    after_job = {"job": {"condition": "service_completed_successfully"}}
    app = service(image=tag, depends_on=after_job, volumes=["data:/data"], environment={"A": "$A"})
    project.write({"app": app, "job": job}, volumes={"data": {}}, **COPY)
    try:
        project.run("env A='x$y' docker compose up --detach --scale app=2")
        project.run(f"{EXEC} --index=2 app sh -c 'echo second >/mark'")
        docker("tag", "redis:7-alpine", tag)
        with copy_of():
            quietly = "docker compose --progress=quiet exec -T"
            assert "x$y\n" in project.run(f"{quietly} app printenv A")
            assert project.run(f"{quietly} app cat /data/runs") == "run\n"
            assert project.run(f"{quietly} --index=2 app cat /mark") == "second\n"
            project.run(f"{quietly} --index=1 app test ! -e /mark -a ! -e /usr/bin/redis-server")
    finally:
        project.run("docker compose down --timeout=0")
        docker("rmi", tag)


def test_an_application_that_has_never_run_leaves_nothing(project, copy_of):
    """Compose would create the folder and the volume."""
    app = service("touch /new/f /data/f", volumes=["./new:/new", "data:/data", "./gone:/gone:ro"])
    project.write({"app": app}, volumes={"data": {}}, **COPY)
    with copy_of():
        await_file(project, "app", "/data/f")
    assert [path.name for path in project.folder.iterdir()] == ["compose.yaml"]
    assert f"{project.name}_data" not in docker("volume", "ls")


def test_a_missing_image_is_built_as_compose_would(project, copy_of):
    """It gets the name that the original would use."""
    (project.folder / "Dockerfile").write_text(f"FROM {IMAGE}\nENV BUILT=yes\n")
    project.write({"app": {"build": ".", "command": "sleep 600", "init": True}}, **COPY)
    with copy_of():
        assert project.run(f"{EXEC} app printenv BUILT") == "yes\n"
    docker("rmi", f"{project.name}-app")


def test_a_layer_with_many_places_is_copied(project, copy_of):
    """It is read in one piece then, without the volume. The original has been stopped."""
    project.write({"app": service(volumes=["data:/srv/new/data"])}, volumes={"data": {}}, **COPY)
    project.run("docker compose up --detach")
    script = "cd /etc; seq 100 | xargs touch; echo x >/srv/new/a; ln /srv/new/a /srv/new/data.ln"
    project.run(f"{EXEC} app sh -c '{script}; echo y >/srv/new/data/b'")
    project.run("docker compose stop")
    with copy_of():
        read = "cat /etc/1 /etc/100 /srv/new/a /srv/new/data.ln /srv/new/data/b"
        assert project.run(f"{EXEC} app {read}") == "x\nx\ny\n"
    assert project.run("docker compose ps --quiet") == ""


def test_a_read_only_container_with_a_secret_is_copied(project, copy_of):
    """The folder of that secret is all that its layer has."""
    (project.folder / "password").write_text("tulip\n")
    secrets = {"password": {"file": "password"}}
    project.write({"app": service(read_only=True, secrets=["password"])}, secrets=secrets, **COPY)
    project.run("docker compose up --detach")
    with copy_of():
        assert project.run(f"{EXEC} app cat /run/secrets/password") == "tulip\n"


def test_data_that_the_file_does_not_lead_to_is_copied(project, copy_of):
    """A variable has chosen its folder, and is not set now."""
    project.write({"app": service(volumes=["${DATA:-./data}:/data", "./same:/same"])}, **COPY)
    project.run("env DATA=./elsewhere docker compose up --detach")
    (project.folder / "elsewhere/note").write_text("mine\n")
    with copy_of() as host:
        assert project.run(f"{EXEC} app sh -c 'cat /data/note; echo new >/data/note'") == "mine\n"
        assert host.services.copy.next_up.describe().endswith("gives app another mount at /data.")
    assert (project.folder / "elsewhere/note").read_text() == "mine\n"


COUNTER = """
import itertools, os, sys, time
for number in itertools.count():
    for folder in ("/first", "/second", "/srv"):
        with open(f"{folder}/new", "w") as file:
            file.write(str(number))
        os.rename(f"{folder}/new", f"{folder}/count")
    time.sleep(float(sys.argv[1]))
"""


def start_counter(project, *, rest_s, **description):
    """It counts in two volumes and in its layer. In a copy, it stays at what it has found."""
    script = f"grep -q -e -copy- -e /files /proc/self/mountinfo || python -c '{COUNTER}' {rest_s}"
    app = service(script, volumes=["first:/first", "second:/second"])
    keys = {"x-straybit": {"copy": True, **description}}
    project.write({"app": app}, volumes={"first": {}, "second": {}}, **keys)
    project.run("docker compose up --detach")
    await_file(project, "app", "/srv/count")


def assert_one_moment(project):
    counts = [project.run(f"{EXEC} app cat /{one}/count") for one in ("first", "second", "srv")]
    first, second, third = map(int, counts)
    assert first >= second >= third >= first - 1


def test_a_writer_that_rests_needs_no_pause(project, copy_of):
    """The copy is taken between two of its writes."""
    start_counter(project, rest_s=2)
    with copy_of():
        assert_one_moment(project)


def test_a_writer_that_never_rests_needs_a_permission(project, copy_of, monkeypatch):
    """It runs again after the pause."""
    monkeypatch.setattr(seed, "REST_TIMEOUT_S", 3)
    start_counter(project, rest_s=0.001)
    with pytest.raises(TargetError, match=r"never rests: .*may_pause: true"), copy_of():
        pass

    start_counter(project, rest_s=0.001, may_pause=True)
    original = project.run("docker compose ps --quiet").strip()
    with copy_of():
        assert_one_moment(project)
        assert docker("inspect", "--format={{.State.Status}}", original) == "running\n"


@pytest.mark.parametrize("folder", ["/srv", "/data"], ids=["layer", "volume"])
def test_a_stale_pid_file_does_not_cost_the_data(project, copy_of, folder):
    """It is reported, since the original would stay down after a crash, too."""
    script = f"sleep 2; [ -e {folder}/app.pid ] && exit 1; echo $$$$ >{folder}/app.pid"
    app = service(script, volumes=["data:/data"], restart="always")
    project.write({"app": app}, volumes={"data": {}}, **COPY)
    project.run("docker compose up --detach")
    await_file(project, "app", f"{folder}/app.pid")
    project.run(f"{EXEC} app touch /data/mine")
    with copy_of() as host:
        project.run(f"{EXEC} app test -e /data/mine")
        (gap,) = host.describe_gaps()
    assert gap.startswith("After a crash, app stays down")
    assert f"{folder}/app.pid" in gap


def test_data_that_it_rejects_is_named_as_not_tested(project, copy_of, caplog):
    """The log says why. Its blocked call is not to blame, and its settings are still there."""
    (project.folder / "settings").mkdir()
    (project.folder / "settings" / "file").write_text("")
    script = "getent hosts telemetry.example; [ -e /data/dirty ] && { echo unclean shutdown; exit 1; }; touch /data/dirty"
    app = service(script, volumes=["data:/data", "./settings:/settings"])
    description = {"x-straybit": {"copy": True, "healthy": {"app": "true"}}}
    project.write({"app": app}, volumes={"data": {}}, **description)
    project.run("docker compose up --detach")
    await_file(project, "app", "/data/dirty")
    with copy_of() as host:
        project.run(f"{EXEC} app test -e /settings/file")
        gap, _ = host.describe_gaps()
    assert gap == (
        "Your data is not tested, and the copy has started empty: app did not start with it."
    )
    assert "unclean shutdown" in caplog.text


def test_nothing_starts_without_the_reserves(project, copy_of, monkeypatch):
    """They are left to the original."""
    project.write({"app": service(volumes=["data:/data"])}, volumes={"data": {}}, **COPY)
    project.run("docker compose up --detach")
    for reserve, words in (("DISK", "disk has only"), ("MEMORY", "of memory left")):
        with monkeypatch.context() as patch:
            patch.setattr(seed, f"{reserve}_RESERVE_BYTES", 10**15)
            with pytest.raises(EngineError, match=words), copy_of():
                pass


def test_fixed_addresses_move_with_their_network(project, copy_of):
    """The original has the range, so the settings of the copy name another of the same size."""
    project.write({"app": service()})
    project.run("docker compose create")
    (network,) = json.loads(docker("network", "inspect", f"{project.name}_default"))
    subnet = network["IPAM"]["Config"][0]["Subnet"].partition("/")[0] + "/24"
    project.run("docker compose down")
    address = str(IPv4Network(subnet)[9])
    services = {
        "web": service("python -m http.server 80", networks={"default": {"ipv4_address": address}}),
        "app": service(environment={"WEB": f"http://{address}"}),
    }
    networks = {"default": {"internal": True, "ipam": {"config": [{"subnet": subnet}]}}}
    project.write(services, networks=networks, **COPY)
    project.run("docker compose up --detach")
    fetch = "import os, urllib.request as web; print(web.urlopen(os.environ['WEB']).status)"
    with copy_of():
        own = project.run(f"{EXEC} app hostname -i").strip()
        assert own.rpartition(".")[0] in project.run(f"{EXEC} app printenv WEB")
        assert address not in project.run(f"{EXEC} app printenv WEB")
        command = f'{EXEC} app python -c "{fetch}"'
        assert LIVE.wait_until(lambda: project.run(command, exit_codes=[0, 1]) == "200\n", 20)


def test_a_pipe_and_a_hook_stay_in_the_copy(project, copy_of):
    """A read-only mount would let the copy write to the pipe, at which the test listens."""
    for folder in ("control", "data"):
        (project.folder / folder).mkdir()
    pipe = project.folder / "control" / "commands"
    os.mkfifo(pipe)
    hook = {"command": ["touch", "/data/prepared"]}
    app = service(volumes=["./control:/control:ro", "./data:/data"], pre_start=[hook])
    project.write({"app": app}, **COPY)
    with os.fdopen(os.open(pipe, os.O_RDONLY | os.O_NONBLOCK), "rb") as listener, copy_of():
        project.run(
            f"{EXEC} app sh -c 'test -p /control/commands && echo stop 1<>/control/commands'"
        )
        project.run(f"{EXEC} app test -e /data/prepared")
        assert not listener.read()
    assert not list((project.folder / "data").iterdir())
