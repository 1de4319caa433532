"""A copy behaves as its original does."""

import json

import pytest

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]

COPY = {"x-straybit": {"copy": True}}
EXEC = "docker compose exec -T"


def service(**settings):
    return {"image": "python:3.12-slim", "command": "sleep 600", "init": True, **settings}


def test_names_lead_where_they_did_and_the_others_are_named(project, copy_of):
    """`api.payments.test` only begins like a service. The check would first run after an hour."""
    rare_check = {"test": ["CMD", "true"], "interval": "1h"}
    project.write({"api": service(healthcheck=rare_check)}, **COPY)
    with copy_of() as host:
        project.run(f"{EXEC} api getent hosts api.{project.name}_default")
        project.run(f"{EXEC} api getent hosts api.payments.test", exit_codes=[2])
        assert host.services.copy.blocked_hosts() == {"api": ["api.payments.test"]}


def test_it_has_the_service_of_a_profile_and_the_secrets_from_variables(project, copy_of):
    """The profiles exclude each other. One variable is an included file's, and one is gone."""
    shop = project.folder / "shop"
    shop.mkdir()
    (shop / ".env").write_text("KEY=maple-4Rt9\n")
    included = {"services": {"web": service(secrets=["key"])}}
    included["secrets"] = {"key": {"environment": "KEY"}}
    (shop / "compose.yaml").write_text(json.dumps(included))
    name = f"{project.name}-model"
    services = {
        "cpu": service(profiles=["cpu"], container_name=name, secrets=["token"]),
        "gpu": service(profiles=["gpu"], container_name=name),
    }
    secrets = {"token": {"environment": "TOKEN"}}
    project.write(services, include=["shop/compose.yaml"], secrets=secrets, **COPY)
    project.run("env TOKEN=birch-7Qx2 docker compose --profile=cpu up --detach")

    with copy_of() as host:
        copy = host.services.copy
        assert not copy.left_out
        assert project.run(f"{EXEC} web cat /run/secrets/key") == "maple-4Rt9"
        assert project.run(f"{EXEC} cpu cat /run/secrets/token") == "birch-7Qx2"
        assert "maple" not in copy.file.read_text()
    project.run("docker compose --profile=cpu down --timeout=0")


@pytest.mark.parametrize("run", ["/run", "/var/run"])
def test_it_keeps_mounts_behind_links_and_the_owners_of_folders(project, copy_of, run):
    """/lib is a relative link, and /var/run an absolute one. /srv is a folder of the image."""
    (project.folder / "app.conf").write_text("name = shop\n")
    mounts = ["./app.conf:/lib/app.conf:ro", f"data:{run}/shop/data", f"{run}/anonymous"]
    project.write({"app": service(volumes=mounts)}, volumes={"data": {}}, **COPY)
    project.run("docker compose up --detach")
    files = "/srv/f /run/shop/f /run/shop/data/f /run/anonymous/f"
    project.run(f"{EXEC} app sh -c 'echo mine | tee {files}; chown 7 /srv; chmod 750 /srv'")

    with copy_of():
        assert (
            project.run(f"{EXEC} app cat /lib/app.conf {files}") == "name = shop\n" + "mine\n" * 4
        )
        assert project.run(f"{EXEC} app stat -c '%u %a' /srv") == "7 750\n"
