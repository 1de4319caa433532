"""Imitations of what the public images do, and our stand-ins do not."""

import pytest
from drafting import KILL, PASSWORD, assert_verdicts, run_suite

from straybit import Compose
from straybit.backends.containers.engine import EngineError
from straybit.targets.start import start_target

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

SLOW_SCRIPT = "sleep 45"
"""A script for the first start that outlasts the retries of a login."""
MONGODB = f"""
if [ ! -e /data/db/WiredTiger ]; then
    first="--pidfilepath /tmp/docker-entrypoint-temp-mongod.pid"
    mongod $first --bind_ip 127.0.0.1 --fork --logpath /tmp/log
    {SLOW_SCRIPT}
    mongosh admin --eval 'db.createUser({{user: "root", pwd: "{PASSWORD}", roles: ["root"]}})'
    mongod $first --shutdown
fi
exec mongod --bind_ip_all --auth
"""
POSTGRES = f"""
export PGDATA=/var/lib/postgresql/data
if [ ! -e $PGDATA ]; then
    initdb --auth-host=md5 --auth-local=trust
    echo 'host all all all md5' >>$PGDATA/pg_hba.conf
    pg_ctl --wait --options="-c listen_addresses='' -p 5432" start
    {SLOW_SCRIPT}
    psql -c "create user shop password '{PASSWORD}'" -c 'create database orders owner shop'
    pg_ctl --wait stop
fi
exec postgres -c 'listen_addresses=*'
"""
MYSQL = f"""
set -- --user=mysql
if [ ! -e /var/lib/mysql/mysql ]; then
    mariadb-install-db "$@" --skip-test-db
    mariadbd "$@" --skip-networking &
    {SLOW_SCRIPT}
    mariadb -e "create database orders; grant all on orders.* to shop identified by '{PASSWORD}'"
    mariadb-admin shutdown
    wait
fi
exec mariadbd "$@" --skip-name-resolve
"""


def with_script(project, name, script, **settings):
    """Return a service whose entry point is a script."""
    (project.folder / name).write_text(script)
    mounts = [f"./{name}:/docker-entrypoint.sh:ro"]
    return {"entrypoint": "sh /docker-entrypoint.sh", "volumes": mounts, **settings}


def test_a_temporary_server_is_not_taken_for_the_real_one(project):
    """The variables are Bitnami's, and two of the users own only one database."""
    variables = {
        "mongo": {"MONGODB_ROOT_PASSWORD": PASSWORD},
        "postgres": {
            "POSTGRESQL_USERNAME": "shop",
            "POSTGRESQL_PASSWORD": PASSWORD,
            "POSTGRESQL_DATABASE": "orders",
        },
        "mysql": {"MYSQL_USER": "shop", "MYSQL_PASSWORD": PASSWORD, "MYSQL_DATABASE": "orders"},
    }
    services = {
        name: with_script(project, name, script, image=image, environment=variables[name])
        for name, script, image in [
            ("mongo", MONGODB, "straybit-store:mongodb"),
            ("postgres", POSTGRES, "postgres:16-alpine"),
            ("mysql", MYSQL, "straybit-store:mariadb"),
        ]
    }
    project.write(services)
    assert "Replace these words" not in project.init()
    assert "localhost" not in project.description.read_text()
    project.edit("journal: default", "journal: true")  # or the kill loses the last writes

    output, verdicts = run_suite(project, project.folder / "report", "-k", KILL)

    assert_verdicts(verdicts, {f"{KILL}_in_{name}": "passed" for name in services}, output)


CALLS = (
    "until [ '{value}' = \"${variable}\" ]; do busybox nc updates 6379 </dev/null; sleep 0.1; done"
)
UPDATE_CHECKS = {
    "consul": ("straybit-store:consul", "consul agent -dev", "CHECKPOINT_DISABLE", "1"),
    "minio": ("straybit-store:minio", "minio server /data", "MINIO_UPDATE", "off"),
    "weed": ("chrislusf/seaweedfs:4.18", "weed master", "TELEMETRY", "false"),
}


@pytest.fixture
def outside_network(project):
    """An internal network with the server `updates`, which is no part of the application."""
    name = f"{project.name}-outside"
    project.run(f"docker network create --internal {name}")
    project.run(f"docker run -d --name={name} --net={name} --net-alias=updates redis:7-alpine")
    yield {"default": {"external": True, "name": name}}
    project.run("docker compose down --volumes --timeout=0")
    project.run(f"docker rm --force --volumes {name}")
    project.run(f"docker network rm {name}")


def checks_for_updates(project, store, networks, *, obeys=True):
    image, command, variable, value = UPDATE_CHECKS[store]
    calls = CALLS.format(variable=variable if obeys else "OTHER", value=value)
    # The real program must never call anybody.
    script = f'{calls} &\nexport {variable}={value}\nexec "$@"'
    service = with_script(project, "start", script, image=image, command=command)
    description = {"x-straybit": {"copy": False, "healthy": {"store": "sleep 1"}}}
    project.write({"store": service}, networks=networks, **description)
    return f"{variable}={value}"


@pytest.mark.parametrize("store", UPDATE_CHECKS)
def test_an_update_check_is_turned_off_or_named(project, outside_network, store):
    """straybit changes only the containers that it creates."""
    switch = checks_for_updates(project, store, outside_network)
    with start_target(Compose(project.compose_file)):
        assert switch in project.run(f"docker inspect {project.name}-store-1")

    project.run("docker compose up --detach")
    with pytest.raises(EngineError, match=f"store connects to .*may_damage.* {switch}"):
        with start_target(Compose(project.compose_file)):
            pass


def test_any_other_outside_host_is_still_refused(project, outside_network):
    """The refusal does not name a switch that is set already."""
    checks_for_updates(project, "consul", outside_network, obeys=False)
    with pytest.raises(EngineError, match="store connects to .*may_damage") as refusal:
        with start_target(Compose(project.compose_file)):
            pass
    assert "CHECKPOINT" not in str(refusal.value)
