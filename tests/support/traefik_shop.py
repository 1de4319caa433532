"""An application whose only way in is Traefik, which finds its routes through the engine."""

from small_applications import POLICY, POSTGRES, RUN_SQL, SERVE, python

from straybit.backends.containers.engine import locate_engine

HOST = "shop.test"
MIGRATION = f"""{RUN_SQL}
run("create table if not exists items as select generate_series(1, 3) as id")
"""
SHOP = f"""{RUN_SQL}
answer = lambda _: f"{{run('select * from items')}} items"
{SERVE}"""


def engine_mount():
    """Return the mount with which a service reads the engine of the tests."""
    return f"{locate_engine().host.removeprefix('unix://')}:/var/run/docker.sock:ro"


def traefik(*options, **settings):
    """Return the service of Traefik."""
    command = [
        "--providers.docker",
        "--entrypoints.http.address=:80",
        "--global.checknewversion=false",
        *options,
    ]
    return {
        "image": "straybit-store:traefik",
        "command": command,
        "ports": ["127.0.0.1::80"],
        "volumes": [engine_mount()],
        **POLICY,
        **settings,
    }


def route_labels(host=HOST):
    """Return the labels that lead a host name to port 8000 of a service."""
    project = "${COMPOSE_PROJECT_NAME}"
    return [
        "traefik.enable=true",
        f"traefik.docker.network={project}_default",
        f"traefik.http.routers.{project}.rule=Host(`{host}`)",
        f"traefik.http.services.{project}.loadbalancer.server.port=8000",
    ]


def shop_services(*options):
    """Return all services, which need the volume `data`. The `options` are for Traefik."""
    migrated = {"migrate": {"condition": "service_completed_successfully"}}
    return {
        "proxy": traefik(*options),
        "web": python(SHOP, labels=route_labels(), depends_on=migrated, **POLICY),
        "migrate": python(MIGRATION, depends_on={"db": {"condition": "service_healthy"}}),
        "db": POSTGRES,
    }
