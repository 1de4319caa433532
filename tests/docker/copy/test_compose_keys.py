"""The rarer keys of a compose file mean the same in a copy."""

import json

import pytest
from outside import docker, leftovers

from straybit.backends.clock import LIVE

pytestmark = [pytest.mark.docker, pytest.mark.timeout(400)]

EXEC = "docker compose exec -T"
FILES = {
    "compose.yaml": """
include: [web/compose.yaml]
services:
  app:
    extends: {file: common/base.yaml, service: base}
    links: ["web:site"]
    deploy:
      restart_policy: {condition: on-failure, max_attempts: 3}
    volumes:
      - {type: volume, source: data, target: /part, volume: {subpath: inner}}
      - {type: volume, source: device, target: /device-part, volume: {subpath: inner}}
      - memory:/memory
  sidecar:
    extends: {file: common/base.yaml, service: base}
    network_mode: service:web
    volumes: ["data:/data", "device:/device"]
volumes:
  data:
  device:
    driver_opts: {type: none, o: bind, device: "${PWD}/device"}
  memory:
    driver_opts: {type: tmpfs, device: tmpfs, o: size=2m}
networks:
  default: {internal: true}
x-straybit:
  callers: {web: {get: 80/f}}
  own_data: {app: {}}
  up_at_boot: true
""",
    "common/base.yaml": """
services:
  base:
    image: python:3.12-slim
    command: sleep 600
    init: true
    environment: {FROM_BASE: "yes"}
    volumes: ["./state:/state"]
""",
    "web/compose.yaml": """
services:
  web:
    image: python:3.12-slim
    command: python -m http.server 80 --directory /pages
    init: true
    environment: {TITLE: "${TITLE}"}
    volumes: ["./pages:/pages"]
    healthcheck: {test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/80"], interval: 1s, retries: 60}
""",
    "web/.env": "TITLE=shop\n",
}
PLACES = {
    "app": ["/part/f", "/device-part/f", "/state/f"],
    "sidecar": ["/data/inner/f", "/device/inner/f", "/state/f"],
    "web": ["/pages/f"],
}
FETCH = "import sys, urllib.request as web; print(web.urlopen(sys.argv[1]).read().decode(), end='')"


def write_everywhere(project, text):
    for name in ("app", "web"):
        project.run(f"{EXEC} {name} sh -c 'echo {text} | tee {' '.join(PLACES[name])}'")


def read_everywhere(project):
    """Return the lines of all files, and of the page by both of its ways."""
    texts = [project.run(f"{EXEC} {name} cat {' '.join(paths)}") for name, paths in PLACES.items()]
    for name, host in (("app", "site"), ("sidecar", "127.0.0.1")):
        texts.append(project.run(f'{EXEC} {name} python -c "{FETCH}" http://{host}/f'))
    return "".join(texts).split()


def inspect(project, service):
    id = project.run(f"docker compose ps --all --quiet {service}").strip()
    return json.loads(docker("inspect", id))[0]


def start_original(project):
    for path, text in FILES.items():
        (project.folder / path).parent.mkdir(exist_ok=True)
        (project.folder / path).write_text(text.replace("${PWD}", str(project.folder)))
    (project.folder / "device").mkdir()
    project.run("docker compose up --wait sidecar")
    project.run(f"{EXEC} sidecar mkdir /data/inner /device/inner")
    project.run("docker compose up --wait")
    write_everywhere(project, "mine")


def test_each_key_works_in_the_copy_and_leads_to_nothing_of_the_original(project, copy_of):
    """The original is the witness: the same commands read both."""
    start_original(project)
    project.run(f"{EXEC} app touch /memory/f")
    policy = inspect(project, "app")["HostConfig"]["RestartPolicy"]

    with copy_of() as host:
        assert not host.services.copy.gaps
        assert read_everywhere(project) == ["mine"] * 9
        assert project.run(f"{EXEC} app printenv FROM_BASE") == "yes\n"
        assert project.run(f"{EXEC} web printenv TITLE") == "shop\n"
        memory = project.run(f"{EXEC} app df --output=fstype,size,used /memory").split()
        assert memory[-3:] == ["tmpfs", "2048", "0"]

        write_everywhere(project, "other")
        assert read_everywhere(project) == ["other"] * 9

        assert inspect(project, "app")["HostConfig"]["RestartPolicy"] == policy
        project.run(f"{EXEC} app sh -c 'kill 1'", exit_codes=[0, 137])
        assert LIVE.wait_until(lambda: inspect(project, "app")["RestartCount"] == 1, 30)

        project.run("docker compose down --timeout=0")
        project.run("docker compose up --wait")
        assert read_everywhere(project) == ["other"] * 9

    assert read_everywhere(project) == ["mine"] * 9
    assert inspect(project, "app")["RestartCount"] == 0


TRIALS = """
from straybit import DownAndUp, Reboot

def test_faults(cluster):
    for fault in (Reboot(stores_late_s=0), DownAndUp()):
        with cluster.trial(fault) as trial:
            trial.watch(0.5)
        trial.expect_recovered()
    assert cluster.exec("sidecar", "cat /data/inner/f /device/inner/f") == "mine\\nmine\\n"
"""


def test_the_faults_of_a_whole_application_work_with_these_keys(project):
    """The files of app are compared, and `up` starts the sidecar after the reboot."""
    start_original(project)
    (project.folder / "test_it.py").write_text(TRIALS)
    assert "1 passed" in project.run("pytest -n 0 --straybit-target=compose.yaml")
    assert read_everywhere(project) == ["mine"] * 9


WITHOUT_VOLUMES = """
import subprocess

def run(command):
    return subprocess.check_output(f"docker compose {command}", shell=True, text=True)

def test_down(cluster):
    run("down --volumes --timeout=0")
    run("up --wait sidecar")
    files = run("exec -T sidecar find /data /device /state -type f")
    assert files.split() == ["/device/inner/f", "/state/f"]
    run("exec -T sidecar mkdir /data/inner")
    run("up --wait")
"""


def test_down_with_volumes_empties_only_what_it_would_remove(project):
    """The copy's volumes are on private disks, which the engine cannot remove."""
    start_original(project)
    (project.folder / "test_it.py").write_text(WITHOUT_VOLUMES)
    assert "1 passed" in project.run("pytest -n 0 --straybit-target=compose.yaml")
    assert read_everywhere(project) == ["mine"] * 9
    assert not leftovers(project)


def test_a_source_may_be_a_link_out_of_a_mounted_folder(project, copy_of, tmp_path_factory):
    """The worker borrows both mounts. As in the original, the link itself leads nowhere."""
    outside = tmp_path_factory.mktemp("outside")
    (outside / "f").write_text("mine\n")
    (project.folder / "data").symlink_to(outside)
    base = {"image": "python:3.12-slim", "command": "sleep 600", "init": True}
    services = {
        "app": {**base, "volumes": [".:/app", "./data:/data"]},
        "worker": {**base, "volumes_from": ["app"]},
    }
    project.write(services, **{"x-straybit": {"copy": True}})
    project.run("docker compose up --detach")
    for name in services:
        project.run(f"{EXEC} {name} touch /srv/in-layer")

    with copy_of() as host:
        assert not host.describe_gaps()
        assert project.run(f"{EXEC} worker cat /data/f /srv/in-layer") == "mine\n"
        project.run(f"{EXEC} worker test -L /app/data -a ! -e /app/data")
        project.run(f"{EXEC} worker sh -c 'echo other >/data/f'")
        assert project.run(f"{EXEC} app cat /data/f") == "other\n"
    assert (outside / "f").read_text() == "mine\n"
