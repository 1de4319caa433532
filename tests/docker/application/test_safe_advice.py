"""The advice of `init` is followed on an application with data, and Docker alone is the witness."""

import pytest
from following_advice import add_lines, run_steps
from sqlite_notes import add_note, add_note_in, notes

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

REDIS_HEALTHY = {"test": "redis-cli ping", "interval": "1s"}
SERVICES = {
    "web": notes("/srv/it's $HOME", depends_on=["auth"]),
    "auth": notes("/srv/data"),
    "sessions": notes("/memory", read_only=True, tmpfs=["/memory"]),
    "worker": {"image": "python:3.12-slim", "command": "sleep infinity", "init": True, "scale": 2},
    "cache": {"image": "straybit-store:redis", "volumes": ["/data"], "healthcheck": REDIS_HEALTHY},
}
FIRST_VOLUME = "{{(index .Mounts 0).Name}}"
WITH_NOTES = ("web", "auth", "sessions")


@pytest.fixture
def application(project):
    """A running project. Compose would not remove the volume that becomes an external one."""
    project.write(SERVICES)
    project.run("docker compose up --wait")
    volume = project.run(f"docker inspect --format '{FIRST_VOLUME}' {project.name}-cache-1")
    yield project
    project.run("docker compose down --volumes --timeout=0")
    project.run(f"docker volume rm --force {volume.strip()}")


def in_service(project, service, script, *, options=""):
    (project.folder / "script").write_text(script)
    return project.run(f"docker compose exec -T {options} {service} sh <script")


def list_files(project):
    """Return the owner, the mode and the content of the data's folders and files."""
    script = """cd "${FOLDER:-/opt/reports}"; stat -c '%n %u:%g %a' . *; sha256sum *"""
    replicas = [*((name, 1) for name in WITH_NOTES), ("worker", 1), ("worker", 2)]
    return [in_service(project, name, script, options=f"--index={n}") for name, n in replicas]


def test_the_advice_of_init_keeps_all_data_with_its_owners(application):
    """The workers only get a `restart` policy: in one volume, their files would collide."""
    project = application
    for service in WITH_NOTES:
        assert add_note(project, service) == 1
    for index in (1, 2):
        report = f"mkdir /opt/reports; echo {index} >/opt/reports/a; chown -R 7{index} /opt/reports"
        in_service(project, "worker", report, options=f"--index={index}")
    in_service(project, "cache", "redis-cli set price 19.99; redis-cli save")
    files, old_containers = list_files(project), project.run("docker compose ps --quiet").split()

    output = project.init()
    assert "`appendonly` is no on cache. To prevent it, run `CONFIG SET appendonly yes`" in output
    project.write({name: one | {"restart": "unless-stopped"} for name, one in SERVICES.items()})
    add_lines(project, output)
    run_steps(project, output)
    project.run("docker compose up --wait")

    assert set(project.run("docker compose ps --quiet").split()).isdisjoint(old_containers)
    assert list_files(project) == files

    saved = {file: file.read_bytes() for file in (project.folder / "saved-data").iterdir()}
    project.run("docker compose down")
    project.run("docker compose up --wait")
    assert [add_note(project, service) for service in WITH_NOTES] == [2, 2, 2]
    assert "19.99" in in_service(project, "cache", "redis-cli get price")

    run_steps(project, output, exit_codes=[1])
    assert {file: file.read_bytes() for file in saved} == saved
    assert add_note(project, "web") == 3


def test_replicas_that_become_services_keep_their_own_data(project):
    """Both have a file of the same name, with other notes in it."""
    web = notes("/srv/data")
    project.write({"web": web | {"scale": 2}})
    project.run("docker compose up --wait")
    first, second = (f"{project.name}-web-{number}" for number in (1, 2))
    assert [add_note_in(project, name) for name in (first, second, second)] == [1, 1, 2]

    output = project.init()
    assert "give each replica of web its own service" in output
    alias = {"networks": {"default": {"aliases": ["web"]}}}
    services = {
        "web": web | {"container_name": first, "volumes": ["first:/srv/data"]},
        "other": web | {"container_name": second, "volumes": ["second:/srv/data"], **alias},
    }
    project.write(services, volumes={"first": {}, "second": {}})
    run_steps(project, output)

    project.run("docker compose down")
    project.run("docker compose up --wait")
    assert [add_note(project, service) for service in services] == [2, 3]
