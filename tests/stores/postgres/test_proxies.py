"""The drafted suite also writes through the user's balancer or pooler."""

import pytest
from drafted_suite import Suite, expect_verdicts
from drafting import KILL, PASSWORD

from .._live.services import adding, with_config

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]

HAPROXY = """
defaults
  timeout connect 2s
  timeout client 30s
  timeout server 30s
  default-server inter 1s fall 2 rise 1
listen reads
  bind :5000
  option httpchk GET /replica
  server pg-1 pg-1:5432 check port 8008
  server pg-2 pg-2:5432 check port 8008
  server pg-3 pg-3:5432 check port 8008
listen writes
  bind :5001
  # only the port
  server pg-1 pg-1:5432 check port 8008
  server pg-2 pg-2:5432 check port 8008
  server pg-3 pg-3:5432 check port 8008
"""
PGBOUNCER = """
[databases]
* = host=db
[pgbouncer]
listen_addr = *
pool_mode = transaction
default_pool_size = 1
server_login_retry = 1
dns_nxdomain_ttl = 1
auth_type = scram-sha-256
auth_file = /tmp/users
"""
PGPOOL = """
listen_addresses = '*'
backend_hostname0 = 'db'
backend_port0 = 5432
backend_clustering_mode = 'raw'
num_init_children = 8
pid_file_name = '/tmp/pid'
pool_passwd = '/tmp/users'
"""


def test_haproxy_must_check_the_role(project):
    """Its port for reads is left alone."""
    haproxy = with_config("exec haproxy -f /tmp/config", HAPROXY)
    suite = Suite(
        project,
        "patroni",
        ("synchronous_mode: false", "synchronous_mode: true"),
        adding(haproxy={**haproxy, "depends_on": ["pg-1", "pg-2", "pg-3"]}),
    )
    assert "proxies: {haproxy: 5001}" in project.description.read_text()
    output = suite.expect({KILL: "failed"}, "--straybit-budgets=recovered=60s")
    assert "another node took over, but haproxy did not follow" in output
    assert "may be a bug" not in output

    suite.change(("# only the port", "option httpchk GET /primary"))
    suite.expect({KILL: "passed"})
    assert "haproxy" in (project.folder / "report/report.html").read_text()


def test_poolers_are_found_without_any_client(project):
    """pgpool gives up a node for good. No setting of straybit stays in PgBouncer's session."""
    users = f"""echo '"postgres" "{PASSWORD}"' >/tmp/users"""
    text_users = f"echo postgres:TEXT{PASSWORD} >/tmp/users"
    check = {"test": "psql -U postgres -h 127.0.0.1 -l", "interval": "1s", "retries": 100}
    db = {"image": "straybit-store:postgres", "environment": {"POSTGRES_PASSWORD": PASSWORD}}
    pgpool = with_config(f"{text_users}; exec pgpool -n -D -f /tmp/config", PGPOOL)
    project.write(
        {
            "db": {**db, "healthcheck": check},
            "bouncer": with_config(f"{users}; exec pgbouncer /tmp/config", PGBOUNCER),
            "pool": {**pgpool, "depends_on": {"db": {"condition": "service_healthy"}}},
        }
    )
    project.run("docker compose up --wait")
    output = project.init(in_place=True)
    assert "Found bouncer:6432 in front of db" in output
    assert "Found pool:9999 in front of db" in output, output

    project.edit("synchronous_commit: default", "synchronous_commit: local")
    output = expect_verdicts(project, {KILL: "failed"}, "--straybit-budgets=recovered=10s")
    assert "the store had recovered, but pool did not work again" in output
    psql = f"docker compose exec -e PGPASSWORD={PASSWORD} db psql -U postgres -h bouncer -p 6432"
    assert project.run(f"{psql} -Atc 'SHOW synchronous_commit'") == "on\n"
